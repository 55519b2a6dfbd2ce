/**
 * Identity-based encryption to an app, envelope version 1, byte-compatible with eigenx-kms-go
 * 0.4.3.
 *
 * Boneh-Franklin over BLS12-381 with an AES-256-GCM body:
 *   C1 = r·G2, K = e(H1(appId), MPK)^r = e(x·H1(appId), C1)
 *   key = HKDF-SHA-256(ikm = GT bytes of K, salt, info = "IBE-encryption|v1|" appId, 32)
 *
 *   offset 0    3   magic "IBE"
 *          3    1   version, 1
 *          4   96   C1, compressed G2
 *        100   12   nonce
 *        112        ciphertext and 16-byte tag; associated data = appId ‖ version ‖ C1
 *
 * Version 2 is for key generations from 1 on. Its header has the generation in four more bytes, the
 * info is "IBE-encryption|v2|" ‖ generation ‖ appId, and the associated data is header ‖ C1 ‖ appId.
 *
 * Only the recombined app key opens it. The scheme authenticates the content to the app, not the
 * sender: anyone can encrypt.
 * @module
 */
import { gcm } from '@noble/ciphers/aes.js'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { randomBytes } from '@noble/hashes/utils.js'
import { concatBytes, equalBytes, fromUintBE, utf8ToBytes } from '../bytes.ts'
import { EigenxError, inputTooLarge } from '../errors.ts'
import {
  G2_BYTES,
  type GtElement,
  hashToG1,
  identityBytes,
  multiplyG1,
  multiplyG2Generator,
  pairing,
  parseG1,
  parseG2,
  parsePublicKeyG2,
  type Rng,
  randomScalar,
  serializeG2,
  serializeGt,
} from './bls.ts'

const MAGIC_V1 = utf8ToBytes('IBE\x01')
const MAGIC_V2 = utf8ToBytes('IBE\x02')
const GENERATION_BYTES = 4
const SALT = utf8ToBytes('eigenx-kms-go-ibe-encryption')
const NONCE_BYTES = 12
const TAG_BYTES = 16

/** The largest plaintext; secrets are small, and the cipher holds everything in memory. */
export const MAX_IBE_PLAINTEXT_BYTES = 16 * 1024 * 1024
/** App ids that the Go implementation encrypts to and decrypts for, in bytes. */
const MIN_APP_ID_BYTES = 5
const MAX_APP_ID_BYTES = 255

export type EncryptInput = {
  /** Compressed G2, 96 bytes. The caller knows that it is the right one. */
  masterPublicKey: Uint8Array
  appId: string
  /** @default 0 */
  generation?: number | undefined
  plaintext: Uint8Array
}

type Recipient = { appId: string; generation: number }

/**
 * @returns The envelope, 128 bytes longer than the plaintext; 132 from generation 1 on.
 * @throws APP_ID_INVALID, POINT_INVALID (the master public key) or INPUT_TOO_LARGE
 */
export function encryptForApp(input: EncryptInput, rng: Rng = randomBytes): Uint8Array {
  return encryptWith(input, { scalar: randomScalar(rng), nonce: rng(NONCE_BYTES) })
}

/**
 * The deterministic core, for known answers: the same scalar for two plaintexts of one app breaks
 * both.
 * @internal
 */
export function encryptWith(
  { masterPublicKey, appId, generation = 0, plaintext }: EncryptInput,
  { scalar, nonce }: { scalar: bigint; nonce: Uint8Array },
): Uint8Array {
  checkAppId(appId)
  checkSize(plaintext.length)
  const c1 = serializeG2(multiplyG2Generator(scalar))
  // e(r·H1, MPK) equals e(H1, MPK)^r, and the secret r meets only the fixed-sequence
  // multiplication.
  const point = multiplyG1(hashToG1(appId, generation), scalar)
  const shared = pairing(point, parsePublicKeyG2(masterPublicKey))
  const body = cipherOf(shared, { appId, generation }, c1, nonce).encrypt(plaintext)
  return concatBytes(headerOf(generation), c1, nonce, body)
}

