/** A value is replaced only by all of valid input, errors reach the caller, and files are closed. */
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream, existsSync, readdirSync, readlinkSync } from 'node:fs'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { afterAll, describe, expect, test } from 'vitest'
import { IS_LINUX } from '../../kit/linux.ts'
import { readText, storageWith } from './kit.ts'

const root = await mkdtemp(join(tmpdir(), 'storage-streams-'))
afterAll(() => rm(root, { recursive: true }))
const storage = await storageWith(0)
const files = storage.folder(join(root, 'values'))
const invalid = { code: 'REQUEST_INVALID' }

async function consumed<T extends AsyncIterable<unknown>>(stream: T): Promise<T> {
  for await (const _ of stream);
  return stream
}

test.each<[string, () => unknown]>([
  ['an array of rows', () => [{ a: 1 }]],
  ['a stream of rows', () => Readable.from([{ a: 1 }])],
  ['text followed by a row', () => Readable.from(['a', { a: 1 }])],
  ['a Float32Array', () => new Float32Array(4)],
  ['an empty Float32Array', () => new Float32Array(0)],
  ['an ArrayBuffer', () => new ArrayBuffer(4)],
  ['an object', () => ({ a: 1 })],
  ['undefined', () => undefined],
  ['a consumed stream', () => consumed(Readable.from(['new']))],
  ['a consumed web stream', () => consumed(new Blob(['new']).stream())],
])('%s is refused, and the old value stays', async (_, make) => {
  await files.set('k', 'old')
  await expect(files.set('k', (await make()) as never)).rejects.toThrow()
  await expect(buffer(storage.encrypt('k', (await make()) as never))).rejects.toMatchObject(invalid)
  expect(await readText(files, 'k')).toBe('old')
})

test('a retry with the same generator does not store an empty value', async () => {
  const once = (async function* () {
    yield 'new'
  })()
  await files.set('k', once)
  await expect(files.set('k', once)).rejects.toMatchObject(invalid)
  expect(await readText(files, 'k')).toBe('new')
})

test.each<[string, () => unknown, string]>([
  ['an empty stream', () => Readable.from([]), ''],
  ['an array of strings and bytes', () => ['a', Buffer.from('b')], 'ab'],
  ['a web stream', () => new Blob(['web']).stream(), 'web'],
  ['a stream that already flows', () => Readable.from(['a', 'b']).on('data', () => {}), 'ab'],
])('%s is stored whole', async (_, make, expected) => {
  await files.set('k', make() as never)
  expect(await readText(files, 'k')).toBe(expected)
})

test('a missing source file is the error of the call', async () => {
  const missing = () => createReadStream(join(root, 'missing'))
  await files.set('k', 'old')
  await expect(files.set('k', missing())).rejects.toMatchObject({ code: 'ENOENT' })
  expect(await readText(files, 'k')).toBe('old')
  for (const transform of [storage.encrypt, storage.decrypt]) {
    const source = missing()
    const late = transform('k', source)
    await new Promise<void>((resolve) => source.once('close', resolve))
    await expect(buffer(late)).rejects.toMatchObject({ code: 'ENOENT' })
  }
})

test('a stream can be destroyed while its source stalls', async () => {
  const stream = storage.decrypt('k', new PassThrough()).resume()
  await new Promise(setImmediate)
  await once(stream.destroy(), 'close')
  expect(stream.closed).toBe(true)
})

test('a value that was opened can be read after it is deleted', async () => {
  await files.set('from', 'x'.repeat(300_000))
  const stream = await files.get('from')
  await files.delete('from')
  await files.set('to', stream ?? '')
  expect(await readText(files, 'to')).toHaveLength(300_000)
})

test('names and map values must be text, and names must fit', async () => {
  await files.set('ü'.repeat(87).concat('a'), 'fits')
  await expect(files.set('ü'.repeat(88), '')).rejects.toMatchObject({ code: 'INPUT_TOO_LARGE' })
  await expect(files.get(undefined as never)).rejects.toMatchObject(invalid)
  const map = storage.map(new Map())
  await map.set('k', 'old')
  for (const value of [undefined, null, { a: 1 }])
    await expect(map.set('k', value as never)).rejects.toMatchObject(invalid)
  expect(await map.get('k')).toBe('old')
})

describe.runIf(IS_LINUX)('no file stays open', () => {
  const openBelow = (path: string): string[] =>
    readdirSync('/proc/self/fd').filter((fd) => {
      const link = `/proc/self/fd/${fd}`
      return existsSync(link) && readlinkSync(link).startsWith(path)
    })

  test('closes the file after a destroyed, refused or short read, or a failed write', async () => {
    const path = await mkdtemp(join(root, 'open-'))
    const folder = storage.folder(path)
    await folder.set('large', randomBytes(400_000))
    const file = join(path, (await readdir(path))[0] ?? '')
    ;(await folder.get('large'))?.destroy()
    await writeFile(file, (await readFile(file)).fill(65, 60, 70))
    await expect(text((await folder.get('large')) as Readable)).rejects.toThrow()
    await folder.set('small', 'never read')
    expect(await folder.get('small')).toBeDefined()
    await expect(storage.folder(file).set('k', createReadStream(file))).rejects.toThrow()
    await expect.poll(() => openBelow(path)).toEqual([])
  })

  test('closes the file when a large unread value is garbage-collected', async () => {
    const script = `
      import { readdirSync } from 'node:fs'
      import { storageWith } from ${JSON.stringify(new URL('kit.ts', import.meta.url).href)}
      const folder = (await storageWith(0)).folder(${JSON.stringify(join(root, 'dropped'))})
      await folder.set('k', Buffer.alloc(500_000))
      const open = () => readdirSync('/proc/self/fd').length
      const before = open()
      await (async () => void (await folder.get('k')))()
      for (let i = 0; i < 200 && open() > before; i++) await new Promise((go) => setTimeout(go, 20, gc()))
      process.stdout.write(String(open() - before))`
    const flags = ['--expose-gc', '--import', 'tsx', '--input-type=module', '-e', script]
    const { stdout, stderr } = spawnSync(process.execPath, flags, { encoding: 'utf8' })
    expect([stdout, stderr]).toEqual(['0', ''])
  })
})
