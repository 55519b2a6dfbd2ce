/** Named values over a backend or a text store, encrypted and across key generations. @module */
import type { Readable } from 'node:stream'
import { utf8ToBytes } from '../bytes.ts'
import { inputTooLarge, requestInvalid } from '../errors.ts'
import type { Backend } from './backend.ts'
import {
  decryptName,
  decryptStream,
  decryptText,
  encryptName,
  encryptStream,
  encryptText,
  type StorageKeys,
} from './cipher.ts'
import { type Copies, type Generations, readValue, removeValue, writeValue } from './generations.ts'
import { openSource, readAhead, type StorageData } from './streams.ts'

/** A Map, a Keyv, a Redis wrapper, or any object with these methods. */
export type TextStore = {
  get(name: string): string | null | undefined | Promise<string | null | undefined>
  set(name: string, value: string): unknown
  delete(name: string): unknown
}

/** Encrypted strings in a key-value store. */
export type EncryptedMap = {
  /**
   * @throws EigenxError CIPHERTEXT_INVALID
   * @example const session = await sessions.get('alice')
   */
  get(name: string): Promise<string | undefined>
  /** @example await sessions.set('alice', JSON.stringify({ cart: 3 })) */
  set(name: string, value: string): Promise<void>
  /** @example await sessions.delete('alice') */
  delete(name: string): Promise<void>
}

/** Encrypted files in a folder or a bucket. A name has at most 175 bytes. */
export type EncryptedFolder = {
  /**
   * Read the stream to its end or destroy it. It fails as that of `decrypt` does.
   * @example const stream = await reports.get('march.csv')
   */
  get(name: string): Promise<Readable | undefined>
  /**
   * Atomic: the old value stays until all of the new one is stored, and if `data` fails.
   * @example await reports.set('march.csv', 'a,b')
   */
  set(name: string, data: StorageData): Promise<void>
  /** @example await reports.delete('march.csv') */
  delete(name: string): Promise<void>
  /**
   * In no particular order. Files that this storage did not write are left out.
   * @example for (const name of await reports.names()) console.log(name)
   */
  names(): Promise<readonly string[]>
}

/** Encrypted and encoded, that is the 255 bytes that file systems allow. */
const MAX_NAME_BYTES = 175

export function encryptedFiles(generations: Generations, backend: Backend): EncryptedFolder {
  const copiesOf = (name: string): Copies<Readable, StorageData> => {
    const keyOf = (keys: StorageKeys): string => {
      if (utf8ToBytes(requireText('name', name)).length > MAX_NAME_BYTES)
        throw inputTooLarge('request', 'name', MAX_NAME_BYTES)
      return encryptName(keys, name)
    }
    return {
      read: async (keys) => {
        const stream = await backend.read(keyOf(keys))
        return stream && decryptStream([keys], name, await readAhead(stream))
      },
      write: async (keys, data) => {
        const stream = encryptStream(keys, name, openSource(data))
        try {
          await backend.write(keyOf(keys), stream)
        } finally {
          stream.destroy()
        }
      },
      has: async (keys) => (await backend.read(keyOf(keys)))?.destroy() !== undefined,
      remove: (keys) => backend.remove(keyOf(keys)),
    }
  }
  return {
    get: (name) => readValue(generations, copiesOf(name)),
    set: (name, data) => writeValue(generations, copiesOf(name), data),
    delete: (name) => removeValue(generations, copiesOf(name)),
    names: async () => {
      const stored = await backend.list()
      const names = generations.flatMap((keys) =>
        stored.flatMap((key) => decryptName(keys, key) ?? []),
      )
      return [...new Set(names)]
    },
  }
}

export function encryptedMap(generations: Generations, store: TextStore): EncryptedMap {
  const copiesOf = (name: string): Copies<string, string> => {
    const keyOf = (keys: StorageKeys): string => encryptName(keys, requireText('name', name))
    return {
      read: async (keys) => {
        const stored = await store.get(keyOf(keys))
        return stored ? decryptText(keys, name, stored) : undefined
      },
      write: async (keys, value) => {
        await store.set(keyOf(keys), encryptText(keys, name, requireText('value', value)))
      },
      has: async (keys) => Boolean(await store.get(keyOf(keys))),
      remove: async (keys) => void (await store.delete(keyOf(keys))),
    }
  }
  return {
    get: (name) => readValue(generations, copiesOf(name)),
    set: (name, value) => writeValue(generations, copiesOf(name), value),
    delete: (name) => removeValue(generations, copiesOf(name)),
  }
}

/** Plain JavaScript would store `undefined` as '' and an object as '[object Object]'. */
function requireText(field: string, value: string): string {
  if (['string', 'number', 'bigint', 'boolean'].includes(typeof value)) return value
  throw requestInvalid(field, `the ${field} must be a string`)
}
