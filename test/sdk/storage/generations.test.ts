/** Stored data through a key rotation. */
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import fc from 'fast-check'
import { afterAll, expect, test } from 'vitest'
import { openStorage, type TextStore } from '../../../sdk/storage.ts'
import { podWith, readText, storageWith } from './kit.ts'

const root = await mkdtemp(join(tmpdir(), 'storage-generations-'))
afterAll(() => rm(root, { recursive: true }))
const [old, before, after, next] = await Promise.all([
  storageWith(0),
  storageWith(0, 1),
  storageWith(1, 0),
  storageWith(1),
])

test('files open under [1, 0], and under [1] once they are rewritten', async () => {
  const path = await mkdtemp(join(root, 'folder-'))
  const both = after.folder(path)
  await old.folder(path).set('a', 'of generation 0')
  await both.set('b', 'of generation 1')
  expect((await both.names()).toSorted()).toEqual(['a', 'b'])
  expect(await next.folder(path).names()).toEqual(['b'])
  for (const name of await both.names()) await both.set(name, (await both.get(name)) ?? '')
  expect(await readText(next.folder(path), 'a')).toBe('of generation 0')
  expect(await old.folder(path).names()).toEqual([])
  expect(await readdir(path)).toHaveLength(2)
})

test('a name with two copies is listed once, read from the active one and deleted whole', async () => {
  const path = await mkdtemp(join(root, 'folder-'))
  await next.folder(path).set('a', 'new')
  await old.folder(path).set('a', 'forged with the old key')
  expect(await after.folder(path).names()).toEqual(['a'])
  expect(await readText(after.folder(path), 'a')).toBe('new')
  await after.folder(path).delete('a')
  expect(await readdir(path)).toEqual([])
})

test('a failed write keeps the older copy', async () => {
  const path = await mkdtemp(join(root, 'folder-'))
  await old.folder(path).set('a', 'kept')
  await expect(after.folder(path).set('a', {} as never)).rejects.toThrow()
  expect(await readText(after.folder(path), 'a')).toBe('kept')
})

test('pods with [0, 1] and [1, 0] read each other’s writes, and either can be kept', async () => {
  const path = await mkdtemp(join(root, 'folder-'))
  await after.folder(path).set('a', 'first')
  expect(await readText(before.folder(path), 'a')).toBe('first')
  await before.folder(path).set('a', 'second')
  for (const storage of [old, before, after, next])
    expect(await readText(storage.folder(path), 'a')).toBe('second')
})

test('no interleaving of such pods loses a value', async () => {
  const property = fc.asyncProperty(fc.scheduler(), async (scheduler) => {
    const stored = new Map<string, string>()
    await old.map(stored).set('k', 'start')
    const later = <T>(work: () => T) => scheduler.schedule(Promise.resolve()).then(work)
    const store: TextStore = {
      get: (name) => later(() => stored.get(name)),
      set: (name, value) => later(() => stored.set(name, value)),
      delete: (name) => later(() => stored.delete(name)),
    }
    const [read] = await scheduler.waitFor(
      Promise.all([
        after.map(store).get('k'),
        before.map(store).set('k', 'a'),
        after.map(store).set('k', 'b'),
      ]),
    )
    expect(['start', 'a', 'b']).toContain(read)
    const result = await after.map(stored).get('k')
    expect(['a', 'b']).toContain(result)
    expect(await before.map(stored).get('k')).toBe(result)
  })
  await fc.assert(property, { seed: 1, numRuns: 300 })
})

test('streams decrypt with any listed generation, and encrypt with the active one', async () => {
  expect(await text(after.decrypt('a', old.encrypt('a', 'x')))).toBe('x')
  expect(await text(next.decrypt('a', after.encrypt('a', 'x')))).toBe('x')
  for (const refused of [
    next.decrypt('a', old.encrypt('a', 'x')),
    old.decrypt('a', after.encrypt('a', 'x')),
  ])
    await expect(buffer(refused)).rejects.toMatchObject({ code: 'CIPHERTEXT_INVALID' })
})

test('a client of an inactive generation sees that generation alone', async () => {
  const stored = new Map<string, string>()
  const pinned = await openStorage(podWith(1, 0).generation(0), { name: 'reports' })
  await next.map(stored).set('new', '1')
  await pinned.map(stored).set('old', '0')
  expect(await pinned.map(stored).get('new')).toBeUndefined()
  expect(await old.map(stored).get('old')).toBe('0')
})
