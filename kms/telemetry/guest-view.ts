/** Failure tolerance for each guest: share holders count only for the guests that they serve. Pure. @module */

import { findStricterOperators, whyGuestIsRefused } from '../config/guest-service.ts'
import {
  endOf,
  type GuestPlatform,
  guestId,
  guestName,
  isCurrent,
  isEnabled,
  startOf,
} from '../config/guests.ts'
import { POLICY_PATH, type PublishedPolicy } from '../config/published-policy.ts'
import { toLine } from './fields.ts'
import {
  describeTolerance,
  type GuestView,
  isCounted,
  MASTER_KEY,
  type SetView,
  severityOf,
  withHeadline,
} from './set-view.ts'

export type GuestFacts = {
  /** Its guests are counted: the network file's policy, or the observer's own. */
  reference: PublishedPolicy
  isNetworkFile: boolean
  /** By operator. One that publishes none is presumed to serve every guest. */
  policies: ReadonlyMap<string, PublishedPolicy>
  /** Operators that announce another policy than the reference, which cannot be read. */
  hidden: readonly string[]
  nowSeconds: number
  /** Why an operator refuses all guests of a platform, although its policy admits them. */
  whyNoGuestIsServed?:
    | ((operator: string, policy: PublishedPolicy, platform: GuestPlatform) => string | undefined)
    | undefined
}

/**
 * Adds the guests to a view. The master key gets the lowest tolerance among the guests that have a
 * threshold, or the highest if none has: a guest that is being introduced or retired is no outage.
 */
export function withGuests(view: SetView, facts: GuestFacts): SetView {
  const [master, ...others] = view.keys
  if (master?.threshold == null || master.tolerance === null) return view
  const holders = view.operators.filter(({ shares }) => isCounted(shares[MASTER_KEY]))
  const guests = assessGuests(
    holders.map(({ operator }) => operator),
    { threshold: master.threshold, participants: master.participants ?? 0 },
    facts,
  )
  const due = guests.filter(({ isDue }) => isDue).sort((a, b) => a.tolerance - b.tolerance)
  const limit = due.find(({ tolerance }) => tolerance >= 0) ?? due.at(-1)
  if (limit === undefined || limit.tolerance >= master.tolerance) return { ...view, guests }
  const { guest, serving, tolerance, state } = limit
  const summary = `${describeTolerance(tolerance)} (${serving} of ${master.participants} serve guest ${guest}, ${master.threshold} needed)`
  const keys = [{ ...master, guest, serving, tolerance, state, summary }, ...others]
  return { ...withHeadline(keys, view.operators), guests }
}

function assessGuests(
  holders: readonly string[],
  { threshold, participants }: { threshold: number; participants: number },
  { reference, isNetworkFile, nowSeconds, ...facts }: GuestFacts,
): GuestView[] {
  const policies = new Map([...facts.policies].filter(([operator]) => holders.includes(operator)))
  const hidden = facts.hidden.filter((operator) => holders.includes(operator))
  const listed = reference.guests
    .filter((guest) => isEnabled(guest.platform, reference.methods) && endOf(guest) > nowSeconds)
    // Of two entries for a guest, the current one comes last and stays.
    .sort((a, b) => Number(isCurrent(a, nowSeconds)) - Number(isCurrent(b, nowSeconds)))
  const baseline = isNetworkFile ? reference : undefined
  const stricter = new Map(
    [...new Set(listed.map(({ platform }) => platform))].map((platform) => [
      platform,
      findStricterOperators(policies, platform, { baseline, threshold, nowSeconds }),
    ]),
  )
  return [...new Map(listed.map((guest) => [guestId(guest), guest])).values()].map((guest) => {
    const wanted = { ...guest, hardenedBoot: reference.settings.require_hardened_boot === true }
    const at = Math.max(nowSeconds, startOf(guest))
    const refusing = [...policies].flatMap(([operator, policy]) => {
      const reason =
        whyGuestIsRefused(policy, wanted, at)?.message ??
        facts.whyNoGuestIsServed?.(operator, policy, guest.platform)
      return reason === undefined ? [] : { operator, reason }
    })
    const doubtful = [
      ...[...(stricter.get(guest.platform) ?? [])].map(([operator, setting]) => ({
        operator,
        reason: `has a stricter ${setting}`,
      })),
      ...hidden.map((operator) => ({ operator, reason: `does not respond at ${POLICY_PATH}` })),
    ].filter(({ operator }) => refusing.every((one) => one.operator !== operator))
    const refusals = [...refusing, ...doubtful].map(({ operator, reason }) => ({
      operator,
      reason: toLine(reason, 100),
    }))
    // Without the network file, a node cannot tell an outage from a new floor that all hosts meet.
    const least = isNetworkFile ? 0 : Math.min(threshold, holders.length - refusing.length)
    const serving = Math.max(least, holders.length - refusals.length)
    const unknown = holders.length - policies.size - hidden.length
    const tolerance = serving - threshold
    const notes = [
      `${serving} of ${participants} serve it, ${threshold} needed`,
      tolerance < 0 && 'BELOW THRESHOLD',
      serving > holders.length - refusals.length && 'fewer on some hosts',
      unknown > 0 && `${unknown} of them only presumably`,
      !isCurrent(guest, nowSeconds) && `from ${guest.from}`,
      guest.until !== undefined && `until ${guest.until}`,
    ]
    return {
      guest: guestName(guest),
      state: severityOf(tolerance),
      summary: notes.filter(Boolean).join('; '),
      isDue: isCurrent(guest, nowSeconds),
      serving,
      unknown,
      tolerance,
      refusals,
    }
  })
}