/** The key generation that an envelope names; 0 unless it is of version 2. */
export function generationOfEnvelope(ciphertext: Uint8Array): number {
  const number = ciphertext.subarray(MAGIC_V2.length, MAGIC_V2.length + GENERATION_BYTES)
  const isV2 = equalBytes(ciphertext.subarray(0, MAGIC_V2.length), MAGIC_V2)
  return isV2 && number.length === GENERATION_BYTES ? Number(fromUintBE(number)) : 0
}

function headerOf(generation: number): Uint8Array {
  return generation === 0 ? MAGIC_V1 : concatBytes(MAGIC_V2, identityBytes('', generation))
}

/**
 * @param input.appKey - x·H1(appId), compressed G1, 48 bytes.
 * @throws CIPHERTEXT_INVALID, APP_ID_INVALID, POINT_INVALID (the app key) or INPUT_TOO_LARGE
 */
export function decryptWithAppKey(input: {
  appKey: Uint8Array
  appId: string
  /** Of `appKey`. @default 0 */
  generation?: number | undefined
  ciphertext: Uint8Array
}): Uint8Array {
  const { appKey, appId, generation = 0, ciphertext } = input
  const header = headerOf(generation)
  const bodyOffset = header.length + G2_BYTES + NONCE_BYTES
  checkAppId(appId)
  checkSize(ciphertext.length - bodyOffset - TAG_BYTES)
  if (ciphertext.length < bodyOffset + TAG_BYTES) throw formatInvalid('the envelope is too short')
  const named = generationOfEnvelope(ciphertext)
  if (named !== generation)
    throw formatInvalid(`the envelope is for key generation ${named}, not ${generation}`)
  if (!equalBytes(ciphertext.subarray(0, header.length), header))
    throw formatInvalid('the envelope does not start with the magic bytes of version 1')
  const key = parseG1(appKey)
  const c1 = ciphertext.subarray(header.length, header.length + G2_BYTES)
  const nonce = ciphertext.subarray(header.length + G2_BYTES, bodyOffset)
  const shared = pairing(key, parseC1(c1))
  try {
    return cipherOf(shared, { appId, generation }, c1, nonce).decrypt(
      ciphertext.subarray(bodyOffset),
    )
  } catch (cause) {
    throw new EigenxError(
      'CIPHERTEXT_INVALID',
      'the envelope does not open with this app key and app id',
      { reason: 'authentication' },
      {
        hint: 'An envelope opens only for the exact app id text, and under the master public key, it was made for.',
        cause,
      },
    )
  }
}

function parseC1(bytes: Uint8Array): ReturnType<typeof parseG2> {
  try {
    return parseG2(bytes)
  } catch (cause) {
    throw formatInvalid('the envelope holds no valid point', cause)
  }
}

function cipherOf(shared: GtElement, to: Recipient, c1: Uint8Array, nonce: Uint8Array) {
  const { appId, generation } = to
  const version = generation === 0 ? 1 : 2
  const id = utf8ToBytes(appId)
  const info = concatBytes(
    utf8ToBytes(`IBE-encryption|v${version}|`),
    identityBytes(appId, generation),
  )
  const key = hkdf(sha256, serializeGt(shared), SALT, info, 32)
  const associated =
    version === 1 ? [id, Uint8Array.of(version), c1] : [headerOf(generation), c1, id]
  return gcm(key, nonce, concatBytes(...associated))
}

function checkAppId(appId: string): void {
  const { length } = utf8ToBytes(appId)
  if (length < MIN_APP_ID_BYTES || length > MAX_APP_ID_BYTES)
    throw new EigenxError(
      'APP_ID_INVALID',
      `an app id has ${MIN_APP_ID_BYTES} to ${MAX_APP_ID_BYTES} bytes`,
      { appId: appId.slice(0, 64) },
      { stage: 'crypto' },
    )
}

function checkSize(plaintextBytes: number): void {
  if (plaintextBytes > MAX_IBE_PLAINTEXT_BYTES)
    throw inputTooLarge(
      'crypto',
      'plaintext',
      MAX_IBE_PLAINTEXT_BYTES,
      'the content is larger than an envelope may be',
    )
}

function formatInvalid(message: string, cause?: unknown): EigenxError {
  return new EigenxError('CIPHERTEXT_INVALID', message, { reason: 'format' }, { cause })
}
