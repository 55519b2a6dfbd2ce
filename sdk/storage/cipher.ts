/**
 * The stored formats. Streams are age-encryption.org/v1 files whose file key is wrapped with a
 * storage key; texts are `VERSION.BASE64URL`. Both use XChaCha20-Poly1305 with the value's name as
 * associated data. Names are encrypted deterministically with AES-SIV.
 * @module
 */

import type { Readable } from 'node:stream'
import { ReadableStream } from 'node:stream/web'
import { aessiv } from '@noble/ciphers/aes.js'
import { xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import { managedNonce } from '@noble/ciphers/utils.js'
import { toBase64Url, utf8ToBytes } from '../bytes.ts'
import { decryptAge, encryptAge, isEndlessHeader } from '../crypto/age.ts'
import { EigenxError, isEigenxError } from '../errors.ts'
import { nameToBytes } from '../names.ts'
import { type Source, toReadable } from './streams.ts'

/** The keys of one storage in one key generation. */
export type StorageKeys = {
  generation: number
  nameKey: Uint8Array
  /** The version that encrypts. */
  current: string
  byVersion: ReadonlyMap<string, Uint8Array>
}

const STANZA = 'eigenx-tee/storage'

export async function loadKeys(
  client: { getStorageKey(name: string): Promise<Uint8Array> },
  generation: number,
  storage: string,
  versions: readonly number[],
): Promise<StorageKeys> {
  const load = (use: string | number) => client.getStorageKey(`${STANZA}/${storage}/${use}`)
  const nameKey = await load('names')
  const byVersion = new Map<string, Uint8Array>()
  for (const version of versions) byVersion.set(`${version}`, await load(version))
  return { generation, nameKey, current: `${versions[0]}`, byVersion }
}

export function encryptName({ nameKey }: StorageKeys, name: string): string {
  return toBase64Url(aessiv(nameKey).encrypt(nameToBytes('name', name)))
}

/** @returns `undefined` for a name that these keys did not encrypt. */
export function decryptName({ nameKey }: StorageKeys, text: string): string | undefined {
  try {
    return Buffer.from(aessiv(nameKey).decrypt(Buffer.from(text, 'base64url'))).toString()
  } catch {
    return undefined
  }
}

export function encryptText(keys: StorageKeys, name: string, value: string): string {
  const bytes = cipherFor(keys, keys.current, `text/${name}`).encrypt(utf8ToBytes(value))
  return `${keys.current}.${toBase64Url(bytes)}`
}

/** @throws EigenxError CIPHERTEXT_INVALID */
export function decryptText(keys: StorageKeys, name: string, stored: string): string {
  try {
    const [version = '', text = ''] = stored.split('.')
    const bytes = cipherFor(keys, version, `text/${name}`).decrypt(Buffer.from(text, 'base64url'))
    return Buffer.from(bytes).toString()
  } catch (cause) {
    throw refusalFor(cause)
  }
}

export function encryptStream(keys: StorageKeys, name: string, source: Source): Readable {
  const output = async function* () {
    yield* await encryptAge(webStream(source), STANZA, (fileKey) => ({
      args: [keys.current],
      body: cipherFor(keys, keys.current, `file/${name}`).encrypt(fileKey),
    }))
  }
  return toReadable(source, output())
}

/** A file does not name its generation, so each of `candidates` is tried on its header. */
export function decryptStream(
  candidates: readonly StorageKeys[],
  name: string,
  source: Source,
): Readable {
  let failure: unknown
  const input = async function* () {
    try {
      yield* source
    } catch (cause) {
      failure = cause
      throw cause
    }
  }
  const unwrap = (version: string, wrapped: Uint8Array): Uint8Array => {
    let refusal: unknown
    for (const keys of candidates) {
      try {
        return cipherFor(keys, version, `file/${name}`).decrypt(wrapped)
      } catch (cause) {
        refusal = cause
      }
    }
    throw refusal
  }
  const output = async function* () {
    try {
      yield* await decryptAge(webStream(input()), STANZA, ({ args: [version = ''], body }) =>
        unwrap(version, body),
      )
    } catch (cause) {
      throw failure ?? refusalFor(cause)
    }
  }
  return toReadable(source, output())
}

function cipherFor({ byVersion }: StorageKeys, version: string, associated: string) {
  const key = byVersion.get(version)
  if (key === undefined) throw undecryptable('its key version is not listed in `versions`')
  return managedNonce(xchacha20poly1305)(key, nameToBytes('name', associated))
}

function webStream(data: AsyncIterable<Uint8Array>): globalThis.ReadableStream<Uint8Array> {
  return ReadableStream.from(data) as globalThis.ReadableStream<Uint8Array>
}

/** Names stay out of messages: the host reads logs. */
function undecryptable(reason: string, cause?: unknown): EigenxError<'CIPHERTEXT_INVALID'> {
  const message = `a stored value cannot be decrypted: ${reason}`
  return new EigenxError('CIPHERTEXT_INVALID', message, { reason }, { cause })
}

function refusalFor(cause: unknown): EigenxError {
  if (isEigenxError(cause) && !isEndlessHeader(cause)) return cause
  return undecryptable('it was modified, truncated, or written under another name or key', cause)
}
