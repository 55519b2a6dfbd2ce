/** The folder of an app that 0.8.0 converted from a Compose file and deployed, against that version's chain. */
import { execFile } from 'node:child_process'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { openFixture } from '../kit/releases.ts'
import { resumeChain } from './recorded-set.ts'

const cleanup = createCleanup()
const fixture = openFixture('b286ed7d', true)
let cli: string
let rpcUrl: string
beforeAll(async () => {
  cleanup.add(async () => fixture.remove())
  cli = await locateCli()
  rpcUrl = (await resumeChain(fixture, cleanup)).url
}, 300_000)
afterAll(() => cleanup.run())

const run = (line: string): Promise<{ code: unknown; said: string }> =>
  new Promise((resolve) => {
    const env = { HOME: fixture.folder, EIGENX_RPC_URLS: rpcUrl }
    const options = { cwd: fixture.path('converted'), env }
    execFile(process.execPath, [cli, ...line.split(' ')], options, (error, out, err) =>
      resolve({ code: error?.code ?? 0, said: out + err }),
    )
  })

test('importing .env and preparing again change neither the pod nor the release', async () => {
  const read = () =>
    ['pod.yaml', 'release/initdata.toml', 'release/encryptedEnv.hex'].map(
      (path) => `${fixture.read(`converted/${path}`)}`,
    )
  const before = read()
  expect(await run('secrets import .env')).toMatchObject({ code: 0 })
  expect(await run('release prepare')).toMatchObject({ code: 0 })
  expect(read()).toEqual(before)
  expect(await run('release upgrade --dry-run --no-probe --key-file ../owner.key')).toMatchObject({
    code: 0,
    said: expect.stringContaining('Plan: no changes'),
  })
})
