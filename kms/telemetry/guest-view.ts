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
  const holders = view.operators
    .filter(({ shares }) => isCounted(shares[MASTER_KEY]))
    .map(({ operator }) => operator)
  const guests = assessGuests(
    {
      threshold: master.threshold,
      participants: master.participants ?? 0,
      holderCount: holders.length,
    },
    factsOfHolders(facts, holders),
  )
  const due = guests.filter(({ isDue }) => isDue).sort((a, b) => a.tolerance - b.tolerance)
  const limit = due.find(({ tolerance }) => tolerance >= 0) ?? due.at(-1)
  if (limit === undefined || limit.tolerance >= master.tolerance) return { ...view, guests }
  const { guest, serving, tolerance, state } = limit
  const summary = `${describeTolerance(tolerance)} (${serving} of ${master.participants} serve guest ${guest}, ${master.threshold} needed)`
  const keys = [{ ...master, guest, serving, tolerance, state, summary }, ...others]
  return { ...withHeadline(keys, view.operators), guests }
}

/** An operator without a share serves no guest, whatever its policy. */
function factsOfHolders(facts: GuestFacts, holders: readonly string[]): GuestFacts {
  const policies = new Map([...facts.policies].filter(([operator]) => holders.includes(operator)))
  const hidden = facts.hidden.filter((operator) => holders.includes(operator))
  return { ...facts, policies, hidden }
}

/** Of the key's `participants`, `holderCount` hold a share now, and `threshold` are needed. */
type Committee = { threshold: number; participants: number; holderCount: number }
type Guest = PublishedPolicy['guests'][number]
type Refusal = { operator: string; reason: string }
/** `possibleRefusals`: the operator may refuse the guest, depending on its host or on an unread policy. */
type Refusals = { certainRefusals: Refusal[]; possibleRefusals: Refusal[] }

/** Works out, for each guest image, how many share holders serve it and how many of them may fail. */
function assessGuests(committee: Committee, facts: GuestFacts): GuestView[] {
  const guests = listGuests(facts.reference, facts.nowSeconds)
  // An operator that demands more of a host than other operators do may refuse a guest on some hosts.
  const stricterOperators = findStricterOperatorsByPlatform(guests, committee, facts)

  return guests.map((guest) => {
    const refusals = findRefusals(guest, facts, stricterOperators.get(guest.platform))
    return assessGuest(guest, refusals, committee, facts)
  })
}

/** Maps an operator's address to the name of its first setting that is stricter than expected. */
type SettingByOperator = Map<string, string>

/**
 * Finds the operators whose host requirements, such as a minimum TCB, are stricter than expected.
 * A value is expected if `threshold` operators share it, since they can serve a key by themselves.
 */
function findStricterOperatorsByPlatform(
  guests: readonly Guest[],
  { threshold }: Committee,
  { reference, policies, isNetworkFile, nowSeconds }: GuestFacts,
): Map<GuestPlatform, SettingByOperator> {
  // The network file states a policy for all operators, so its values are expected too. Without
  // that file, `reference` is only the observer's own policy, which binds nobody else.
  const baseline = isNetworkFile ? reference : undefined
  const comparison = { baseline, threshold, nowSeconds }

  const byPlatform = new Map<GuestPlatform, SettingByOperator>()
  for (const platform of new Set(guests.map((guest) => guest.platform)))
    byPlatform.set(platform, findStricterOperators(policies, platform, comparison))
  return byPlatform
}

/** The enabled guests that have not ended, each once. */
function listGuests({ guests, methods }: PublishedPolicy, nowSeconds: number): Guest[] {
  const entries = guests
    .filter((guest) => isEnabled(guest.platform, methods) && endOf(guest) > nowSeconds)
    // Of two entries for a guest, the current one sorts last, so the map below keeps it.
    .sort((a, b) => Number(isCurrent(a, nowSeconds)) - Number(isCurrent(b, nowSeconds)))
  const byId = new Map(entries.map((guest) => [guestId(guest), guest]))
  return [...byId.values()]
}

/** @param stricterSettings - By operator, a setting that is stricter than expected. */
function findRefusals(
  guest: Guest,
  facts: GuestFacts,
  stricterSettings: ReadonlyMap<string, string> = new Map(),
): Refusals {
  const wanted = { ...guest, hardenedBoot: facts.reference.settings.require_hardened_boot === true }
  // A guest that is not valid yet is judged as of its start.
  const atSeconds = Math.max(facts.nowSeconds, startOf(guest))
  const certainRefusals = [...facts.policies].flatMap(([operator, policy]) => {
    const reason =
      whyGuestIsRefused(policy, wanted, atSeconds)?.message ??
      facts.whyNoGuestIsServed?.(operator, policy, guest.platform)
    return reason === undefined ? [] : { operator, reason }
  })

  const doubts: Refusal[] = []
  for (const [operator, setting] of stricterSettings)
    doubts.push({ operator, reason: `has a stricter ${setting}` })
  for (const operator of facts.hidden)
    doubts.push({ operator, reason: `does not respond at ${POLICY_PATH}` })

  const refusing = new Set(certainRefusals.map(({ operator }) => operator))
  return {
    certainRefusals,
    possibleRefusals: doubts.filter(({ operator }) => !refusing.has(operator)),
  }
}

function assessGuest(
  guest: Guest,
  { certainRefusals, possibleRefusals }: Refusals,
  { threshold, participants, holderCount }: Committee,
  { policies, hidden, isNetworkFile, nowSeconds }: GuestFacts,
): GuestView {
  const servingAtBest = holderCount - certainRefusals.length
  const servingAtWorst = servingAtBest - possibleRefusals.length
  // A stricter TCB floor refuses nobody if all hosts meet it, and only the network file says which
  // floor to expect. Without that file, possible refusals never take the count below the threshold.
  const lowestCount = isNetworkFile ? 0 : Math.min(threshold, servingAtBest)
  const serving = Math.max(lowestCount, servingAtWorst)
  const tolerance = serving - threshold

  // These publish no policy, and are presumed to serve every guest.
  const withoutPolicy = holderCount - policies.size - hidden.length
  const isDue = isCurrent(guest, nowSeconds)
  const notes = [
    `${serving} of ${participants} serve it, ${threshold} needed`,
    tolerance < 0 && 'BELOW THRESHOLD',
    serving > servingAtWorst && 'fewer on some hosts',
    withoutPolicy > 0 && `${withoutPolicy} of them only presumably`,
    !isDue && `from ${guest.from}`,
    guest.until !== undefined && `until ${guest.until}`,
  ]

  return {
    guest: guestName(guest),
    state: severityOf(tolerance),
    summary: notes.filter(Boolean).join('; '),
    isDue,
    serving,
    unknown: withoutPolicy,
    tolerance,
    refusals: [...certainRefusals, ...possibleRefusals].map(({ operator, reason }) => ({
      operator,
      reason: toLine(reason, 100),
    })),
  }
}
