/** `docker compose up` writes private files into every folder that a container can write to. */
import { expect, it } from 'vitest'
import { converted, IMPORT, INIT } from './follow-kit.ts'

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
  ['a new, writable folder below /etc', ['/v'], ['./data:/etc/app']],
  ['a pinned, writable folder', ['./data:/etc/app'], ['./data:/etc/app'], { 'data/a.ini': 'a' }],
  ['a folder around a former data folder', [BACKUP, DB], [BACKUP], { 'data/db/.gitkeep': '' }],
  ['a mount of one file of a former data folder', [DB], ['./data/db/cookie:/cookie:ro']],
])('an import pins no file through %s', async (_, before, after, files) => {
  const app = await afterLocalRun(before, after, files)
  expect(await app.refused(IMPORT)).toContain('A local run may have written ./data/db/cookie')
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
