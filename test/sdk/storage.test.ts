/** What apps keep outside of their pods, and what the host does to it. */
import { createHash } from 'node:crypto'
import { copyFile, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import Database from 'libsql'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openStorage, sqliteKey } from '../../sdk/storage.ts'

const client = {
  getStorageKey: async (name = '') => new Uint8Array(createHash('sha256').update(name).digest()),
}
const invalid = { code: 'CIPHERTEXT_INVALID' }
const none = Readable.from([])
const storage = await openStorage(client, { name: 'reports' })

let folder = ''
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'storage-'))
})
afterAll(() => rm(folder, { recursive: true }))

describe('a file', () => {
  const part = Buffer.alloc(100_000, 'orders ')
  const sealed = buffer(storage.encrypt('a', Readable.from([part, part])))
  const read = async (name: string, data: Uint8Array) =>
    await buffer(storage.decrypt(name, Readable.from([data])))

  test('a file round-trips regardless of chunk boundaries', async () => {
    const pieces = async function* () {
      for (let at = 0; at < 1000; at += 50) yield (await sealed).subarray(at, at + 50)
      yield (await sealed).subarray(1000)
    }
    const whole = await buffer(storage.decrypt('a', pieces()))
    expect(whole.equals(Buffer.concat([part, part]))).toBe(true)
    expect((await sealed).includes('orders')).toBe(false)
    const empty = await buffer(storage.encrypt('a', ''))
    expect((await read('a', empty)).length).toBe(0)
    const texts = storage.encrypt('a', Readable.from(['grün', 'e']))
    expect(await text(storage.decrypt('a', texts))).toBe('grüne')
  })

  test.each<[string, (file: Buffer) => Buffer]>([
    ['nothing', () => Buffer.alloc(0)],
    ['garbage', () => createHash('sha512').update('x').digest()],
    ['a cut-off header', (file) => file.subarray(0, 50)],
    ['a cut-off end', (file) => file.subarray(0, -1)],
    ['whole parts that are cut off', (file) => file.subarray(0, -(200_000 % 65_536) - 16)],
    ['one more byte', (file) => Buffer.concat([file, Buffer.alloc(1)])],
    ['a changed bit', (file) => Buffer.from(file.map((byte, i) => (i === 1000 ? byte ^ 1 : byte)))],
    [
      'an unknown version',
      (file) => Buffer.from(file.toString('latin1').replace(' 1\n', ' 9\n'), 'latin1'),
    ],
  ])('refuses a ciphertext that has become %s', async (_, change) => {
    await expect(read('a', change(await sealed))).rejects.toMatchObject(invalid)
  })

  test('does not open under another name, in another storage, or for another app', async () => {
    await expect(read('b', await sealed)).rejects.toMatchObject(invalid)
    const stranger = { getStorageKey: async (name = '') => client.getStorageKey(`${name}!`) }
    for (const other of [
      await openStorage(client, { name: 'others' }),
      await openStorage(stranger, { name: 'reports' }),
    ]) {
      const data = Readable.from([await sealed])
      await expect(buffer(other.decrypt('a', data))).rejects.toMatchObject(invalid)
    }
  })

  test('reports a large file whose header has lost its end as modified', async () => {
    const file = await buffer(storage.encrypt('a', new Uint8Array(70_000)))
    file.write('+', file.indexOf('\n--- ') + 1)
    await expect(read('a', file)).rejects.toMatchObject(invalid)
  })

  test('refuses an endless header after a bounded read', async () => {
    let parts = 0
    const endless = async function* () {
      yield Buffer.from('age-encryption.org/v1\n-> ')
      for (; ; parts++) yield Buffer.alloc(10_000, 'x')
    }
    await expect(buffer(storage.decrypt('a', endless()))).rejects.toMatchObject(invalid)
    expect(parts).toBeLessThan(12)
  })

  test('streams a 3 MB file with less than 1 MB buffered', async () => {
    let [written, most] = [0, 0]
    const source = async function* () {
      for (; written < 3_000_000; written += part.length) yield part
    }
    let got = 0
    for await (const piece of storage.decrypt('a', storage.encrypt('a', source()))) {
      got += piece.length
      most = Math.max(most, written - got)
    }
    expect(got).toBe(3_000_000)
    expect(most).toBeLessThan(1_000_000)
  })

  test('decryption propagates the error of a failing source', async () => {
    const lost = new Error('connection lost')
    const source = async function* () {
      yield (await sealed).subarray(0, 1000)
      throw lost
    }
    await expect(buffer(storage.decrypt('a', source()))).rejects.toBe(lost)
  })
})

