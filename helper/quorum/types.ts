/** Types of a quorum round: the view of the operator set, the request and the result. @module */
import type { Hex } from '../../sdk/bytes.ts'
import type { Address, BlockRef, OperatorInfo } from '../../sdk/chain/types.ts'
import type { PartialKey } from '../../sdk/crypto/recombine.ts'
import type { OperatorRefusal } from '../../sdk/errors.ts'
import type { HttpExchange } from '../../sdk/http/node-http.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import type { WrappedPartial } from '../../sdk/wire/secrets.ts'

/** One version of the operators' key, from a certified output. */
export type KeyTable = {
  /** `activateAt` of the output, Unix seconds: the key version that responses name. */
  version: number
  epoch: number
  threshold: number
  /** By lower-case address. */
  publicShares: ReadonlyMap<Address, Uint8Array>
}

/** The environment of the app's release, in the encoding of an operator's response. */
export type EncodedEnvironment = {
  /** Lower-case hex of the sealed envelope, "" where the release has none. */
  encryptedEnv: string
  /** JSON text of an object of strings, "" where the release has none. */
  publicEnv: string
}

export type OperatorEndpoint = {
  address: Address
  url: string
  signingKey?: OperatorInfo['signingKey']
}

/** A snapshot of the operator set and its key, read before a round. */
export type QuorumView = {
  operators: readonly OperatorEndpoint[]
  /** The operators' signing domain; absent for a Go operator set. */
  domain?: Domain
  threshold: number
  /** Certified versions of the operators' key, newest last; empty for a Go operator set. */
  tables: readonly KeyTable[]
  /** 96 bytes: pinned in eigenx.toml, or read from the EpochLog. */
  masterPublicKey: Uint8Array
  /** Operators use the key version that was active at this time (Unix seconds); 0 means now. */
  attestationTime: number
  /** A recent block, which the evidence names to prove its freshness. Absent without a chain. */
  freshness: BlockRef | Pick<BlockRef, 'hash'> | undefined
  /** The source of this view, if it is not the chain. Receipt signatures are then unverified. */
  bootstrapServer?: string
  /** How long a round may wait for busy operators. @default 360000 */
  maxRoundMs?: number
  /**
   * The environment of the newest release on the chain. That release may not be this pod's, so it
   * counts only for operators that do not authenticate their response.
   */
  environment?: EncodedEnvironment | undefined
}

export type QuorumDeps = {
  exchange: HttpExchange
  /**
   * Decrypts a partial key with the request's RSA key.
   * @throws EigenxError CIPHERTEXT_INVALID
   */
  unwrap: (ciphertext: Uint8Array) => WrappedPartial
}

export type QuorumRequest = Omit<QuorumView, 'attestationTime' | 'freshness'> & {
  appId: string
  /** From the pod's own eigenx.toml, the active one first. @default [0] */
  generations?: readonly number[] | undefined
  /** As in `body`; "" where it has none. */
  stackId: string
  /** SHA-256 of the RSA key in `body`. */
  recipient: Hex
  /** Also contact operators whose URL has no TLS. */
  allowPlainHttp: boolean
  /** The JSON body of POST /secrets. */
  body: Uint8Array
  /** For each operator, in milliseconds. */
  timeoutMs: number
  signal?: AbortSignal
  /** State from earlier rounds for the same app. @default empty */
  memory?: QuorumCache
}

/**
 * Partial keys (secret) by operator, and queue tickets by source. The source is the operator's
 * address or, under a bootstrap view, its URL: a false view must not poison a later round.
 */
export type QuorumCache = {
  grants: Map<Address, DecryptedResponse & { source: string }>
  retries: Map<string, ScheduledRetry>
}

/** When to retry an overloaded operator (by `performance.now()`), and with which queue ticket. */
export type ScheduledRetry = { dueMs: number; ticket: string | undefined; refusal: OperatorRefusal }

export type QuorumResult = {
  /** 48 bytes, verified against the master public key. Secret. */
  appKey: Uint8Array
  /** The app keys of the other generations, in order. Also verified and secret. */
  otherKeys: readonly Uint8Array[]
  table: KeyTable | undefined
  threshold: number
  used: readonly Address[]
  environment: EncodedEnvironment
  /** Warning flags that operators attached to their grants, e.g. for self-asserted initdata. */
  marks: readonly string[]
  /** `<operator>#<audit log position>` for each grant with a receipt; Go operators issue none. */
  receipts: readonly string[]
  /** The refusals that arrived before the round ended. */
  refusals: readonly OperatorRefusal[]
}

/**
 * An operator's response after decryption. Its partial key is not verified yet. A partial key
 * depends only on the app and the key version, so a later round can reuse it.
 */
export type DecryptedResponse = PartialKey & {
  /** The partial keys of the other generations, in order. */
  otherPartials: readonly Uint8Array[]
  version: number | undefined
  environment: EncodedEnvironment
  marks: readonly string[]
  receipts: readonly string[]
}

/** A decrypted response with its key version; `table` is absent for a Go operator set. */
export type Grant = Omit<DecryptedResponse, 'version'> & { table: KeyTable | undefined }

export type Outcome = { grant: Grant } | { refusal: OperatorRefusal }
