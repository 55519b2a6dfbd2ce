/**
 * `eigenx-tee-sdk/storage`: authenticated encryption for data that an app keeps outside its pod, in
 * S3-compatible buckets, folders and key-value stores. Every value is bound to its name. Node only.
 * @module
 */
import type { Readable } from 'node:stream'
import { bytesToHex, equalBytes } from './bytes.ts'
import type { Client } from './client/client.ts'
import { requestInvalid } from './errors.ts'
import { nameToBytes } from './names.ts'
import { folderBackend } from './storage/backend.ts'
import { decryptStream, encryptStream, loadKeys } from './storage/cipher.ts'
import {
  type EncryptedFolder,
  type EncryptedMap,
  encryptedFiles,
  encryptedMap,
  type TextStore,
} from './storage/collections.ts'
import type { Generations } from './storage/generations.ts'
import { type BucketOptions, type S3Api, s3Backend } from './storage/s3.ts'
import { openSource, type StorageData } from './storage/streams.ts'

export type { BucketOptions, EncryptedFolder, EncryptedMap, S3Api, StorageData, TextStore }

/** A `Client`, or a stand-in for tests. Without the optional methods there is one generation. */
export type StorageClient = Pick<Client, 'getStorageKey'> & {
  getGenerations?(): Promise<readonly number[]>
  generation?(generation: number): Pick<Client, 'getStorageKey'>
}

export type StorageOptions = {
  /**
   * Printable ASCII. Give each folder, map and bucket its own: the host can swap values of the same
   * name between those that share it.
   */
  name: string
  /**
   * Versions of the storage key. The first encrypts; all decrypt.
   * @default [1]
   */
  versions?: readonly [number, ...number[]] | undefined
}

export type EncryptedStorage = {
  /**
   * For any other place that takes a stream. The result is an age file.
   * @example await pipeline(storage.encrypt('march', 'a,b'), createWriteStream('march.age'))
   */
  encrypt(name: string, data: StorageData): Readable
  /**
   * The stream fails with CIPHERTEXT_INVALID if the data was modified, truncated or encrypted under
   * another name. Whatever it emitted until then is authentic.
   * @example const csv = await text(storage.decrypt('march', createReadStream('march.age')))
   */
  decrypt(name: string, data: AsyncIterable<Uint8Array>): Readable
  /**
   * Files in a local folder, which the first `set` creates.
   * @example const reports = storage.folder('/data/reports')
   */
  folder(path: string): EncryptedFolder
  /**
   * Objects in an S3-compatible bucket. Errors of the S3 client are passed on.
   * @param s3 - `new S3(config)` of `@aws-sdk/client-s3`.
   * @throws EigenxError CONFIG_INVALID
   * @example const reports = storage.bucket(new S3(), { bucket: 'my-app', prefix: 'reports/' })
   */
  bucket(s3: S3Api, options: BucketOptions): EncryptedFolder
  /**
   * Strings in a key-value store.
   * @example const sessions = storage.map(new Keyv())
   */
  map(store: TextStore): EncryptedMap
}

/**
 * Reads with every key generation that the pod lists, and writes with the active one.
 * @example
 * ```ts
 * const storage = await openStorage(createClient(), { name: 'reports' })
 * const reports = storage.bucket(new S3(), { bucket: 'my-app', prefix: 'reports/' })
 * await reports.set('2026.csv', createReadStream('/tmp/2026.csv'))
 * ```
 * @throws the client's errors
 */
export async function openStorage(
  client: StorageClient,
  options: StorageOptions,
): Promise<EncryptedStorage> {
  const generations = await loadGenerations(client, options)
  return {
    encrypt: (name, data) => encryptStream(generations[0], name, openSource(data)),
    decrypt: (name, data) => decryptStream(generations, name, openSource(data)),
    folder: (path) => encryptedFiles(generations, folderBackend(path)),
    bucket: (s3, bucket) => encryptedFiles(generations, s3Backend(s3, bucket)),
    map: (store) => encryptedMap(generations, store),
  }
}

async function loadGenerations(
  client: StorageClient,
  { name, versions = [1] }: StorageOptions,
): Promise<Generations> {
  requireName(name)
  if (!Array.isArray(versions) || versions.length === 0)
    throw requestInvalid('versions', '`versions` must list at least one key version')
  const own = await loadKeys(client, 0, name, versions)
  const listed = (await client.getGenerations?.()) ?? []
  if (listed.length < 2) return [own]
  const [active, ...others] = await Promise.all(
    listed.map((one) => loadKeys(client.generation?.(one) ?? client, one, name, versions)),
  )
  // A client of an inactive generation, such as `client.generation(0)`, sees only that one.
  return active && equalBytes(active.nameKey, own.nameKey) ? [active, ...others] : [own]
}

/**
 * The `key` pragma for SQLite builds with page encryption. It hides the file's content, but the
 * database must not be relied on for integrity, and builds without encryption ignore it silently.
 * Prefer a database in guest memory whose snapshots go through `openStorage`.
 * @param name - Of the storage key; one for each database.
 * @example
 * ```ts
 * db.pragma(await sqliteKey(createClient(), 'app.db')) // before any other statement
 * ```
 */
export async function sqliteKey(
  client: Pick<Client, 'getStorageKey'>,
  name: string,
): Promise<string> {
  requireName(name)
  return `key="x'${bytesToHex(await client.getStorageKey(name))}'"`
}

/** In plain JavaScript, all stores without a name would share a key. */
function requireName(name: unknown): void {
  if (typeof name !== 'string' || name === '')
    throw requestInvalid('name', 'a storage needs a name: a non-empty string')
  nameToBytes('name', name)
}