describe('a folder', () => {
  test('keeps values under names that the host cannot read', async () => {
    const files = storage.folder(folder)
    await files.set('2026/käse.csv', 'a,b')
    await files.set('../x', Readable.from([Buffer.from('c')]))
    expect((await files.names()).toSorted()).toEqual(['../x', '2026/käse.csv'])
    expect((await readdir(folder)).join()).toMatch(/^[\w-]+,[\w-]+$/)
    expect(await text((await files.get('2026/käse.csv')) ?? none)).toBe('a,b')
    await files.delete('../x')
    await files.delete('../x')
    expect(await files.get('../x')).toBeUndefined()
  })

  test('the first write creates the folder', async () => {
    const files = storage.folder(join(folder, 'new/one'))
    expect(await files.names()).toEqual([])
    await files.set('a', 'b')
    expect(await files.names()).toEqual(['a'])
  })

  test('a failed write keeps the old value and leaves no temporary file', async () => {
    const files = storage.folder(folder)
    await files.set('kept', 'old')
    const before = await readdir(folder)
    const source = async function* () {
      yield Buffer.alloc(200_000)
      expect(await text((await files.get('kept')) ?? none)).toBe('old')
      throw new Error('disk full')
    }
    await expect(files.set('kept', source())).rejects.toThrow('disk full')
    expect(await text((await files.get('kept')) ?? none)).toBe('old')
    expect(await readdir(folder)).toEqual(before)
  })

  test('moves on to a new version of the key, after which the old one is not needed', async () => {
    const path = await mkdtemp(join(folder, 'versions-'))
    await storage.folder(path).set('a', 'first')
    const both = (await openStorage(client, { name: 'reports', versions: [2, 1] })).folder(path)
    const next = (await openStorage(client, { name: 'reports', versions: [2] })).folder(path)
    await expect(text((await next.get('a')) ?? none)).rejects.toThrow(/versions/)
    for (const name of await both.names()) await both.set(name, (await both.get(name)) ?? none)
    expect(await text((await next.get('a')) ?? none)).toBe('first')
  })

  test('refuses files that the host exchanges, and does not list its own', async () => {
    const path = await mkdtemp(join(folder, 'exchanged-'))
    const files = storage.folder(path)
    await files.set('a', 'for a')
    const [placeOfA = ''] = await readdir(path)
    await files.set('b', 'for b')
    const [placeOfB = ''] = (await readdir(path)).filter((name) => name !== placeOfA)
    await copyFile(join(path, placeOfA), join(path, placeOfB))
    await writeFile(join(path, 'lost+found'), '')
    expect((await files.names()).toSorted()).toEqual(['a', 'b'])
    await expect(text((await files.get('b')) ?? none)).rejects.toMatchObject(invalid)
  })
})

describe('a map', () => {
  test('a map stores text without exposing names or values to the host', async () => {
    const kept = new Map<string, string>()
    const map = storage.map(kept)
    // Both are long enough that random ciphertext does not contain them by chance.
    const [name, content] = ['session-token', 'a-green-bicycle, grün']
    await map.set(name, content)
    expect(await map.get(name)).toBe(content)
    const stored = [...kept].flat().flatMap((field) => field.split('.'))
    const decoded = stored.map((part) => Buffer.from(part, 'base64url').toString())
    expect([...stored, ...decoded].join()).not.toMatch(/session-token|a-green-bicycle/)
    await map.delete(name)
    expect(await map.get(name)).toBeUndefined()
    expect(kept.size).toBe(0)
  })

  test('a map refuses values that the host swapped or altered', async () => {
    const kept = new Map<string, string>()
    const map = storage.map(kept)
    await map.set('balance', '1')
    const [[place, value] = ['', '']] = kept
    await map.set('debt', '1000')
    const debt = [...kept.values()].at(-1) ?? ''
    for (const lie of [debt, 'x', '.', '1.', value.slice(0, -4), value.replace('1.', '9.')]) {
      kept.set(place, lie)
      await expect(map.get('balance')).rejects.toMatchObject(invalid)
    }
  })
})

test('openStorage refuses a string as options, and sqliteKey a missing name', async () => {
  const refusal = { code: 'REQUEST_INVALID' }
  await expect(openStorage(client, 'reports' as never)).rejects.toMatchObject(refusal)
  await expect(sqliteKey(client, undefined as never)).rejects.toMatchObject(refusal)
})

test('a SQLite database opens with its key alone', async () => {
  const path = join(folder, 'app.db')
  const openWith = async (name: string) => {
    const database = new Database(path)
    database.pragma(await sqliteKey(client, name))
    return database
  }
  const written = await openWith('app.db')
  written.exec("CREATE TABLE orders (item TEXT); INSERT INTO orders VALUES ('a green bicycle')")
  written.close()
  expect((await readFile(path)).includes('bicycle')).toBe(false)
  const read = (database: Database.Database) => database.prepare('SELECT item FROM orders').get()
  expect(read(await openWith('app.db'))).toMatchObject({ item: 'a green bicycle' })
  const other = await openWith('other.db')
  expect(() => read(other)).toThrow('not a database')
})
