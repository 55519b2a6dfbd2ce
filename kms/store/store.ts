/**
 * The interface of an operator's durable state: a head record, secrets, public blobs and lists.
 *
 * - `commit` applies a list of writes atomically, and returns only when they are durable. It is the
 *   only way to write, so persisting before sending takes one call.
 * - The head is one record with all protocol state except secrets and blobs.
 * - Secrets are sealed before they are written (`seal.ts`). Blobs are public and addressed by their
 *   SHA-256, which is verified on every read.
 * - Lists hold signed or verifiable items in plaintext. Each retains only its newest items.
 * - A record that fails decryption, parsing or its hash is STORE_CORRUPT. The process must then
 *   stop, because a node with partial state may deal twice or serve a wrong share.
 *
 * A rollback of the whole store cannot be detected, but does not affect safety: the EpochLog
 * decides what is current, the winner's share is derived again from public dealings and the
 * encryption key, and peers that hold a first dealing ignore a second one. It does defeat erasure,
 * so do not restore old copies.
 * @module
 */
import type { Hash32 } from '../../sdk/chain/types.ts'

/**
 * The name of a sealed record. `epoch` is 0 and `id` is empty, except as listed:
 *
 * - `encryption-key`: `id` is its sequence number.
 * - `dealer-seed`: `epoch` is its epoch.
 * - `share`: its epoch, and its output's hash.
 * - `imported-share`: a share that a migration retained has its output's hash.
 * - `operator-set`: `id` is its block's hash.
 * - `audit-log`: `id` is the replica, in a shared store.
 * - `used-token`: the second in which it expires, and its hash.
 * - `release`: see `kms/releases/store.ts`.
 *
 * Operator sets, releases, `removals`, `dealt-keys` and the `audit-log` position are public, and
 * sealed only for integrity.
 */
export type SecretName = {
  kind:
    | 'encryption-key'
    | 'dealer-seed'
    | 'share'
    | 'imported-share'
    | 'operator-set'
    | 'audit-log'
    | 'used-token'
    | 'recovery'
    | 'release'
    | 'removals'
    | 'dealt-keys'
  epoch: number
  id: string
}

/** Whether an erased record of this kind must also leave the store's files. */
export const IS_KEY_MATERIAL: Readonly<Record<SecretName['kind'], boolean>> = {
  'encryption-key': true,
  'dealer-seed': true,
  share: true,
  'imported-share': true,
  recovery: true,
  'operator-set': false,
  'audit-log': false,
  'used-token': false,
  release: false,
  removals: false,
  'dealt-keys': false,
}

export type Write =
  | { type: 'setHead'; head: Uint8Array }
  | { type: 'putSecret'; name: SecretName; value: Uint8Array }
  | { type: 'eraseSecret'; name: SecretName }
  | { type: 'putBlob'; bytes: Uint8Array }
  | { type: 'deleteBlob'; hash: Hash32 }
  | { type: 'append'; list: string; bytes: Uint8Array }

/** The most items that a list retains. */
export const MAX_LISTED = 1000

/** All calls reject with STORE_UNAVAILABLE (medium) or STORE_CORRUPT (content). */
export type Store = {
  /** Atomic, and durable on return. An empty list is allowed. */
  commit(writes: readonly Write[]): Promise<void>
  head(): Promise<Uint8Array | undefined>
  secret(name: SecretName): Promise<Uint8Array | undefined>
  /** @param before - Only those of lower epochs. */
  secretNames(kind: SecretName['kind'], before?: number): Promise<readonly SecretName[]>
  blob(hash: Hash32): Promise<Uint8Array | undefined>
  blobHashes(): Promise<readonly Hash32[]>
  /** Oldest first; empty for an unknown list. */
  listed(list: string): Promise<readonly Uint8Array[]>
  close(): Promise<void>
}

/** The leader lease of the replicas that share a store. */
export type Lease = {
  /** Increases whenever a replica acquires the lease, even the previous leader. */
  term: number
  /** The leader's name, for status reports. */
  leader: string
  /** Whether this process is the leader. */
  isOurs: boolean
  /** Changes with every commit of a leader. */
  changes: number
  /** Set while the database cannot be used; the other fields are then as last seen. */
  outage?: { code: string; sinceMs: number } | undefined
}

/**
 * The store of an operator with several replicas. Any replica may read, append to lists, and write
 * its audit log position and releases. All other writes are the leader's.
 */
export type SharedStore = Store & {
  /**
   * Acquires the lease if it is free, or renews it.
   * @param term - The term in which this process leads; 0 if it does not.
   */
  lead(term: number): Promise<Lease>
  /** Releases the lease before it expires. */
  resign(term: number): Promise<void>
  /**
   * The store for the leader of a term. The database rejects its writes once the term has ended.
   */
  in(term: number): Store
  /** Forwards a message to the leader. @returns Its response; `undefined` if none arrives. */
  forward(message: Uint8Array): Promise<string | undefined>
  /** Responds to the messages that followers have forwarded since the last call. */
  serveForwarded(reply: (message: Uint8Array) => Promise<string>): Promise<void>
  /** Subscribes to the leader's commits and to forwarded messages. Notifications can be lost. */
  watch(onNotify: (what: 'commit' | 'mail') => void): void
}

/** Writes need no leader if they concern one replica only, or are the same on all replicas. */
export function requiresLeader(write: Write): boolean {
  return (
    write.type !== 'append' &&
    !(write.type === 'putSecret' && ['audit-log', 'release'].includes(write.name.kind))
  )
}
