/**
 * The bodies of `POST /secrets`, `POST /app/sign` and `GET /pubkey`, byte-compatible with
 * eigenx-kms-go 0.4.3, with the fields that this project adds; Go ignores those.
 *
 * The parsers check the format only. Lengths and rules that have their own error response (too
 * large, missing, unknown method) belong to the route.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { parseBase64, parseHex, toBase64, utf8ToBytes } from '../bytes.ts'
import type { Address, Hash32 } from '../chain/types.ts'
import { MAX_GENERATIONS } from '../crypto/generation.ts'
import { requestInvalid } from '../errors.ts'
import { encodeGoJson, type GoStruct, marshalGo, parseGoJson } from './go-json.ts'

const SECRETS_REQUEST = {
  name: 'types.SecretsRequestV1',
  fields: {
    app_id: 'string',
    stack_id: 'string',
    attestation_method: 'string',
    attestation: '[]uint8',
    rsa_pubkey_tmp: '[]uint8',
    attestation_time: 'int64',
    challenge: '[]uint8',
    public_key: '[]uint8',
    extra_data: '[]uint8',
    cc_init_data: '[]uint8',
    report_data_version: 'int64',
    freshness_block: 'string',
  },
} as const satisfies GoStruct

const SECRETS_RESPONSE = {
  name: 'types.SecretsResponseV1',
  fields: {
    encrypted_env: 'string',
    public_env: 'string',
    encrypted_partial_sig: '[]uint8',
    extra_data: '[]uint8',
    version: 'int64',
    operator: 'string',
    binding: 'string',
    marks: '[]string',
    receipt: 'string',
    receipt_proof: '[]uint8',
    other_partial_sigs: '[]string',
  },
} as const satisfies GoStruct

const SIGN_REQUEST = {
  name: 'types.AppSignRequest',
  fields: { AppID: 'string', AttestationTime: 'int64' },
} as const satisfies GoStruct

/**
 * What is encrypted to the pod's RSA key. Go operators send the point alone, and Go clients read it
 * alone.
 */
const WRAPPED_PARTIAL = {
  name: 'types.G1Point',
  fields: { CompressedBytes: '[]uint8', AnswerSha256: '[]uint8' },
} as const satisfies GoStruct

export type SecretsRequest = {
  appId: string
  /** "" when absent. */
  stackId: string
  attestationMethod: string
  attestation: Uint8Array
  /** The PEM text's bytes, exactly as sent: REPORT_DATA v1 hashes them. */
  rsaPubkeyTmp: Uint8Array
  /** Unix seconds; 0 selects the active key version. */
  attestationTime: number
  challenge: Uint8Array
  publicKey: Uint8Array
  extraData: Uint8Array
  ccInitData: Uint8Array
  /** Which REPORT_DATA layout the evidence carries; absent means 1. */
  reportDataVersion: 1 | 2
  /** The block that REPORT_DATA v2 names. */
  freshnessBlock?: Hash32
}

/** What the hardware really anchored the initdata with; strongest first. */
export type InitdataBinding = 'host_data' | 'mr_config_id' | 'pcr8' | 'report_data'

export type SecretsResponse = {
  encryptedEnv: string
  publicEnv: string
  /** RSA-OAEP of the partial key. */
  encryptedPartialSig: Uint8Array
  /** Echo of the request's; left out when empty. */
  extraData?: Uint8Array
  /** Key version, Unix seconds. From here on: fields that Go neither sends nor reads. */
  version?: number
  operator?: Address
  binding?: InitdataBinding | undefined
  marks?: readonly string[]
  receipt?: Receipt | undefined
  /** As `encryptedPartialSig`, for the release's further key generations in order. */
  otherPartialSigs?: readonly Uint8Array[] | undefined
}

/** What an operator's audit log says of a grant, with the operator's signature. */
export type Receipt = {
  /** The record's canonical JSON. */
  record: string
  /** See sdk/node/receipt.ts. */
  proof: Uint8Array
}

export type SignRequest = {
  appId: string /** Unix seconds, 0 = active. */
  attestationTime: number
}
export type SignResponse = { operator: Address; partial: Uint8Array } & Pick<
  SecretsResponse,
  'version' | 'receipt'
>

export type PubkeyResponse = {
  operator: Address
  isActive: boolean
  /** Key version, Unix seconds. */
  version: number
  masterPublicKey?: Uint8Array
  commitments: readonly Uint8Array[]
  epoch?: number
  threshold?: number
  outputHash?: Hash32
  /** Written for people and other clients; ours takes both from the certified output. */
  participants?: readonly Address[]
  publicShares?: readonly Uint8Array[]
}

