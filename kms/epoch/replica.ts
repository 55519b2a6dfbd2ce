/**
 * Runs the epoch protocol for an operator whose replicas share one store.
 *
 * - The leader runs the node of `driver.ts`. The database rejects its commits once another replica
 *   holds the lease, and the next leader starts from the store as after a restart.
 * - Every replica also has a *view*: a read-only node that is loaded from the store, follows the
 *   chain and runs no effects. Followers serve pods from it, also during a database outage. The
 *   view then gets no new shares, refuses requests for versions that it lacks, and drops old shares
 *   on schedule.
 * @module
 */
import { performance } from 'node:perf_hooks'
import { setTimeout as pause } from 'node:timers/promises'
import { isEigenxError } from '../../sdk/errors.ts'
import type { Lease, SharedStore, Write } from '../store/store.ts'
import { type EpochNode, openEpochNode } from './driver.ts'
import type { EpochDeps } from './memory/commit.ts'
import type { PushResult } from './ports.ts'
import type { EpochOptions } from './rules/state.ts'

/** Well below the lease duration. */
const POLL_MS = 2_000
/** Debounces commit notifications: an epoch makes many commits in a burst. */
const DEBOUNCE_MS = 500
/** Retry interval while the first replica initializes an empty store. */
const START_MS = 200

const RESULTS: readonly PushResult[] = ['accepted', 'later', 'refused']

/** @throws STORE_CORRUPT, STORE_UNAVAILABLE */
export async function openReplica(
  deps: EpochDeps & { store: SharedStore },
  options: EpochOptions,
): Promise<EpochNode> {
  const { store, clock, report } = deps
  let lease: Lease = { term: 0, leader: '', isOurs: false, changes: -1 }
  let leading: EpochNode | undefined
  let failure: unknown
  let outage: Lease['outage']
  /** Commit counters: the one that the view reflects, and the last one that failed to load. */
  let [seen, unread] = [-1, -1]

  let leaderBusyMs = 0
  /**
   * Handles a forwarded message. Returns the result and the time spent, which the forwarding
   * replica charges to the sender.
   */
  const handleForwarded = async (message: Uint8Array): Promise<string> => {
    const busyMs = () => performance.eventLoopUtilization().active
    const begun = busyMs()
    const result = (await leading?.handler.receive(message)) ?? 'later'
    return `${result}/${busyMs() - begun}`
  }

  const stopLeading = async (): Promise<void> => {
    const { isOurs, term } = lease
    leading?.close()
    leading = undefined
    lease = { ...lease, isOurs: false }
    // A commit with an unknown outcome may still be applied. Starting a new term fences it off.
    if (isOurs) await store.resign(term)
  }

  const lead = async (): Promise<void> => {
    const failed = leading?.failure()
    const isCorrupt = isEigenxError(failed, 'STORE_CORRUPT')
    if (failed !== undefined && !isCorrupt) await stopLeading()
    const { isOurs, term } = lease
    lease = await store.lead(isOurs ? term : 0)
    if (!lease.isOurs || lease.term !== term) {
      leading?.close()
      leading = undefined
    }
    // Rows that a failover rolled back also look corrupt, but then the term has ended.
    if (isCorrupt && leading !== undefined) throw failed
    if (!lease.isOurs) return
    if (leading === undefined) {
      leading = await openEpochNode({ ...deps, store: store.in(lease.term) }, options)
      report({
        level: 'info',
        event: 'this replica is now the leader',
        detail: { term: lease.term },
      })
    }
    await store.serveForwarded(handleForwarded)
  }

  const readView = async (): Promise<EpochNode | undefined> => {
    const { changes } = lease
    if (changes === seen) return undefined
    try {
      const node = await openView(deps, options)
      seen = changes
      return node
    } catch (error) {
      // A concurrent commit of the leader can give a torn read. Only a repeated failure is
      // corruption.
      if (isEigenxError(error, 'STORE_CORRUPT') && unread === changes) throw error
      unread = changes
      return undefined
    }
  }

  let view: EpochNode | undefined
  const current = (): EpochNode => {
    // A leader whose commit failed no longer follows the chain; the view does.
    const node = (leading?.failure() === undefined ? leading : undefined) ?? view
    if (node === undefined) throw new RangeError('not open yet')
    return node
  }
  const pollOnce = async (): Promise<void> => {
    try {
      await lead()
      view = (await readView()) ?? view
      if (outage !== undefined) report({ level: 'info', event: 'the database is available again' })
      outage = undefined
    } catch (error) {
      if (isEigenxError(error, 'STORE_UNAVAILABLE')) {
        const detail = { reason: error.shortMessage }
        if (outage === undefined)
          report({ level: 'error', event: 'the database is unavailable', detail })
        outage = { code: error.details.reason, sinceMs: outage?.sinceMs ?? clock() }
      }
      if (isEigenxError(error, 'STORE_CORRUPT') || isEigenxError(error, 'STORE_TOO_NEW'))
        failure = error
      throw error
    }
  }
  let polledAt = Number.NEGATIVE_INFINITY
  let hasNewCommit = false
  let polling: Promise<void> | undefined
  const poll = (): Promise<void> => {
    hasNewCommit = false
    polling ??= pollOnce().finally(() => {
      polling = undefined
      polledAt = clock()
    })
    return polling
  }

  await poll()
  // The first replica may still be writing the initial state.
  while (view === undefined) await pause(START_MS).then(poll)
  store.watch((what) => {
    if (what === 'commit') hasNewCommit = true
    else if (leading !== undefined) store.serveForwarded(handleForwarded).catch(() => undefined)
  })
  return {
    handler: {
      receive: async (message) => {
        if (leading !== undefined) return leading.handler.receive(message)
        const response = await store.forward(message).catch(() => undefined)
        const [status, tookMs = 0] = response?.split('/') ?? []
        leaderBusyMs += Number(tookMs)
        return RESULTS.find((result) => result === status) ?? 'later'
      },
      leaderBusyMs: () => leaderBusyMs,
      blob: (hash) => current().handler.blob(hash),
      checkpoint: async () => current().handler.checkpoint?.(),
      encryptionKey: () => current().handler.encryptionKey(),
    },
    tick: async () => {
      await poll().catch(() => undefined)
      if (failure !== undefined) throw failure
      await current().tick()
    },
    nudge: () => {
      leading?.nudge()
      if (Math.abs(clock() - polledAt) >= (hasNewCommit ? DEBOUNCE_MS : POLL_MS))
        poll().catch(() => undefined)
    },
    idle: async () => {
      await leading?.idle()
      await polling?.catch(() => undefined)
    },
    keyRing: () => current().keyRing(),
    status: () => current().status(),
    failure: () => failure,
    close: () => leading?.close(),
    lease: () => ({ ...lease, outage }),
  }
}

/** Rejects on an empty store: a view must not generate an encryption key that is never stored. */
async function openView(
  deps: EpochDeps & { store: SharedStore },
  options: EpochOptions,
): Promise<EpochNode> {
  let isOpen = false
  const store = {
    ...deps.store,
    commit: async (writes: readonly Write[]) => {
      if (!isOpen) await deps.store.commit(writes)
    },
    // A view deletes no blobs.
    blobHashes: async () => [],
  }
  const own = { ...deps, store, report: () => undefined }
  const view = await openEpochNode(own, {
    ...options,
    keyRotationSeconds: 0,
    get exactMembers() {
      return options.exactMembers
    },
  })
  isOpen = true
  view.close()
  // Poll once, so that the reported chain status does not reset with every commit.
  await view.tick().catch(() => undefined)
  return view
}
