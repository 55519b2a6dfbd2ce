/**
 * The runtime that all parts of the driver share: the ports, the current state, and the only way to
 * change it.
 *
 * `apply` passes events to the state machine, commits the result, and only then exposes the new
 * state (write-ahead). Events that arrive during a commit are batched into the next. A store
 * failure stops the node, which must not act on state that it could not persist.
 * @module
 */
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { groupOf } from '../../../sdk/crypto/group.ts'
import type { Rng } from '../../../sdk/crypto/scalars.ts'
import { EigenxError, isEigenxError } from '../../../sdk/errors.ts'
import { NO_OUTPUT } from '../../../sdk/protocol/terms.ts'
import type { Domain } from '../../../sdk/protocol/types.ts'
import type { Store, Write } from '../../store/store.ts'
import { createGenesisGuard, type Origin } from '../genesis/genesis-guard.ts'
import { type ImportedShare, readImportedShare } from '../import/share.ts'
import type {
  CheckpointPort,
  Clock,
  EpochLogPort,
  EpochReport,
  MembershipPort,
  PeerAttestationPort,
  PeerPort,
  SignerPort,
} from '../ports.ts'
import { type NodeEvent, type NodeIdentity, step } from '../rules/epoch.ts'
import {
  EMPTY_STATE,
  EMPTY_VIEW,
  type EpochOptions,
  type NodeState,
  type Transition,
  type View,
} from '../rules/state.ts'
import { encodeHead, parseHead } from './head-record.ts'
import { loadRemovals, removalWrites } from './removal-record.ts'

export type EpochDeps = {
  domain: Domain
  store: Store
  log: EpochLogPort
  /** Absent: the node always replays the log. */
  checkpoints?: CheckpointPort | undefined
  membership: MembershipPort
  peers: PeerPort
  signer: SignerPort
  /** Absent: every encryption key is accepted without attestation. */
  peerAttestation?: PeerAttestationPort
  clock: Clock
  rng: Rng
  /** Gives the event loop a turn between heavy steps. */
  pause(): Promise<void>
  report(report: EpochReport): void
  /** First block that can hold an entry of this set: the log contract's deployment. */
  fromBlock: bigint
}

type Verdict = Transition<NodeState>['verdict']

export type Runtime = {
  deps: EpochDeps
  self: NodeIdentity
  /** A share imported from an older set, until the log has an output with its key. */
  imported: ImportedShare | undefined
  /** Drops the imported share from memory. */
  dropImported(): void
  state(): NodeState
  view(): View
  setView(view: View): void
  /**
   * Applies the events atomically, and stores `writes` with them if any event changed the state.
   * Resolves when the commit is durable.
   * @returns The verdict on the first event.
   */
  apply(events: readonly NodeEvent[], writes?: readonly Write[]): Promise<Verdict>
  /** Set once the store has failed; the node is then stopped. */
  failure(): unknown
  /** Stops the node because a stored record was found damaged or unreadable outside `apply`. */
  fail(error: unknown): void
}

type PendingCommit = {
  events: readonly NodeEvent[]
  writes: readonly Write[]
  resolve(verdict: Verdict): void
  reject(error: unknown): void
}

/** @throws STORE_CORRUPT, STORE_UNAVAILABLE */
export async function loadRuntime(
  deps: EpochDeps,
  options: EpochOptions,
  changed: () => void,
): Promise<Runtime> {
  const head = await deps.store.head()
  let state =
    head === undefined ? EMPTY_STATE : await parseHead(head, (hash) => deps.store.blob(hash))
  state = { ...state, log: await loadRemovals(deps.store, state.log) }
  const imported = await readImportedShare(groupOf(deps.domain), deps.store)
  const origin: Origin = { root: imported?.root ?? NO_OUTPUT, imported }
  const guardGenesis = createGenesisGuard(deps, origin)
  // The guard stores nothing, so a log without any epoch is read from its start again.
  if (state.log.nextEpoch === 0) state = { ...state, through: EMPTY_STATE.through }
  const read: EpochLogPort['read'] = async (...range) => {
    const snapshot = await deps.log.read(...range)
    if (state.log.winners.length === 0) await guardGenesis(snapshot.entries)
    return snapshot
  }
  let view = EMPTY_VIEW
  let failure: unknown
  let draining = false
  const queue: PendingCommit[] = []
  const self: NodeIdentity = {
    operator: deps.signer.operator,
    options,
    get root() {
      return origin.root
    },
  }

  const commitBatch = async (batch: readonly PendingCommit[]): Promise<void> => {
    const now = deps.clock()
    let next = state
    const writes: Write[] = []
    const verdicts = batch.map((item) => {
      const before = next
      const own: Write[] = []
      const steps = item.events.map((event) => {
        const moved = step(self, next, event, now)
        if (moved.verdict === 'valid') {
          next = moved.state
          own.push(...moved.writes)
        } else if (moved.verdict === 'fault') {
          const detail = { by: moved.by, reason: moved.reason }
          deps.report({ level: 'warn', event: 'peer violated the protocol', detail })
        }
        return moved.verdict
      })
      if (next !== before) writes.push(...item.writes, ...own)
      return steps[0] ?? 'skip'
    })
    writes.push(...removalWrites(state.log, next.log))
    if (next !== state)
      await deps.store.commit([...writes, { type: 'setHead', head: encodeHead(next) }])
    state = next
    batch.forEach((item, i) => {
      item.resolve(verdicts[i] ?? 'skip')
    })
  }

  const fail = (error: unknown): void => {
    if (failure !== undefined) return
    failure = error
    const code = isEigenxError(error) ? error.code : 'INTERNAL'
    deps.report({ level: 'error', event: 'stopped: the store failed', detail: { code } })
  }

  const drain = async (): Promise<void> => {
    if (draining) return
    draining = true
    while (queue.length > 0 && failure === undefined) {
      const batch = queue.splice(0)
      try {
        await commitBatch(batch)
        changed()
      } catch (error) {
        fail(error)
        for (const item of [...batch, ...queue.splice(0)]) item.reject(error)
      }
    }
    draining = false
  }

  return {
    deps: { ...deps, log: { ...deps.log, read } },
    self,
    get imported() {
      return origin.imported
    },
    dropImported: () => {
      origin.imported = undefined
    },
    state: () => state,
    view: () => view,
    setView: (next) => {
      view = next
    },
    apply: (events, writes = []) =>
      new Promise((resolve, reject) => {
        if (failure !== undefined) {
          reject(failure)
          return
        }
        queue.push({ events, writes, resolve, reject })
        void drain()
      }),
    failure: () => failure,
    fail,
  }
}

export function bodyUnavailable(hash: Hash32): EigenxError<'BODY_UNAVAILABLE'> {
  return new EigenxError('BODY_UNAVAILABLE', 'No peer has a blob that the epoch references.', {
    hash,
  })
}
