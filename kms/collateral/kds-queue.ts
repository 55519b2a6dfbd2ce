/**
 * Decides whose VCEK is fetched from AMD's KDS, and in what order. No I/O.
 *
 * A report cannot be verified before its VCEK is known, so anyone can request a fetch. Each fetch
 * is therefore charged to the client's address and refunded once the report verifies. Genuine fleets
 * pay nothing; forged reports use up only their sender's budget and queue behind other clients.
 * @module
 */
import { LruMap } from '../../sdk/lru.ts'

/** Unverified fetches that one client may have outstanding. One is forgiven per `REFILL_MS`. */
export const CLIENT_BURST = 4
export const REFILL_MS = 60_000
export const MAX_QUEUED = 64
const MAX_CLIENTS = 20_000

export type KdsQueue<Job> = {
  /** @returns The job that is shed, which may be this one. */
  add: (job: Job, nowMs: number) => Job | undefined
  take: (nowMs: number) => Job | undefined
  /** The report verified with the fetched VCEK. */
  credit: (job: Job) => void
  /** The KDS was unavailable, which says nothing about the report. */
  refund: (job: Job) => void
}

export function createKdsQueue<Job extends { caller: string }>(): KdsQueue<Job> {
  const paidOffAtMs = new LruMap<string, number>(MAX_CLIENTS)
  const proven = new LruMap<string, true>(MAX_CLIENTS)
  const jobs: Job[] = []
  const debtMs = (job: Job, nowMs: number): number =>
    Math.max(0, (paidOffAtMs.get(clientOf(job)) ?? 0) - nowMs)
  const sort = (nowMs: number): Job[] => {
    const rank = (job: Job): number =>
      debtMs(job, nowMs) + (proven.has(clientOf(job)) ? 0 : CLIENT_BURST * REFILL_MS)
    return jobs.sort((a, b) => rank(a) - rank(b))
  }
  const refund = (job: Job): void => {
    paidOffAtMs.set(clientOf(job), (paidOffAtMs.get(clientOf(job)) ?? 0) - REFILL_MS)
  }
  return {
    add: (job, nowMs) => {
      const debt = debtMs(job, nowMs) + REFILL_MS
      if (debt > CLIENT_BURST * REFILL_MS) return job
      paidOffAtMs.set(clientOf(job), nowMs + debt)
      const shed = jobs.push(job) > MAX_QUEUED ? sort(nowMs).pop() : undefined
      if (shed !== undefined) refund(shed)
      return shed
    },
    take: (nowMs) => sort(nowMs).shift(),
    credit: (job) => {
      refund(job)
      proven.set(clientOf(job), true)
    },
    refund,
  }
}

/** An IPv6 site has a whole /48, so it counts as one client. */
const clientOf = ({ caller }: { caller: string }): string => caller.split(':', 3).join(':')
