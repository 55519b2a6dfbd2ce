/**
 * `eigenx-tee-sdk/browser`: encrypt for an app, before or without ever talking to it.
 *
 * Identity-based encryption needs the app id and the operators' master public key, and nothing
 * else. That key decides who can read: take it from a source you trust, or let
 * `loadMasterPublicKey` compare a downloaded one with a pin. A key that merely came from the same
 * server as the page is no protection from that server.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { isBytes } from '@noble/hashes/utils.js'
import {
  bytesToHex,
  equalBytes,
  type Hex,
  parseAnyBase64,
  parseHex,
  toHex,
  tryJson,
  utf8ToBytes,
} from './bytes.ts'
import { parsePublicKeyG2 } from './crypto/bls.ts'
import { isGeneration } from './crypto/generation.ts'
import { encryptForApp as encryptBytes } from './crypto/ibe.ts'
import { toEvmPoints, verifyKeyProof as verifySignature } from './crypto/key-proof.ts'
import { configInvalid, EigenxError, requestInvalid } from './errors.ts'
import { clampTimerMs } from './http/backoff.ts'

export { type Hex, toHex } from './bytes.ts'
export { EigenxError, type ErrorCode, isEigenxError } from './errors.ts'

export type EncryptForAppInput = {
  /** Exactly as the app's release spells it: another spelling is another app. */
  appId: string
  /** 96 bytes, or 192 hex digits. */
  masterPublicKey: Uint8Array | string
  /** The app's active key generation: the first in its `key_generations`. @default 0 */
  generation?: number | undefined
  /** Text is encoded as UTF-8. */
  data: Uint8Array | string
}

/**
 * @returns The envelope; `toHex` it for a release, or hand it to the app as bytes.
 * @throws EigenxError POINT_INVALID, REQUEST_INVALID
 *
 * @example
 * ```ts
 * const sealed = encryptForApp({ appId: '0x…', masterPublicKey: '…192 hex digits…', data: 'hello' })
 * ```
 */
export function encryptForApp(input: EncryptForAppInput): Uint8Array {
  const { appId, data } = input
  if (!/^0x[0-9a-fA-F]{40}$/.test(appId)) throw invalid('appId', 'expected 0x and 40 hex digits')
  return encryptBytes({
    appId,
    generation: parseGeneration(input.generation),
    masterPublicKey: parseMasterPublicKey(input.masterPublicKey, 'masterPublicKey'),
    plaintext: typeof data === 'string' ? utf8ToBytes(data) : data,
  })
}

export type VerifyKeyProofInput = {
  /** The app that you expect, exactly as its release spells it. */
  appId: string
  /** 96 bytes, or 192 hex digits, from a source that you trust. */
  masterPublicKey: Uint8Array | string
  /**
   * The key generation that you trust. Never take it from the proof's sender: a leaked key makes
   * valid proofs for its generation for ever. @default 0
   */
  generation?: number | undefined
  /** What the app's `proveKey` returned, also after JSON, where its bytes are hex. */
  proof: { kind: string; key: Uint8Array | string; signature: Uint8Array | string }
}

/**
 * Whether the proof shows that the key or address belongs to this app. Works offline.
 * @throws EigenxError POINT_INVALID, REQUEST_INVALID for a malformed master public key or proof.
 * @example
 * ```ts
 * if (!verifyKeyProof({ appId, masterPublicKey, proof })) throw new Error('not a key of the app')
 * ```
 */
export function verifyKeyProof(input: VerifyKeyProofInput): boolean {
  const { appId, masterPublicKey, proof } = input
  const generation = parseGeneration(input.generation)
  const operators = parseMasterPublicKey(masterPublicKey, 'masterPublicKey')
  return verifySignature({ ...readKeyProof(proof), appId, generation, masterPublicKey: operators })
}

/**
 * The arguments of `isKeyOfGeneration` in the contract KeyProof.
 * @example
 * ```ts
 * const args = toGenerationProofArgs({ appId, masterPublicKey, generation: 1, proof })
 * await publicClient.readContract({ address, abi, functionName: 'isKeyOfGeneration', args })
 * ```
 */
export function toGenerationProofArgs(
  input: VerifyKeyProofInput,
): readonly [Hex, string, number, string, Hex, Hex] {
  const [operators, appId, ...statement] = toKeyProofArgs({ ...input, generation: 0 })
  return [operators, appId, parseGeneration(input.generation), ...statement]
}

/**
 * The arguments of `isKeyOf` in the contract KeyProof, which does the same check on chain.
 * @example
 * ```ts
 * const args = toKeyProofArgs({ appId, masterPublicKey, proof })
 * await publicClient.readContract({ address, abi, functionName: 'isKeyOf', args })
 * ```
 */
export function toKeyProofArgs({
  appId,
  generation = 0,
  masterPublicKey,
  proof: given,
}: VerifyKeyProofInput): readonly [Hex, string, string, Hex, Hex] {
  if (generation !== 0)
    throw invalid('generation', 'isKeyOf checks generation 0; use toGenerationProofArgs')
  const operators = parseMasterPublicKey(masterPublicKey, 'masterPublicKey')
  const proof = readKeyProof(given)
  return [
    toHex(toEvmPoints(operators, 'G2')),
    appId,
    proof.kind,
    toHex(proof.key),
    toHex(toEvmPoints(proof.signature)),
  ]
}

