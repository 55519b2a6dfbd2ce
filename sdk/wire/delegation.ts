/**
 * The wire formats of delegated decryption, between gateways, managers and operators.
 *
 * The gateway's signed request is that of iExec's nox-kms 0.6.0: it covers the two keys as texts,
 * exactly as they were sent.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { type Hex, toHex } from '../bytes.ts'
import type { Address } from '../chain/types.ts'
import { POINT_BYTES, PROOF_BYTES } from '../crypto/delegation.ts'
import { EigenxError, type ErrorCode } from '../errors.ts'
import { message } from '../protocol/codec.ts'
import * as field from '../protocol/fields.ts'

/** Prefix of a reader's RSA key: each operator encrypts its partial result to the reader itself. */
export const SEALED_PREFIX = 'partials:'
export const MAX_DELEGATIONS = 64

export const DELEGATE_PATH = '/v2/delegate'
export const SESSION_PATH = '/v2/delegate/session'

/** Names a session to the operator that gave its key: only the manager has both. */
export const sessionIdOf = (key: Uint8Array): Hex => toHex(sha256(key).subarray(0, 16))

/** EIP-712, under the domain ProtocolDelegate. */
export const DELEGATE_TYPES = {
  DelegateAuthorization: [
    { name: 'ephemeralPubKey', type: 'string' },
    { name: 'targetPubKey', type: 'string' },
  ],
  DelegateResponseProof: [{ name: 'encryptedSharedSecret', type: 'string' }],
} as const

/** @param salt - Of the request, in the proof of a response. */
export const delegateDomain = (chainId: number, salt?: Hex) =>
  ({ name: 'ProtocolDelegate', version: '1', chainId, ...(salt && { salt }) }) as const

/** One operator's partial decryption, which is encrypted to the reader. */
export type SealedPartial = {
  operator: Address
  /** K of the ciphertext. */
  ephemeral: Uint8Array
  /** The operator's share times K. */
  partial: Uint8Array
  /** See `Delegated`. */
  proof: Uint8Array
}

/** 152 bytes; RSA-OAEP takes 190 under a key of 2048 bits. `parse` throws CIPHERTEXT_INVALID. */
export const sealedPartial = message<SealedPartial>('sealedPartial', notPartial, {
  operator: field.address,
  ephemeral: field.bytes(POINT_BYTES),
  partial: field.bytes(POINT_BYTES),
  proof: field.bytes(PROOF_BYTES),
})

/**
 * Outputs have room for points of 96 bytes.
 * @returns For a non-member, empty bytes, against which no proof verifies.
 */
export function publicShareOf(
  shares: ReadonlyMap<Address, Uint8Array>,
  operator: Address,
): Uint8Array {
  return shares.get(operator)?.subarray(0, POINT_BYTES) ?? new Uint8Array()
}

function notPartial(reason: string): EigenxError<'CIPHERTEXT_INVALID'> {
  return new EigenxError('CIPHERTEXT_INVALID', `not an operator's part of a secret: ${reason}`, {
    reason: 'format',
  })
}

/** What a gateway sends, in the texts that it signed. */
export type SignedDelegation = {
  /** K, 33 bytes of hex, with 0x or without. */
  ephemeralPubKey: string
  /** The reader's RSA key, SPKI in hex; may begin with `SEALED_PREFIX`. */
  targetPubKey: string
  /** 65 bytes. */
  authorization: Hex
}

export type DelegateRequest = {
  contract: Address
  chainId: number
  /** The key version. @default the active one */
  version?: number | undefined
  /** Without a session, each result is encrypted to the reader. */
  session?: string | undefined
  requests: readonly SignedDelegation[]
}

export type DelegateResponse = {
  operator: Address
  version: number
  /** In the order of the requests. Empty for what is in the batch. */
  answers: { sealed?: Hex | undefined; error?: ErrorCode | undefined }[]
  /**
   * Of a session: a nonce of 12 bytes, and under AES-256-GCM the parts of all that have no error,
   * with one proof behind them. Associated data: SHA-256 of the request's body.
   */
  batch?: Hex | undefined
}
