/** A folder against releases that it has not seen. The chain is one release in memory. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import type { Release } from '../../../sdk/chain/types.ts'
import { RELEASE_INFO } from '../../../toolkit/chain/release-info.ts'
import { runGit } from '../../../toolkit/cli/git.ts'
import { containsCommit, readCleanCommit } from '../../../toolkit/release/publish/git.ts'
import { type FakeChain, fakeChain } from './chain-kit.ts'
import { deployFiles, imageOf, manifestOf } from './deploy-kit.ts'
import { checkout, type Files } from './kit.ts'

let chain: FakeChain
beforeEach(() => {
  chain = fakeChain()
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

const STALE = ['--allow-stale']
const image = (version: number) => ({ image: [imageOf(version)] })

/** @returns Two checkouts of an app after its first release. */
async function team(strict = '"0.7"'): Promise<[Files, Files]> {
  const { files } = checkout({
    'pod.yaml': manifestOf({ LEVEL: 'info' }),
    'eigenx.release.toml': `strict = ${strict}\n`,
  })
  expect((await deployFiles(files)).starts).toBe(1)
  return [files, { ...files }]
}

function edit(files: Files, from: string, to: string, path = 'pod.yaml'): Files {
  files[path] = String(files[path]).replace(from, to)
  return files
}

const editRecord = (change: (record: Record<string, unknown>) => object): void => {
  const { publicEnv } = chain.current as Release
  const record = JSON.stringify(change(JSON.parse(publicEnv[RELEASE_INFO] ?? '')))
  chain.current = {
    ...(chain.current as Release),
    publicEnv: { ...publicEnv, [RELEASE_INFO]: record },
  }
}

test('a new variable does not restore the image that a job replaced, and the advice works', async () => {
  const [own, job] = await team('false')
  await deployFiles(job, image(1))
  const refused = await deployFiles(edit(own, 'info', 'debug'))
  expect(refused).toMatchObject({ status: 'refused', flags: STALE, starts: 0 })
  const detail = refused.publication?.changes?.find(({ requires }) => requires)?.detail ?? ''
  const advised = /change of app\.image\..* pass --image (\S+)$/.exec(detail)?.[1] ?? ''
  expect((await deployFiles(own, { image: [advised] })).starts).toBe(1)
  expect(chain.current?.imageDigest).toBe(imageOf(1).split('@')[1])
})

test('a job that commits nothing deploys new images, but not an earlier one or over a new setting', async () => {
  const [own, committed] = await team()
  const job = async (version: number) => (await deployFiles({ ...committed }, image(version))).flags
  expect([await job(1), await job(2), await job(1)]).toEqual([[], [], STALE])
  await deployFiles(
    edit(own, 'strict', '[pins]\nmethods = "eigenx-snp"\n#', 'eigenx.release.toml'),
    image(3),
  )
  expect(await job(4)).toEqual(['--weaken-pin EIGENX_TEE_METHODS', ...STALE])
})

test.each([
  ['"0.7"', STALE, ''],
  ['true', [], 'strict = "0.7"'],
])('with strict = %s, overwriting another’s value needs %j', async (strict, flags, warning) => {
  const [own, other] = await team(strict)
  await deployFiles(edit(other, 'info', 'warn'))
  const result = await deployFiles(edit(own, 'info', 'debug'))
  expect([result.flags, result.said]).toEqual([flags, expect.stringContaining(warning)])
})

test('an up-to-date folder returns to its earlier manifest, also after a publication by another wallet', async () => {
  const [own] = await team()
  await deployFiles(edit(own, 'info', 'debug'), { from: `0x${'11'.repeat(20)}` })
  expect((await deployFiles(edit(own, 'debug', 'info'))).starts).toBe(1)
})

test('with an older strict, every return needs the flag, except the removal of the last secret', async () => {
  const [own] = await team('true')
  const manifest = own['pod.yaml'] ?? ''
  const app = checkout(own)
  await app.run('secrets set TOKEN', 'value')
  await deployFiles(
    edit(app.files, 'env:', 'env:\n            - { name: TOKEN, value: sealed.TOKEN }'),
  )
  await app.run('secrets rm TOKEN')
  const files = { ...app.files, 'pod.yaml': manifest }
  expect((await deployFiles(files)).starts).toBe(1)
  await deployFiles(edit(files, 'info', 'debug'))
  expect((await deployFiles(edit(files, 'debug', 'info'))).flags).toEqual(STALE)
})

test('--allow-stale does not accept a permission of the host', async () => {
  const [own] = await team('true')
  const open = ['value: "info"', 'valueFrom: { fieldRef: { fieldPath: spec.nodeName } }'] as const
  await deployFiles(edit(own, ...open), { allowHost: ['env-open'] })
  const old = { ...own }
  await deployFiles(edit(own, open[1], 'value: "warn"'))
  expect((await deployFiles(old, { allowStale: true })).flags).toEqual(['--allow-host env-open'])
})

test('the chain’s record reveals no name, and a release without one is judged as in 0.6.0', async () => {
  const [own, job] = await team()
  await deployFiles(job, image(1))
  expect(JSON.stringify(chain.current?.publicEnv)).not.toContain('LEVEL')
  editRecord((record) => ({ ...record, settings: 'AAAA' }))
  expect((await deployFiles(edit({ ...own }, 'info', 'debug'))).flags).toEqual(STALE)
  editRecord(({ settings: _, ...record }) => record)
  expect((await deployFiles(own)).flags).toEqual(STALE)
  expect((await deployFiles(edit(own, 'info', 'debug'))).flags).toEqual([])
})

test('git vouches only for committed files, and for the commits of this branch', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'eigenx-git-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  vi.stubEnv('GIT_CONFIG_GLOBAL', '/dev/null')
  const io = Object({ git: (args: string[]) => runGit(args, folder) })
  const git = (line: string) =>
    execFileSync('git', `-c user.name=T -c user.email=t@example.com ${line}`.split(' '), {
      cwd: folder,
      stdio: 'pipe',
    })
  const save = (text: string, name = 'pod.yaml') => writeFileSync(join(folder, name), text)
  const clean = (name = 'pod.yaml') => readCleanCommit(io, [name])
  save('a')
  expect(await clean()).toBeUndefined()
  save('ignored.yaml', '.gitignore')
  save('a', 'ignored.yaml')
  for (const line of ['init', 'add -A', 'commit -m first']) git(line)
  const first = (await clean()) ?? ''
  save('b')
  expect([await clean(), await clean('ignored.yaml')]).toEqual([undefined, undefined])
  git('commit -am second')
  const second = (await clean()) ?? ''
  expect(await containsCommit(io, first)).toBe(true)
  git(`checkout ${first}`)
  expect(await containsCommit(io, second)).toBe(false)
})