/** @throws REQUEST_INVALID or INPUT_TOO_LARGE */
export function parseSecretsRequest(body: Uint8Array): SecretsRequest {
  const fields = parseGoJson(body, SECRETS_REQUEST)
  const block = fields.freshness_block
  return {
    appId: fields.app_id,
    stackId: fields.stack_id,
    attestationMethod: fields.attestation_method,
    attestation: fields.attestation,
    rsaPubkeyTmp: fields.rsa_pubkey_tmp,
    attestationTime: toSafeSeconds(fields.attestation_time),
    challenge: fields.challenge,
    publicKey: fields.public_key,
    extraData: fields.extra_data,
    ccInitData: fields.cc_init_data,
    reportDataVersion: parseReportDataVersion(fields.report_data_version),
    ...(block === '' ? {} : { freshnessBlock: parseHash(block, 'freshness_block') }),
  }
}

/** Fields of this project are sent only when they differ from what Go means by their absence. */
export function encodeSecretsRequest(request: SecretsRequest): string {
  return encodeGoJson({
    app_id: request.appId,
    stack_id: request.stackId || undefined,
    attestation_method: request.attestationMethod,
    attestation: request.attestation,
    rsa_pubkey_tmp: request.rsaPubkeyTmp,
    attestation_time: request.attestationTime,
    challenge: omitEmpty(request.challenge),
    public_key: omitEmpty(request.publicKey),
    extra_data: omitEmpty(request.extraData),
    cc_init_data: omitEmpty(request.ccInitData),
    report_data_version: request.reportDataVersion === 1 ? undefined : request.reportDataVersion,
    freshness_block: request.freshnessBlock,
  })
}

/**
 * JSON values and escapes in a response. A public environment may have 128 KiB, and each byte may
 * need an escape: quotes of JSON inside JSON, or Go's encoding of `<`.
 */
const MAX_RESPONSE_TOKENS = 160 * 1024

/** @throws REQUEST_INVALID or INPUT_TOO_LARGE */
export function parseSecretsResponse(body: Uint8Array): SecretsResponse {
  const fields = parseGoJson(body, SECRETS_RESPONSE, { maxTokens: MAX_RESPONSE_TOKENS })
  return {
    encryptedEnv: fields.encrypted_env,
    publicEnv: fields.public_env,
    encryptedPartialSig: fields.encrypted_partial_sig,
    ...(fields.extra_data.length === 0 ? {} : { extraData: fields.extra_data }),
    ...(fields.version === 0n ? {} : { version: toSafeSeconds(fields.version) }),
    ...(fields.operator === '' ? {} : { operator: parseAddress(fields.operator, 'operator') }),
    ...(fields.binding === '' ? {} : { binding: parseBinding(fields.binding) }),
    ...(fields.marks.length === 0 ? {} : { marks: fields.marks }),
    ...(fields.receipt === ''
      ? {}
      : { receipt: { record: fields.receipt, proof: fields.receipt_proof } }),
    ...(fields.other_partial_sigs.length === 0
      ? {}
      : { otherPartialSigs: parseOtherPartials(fields.other_partial_sigs) }),
  }
}

function parseOtherPartials(texts: readonly string[]): Uint8Array[] {
  const wrapped = texts.slice(0, MAX_GENERATIONS - 1).map((text) => parseBase64(text))
  if (wrapped.length === texts.length && wrapped.every((one) => one !== undefined)) return wrapped
  throw requestInvalid('other_partial_sigs', 'other_partial_sigs is up to three base64 strings')
}

export function encodeSecretsResponse(response: SecretsResponse): string {
  return encodeGoJson({
    encrypted_env: response.encryptedEnv,
    public_env: response.publicEnv,
    encrypted_partial_sig: response.encryptedPartialSig,
    extra_data: omitEmpty(response.extraData),
    version: response.version,
    operator: response.operator,
    binding: response.binding,
    marks: response.marks?.length === 0 ? undefined : response.marks,
    receipt: response.receipt?.record,
    receipt_proof: response.receipt?.proof,
    other_partial_sigs: response.otherPartialSigs?.map((wrapped) => toBase64(wrapped)),
  })
}

/** @throws REQUEST_INVALID or INPUT_TOO_LARGE */
export function parseSignRequest(body: Uint8Array): SignRequest {
  const fields = parseGoJson(body, SIGN_REQUEST)
  return { appId: fields.AppID, attestationTime: toSafeSeconds(fields.AttestationTime) }
}

/** @param response.operator - In EIP-55 form, as Go sends it. */
export function encodeSignResponse(response: SignResponse): string {
  const { operator, partial, version, receipt } = response
  return encodeGoJson({
    OperatorAddress: operator,
    PartialSignature: { CompressedBytes: partial },
    version,
    receipt: receipt?.record,
    receipt_proof: receipt?.proof,
  })
}

