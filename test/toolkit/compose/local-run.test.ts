/** `docker compose up` writes private files into every folder that a container can write to. */
import { expect, it } from 'vitest'
import { converted, IMPORT, INIT, PREPARE } from './follow-kit.ts'

const PRIVATE = 'example-generated'
const composeOf = (mounts: readonly string[]) =>
  `services:\n${mounts.map((one, at) => `  s${at}: { image: a, volumes: ["${one}"] }\n`).join('')}`
const [DB, BACKUP] = ['./data/db:/db', './data:/backup:ro']

async function afterLocalRun(before: string[], after = before, files = {}) {
  const app = await converted({ 'compose.yaml': composeOf(before), '.env': '', ...files })
  Object.assign(app.files, { 'compose.yaml': composeOf(after), 'data/db/cookie': PRIVATE })
  return app
}

it('a read-only folder around a data folder stays in the volume', async () => {
  const app = await afterLocalRun([DB, BACKUP])
  await app.run(IMPORT)
  expect(app.committed().includes(PRIVATE)).toBe(false)
  expect(app.pod().s1?.['/backup']).toBe('volume @local/data')
})

it.each<[string, string[], string[], object?]>([
  ['a new folder around a data folder', [DB], [DB, BACKUP]],
  ['a new folder inside a new data folder', ['/v'], ['./data:/data', './data/db:/db:ro']],
  ['a folder around a former data folder', [BACKUP, DB], [BACKUP], { 'data/db/.gitkeep': '' }],
  ['a mount of one file of a former data folder', [DB], ['./data/db/cookie:/cookie:ro']],
])('an import pins no file through %s', async (_, before, after, files) => {
  const app = await afterLocalRun(before, after, files)
  expect(await app.refused(IMPORT)).toMatch(
    /data\/db\/cookie would become public.*part of the volume/,
  )
})

it('an import follows a file that init has pinned', async () => {
  const app = await afterLocalRun([DB], [DB, './data/db/cookie:/cookie:ro'])
  await app.run(INIT)
  app.files['data/db/cookie'] = 'edited'
  await app.run(IMPORT)
  expect(app.pod().s1?.['/cookie']).toBe('edited')
})

it('an import adds a file to a former data folder that init has pinned, beside a mount of the project', async () => {
  const app = await afterLocalRun([DB], [`${DB}:ro`])
  await app.run(INIT)
  Object.assign(app.files, { 'compose.yaml': composeOf([`${DB}:ro`, '.:/src']), 'data/db/b': 'b' })
  await app.run(IMPORT)
  expect(app.pod().s0?.['/db/b']).toBe('b')
})

it('every command warns of local files that the pod lacks, with a remedy that works', async () => {
  const app = await afterLocalRun([DB, './data:/all'], undefined, { 'data/db/site.ini': 'a' })
  for (const command of [IMPORT, PREPARE])
    expect(await app.run(command)).toMatch(/none of the local files.*:ro to every mount/)
  app.files['compose.yaml'] = composeOf([`${DB}:ro`, './data:/all:ro'])
  await app.run(INIT)
  expect(app.pod().s0?.['/db/site.ini']).toBe('a')
})

it('an import removes the last public file of a writable folder', async () => {
  const app = await afterLocalRun(['./c:/etc/c'], undefined, { 'c/.gitkeep': '', 'c/a': 'a' })
  delete app.files['c/a']
  await app.run(IMPORT)
  expect(app.pod().s0?.['/etc/c/a']).toBeUndefined()
})