export type LoadMasterPublicKeyInput = {
  /** Where any operator, or a mirror, serves `GET /pubkey`. */
  url: string
  /**
   * The expected key, either as 192 hex digits, or as the 64 of its SHA-256. Ship it with your
   * code.
   */
  pin: string
  /** The request's time limit, in milliseconds. @default 10000 */
  timeoutMs?: number | undefined
  /** Sends the request. @default globalThis.fetch */
  fetch?: typeof globalThis.fetch | undefined
}

const MAX_RESPONSE_BYTES = 256 * 1024

/**
 * Downloads the master public key and compares it with the pin.
 * @throws EigenxError CONFIG_INVALID without a pin, KEY_MISMATCH if the response is another key,
 *   AGENT_UNREACHABLE, AGENT_PROTOCOL, TIMEOUT
 * @example
 * ```ts
 * const masterPublicKey = await loadMasterPublicKey({ url: 'https://kms.example/pubkey', pin })
 * ```
 */
export async function loadMasterPublicKey(input: LoadMasterPublicKeyInput): Promise<Uint8Array> {
  const pin = parsePin(input.pin)
  const key = parsePublicKeyResponse(await download(input))
  const actual = pin.length === 32 ? sha256(key) : key
  if (!equalBytes(actual, pin))
    throw new EigenxError(
      'KEY_MISMATCH',
      'the server gave another master public key than the pinned one',
      {},
      {
        hint: 'Do not encrypt to it. The master public key of an operator set never changes.',
        stage: 'key',
      },
    )
  return key
}

/**
 * The pin that belongs to a key: its SHA-256 as hex.
 * @example
 * ```ts
 * const pin = pinOfMasterPublicKey('…192 hex digits…')
 * ```
 */
export function pinOfMasterPublicKey(masterPublicKey: Uint8Array | string): string {
  return bytesToHex(sha256(parseMasterPublicKey(masterPublicKey, 'masterPublicKey')))
}

async function download(input: LoadMasterPublicKeyInput): Promise<string> {
  const { url, timeoutMs = 10_000, fetch = globalThis.fetch } = input
  const failed = (cause: unknown) =>
    new EigenxError(
      'AGENT_UNREACHABLE',
      'the master public key cannot be downloaded',
      { endpoint: 'master public key' },
      { cause },
    )
  try {
    const response = await fetch(url, {
      redirect: 'error',
      credentials: 'omit',
      signal: AbortSignal.timeout(clampTimerMs(timeoutMs)),
    })
    if (!response.ok) throw failed(response.status)
    return await readLimited(response)
  } catch (error) {
    if (error instanceof EigenxError) throw error
    if (error instanceof Error && error.name === 'TimeoutError')
      throw new EigenxError(
        'TIMEOUT',
        `the master public key did not arrive within ${timeoutMs} ms`,
        { what: 'master public key', afterMs: timeoutMs },
      )
    throw failed(error)
  }
}

async function readLimited(response: Response): Promise<string> {
  const reader = response.body?.getReader()
  if (reader === undefined) return ''
  const decoder = new TextDecoder()
  let size = 0
  let text = ''
  for (;;) {
    const { done, value } = await reader.read()
    if (done) return text + decoder.decode()
    size += value.length
    if (size > MAX_RESPONSE_BYTES) {
      await reader.cancel()
      throw unexpected('the response is too large')
    }
    text += decoder.decode(value, { stream: true })
  }
}

/** The JSON of `GET /pubkey`, or the bare key as hex. */
function parsePublicKeyResponse(text: string): Uint8Array {
  const bare = parseHex(text.trim(), 96)
  if (bare !== undefined) return bare
  const value = tryJson(text)
  if (value === undefined) throw unexpected('neither JSON nor hex')
  const encoded: unknown = Object(value).masterPublicKey?.CompressedBytes
  const key = typeof encoded === 'string' ? parseAnyBase64(encoded) : undefined
  if (key?.length !== 96) throw unexpected('there is no master public key in it')
  return key
}

function parsePin(pin: string | undefined): Uint8Array {
  const bytes = typeof pin === 'string' ? parseHex(pin) : undefined
  if (bytes?.length === 32 || bytes?.length === 96) return bytes
  throw configInvalid(
    'pin',
    'pin: a downloaded master public key is used only when it equals a pin',
    {
      hint: 'Pass its SHA-256 (64 hex digits) or the key itself (192), from your own check of the chain log.',
    },
  )
}

function parseMasterPublicKey(key: Uint8Array | string, path: string): Uint8Array {
  const bytes = typeof key === 'string' ? parseHex(key, 96) : key
  if (bytes?.length !== 96) throw invalid(path, 'expected 96 bytes')
  parsePublicKeyG2(bytes)
  return bytes
}

function readKeyProof(given: unknown): { kind: string; key: Uint8Array; signature: Uint8Array } {
  const { kind, key, signature } = Object(given)
  return { kind: String(kind), key: readProofBytes(key), signature: readProofBytes(signature) }
}

function readProofBytes(value: unknown): Uint8Array {
  const bytes = typeof value === 'string' ? parseHex(value) : value
  if (isBytes(bytes)) return bytes
  throw invalid('proof', 'expected bytes or hex')
}

function parseGeneration(generation: unknown = 0): number {
  if (isGeneration(generation)) return generation
  throw invalid('generation', 'expected an integer from 0 to 4294967295')
}

function unexpected(reason: string): EigenxError<'AGENT_PROTOCOL'> {
  return new EigenxError('AGENT_PROTOCOL', `not a master public key: ${reason}`, { reason })
}

function invalid(path: string, problem: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid(path, `${path}: ${problem}`)
}
