/**
 * Parsers for the helper's responses. They check every field that the SDK returns, and ignore
 * additional fields of newer helpers.
 * @module
 */

import { isRecord, parseHex } from '../bytes.ts'
import { isRsaAlgorithm, KEY_ALGORITHMS } from './algorithms.ts'
import { unexpected } from './problem.ts'
import type {
  AddressesAnswer,
  Attestation,
  DerivedAddress,
  DerivedKey,
  DoctorFinding,
  InfoAnswer,
  KeyOrigin,
  KeyProof,
  KeyScope,
  Mnemonic,
  SecretAnswer,
  TlsKeyAnswer,
  VersionAnswer,
} from './types.ts'

const WORD_COUNTS = [12, 15, 18, 21, 24] as const

export function parseMnemonic(value: unknown): Mnemonic {
  const object = record(value)
  const source = text(object, 'source')
  const mnemonic = text(object, 'mnemonic')
  const words = WORD_COUNTS.find((count) => count === object.words)
  if (words === undefined || mnemonic.split(' ').length !== words) throw unexpected('words')
  if (source !== 'derived' && source !== 'imported') throw unexpected('source')
  return hide({ mnemonic, words, source, origin: parseOrigin(object.origin) }, 'mnemonic')
}

export function parseAddresses(value: unknown): AddressesAnswer {
  const object = record(value)
  return {
    evm: list(object, 'evm').map(parseAddress),
    solana: list(object, 'solana').map(parseAddress),
    origin: parseOrigin(object.origin),
  }
}

export function parseKey(value: unknown): DerivedKey {
  const object = record(value)
  const algorithm = KEY_ALGORITHMS.find((known) => known === object.algorithm)
  if (algorithm === undefined) throw unexpected('algorithm')
  const isRsa = isRsaAlgorithm(algorithm)
  const privateKey = isRsa ? der(object, 'privateKey') : bytes(object, 'privateKey', 32)
  if (isRsa) der(object, 'publicKey')
  const key: DerivedKey = {
    algorithm,
    path: text(object, 'path'),
    scope: parseScope(text(object, 'scope')),
    privateKey,
    ...(object.publicKey === undefined ? {} : { publicKey: bytes(object, 'publicKey') }),
    origin: parseOrigin(object.origin),
    wipe: () => {
      privateKey.fill(0)
    },
  }
  return hide(key, 'privateKey')
}

export function parseKeyProof(value: unknown): KeyProof {
  const object = record(value)
  const proof = {
    kind: text(object, 'kind'),
    key: bytes(object, 'key'),
    signature: bytes(object, 'signature', 96),
    origin: parseOrigin(object.origin),
  }
  // `JSON.stringify` writes the helper's response again, which has the bytes as hex.
  return Object.defineProperty(proof, 'toJSON', { value: () => object })
}

export function parseAttestation(value: unknown): Attestation {
  const object = record(value)
  const initdata = record(object.initdata)
  return {
    data: text(object, 'data'),
    evidence: text(object, 'evidence'),
    initdata: { algorithm: text(initdata, 'algorithm'), digest: text(initdata, 'digest') },
    signature: text(object, 'signature'),
    ...(object.environment === undefined ? {} : { environment: parseClaim(object.environment) }),
    origin: parseOrigin(object.origin),
  }
}

function parseClaim(value: unknown): NonNullable<Attestation['environment']> {
  const object = record(value)
  const { mnemonic } = object
  if (mnemonic !== 'derived' && mnemonic !== 'imported') throw unexpected('mnemonic')
  return { sha256: text(object, 'sha256'), mnemonic, signature: text(object, 'signature') }
}

export function parseFindings(value: unknown): DoctorFinding[] {
  return list(record(value), 'findings').map((entry) => {
    const finding = record(entry)
    const { state } = finding
    if (state !== 'ok' && state !== 'warn' && state !== 'bad') throw unexpected('state')
    return {
      subject: text(finding, 'subject'),
      state,
      text: text(finding, 'text'),
      ...(finding.hint === undefined ? {} : { hint: text(finding, 'hint') }),
    }
  })
}

