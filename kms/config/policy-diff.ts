/**
 * The differences between two attestation policies. A change counts as admitting more unless it is
 * known to be narrower. Either policy may come from another operator. Pure.
 * @module
 */

import { printable } from '../../sdk/node/printable.ts'
import { admitsNoMore } from './compare-setting.ts'
import {
  describePeriod,
  endOf,
  GUEST_PLATFORMS,
  type Guest,
  guestId,
  guestName,
  startOf,
} from './guests.ts'
import type { PublishedPolicy, Setting } from './published-policy.ts'

export type PolicyChange = {
  /** A guest with all its registers, or a setting. */
  subject: string
  /** The same in a few characters. */
  name: string
  before: string
  after: string
  admitsMore: boolean
}

type Value = Setting | undefined

export function diffPolicies(before: PublishedPolicy, after: PublishedPolicy): PolicyChange[] {
  const settingsOf = ({ methods, settings }: PublishedPolicy): Map<string, Setting> =>
    new Map([...Object.entries(settings), ['methods', methods]])
  const [old, next] = [settingsOf(before), settingsOf(after)]
  const settings = [...new Set([...old.keys(), ...next.keys()])].flatMap((name) => {
    const [was, is] = [old.get(name), next.get(name)]
    const admitsMore = !isNoWider(name, was, is)
    if (!admitsMore && isNoWider(name, is, was)) return []
    return { subject: name, name, before: describe(was), after: describe(is), admitsMore }
  })
  return [...diffGuests(before.guests, after.guests), ...settings]
}

/** How an operator's policy differs from the network file's, in at most `limit` lines and a count. */
export function describeDifferences(
  file: PublishedPolicy,
  operator: PublishedPolicy,
  limit: number,
): string[] {
  const changes = diffPolicies(file, operator)
  const clip = (text: string): string => (text.length > 120 ? `${text.slice(0, 119)}…` : text)
  const lines = changes
    .toSorted((a, b) => Number(b.admitsMore) - Number(a.admitsMore))
    .slice(0, limit)
    .map(({ name, before, after, admitsMore }) =>
      printable(
        `${name}: ${clip(after)} (file: ${clip(before)})${admitsMore ? '; admits more' : ''}`,
      ),
    )
  return changes.length > limit ? [...lines, `and ${changes.length - limit} more`] : lines
}

function diffGuests(before: readonly Guest[], after: readonly Guest[]): PolicyChange[] {
  const guests = new Map<string, { guest: Guest; was: Guest[]; is: Guest[] }>()
  for (const [side, list] of [['was', before] as const, ['is', after] as const])
    for (const guest of list) {
      const id = guestId(guest)
      const both = guests.get(id) ?? { guest, was: [], is: [] }
      guests.set(id, both)
      both[side].push(guest)
    }
  const changes = [...guests.values()].flatMap(({ guest, was, is }) => {
    const admitsMore = !isCovered(is, was)
    if (!admitsMore && isCovered(was, is)) return []
    const name = `guest ${guestName(guest)}`
    const registers = Object.entries(guest.registers).map((pair) => pair.join(' '))
    const subject = `${name} (${registers.join(', ')})`
    return { subject, name, before: describeEntries(was), after: describeEntries(is), admitsMore }
  })
  const emptied = GUEST_PLATFORMS.filter((platform) => {
    const isOfIt = (guest: Guest): boolean => guest.platform === platform
    return before.some(isOfIt) && !after.some(isOfIt)
  }).map((platform) => {
    const name = `${platform} guests`
    const after = 'no list, which allows any'
    return { subject: name, name, before: 'a list', after, admitsMore: true }
  })
  return [...changes, ...emptied]
}

const isCovered = (entries: readonly Guest[], by: readonly Guest[]): boolean =>
  entries.every((entry) =>
    by.some(
      (other) =>
        // On Azure, `enforces_initdata` also requires PCR 13, so neither value is narrower.
        entry.enforcesInitdata === other.enforcesInitdata &&
        entry.bindsInitdata <= other.bindsInitdata &&
        entry.hardenedBoot <= other.hardenedBoot &&
        (entry.requireSecureBoot !== false || other.requireSecureBoot === false) &&
        startOf(entry) >= startOf(other) &&
        endOf(entry) <= endOf(other),
    ),
  )

function describeEntries(entries: readonly Guest[]): string {
  const texts = entries.map((entry) =>
    [
      'listed',
      describePeriod(entry),
      entry.enforcesInitdata && '+enforces_initdata',
      entry.bindsInitdata && '+binds_initdata',
      entry.hardenedBoot && '+hardened_boot',
      entry.requireSecureBoot === false && '-require_secure_boot',
    ]
      .filter(Boolean)
      .join(' '),
  )
  return texts.join(' and ') || 'not listed'
}

const describe = (value: Value): string => JSON.stringify(value) ?? 'not set'

/** Whether `next` is known to admit nothing that `old` refuses. */
export function isNoWider(name: string, old: Value, next: Value): boolean {
  return admitsNoMore(`attestation.${name}`, old, next)
}
