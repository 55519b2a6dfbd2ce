/**
 * An operator's part in the epochs where several processes share its store.
 *
 * - One of them leads: it runs the node of `driver.ts`, whose commits the database refuses once
 *   another leads. What the next leader finds there is what a restart would.
 * - Each has a *view*, too: a node read from the store that writes nothing and does nothing, but
 *   follows the chain. Pods are answered from it where the process does not lead, also while the
 *   database is away. Then the view has no share of what comes new, refuses where that is in force,
 *   and forgets old shares in time.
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

/** Well within the lease. */
const LOOK_MS = 2_000
/** After news: an epoch brings many commits at a time. */
const NEWS_MS = 500
/** A process that comes first to an empty store writes there at once. */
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
  /** The commit that the view shows, and the last one that could not be read. */
  let [seen, unread] = [-1, -1]

  let elsewhereMs = 0
  /** What a message is, and how long that took: whoever sent it pays for it where it came in. */
  const judge = async (message: Uint8Array): Promise<string> => {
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
    // A commit of which nobody knows may still come through. That ends with the next term.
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
    // Rows that a failover took back look corrupt too, but then the term has ended.
    if (isCorrupt && leading !== undefined) throw failed
    if (!lease.isOurs) return
    if (leading === undefined) {
      leading = await openEpochNode({ ...deps, store: store.in(lease.term) }, options)
      report({ level: 'info', event: 'this process leads now', detail: { term: lease.term } })
    }
    await store.answer(judge)
  }

  const readView = async (): Promise<EpochNode | undefined> => {
    const { changes } = lease
    if (changes === seen) return undefined
    try {
      const node = await openView(deps, options)
      seen = changes
      return node
    } catch (error) {
      // A leader that writes meanwhile leaves half of two states. The next look finds another.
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
  const lookOnce = async (): Promise<void> => {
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
  let lookedAt = Number.NEGATIVE_INFINITY
  let isNews = false
  let looking: Promise<void> | undefined
  const look = (): Promise<void> => {
    isNews = false
    looking ??= lookOnce().finally(() => {
      looking = undefined
      lookedAt = clock()
    })
    return looking
  }

  await look()
  // The first process of an operator may just be writing what there is to see.
  while (view === undefined) await pause(START_MS).then(look)
  store.watch((what) => {
    if (what === 'commit') isNews = true
    else if (leading !== undefined) store.answer(judge).catch(() => undefined)
  })
  return {
    handler: {
      receive: async (message) => {
        if (leading !== undefined) return leading.handler.receive(message)
        const answer = await store.ask(message).catch(() => undefined)
        const [said, tookMs = 0] = answer?.split('/') ?? []
        elsewhereMs += Number(tookMs)
        return RESULTS.find((result) => result === said) ?? 'later'
      },
      elsewhereMs: () => elsewhereMs,
      blob: (hash) => current().handler.blob(hash),
      checkpoint: async () => current().handler.checkpoint?.(),
      encryptionKey: () => current().handler.encryptionKey(),
    },
    tick: async () => {
      await look().catch(() => undefined)
      if (failure !== undefined) throw failure
      await current().tick()
    },
    nudge: () => {
      leading?.nudge()
      if (Math.abs(clock() - lookedAt) >= (isNews ? NEWS_MS : LOOK_MS))
        look().catch(() => undefined)
    },
    idle: async () => {
      await leading?.idle()
      await looking?.catch(() => undefined)
    },
    keyRing: () => current().keyRing(),
    status: () => current().status(),
    remembered: () => current().remembered(),
    failure: () => failure,
    close: () => leading?.close(),
    lease: () => ({ ...lease, outage }),
  }
}

/** Rejects where the store is empty: nobody would know the key that it made up. */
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
    // Nothing is to be swept.
    blobHashes: async () => [],
  }
  const own = { ...deps, store, report: () => undefined }
  const view = await openEpochNode(own, { ...options, keyRotationSeconds: 0 })
  isOpen = true
  view.close()
  // What it tells of the chain should not begin anew with every commit.
  await view.tick().catch(() => undefined)
  return view
}
