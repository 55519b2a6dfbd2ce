/** What a refusal leaves behind, and what follows a merge conflict in generated files. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { withUnsavedFiles } from '../../../toolkit/release/folder/unsaved.ts'
import { describeMissingFlags } from '../../../toolkit/release/publish/outcome-text.ts'
import { type FakeChain, fakeChain } from './chain-kit.ts'
import { deployFiles } from './deploy-kit.ts'
import { checkout, type Files } from './kit.ts'
import { draft, edited, image, ioOf, released, STALE } from './teammates-kit.ts'

let chain: FakeChain
beforeEach(() => {
  chain = fakeChain()
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

const GENERATED = ['initdata.toml', 'policy.rego', 'pod.yaml', 'release.json', 'sources.json']

/** As git marks the lines in which two files of equal length differ. */
function conflict(ours: unknown, theirs: unknown): string {
  const other = String(theirs).split('\n')
  const mark = (line: string, index: number) =>
    line === other[index]
      ? line
      : `<<<<<<< HEAD\n${line}\n||||||| base\nold\n=======\n${other[index]}\n>>>>>>> main`
  return String(ours).split('\n').map(mark).join('\n')
}

async function prepared(files: Files): Promise<Files> {
  const app = checkout(files)
  expect((await app.prepare()).code).toBe(0)
  return app.files
}

test('a refused deploy changes no file, and works after a pull', async () => {
  const main = await released()
  const pushed = await released(edited(main, 'info', 'debug'))
  const own = { ...main, '.env': 'TOKEN=first\n' }
  const [before, options] = [{ ...own }, { ...image(2), envFile: '.env' }]
  const { flags, publication = expect.unreachable() } = await deployFiles(own, options)
  expect([flags, own]).toEqual([STALE, before])
  expect(describeMissingFlags(publication)).toMatch(/^[^-]*pull[^-]*$/)
  const pulled: Files = { ...own, ...pushed }
  expect((await deployFiles(pulled, options)).starts).toBe(1)
  expect(pulled['release/secrets.jwe']).toBeDefined()
})

test('a deploy that fails a check changes no file', async () => {
  const own = edited(draft(), 'info', '07'.repeat(32))
  const before = { ...own }
  await expect(deployFiles(own, image(1))).rejects.toThrow('holds the key')
  expect(own).toEqual(before)
})

test('a folder that is not stale gets its flags to paste', async () => {
  const own = edited(await released(draft('disclose = true')), 'info', 'debug')
  const { publication } = await deployFiles({ ...own, 'eigenx.release.toml': '' })
  expect(publication && describeMissingFlags(publication)).toMatch(/with: --allow-unverifiable$/)
})

test('held files do not overwrite what another command wrote meanwhile', async () => {
  const files: Files = { a: 'old', b: 'old' }
  const io = withUnsavedFiles(ioOf(files))
  await io.readFile('b', { field: 'b', maxBytes: 9 })
  for (const name of ['a', 'b']) await io.writeFile(name, 'own')
  files.b = 'other'
  await expect(io.save()).rejects.toThrow('b has changed meanwhile')
  expect(files).toEqual({ a: 'old', b: 'other' })
})

test('deploy generates conflicted files again, and publish says so', async () => {
  const main = await released()
  const ours = await prepared(edited(main, 'info', 'warn'))
  const theirs = await prepared(edited(main, 'info', 'debug'))
  const merged = { ...theirs }
  for (const path of GENERATED.map((name) => `release/${name}`)) {
    merged[path] = conflict(ours[path], theirs[path])
    expect(merged[path]).toContain('<<<<<<<')
  }
  expect((await checkout(merged).run('release publish')).said).toContain('run "release prepare"')
  expect(await prepared(merged)).toEqual(theirs)
  expect((await deployFiles(merged)).starts).toBe(1)
  expect(Object.values(merged).join()).not.toContain('<<<<<<<')
})

test.each([
  ['sources.json', /"release": "\w+"/, '"release": "other"', 'deployed last'],
  ['release.json', /"publicEnv": \{/, '"publicEnv": { "BY_HAND": "x",', 'added by hand'],
])('a conflict in the state of %s stops deploy with advice', async (name, from, to, advice) => {
  const own = edited(await released(), 'info', 'debug')
  const [path, { current }] = [`release/${name}`, chain]
  own[path] = conflict(own[path], String(own[path]).replace(from, to))
  await expect(deployFiles(own)).rejects.toThrow(new RegExp(`${advice}.*git checkout .* ${path}`))
  expect(chain.current).toBe(current)
})
