/** The coming dates from which the attestation policy refuses pods that it serves now. Pure. @module */
import { DAY_SECONDS } from '../../sdk/time.ts'
import { endOf, formatDay, guestName, isEnabled, listGuests, startOf } from './guests.ts'
import type { KmsConfig } from './operator-toml.ts'

const MAX_DATES = 32

export type PolicyExpiry = { kind: 'guest' | 'tcb-floor'; name: string; expiresAt: number }

/** @returns The earliest ones, in order. */
export function policyExpiries(
  { attestation }: Pick<KmsConfig, 'attestation'>,
  nowSeconds: number,
): PolicyExpiry[] {
  const ends = new Map<string, number>()
  const guests = listGuests(attestation)
    .filter((guest) => isEnabled(guest.platform, attestation.methods) && endOf(guest) > nowSeconds)
    .sort((a, b) => Math.max(startOf(a), 0) - Math.max(startOf(b), 0))
  // A second entry extends a guest, unless a gap lies between the two.
  for (const guest of guests) {
    const name = guestName(guest)
    const end = ends.get(name) ?? startOf(guest)
    if (startOf(guest) <= end) ends.set(name, Math.max(end, endOf(guest)))
  }
  const dates: PolicyExpiry[] = [
    ...[...ends].map(([name, expiresAt]) => ({ kind: 'guest' as const, name, expiresAt })),
    ...attestation.tcbFloors.map(({ product, since, graceDays }) => ({
      kind: 'tcb-floor' as const,
      name: `grace period of ${product} since ${formatDay(since)}`,
      expiresAt: since + graceDays * DAY_SECONDS,
    })),
  ]
  return dates
    .filter(({ expiresAt }) => nowSeconds < expiresAt && Number.isFinite(expiresAt))
    .sort((a, b) => a.expiresAt - b.expiresAt)
    .slice(0, MAX_DATES)
}
