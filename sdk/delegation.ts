/**
 * `eigenx-tee-sdk/delegation`: data that is encrypted to a key which operators share, for tenants such
 * as iExec's Nox.
 *
 * A tenant keeps the ciphertext, and decides who may read it. The operators then return the secret
 * of that one ciphertext, encrypted to the reader's RSA key. In sealed mode each operator encrypts
 * its partial result to the reader itself, so that no intermediary holds the secret.
 * @module
 */
import { equalBytes, type Hex, parseHex, toHex, utf8ToBytes } from './bytes.ts'
import type { Address } from './chain/types.ts'
import { decryptAge, encryptAge } from './crypto/age.ts'
import { combineDelegated, verifyDelegated } from './crypto/delegation.ts'
import { decryptEcies, encryptEcies } from './crypto/ecies.ts'
import { EigenxError, requestInvalid, unlessRefused } from './errors.ts'
import { parseCertifiedBody, publicSharesOf } from './protocol/output.ts'
import {
  publicShareOf,
  SEALED_PREFIX,
  type SealedPartial,
  sealedPartial,
} from './wire/delegation.ts'

export { type Hex, toHex } from './bytes.ts'
export type { Address } from './chain/types.ts'
export { EigenxError, type ErrorCode, isEigenxError } from './errors.ts'

const RSA = { name: 'RSA-OAEP', hash: 'SHA-256', publicExponent: Uint8Array.of(1, 0, 1) }
/** The responses may be recorded on the network: 2048 bits would be weaker than the shared key. */
const RSA_BITS = 3072
const MAX_PARTIALS = 256
const STANZA = 'eigenx-tee/delegation'

/** What a tenant keeps. */
export type Delegable = {
  /** Names the ciphertext's secret, 33 bytes. */
  ephemeralPubKey: Hex
  /** 12 bytes. */
  iv: Hex
  /** With its tag: 16 bytes longer than the data. */
  ciphertext: Hex
}

export type EncryptForKeyInput = {
  /** 33 bytes, compressed: what `kmsPublicKey()` of the tenant's contract says. */
  publicKey: Hex
  /** Text is encoded as UTF-8. */
  data: Uint8Array | string
}

/**
 * For what fits into memory; `encryptStreamForKey` takes the rest.
 * @throws EigenxError POINT_INVALID, REQUEST_INVALID
 *
 * @example
 * ```ts
 * const { ephemeralPubKey, iv, ciphertext } = encryptForKey({ publicKey: '0x02…', data: 'hello' })
 * ```
 */
export function encryptForKey({ publicKey, data }: EncryptForKeyInput): Delegable {
  const bytes = typeof data === 'string' ? utf8ToBytes(data) : data
  const { ephemeral, iv, ciphertext } = encryptEcies(bytesOf(publicKey, 'publicKey'), bytes)
  return { ephemeralPubKey: toHex(ephemeral), iv: toHex(iv), ciphertext: toHex(ciphertext) }
}

/** Of WebCrypto, also in projects whose types leave browsers out. */
export type CryptoKey = Awaited<ReturnType<typeof crypto.subtle.importKey>>

export type DelegationKey = {
  /** Goes to the tenant with the request for a secret. */
  encryptionPubKey: string
  /** Of WebCrypto; it cannot be exported, but IndexedDB can hold it. */
  privateKey: CryptoKey
}

/**
 * The key to which secrets are encrypted for a reader.
 * @example
 * ```ts
 * const { encryptionPubKey, privateKey } = await createDelegationKey({ sealed: true })
 * ```
 */
export async function createDelegationKey(
  options: {
    /**
     * Each operator encrypts its partial result to the reader, and the tenant's manager sees nothing.
     * @default false
     */
    sealed?: boolean | undefined
  } = {},
): Promise<DelegationKey> {
  const { subtle } = globalThis.crypto
  const algorithm = { ...RSA, modulusLength: RSA_BITS }
  const { publicKey, privateKey } = await subtle.generateKey(algorithm, false, [
    'decrypt',
    'encrypt',
  ])
  const spki = toHex(new Uint8Array(await subtle.exportKey('spki', publicKey)))
  return { encryptionPubKey: `${options.sealed ? SEALED_PREFIX : ''}${spki}`, privateKey }
}

export type DecryptDelegatedInput = Pick<Delegable, 'iv' | 'ciphertext'> & {
  /** The tenant's response for this ciphertext. */
  encryptedSharedSecret: Hex
  /** The reader's key, from `createDelegationKey`. */
  privateKey: CryptoKey
  /**
   * What an operator that you trust serves at `GET /v2/output?key=…`. It is loaded only if a
   * partial result is invalid, to identify the operator.
   * @default none, so an invalid partial result makes the call throw
   */
  loadOutput?: (() => Promise<Uint8Array>) | undefined
}

export type Decrypted = {
  data: Uint8Array
  /**
   * Operators that are named only in invalid partial results. The tenant's manager can tell who
   * sent them.
   */
  liars: readonly Address[]
}

/**
 * @throws EigenxError CIPHERTEXT_INVALID, REQUEST_INVALID; CANDIDATE_INVALID for a malformed output
 * @example
 * ```ts
 * const { data } = await decryptDelegated({ iv, ciphertext, encryptedSharedSecret, privateKey })
 * ```
 */
