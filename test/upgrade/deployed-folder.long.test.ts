/** A folder as 0.7.0's `deploy` left it, against the chain with that version's settings records. */
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { openFixture } from '../kit/releases.ts'
import { resumeChain } from './recorded-set.ts'

const cleanup = createCleanup()
const fixture = openFixture('3c7061ca', true)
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
    const options = { cwd: fixture.path('served'), env }
    execFile(process.execPath, [cli, ...line.split(' ')], options, (error, out, err) =>
      resolve({ code: error?.code ?? 0, said: out + err }),
    )
  })
const PLAN = 'release upgrade --dry-run --no-probe --key-file ../owner.key'

function edit(path: string, change: (text: string) => string): void {
  writeFileSync(fixture.path(path), change(readFileSync(fixture.path(path), 'utf8')))
}

test('preparing the folder again gives the same initdata', async () => {
  const before = fixture.read('served/release/initdata.toml')
  expect(await run('release prepare')).toMatchObject({ code: 0 })
  expect(`${fixture.read('served/release/initdata.toml')}`).toBe(`${before}`)
})

test('the folder returns to its earlier image without a flag, unless its base is older', async () => {
  edit('served/pod.yaml', (text) => text.replace(/app:2@\S+/, 'app:1'))
  expect(await run('release prepare')).toMatchObject({ code: 0 })
  expect(await run(PLAN)).toMatchObject({ code: 0, said: expect.stringMatching(/\+ image/) })

  edit('served/release/sources.json', (text) => {
    const sources = JSON.parse(text)
    sources.base.release = '0'.repeat(16)
    sources.base.settings['app.image'] = sources.settings['app.image']
    return JSON.stringify(sources)
  })
  const stale = await run(PLAN)
  expect(stale.said).toMatch(/app\.image/)
  expect(stale.code).not.toBe(0)
})