export function parseTlsKey(value: unknown): TlsKeyAnswer {
  const object = record(value)
  const kind = text(object, 'kind')
  if (kind !== 'tls' && kind !== 'acme-account') throw unexpected('kind')
  const privateKey = text(object, 'privateKey')
  if (!privateKey.startsWith('-----BEGIN PRIVATE KEY-----')) throw unexpected('privateKey')
  const key: TlsKeyAnswer = {
    kind,
    ...(object.domain === undefined ? {} : { domain: text(object, 'domain') }),
    ...(object.version === undefined ? {} : { version: whole(object, 'version') }),
    privateKey,
    publicKey: text(object, 'publicKey'),
    origin: parseOrigin(object.origin),
  }
  return hide(key, 'privateKey')
}

export function parseStorageKey(value: unknown): Uint8Array {
  return bytes(record(value), 'key', 32)
}

export function parseSecret(value: unknown): SecretAnswer {
  const object = record(value)
  if (object.names !== undefined) return { names: texts(object, 'names') }
  if (typeof object.sealed !== 'boolean') throw unexpected('sealed')
  return { name: text(object, 'name'), value: text(object, 'value'), sealed: object.sealed }
}

export function parseInfo(value: unknown): InfoAnswer {
  const object = record(value)
  return {
    version: text(object, 'version'),
    origin: parseOrigin(object.origin),
    ...(object.generations === undefined
      ? {}
      : {
          generations: list(object, 'generations').map((generation) =>
            whole({ generation }, 'generation'),
          ),
        }),
    initdataSha384: text(object, 'initdataSha384'),
    environmentSha256: text(object, 'environmentSha256'),
    reportDataVersion: whole(object, 'reportDataVersion'),
    quorum: texts(object, 'quorum'),
    refusals: list(object, 'refusals').map((entry) => {
      const refusal = record(entry)
      return {
        operator: text(refusal, 'operator'),
        code: text(refusal, 'code'),
        message: text(refusal, 'message'),
      }
    }),
    marks: texts(object, 'marks'),
  }
}

export function parseVersion(value: unknown): VersionAnswer {
  const object = record(value)
  return { name: text(object, 'name'), version: text(object, 'version'), api: whole(object, 'api') }
}

/**
 * `console.log`, `JSON.stringify` and copies leave the secret out. It can still be read directly.
 */
function hide<T extends object>(response: T, secret: keyof T): T {
  return Object.defineProperty(response, secret, { enumerable: false })
}

function parseOrigin(value: unknown): KeyOrigin {
  const object = record(value)
  return {
    appId: text(object, 'appId'),
    masterPublicKey: text(object, 'masterPublicKey'),
    ...(object.generation === undefined ? {} : { generation: whole(object, 'generation') }),
    threshold: whole(object, 'threshold'),
    operators: whole(object, 'operators'),
    ...(object.epoch === undefined ? {} : { epoch: whole(object, 'epoch') }),
    ...(object.keyVersion === undefined ? {} : { keyVersion: whole(object, 'keyVersion') }),
  }
}

function parseAddress(value: unknown): DerivedAddress {
  const object = record(value)
  return {
    index: whole(object, 'index'),
    path: text(object, 'path'),
    address: text(object, 'address'),
  }
}

function parseScope(value: string): KeyScope {
  if (value === 'app') return value
  if (value.startsWith('release:')) return `release:${value.slice('release:'.length)}`
  if (value.startsWith('instance:')) return `instance:${value.slice('instance:'.length)}`
  throw unexpected('scope')
}

function record(value: unknown): Record<string, unknown> {
  if (!isRecord(value)) throw unexpected('not an object')
  return value
}

function text(object: Record<string, unknown>, field: string): string {
  const value = object[field]
  if (typeof value !== 'string') throw unexpected(field)
  return value
}

function texts(object: Record<string, unknown>, field: string): readonly string[] {
  return list(object, field).map((value) => {
    if (typeof value !== 'string') throw unexpected(field)
    return value
  })
}

function whole(object: Record<string, unknown>, field: string): number {
  const value = object[field]
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0)
    throw unexpected(field)
  return value
}

function list(object: Record<string, unknown>, field: string): readonly unknown[] {
  const value = object[field]
  if (!Array.isArray(value)) throw unexpected(field)
  return value
}

/** A DER sequence, by its first byte; the content is validated when the key is loaded. */
function der(object: Record<string, unknown>, field: string): Uint8Array {
  const value = bytes(object, field)
  if (value[0] !== 0x30 || value.length < 256) throw unexpected(field)
  return value
}

function bytes(object: Record<string, unknown>, field: string, length?: number): Uint8Array {
  const value = parseHex(text(object, field), length)
  if (value === undefined) throw unexpected(field)
  return value
}
