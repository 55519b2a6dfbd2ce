/** JSON state whose hash is in the vault. A pod caches nothing, so any number of pods may run. */
import { randomUUID } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { type Hex, sha256, zeroHash } from 'viem'
import type { Payment, Vault } from './vault.ts'

/** An encrypted bucket or folder of `eigenx-tee-sdk/storage`. */
export type Snapshots = {
  get(name: string): Promise<AsyncIterable<Uint8Array> | undefined>
  set(name: string, data: Uint8Array): Promise<unknown>
}

export type Store<State> = {
  /** The state at a finalized block. Tell users only what this returns. */
  read(): Promise<State>
  /**
   * Tries to commit a change. Only `read` tells whether that succeeded, even after an error.
   * @param change - Edits the state and returns its payments, or `undefined` to commit nothing.
   *   The state may be one that never becomes final, so `change` must have no other effect.
   */
  submit(change: (state: State) => readonly Payment[] | undefined): Promise<void>
}

export function openStore<State>(snapshots: Snapshots, vault: Vault, initial: State): Store<State> {
  async function load(head: Hex): Promise<State> {
    if (head === zeroHash) return structuredClone(initial)
    const stream = await snapshots.get(head)
    if (stream === undefined) throw new Error(`the snapshot ${head} is missing`)
    const snapshot = await buffer(stream)
    // Encryption is not enough: an old key generation, which may have leaked, also decrypts.
    if (sha256(snapshot) !== head) throw new Error(`the snapshot ${head} is forged`)
    return JSON.parse(snapshot.toString()).state
  }

  return {
    read: async () => load(await vault.finalHead()),
    async submit(change) {
      const head = await vault.latestHead()
      const state = await load(head)
      const payments = change(state)
      if (payments === undefined) return
      // With the salt, the public hash reveals nothing about the state, and never recurs.
      const snapshot = Buffer.from(JSON.stringify({ salt: randomUUID(), state }))
      const next = sha256(snapshot)
      // The snapshot comes first, so that a crash cannot leave a hash without its snapshot.
      await snapshots.set(next, snapshot)
      await vault.commit(head, next, payments)
    },
  }
}
