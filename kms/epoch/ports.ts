/**
 * What the epoch protocol needs from the outside world. The protocol core is pure; the driver
 * (`driver.ts`) reaches chain, peers, signer and clock only through these records, so the same
 * driver runs over HTTP and anvil in production and over a simulated network in tests.
 *
 * Two requirements on the chain that are easy to miss:
 * - `read` must be complete: an omitted entry makes this node follow another history.
 * - An entry activates only once a *final block's* timestamp lies past its veto window. A chain
 *   that mines only on transactions never gets there; development chains need a block interval.
 * @module
 */

import type { ScanCursor } from '../../sdk/chain/log-pages.ts'
import type { LogSlice, ScannedPage } from '../../sdk/chain/log-stream.ts'
import type { Address, BlockRef, Hash32, OperatorInfo, OperatorSet } from '../../sdk/chain/types.ts'
import type { EncryptionKeyRecord } from '../../sdk/protocol/terms.ts'

/** Unix milliseconds. */
export type Clock = () => number

/** The append-only log contract. The driver retries a call that rejects. */
export type EpochLogPort = {
  /**
   * Everything the log of this operator set holds from `fromBlock` (inclusive) to the head.
   * @param mode - Given by the follower. Junk is then omitted, a long backlog comes in partial
   * slices, and an `idle` read may notice a post one block late.
   */
  read(fromBlock: bigint, mode?: 'idle' | 'urgent'): Promise<LogSlice>
  /**
   * Posts a certified output, and resolves when the transaction is in a block. Idempotent, because
   * it is called again after a crash or reorg: an equal entry in the log counts as success.
   */
  post(entry: { epoch: number; prev: Hash32; outputHash: Hash32; body: Uint8Array }): Promise<void>
  complain(complaint: { epoch: number; body: Uint8Array }): Promise<void>
}

/** What a node needs to start from its peers' checkpoint. */
export type CheckpointPort = {
  /**
   * A node that is further behind the final block than this requests a checkpoint. `undefined`: it
   * always replays the log, and uses checkpoints only as confirmations.
   */
  lagSeconds: number | undefined
  /** From the configuration. With it, the start of the log is not needed. */
  masterPublicKey?: Uint8Array | undefined
  /** Reads the log forwards from its first post. */
  scan(final: BlockRef, cursor: ScanCursor | undefined): Promise<ScannedPage | undefined>
  blockAt(number: bigint): Promise<BlockRef | undefined>
  fetch(peer: OperatorInfo): Promise<Uint8Array | undefined>
}

/** The on-chain operator set. Calls reject when the chain is unavailable. */
export type MembershipPort = {
  /** The set at the newest final block. */
  current(): Promise<OperatorSet>
  /**
   * The set at that block. `undefined` if the chain has a different hash or timestamp at that
   * height, or if the block has no usable set (the contracts did not exist yet, or a member had no
   * key). Every node then finds a certificate for that block invalid.
   *
   * Rejects if the chain has not reached that height or its state is unavailable. That is a local
   * condition, and must not decide an entry on which all nodes have to agree.
   */
  at(block: BlockRef): Promise<OperatorSet | undefined>
}

/**
 * `accepted`: the peer has stored the message, now or earlier. `later`: the peer is busy or does
 * not know the attempt yet; retry. `refused`: it will never accept this message.
 */
export type PushResult = 'accepted' | 'later' | 'refused'

/**
 * Outgoing side of the transport. Messages are self-contained: signed, typed and bound to chain,
 * operator set and attempt, so the transport need not authenticate anybody. Every call has its own
 * timeout inside; a rejection means the peer could not be reached.
 */
export type PeerPort = {
  push(peer: OperatorInfo, message: Uint8Array): Promise<PushResult>
  /** Any peer serves any blob; the caller verifies its hash. `undefined` if the peer lacks it. */
  fetchBlob(peer: OperatorInfo, hash: Hash32): Promise<Uint8Array | undefined>
  /** The peer's signed encryption-key record. */
  fetchEncryptionKey(peer: OperatorInfo): Promise<Uint8Array | undefined>
}

/** An operator's encryption key, from its own record or from a proposal. */
export type OperatorEncryptionKey = Pick<EncryptionKeyRecord, 'operator' | 'encryptionKey'>

/** Remote attestation of the machines that hold the peers' encryption keys. */
export type PeerAttestationPort = {
  /** Fetches and verifies evidence for this key, unless valid evidence is cached. Never rejects. */
  refresh(peer: OperatorInfo, key: OperatorEncryptionKey): Promise<void>
  /**
   * Whether this operator may deal to the key.
   * @param since - When the key's operator became a member, Unix seconds; infinite for a
   * non-member.
   */
  accepts(key: OperatorEncryptionKey, since: number): boolean
}

/** The incoming side of the transport, called by the peer routes. Never throws on any input. */
export type PeerHandler = {
  receive(message: Uint8Array): Promise<PushResult>
  /** Total time that the leading replica has spent on messages that this one forwarded. */
  leaderBusyMs?(): number
  blob(hash: Hash32): Promise<Uint8Array | undefined>
  /** This operator's endorsement of its final log; `undefined` without an active share. */
  checkpoint?(): Promise<Uint8Array | undefined>
  /** `undefined` until the node has started. */
  encryptionKey(): Promise<Uint8Array | undefined>
}

/** The operator's registered key; the key itself may live in a signing service. */
export type SignerPort = {
  /** The operator's address in the operator set (not necessarily the address of the key). */
  operator: Address
  /**
   * @param statement - The 66 bytes of an EIP-712 message; their keccak256 is signed.
   * @returns By the registered curve: r || s || v (65 bytes, low s, v 27 or 28), or a G1 point x ||
   * y (64 bytes).
   */
  sign(statement: Uint8Array): Promise<Uint8Array>
}

/** A log event of the driver. Its fields never contain secrets or raw bytes from peers. */
export type EpochReport = {
  level: 'debug' | 'info' | 'warn' | 'error'
  event: string
  epoch?: number
  detail?: Readonly<Record<string, string | number | boolean>>
}

/**
 * Largest message a peer may push, in bytes: a certified output of the largest set fits several
 * times.
 */
export const MAX_MESSAGE_BYTES = 65_536
/** Largest blob that is served by hash. */
export const MAX_BLOB_BYTES = 65_536