/**
 * Keys in alphabetical order, as the Go operator sends a map.
 * @param response.operator - In EIP-55 form, as Go sends it.
 */
export function encodePubkeyResponse(response: PubkeyResponse): string {
  const { masterPublicKey } = response
  return encodeGoJson({
    commitments: response.commitments.map((bytes) => ({ CompressedBytes: bytes })),
    epoch: response.epoch,
    isActive: response.isActive,
    masterPublicKey: masterPublicKey === undefined ? null : { CompressedBytes: masterPublicKey },
    operatorAddress: response.operator,
    outputHash: response.outputHash,
    participants: response.participants,
    publicShares: response.publicShares?.map((bytes) => ({ CompressedBytes: bytes })),
    threshold: response.threshold,
    version: response.version,
  })
}

export type WrappedPartial = {
  /** 48 bytes. */
  partial: Uint8Array
  /** `hashResponse` of the enclosing response; Go operators send none. */
  responseHash?: Uint8Array
}

/** 86 bytes as Go has them, 148 with the hash; RSA-OAEP takes 190 under a key of 2048 bits. */
export function encodeWrappedPartial({ partial, responseHash }: WrappedPartial): Uint8Array {
  const fields = { CompressedBytes: partial, AnswerSha256: responseHash }
  return utf8ToBytes(encodeGoJson(fields).trimEnd())
}

/** @throws REQUEST_INVALID or INPUT_TOO_LARGE */
export function parseWrappedPartial(plaintext: Uint8Array): WrappedPartial {
  const limits = { maxBytes: 1024, maxDepth: 2 }
  const fields = parseGoJson(plaintext, WRAPPED_PARTIAL, limits)
  const responseHash = omitEmpty(fields.AnswerSha256)
  return {
    partial: fields.CompressedBytes,
    ...(responseHash === undefined ? {} : { responseHash }),
  }
}

/**
 * The hash that an operator encrypts together with its partial key, so that its response cannot be
 * modified in transit.
 *
 * Anybody can encrypt to the pod's RSA key, but only the operator and the app's pods know the
 * partial key, and RSA-OAEP is not malleable, so the hash cannot be replaced. The request's stack
 * id is part of the hash, because an operator leaves the environment out where a request has one.
 */
export function hashResponse(
  stackId: string,
  response: Omit<SecretsResponse, 'encryptedPartialSig'>,
): Uint8Array {
  const { encryptedEnv, publicEnv, version = 0, binding = '', marks = [], receipt } = response
  const given = receipt === undefined ? [] : [receipt.record, toBase64(receipt.proof)]
  const fields = [stackId, encryptedEnv, publicEnv, version, binding, marks, ...given]
  return sha256(utf8ToBytes(JSON.stringify(fields)))
}

/**
 * Far future and far past keep their meaning («the newest», «the active one») when cut to a safe
 * integer.
 */
function toSafeSeconds(value: bigint): number {
  const limit = BigInt(Number.MAX_SAFE_INTEGER)
  return Number(value > limit ? limit : value < -limit ? -limit : value)
}

function parseReportDataVersion(value: bigint): 1 | 2 {
  if (value === 0n || value === 1n) return 1
  if (value === 2n) return 2
  throw requestInvalid('report_data_version', 'report_data_version is 1 or 2')
}

function parseHash(text: string, path: string): Hash32 {
  if (!/^0x[0-9a-f]{64}$/.test(text))
    throw requestInvalid(path, `${path} is 0x and 64 lower-case hex digits`)
  return `0x${text.slice(2)}`
}

function parseAddress(text: string, path: string): Address {
  if (!text.startsWith('0x') || parseHex(text, 20) === undefined)
    throw requestInvalid(path, `${path} is 0x and 40 hex digits`)
  return `0x${text.slice(2)}`
}

const BINDINGS: readonly InitdataBinding[] = ['host_data', 'mr_config_id', 'pcr8', 'report_data']

function parseBinding(text: string): InitdataBinding {
  const binding = BINDINGS.find((known) => known === text)
  if (binding === undefined) throw requestInvalid('binding', 'binding is not a known one')
  return binding
}

function omitEmpty(bytes: Uint8Array | undefined): Uint8Array | undefined {
  return bytes?.length === 0 ? undefined : bytes
}

/** Go's JSON of the map: keys sorted, HTML escaped; no text at all for an empty one. */
export function encodePublicEnv(env: Readonly<Record<string, string>>): string {
  const entries = Object.entries(env)
  return entries.length === 0 ? '' : marshalGo(new Map(entries))
}