export async function decryptDelegated(input: DecryptDelegatedInput): Promise<Decrypted> {
  const sealed = {
    iv: bytesOf(input.iv, 'iv'),
    ciphertext: bytesOf(input.ciphertext, 'ciphertext'),
  }
  const secrets = await decryptBlocks(input)
  const [secret] = secrets
  // The manager has already combined the partial results.
  if (secrets.length === 1 && secret?.length === 32)
    return { data: decryptEcies(secret, sealed), liars: [] }
  const partials = secrets.flatMap((bytes) => unlessRefused(() => sealedPartial.parse(bytes)) ?? [])
  const open = (chosen: readonly SealedPartial[]) =>
    unlessRefused(() => decryptEcies(combineDelegated(chosen).subarray(1), sealed))
  const data = open(partials)
  if (data !== undefined) return { data, liars: [] }
  const shares = publicSharesOf(parseCertifiedBody(await requireOutput(input)).output)
  // A Byzantine operator can send a valid partial result for another ciphertext's ephemeral key.
  for (const { ephemeral } of partials) {
    const isValid = (one: SealedPartial) =>
      equalBytes(one.ephemeral, ephemeral) &&
      verifyDelegated(publicShareOf(shares, one.operator), [ephemeral], {
        partials: [one.partial],
        proof: one.proof,
      })
    // One per operator: a duplicate would corrupt the interpolation.
    const valid = new Map(partials.filter(isValid).map((one) => [one.operator, one]))
    const data = open([...valid.values()])
    const named = new Set(partials.map(({ operator }) => operator))
    if (data !== undefined) return { data, liars: [...named].filter((name) => !valid.has(name)) }
  }
  throw doesNotOpen('the operators gave too few right parts of the secret')
}

/** Decrypts concatenated RSA-OAEP blocks, and skips those that do not decrypt. */
async function decryptBlocks({ encryptedSharedSecret, privateKey }: DecryptDelegatedInput) {
  const { subtle } = globalThis.crypto
  const bytes = bytesOf(encryptedSharedSecret, 'encryptedSharedSecret')
  const { modulusLength = 0 } = privateKey.algorithm as Partial<RsaKeyAlgorithm>
  const size = modulusLength / 8
  const count = bytes.length / size
  if (!Number.isInteger(count) || count < 1 || count > MAX_PARTIALS)
    throw requestInvalid(
      'encryptedSharedSecret',
      'encryptedSharedSecret: not made for this private key',
    )
  const opened = await Promise.allSettled(
    Array.from({ length: count }, (_, i) =>
      subtle.decrypt(RSA, privateKey, bytes.slice(i * size, (i + 1) * size)),
    ),
  )
  const secrets = opened.flatMap((result) =>
    result.status === 'fulfilled' ? [new Uint8Array(result.value)] : [],
  )
  if (secrets.length === 0) throw doesNotOpen('the secret does not open with this private key')
  return secrets
}

async function requireOutput({ loadOutput }: DecryptDelegatedInput): Promise<Uint8Array> {
  if (loadOutput !== undefined) return await loadOutput()
  throw doesNotOpen(
    'an operator gave a wrong part of the secret',
    'With loadOutput the wrong parts are found, and left out.',
  )
}

export type EncryptStreamInput = {
  /** As for `encryptForKey`. */
  publicKey: Hex
  /** The plaintext. */
  data: ReadableStream<Uint8Array>
}

/**
 * For data of any size: a file in the format age-encryption.org/v1, whose key is encrypted as
 * `encryptForKey` does it.
 * @throws EigenxError POINT_INVALID, REQUEST_INVALID
 * @example
 * ```ts
 * const encrypted = await encryptStreamForKey({ publicKey: '0x02…', data: file.stream() })
 * ```
 */
export async function encryptStreamForKey({
  publicKey,
  data,
}: EncryptStreamInput): Promise<ReadableStream<Uint8Array>> {
  return await encryptAge(data, STANZA, (fileKey) => {
    const { ephemeralPubKey, iv, ciphertext } = encryptForKey({ publicKey, data: fileKey })
    return { args: [ephemeralPubKey, iv], body: bytesOf(ciphertext, 'ciphertext') }
  })
}

/**
 * @param open - Gets the encrypted key of the file, has the tenant delegate its secret, and
 *   returns what `decryptDelegated` makes of both.
 * @returns The data. Each part is authenticated before it is handed on, and a file that was cut off
 *   ends in an error.
 * @example
 * ```ts
 * const plaintext = await decryptDelegatedStream(file.stream(), async (key) => {
 *   const encryptedSharedSecret = await requestFromTenant(key.ephemeralPubKey, encryptionPubKey)
 *   return (await decryptDelegated({ ...key, encryptedSharedSecret, privateKey })).data
 * })
 * ```
 */
export async function decryptDelegatedStream(
  data: ReadableStream<Uint8Array>,
  open: (key: Delegable) => Promise<Uint8Array>,
): Promise<ReadableStream<Uint8Array>> {
  return await decryptAge(data, STANZA, async ({ args: [ephemeralPubKey = '', iv = ''], body }) =>
    open({
      ephemeralPubKey: toHex(bytesOf(ephemeralPubKey, 'data')),
      iv: toHex(bytesOf(iv, 'data')),
      ciphertext: toHex(body),
    }),
  )
}

function bytesOf(hex: string, path: string): Uint8Array<ArrayBuffer> {
  const bytes = hex.startsWith('0x') ? parseHex(hex) : undefined
  if (bytes === undefined) throw requestInvalid(path, `${path}: expected 0x and hex digits`)
  return new Uint8Array(bytes)
}

function doesNotOpen(message: string, hint?: string): EigenxError<'CIPHERTEXT_INVALID'> {
  return new EigenxError('CIPHERTEXT_INVALID', message, { reason: 'authentication' }, { hint })
}
