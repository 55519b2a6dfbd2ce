import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, realpath, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { runGit } from '../../../toolkit/cli/git.ts'
import type { Io } from '../../../toolkit/io.ts'
import { findWhyPrivate } from '../../../toolkit/release/env/compose/older-guesses.ts'
import { appOf, converted, IMPORT, INIT, ioOf, LOCK } from './follow-kit.ts'

const [USERS, PASSWORD] = ['config/db/users.txt', 'example-password']
const SOURCES = {
  'compose.yaml': 'services:\n  app: { image: a, volumes: ["./config:/etc/shop:ro"] }\n',
  '.env': '',
  'config/a.ini': 'a',
}
const withStats = (stats: Record<string, object>): Partial<Io> => ({
  stat: async (path) => ({ realPath: path, mode: 0o755, uid: 1, ...stats[relative('.', path)] }),
})
const OWNER_ONLY = withStats({ [USERS]: { mode: 0o600 } })

async function withNewFile(io: Partial<Io>) {
  const app = await converted(SOURCES, io)
  app.files[USERS] = PASSWORD
  return app
}

it.each<[string, Partial<Io>]>([
  ['git ignores it', { git: async (args) => (args.at(-1)?.endsWith(USERS) ? '' : undefined) }],
  ['it has another owner', withStats({ [USERS]: { uid: 0 } })],
  ['fewer users can read it', OWNER_ONLY],
  ['fewer users', withStats({ 'config/db': { mode: 0o700 } })],
])('an import stops at a new file: %s', async (reason, io) => {
  const said = await (await withNewFile(io)).refused(IMPORT)
  expect(said).toContain(`./${USERS} would become public, but may be private: ${reason}`)
})

it('an import pins a new file under a strict umask', async () => {
  const mode = { mode: 0o600 }
  const app = await withNewFile(withStats({ [USERS]: mode, 'compose.yaml': mode }))
  await app.run(IMPORT)
  expect(app.committed()).toContain(PASSWORD)
})

it.each([
  ['secrets', `secrets:\n  users: { file: ./${USERS} }`],
  ['a later mount', `  b: { image: b, volumes: ["./${USERS}:/etc/passwd.txt"] }`],
])('an import seals a private file through %s', async (_, lines) => {
  const app = await withNewFile(OWNER_ONLY)
  app.edit('compose.yaml', /$/, lines)
  await app.run(IMPORT)
  expect(app.pod().app?.['/etc/shop/db/users.txt']).toBe(PASSWORD)
  expect(app.committed()).not.toContain(PASSWORD)
})

it('init pins a private file with a warning, and an import keeps the result', async () => {
  const first = appOf({ ...SOURCES, [USERS]: PASSWORD }, OWNER_ONLY)
  for (const app of [first, await withNewFile(OWNER_ONLY)]) {
    expect(await app.run(INIT)).toMatch(/warning: .*now public.*users.txt \(fewer users/)
    const lock = app.text(LOCK)
    await app.run(IMPORT)
    expect(app.text(LOCK)).toBe(lock)
  }
})

it('a variable that names another file makes that file a new one', async () => {
  const compose = SOURCES['compose.yaml'].replace('./config', `./config/\${FILE}`)
  const files = { ...SOURCES, 'compose.yaml': compose, '.env': 'FILE=a.ini', [USERS]: PASSWORD }
  const app = await converted(files, OWNER_ONLY)
  app.files['.env'] = 'FILE=db/users.txt'
  expect(await app.refused(IMPORT)).toContain('would become public')
})

it('git decides what is ignored, also behind a link', async () => {
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'privacy-')))
  onTestFinished(() => rm(folder, { recursive: true }))
  const at = (name: string) => join(folder, name)
  await runGit(['init'], folder)
  await mkdir(at('local'))
  for (const name of ['merged.yaml', 'new.sql', 'local/users']) await writeFile(at(name), '')
  await symlink('local/users', at('link'))
  const stat = async (path: string) => ({ realPath: await realpath(path), mode: 0, uid: 0 })
  const places = { folder, compose: at('merged.yaml'), lock: at(LOCK) }
  const why = (name: string) => findWhyPrivate({ ...ioOf({}), git: runGit, stat }, places, at(name))
  await writeFile(at('.gitignore'), 'local/\nmerged.yaml')
  expect(await why('new.sql')).toBeUndefined()
  expect(await why('local/users')).toBe('git ignores it')
  expect(await why('link')).toBe('git ignores it')
  await writeFile(at('.gitignore'), '*')
  expect(await why('new.sql')).toBeUndefined()
})

it('a repository that git cannot read makes no file public', async () => {
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'privacy-')))
  onTestFinished(() => rm(folder, { recursive: true }))
  const at = (name: string) => join(folder, name)
  const stat = async (path: string) =>
    path.startsWith(folder) && existsSync(path) ? { realPath: path, mode: 0, uid: 0 } : undefined
  const places = { folder, compose: at('compose.yaml'), lock: at(LOCK) }
  const why = (git = runGit) => findWhyPrivate({ ...ioOf({}), git, stat }, places, at('users'))
  for (const name of ['compose.yaml', 'users', '.gitignore']) await writeFile(at(name), 'users')
  expect(await why()).toBeUndefined()
  await runGit(['init'], folder)
  await writeFile(at('.git/index'), 'damaged')
  expect(await why()).toMatch(/git cannot read its repository/)
  expect(await why(async () => undefined)).toBeUndefined()
})

it.each([IMPORT, INIT])('%s names only the newly pinned files', async (command) => {
  const app = await withNewFile({})
  expect(await app.run(command)).toContain('read-only files: app:/etc/shop/db/users.txt.')
  const lock = app.text(LOCK)
  expect(await app.run(command)).not.toContain('Public, read-only')
  expect(app.text(LOCK)).toBe(lock)
  app.files['other/a.ini'] = 'b'
  app.edit('compose.yaml', './config', './other')
  expect(await app.run(command)).toContain('read-only files: app:/etc/shop/a.ini.')
})
