/**
 * Stores the signed audit log heads of other operators, so that none of them can rewrite its audit
 * log unnoticed.
 *
 * A list retains only its newest items, and the sender chooses how many heads it signs. So a head
 * leaves the list no sooner than two days after its date, and one head of each hour then moves to a
 * second list. Dates there only increase and cannot run ahead, so that list lasts 1,000 hours.
 * @module
 */
import { type AuditHead, isAuditHeadOf, parseAuditHead } from '../../../sdk/protocol/audit.ts'
import { operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import { MAX_LISTED, type Write } from '../../store/store.ts'
import type { EpochCache } from '../memory/cache.ts'
import type { PushResult } from '../ports.ts'

/** Between two heads of one process. */
const SPACING_SECONDS = 60
/** The most replicas of one operator. Each has its own audit log. */
const MAX_LOGS = 16
const MAX_AHEAD_SECONDS = 3_600
/** In this time 16 replicas sign 768 heads, so honest operators never have to wait. */
export const MIN_RETENTION_SECONDS = 2 * 86_400
const OLDER_SPACING_SECONDS = 3_600

export const auditHeadsList = (operator: string) => `audit-heads/${operator.toLowerCase()}`
export const olderAuditHeadsList = (operator: string) => `older-${auditHeadsList(operator)}`

/** Heads are stored one at a time: concurrent ones would all pass the limits of the same list. */
const queues = new WeakMap<EpochCache['runtime'], Promise<unknown>>()

/** @throws PEER_UNAUTHENTICATED */
export async function receiveAuditHead(cache: EpochCache, bytes: Uint8Array): Promise<PushResult> {
  const { deps, view } = cache.runtime
  const head = parseAuditHead(bytes)
  const set = view().operators
  const operator = operatorsByAddress(set?.operators ?? []).get(head.operator)
  if (operator === undefined || !isAuditHeadOf(deps.domain, operator, head))
    return set === undefined ? 'later' : 'refused'
  const before = queues.get(cache.runtime) ?? Promise.resolve()
  const result = before.then(() => storeHead(deps, head, bytes))
  queues.set(
    cache.runtime,
    result.catch(() => undefined),
  )
  return result
}

async function storeHead(
  deps: EpochCache['runtime']['deps'],
  head: AuditHead,
  bytes: Uint8Array,
): Promise<PushResult> {
  const list = auditHeadsList(head.operator)
  const all = await deps.store.listed(list)
  const stored = all.slice(-MAX_LOGS).map(parseAuditHead)
  const ofThisLog = stored.filter(({ receiptKey }) => receiptKey === head.receiptKey)
  const newest = ofThisLog.at(-1)?.signedAt ?? 0
  const isFlood =
    stored.length === MAX_LOGS &&
    head.signedAt < (stored[0]?.signedAt ?? 0) + MAX_LOGS * SPACING_SECONDS
  // An empty head is kept only as proof that a new log began after the records of another.
  const latest = stored.at(-1)
  const isNewLog = latest !== undefined && latest.records > 0 && head.signedAt > latest.signedAt
  // Anyone can replay an older head.
  if (head.signedAt <= newest || (head.records === 0 && !isNewLog)) return 'accepted'
  const isAhead = head.signedAt > deps.clock() / 1000 + MAX_AHEAD_SECONDS
  if (isAhead || isFlood || head.signedAt < newest + SPACING_SECONDS) return 'later'
  const writes: Write[] = [{ type: 'append', list, bytes }]
  const evicted = all.at(-MAX_LISTED)
  if (evicted !== undefined) {
    const { signedAt } = parseAuditHead(evicted)
    if (signedAt + MIN_RETENTION_SECONDS > deps.clock() / 1000) return 'later'
    const older = olderAuditHeadsList(head.operator)
    const last = (await deps.store.listed(older)).at(-1)
    if (last === undefined || signedAt >= parseAuditHead(last).signedAt + OLDER_SPACING_SECONDS)
      writes.push({ type: 'append', list: older, bytes: evicted })
  }
  await deps.store.commit(writes)
  return 'accepted'
}
