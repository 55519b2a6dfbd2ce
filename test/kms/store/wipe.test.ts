/** What the file store's files hold after an erasure. A sealed record is recognized by its nonce. */
import { randomBytes } from 'node:crypto'
import {
  linkSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { open as openFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import PlainDatabase from 'libsql'
import Database from 'libsql/promise'
import { afterAll, afterEach, beforeEach, expect, it, vi } from 'vitest'
import { openLibsqlStore } from '../../../kms/store/libsql.ts'
import type { SecretName, Store } from '../../../kms/store/store.ts'
import { DOMAIN_OF_TESTS as domain, OPERATOR_OF_TESTS as operator } from './owner.ts'

const folder = mkdtempSync(join(tmpdir(), 'eigenx-wipe-'))
const key = new Uint8Array(32).fill(5)
const value = new Uint8Array(32).fill(7)
const onWipeFailure = vi.fn()
let files = 0
let lastNonce: Buffer
let path: string
let store: Store

beforeEach(async () => {
  onWipeFailure.mockClear()
  path = join(folder, `${files++}.db`)
  store = await open(path)
})
afterEach(async () => {
  vi.restoreAllMocks()
  vi.useRealTimers()
  await store.close()
})
afterAll(() => rmSync(folder, { recursive: true }))

function open(path: string): Promise<Store> {
  const rng = (length: number): Buffer => {
    lastNonce = randomBytes(length)
    return lastNonce
  }
  return openLibsqlStore({ path, key, operator, domain, rng, onWipeFailure })
}

const nameOf = (kind: SecretName['kind'], epoch = 0): SecretName => ({ kind, epoch, id: '' })
const SHARE = nameOf('share')
const erase = (name: SecretName): Promise<void> => store.commit([{ type: 'eraseSecret', name }])
const isOnDisk = (record: Buffer): boolean =>
  [path, `${path}-wal`].some((file) => readFileSync(file).includes(record))

async function put(name: SecretName): Promise<Buffer> {
  await store.commit([{ type: 'putSecret', name, value }])
  expect(isOnDisk(lastNonce)).toBe(true)
  return lastNonce
}

it.each(['share', 'imported-share', 'encryption-key', 'dealer-seed', 'recovery'] as const)(
  'a replaced or erased %s leaves the files',
  async (kind) => {
    await put(nameOf(kind, 1))
    const replaced = await put(nameOf(kind))
    const erased = await put(nameOf(kind))
    expect(isOnDisk(replaced)).toBe(false)

    await erase(nameOf(kind))
    expect(isOnDisk(erased)).toBe(false)
    expect(await store.secret(nameOf(kind, 1))).toEqual(value)
    expect(await store.listed('')).toEqual([])
  },
)

it('wipes neither shorten the WAL nor make the files grow', async () => {
  const sizes = (): number[] => [path, `${path}-wal`].map((file) => statSync(file).size)
  await store.commit([{ type: 'setHead', head: randomBytes(700_000) }])
  await store.commit([{ type: 'setHead', head: value }])
  await erase(SHARE)
  const before = sizes()
  expect(before[1]).toBeGreaterThan(1_400_000)

  for (let round = 0; round < 3; round++) {
    const record = await put(SHARE)
    await erase(SHARE)
    expect(isOnDisk(record)).toBe(false)
  }
  expect(sizes()).toEqual(before)
})

it('opening wipes what an earlier version left, also beyond its last checkpoint', async () => {
  await store.close()
  const record = randomBytes(32)
  const earlier = new PlainDatabase(path)
  earlier.exec(`PRAGMA journal_mode = WAL; PRAGMA secure_delete = ON;
    INSERT INTO blobs VALUES (x'00', randomblob(700000));
    INSERT INTO secrets VALUES ('share', 0, '', x'${record.toString('hex')}');
    PRAGMA wal_checkpoint(RESTART); DELETE FROM secrets`)
  for (const suffix of ['', '-wal'])
    writeFileSync(`${path}.crashed${suffix}`, readFileSync(path + suffix))
  earlier.close()
  path += '.crashed'
  expect(readFileSync(`${path}-wal`).lastIndexOf(record)).toBeGreaterThan(700_000)

  // The WAL lies beside the symlink's target.
  symlinkSync(path, `${path}.link`)
  store = await open(`${path}.link`)
  expect(isOnDisk(record)).toBe(false)
})

it('closing overwrites and syncs the WAL before its blocks are freed', async () => {
  const record = await put(SHARE)
  linkSync(`${path}-wal`, `${path}.freed`)
  const freed = await openFile(`${path}.freed`)
  const sync = vi.spyOn(Object.getPrototypeOf(freed), 'datasync')

  await store.close()
  const blocks = await freed.readFile().finally(() => freed.close())
  expect(sync).toHaveBeenCalledOnce()
  store = await open(path)
  expect(blocks.length).toBeGreaterThan(0)
  expect(blocks.includes(record)).toBe(false)
  expect(await store.secret(SHARE)).toEqual(value)
})

it('the writes of a grant, and a new share, cause no wipe', async () => {
  const record = await put(SHARE)
  const before = readFileSync(path)

  for (const kind of ['audit-log', 'audit-log', 'release', 'used-token'] as const)
    await put(nameOf(kind))
  await erase(nameOf('used-token'))
  await store.commit([{ type: 'append', list: 'grants', bytes: value }])

  expect(readFileSync(path).equals(before)).toBe(true)
  expect(before.includes(record)).toBe(false)
})

it.each([
  ['fails', () => Promise.reject(Object.assign(new Error(), { code: 'SQLITE_FULL' }))],
  ['is incomplete', async () => [{ busy: 1 }]],
])('a wipe whose checkpoint %s fails no commit, and is reported and repeated', async (_, all) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const record = await put(SHARE)
  vi.spyOn(Database.prototype, 'prepare').mockResolvedValueOnce({ all })

  await erase(SHARE)
  await put(nameOf('audit-log'))
  expect(isOnDisk(record)).toBe(true)

  vi.advanceTimersByTime(60_000)
  expect(await store.secret(SHARE)).toBeUndefined()
  expect(isOnDisk(record)).toBe(false)
  expect(onWipeFailure.mock.calls).toMatchObject([[{ code: 'STORE_UNAVAILABLE' }]])
})

it('a filler that fails inside its transaction blocks no later commit', async () => {
  await put(SHARE)
  const { exec } = Database.prototype
  vi.spyOn(Database.prototype, 'exec').mockImplementation(function (this: unknown, sql: unknown) {
    return exec.call(
      this,
      String(sql).includes('zeroblob') ? `${sql}; SELECT missing` : String(sql),
    )
  })

  await erase(SHARE)
  await put(nameOf('share', 1))
  expect(onWipeFailure).toHaveBeenCalledOnce()
  expect(await store.listed('')).toEqual([])
})
