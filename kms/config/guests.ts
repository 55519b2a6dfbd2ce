/** The guest images of `[attestation]` in one form for all platforms. Pure. @module */

import { createHash } from 'node:crypto'
import * as z from 'zod'
import { type Days, hasHardenedBoot, type ImageGuarantees } from '../../certs/evidence/images.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { DAY_SECONDS } from '../../sdk/time.ts'
import {
  byCloudTpm,
  GUEST_LISTS,
  type GuestPlatform,
  PLATFORM_ROWS,
} from '../../sdk/wire/platforms.ts'
import type { attestationSection } from './attestation.ts'

export { GUEST_LISTS, type GuestPlatform }
export const GUEST_PLATFORMS = Object.keys(GUEST_LISTS) as GuestPlatform[]
export const REGISTER = /^(value|mrtd|rtmr[0-3]|pcr\d\d?)$/

export const Guest = z.object({
  platform: z.enum(GUEST_PLATFORMS),
  /** By their names in operator.toml. */
  registers: z.record(z.string().regex(REGISTER), z.string().regex(/^[0-9a-f]{64,96}$/)),
  enforcesInitdata: z.boolean(),
  bindsInitdata: z.boolean(),
  hardenedBoot: z.boolean(),
  /** Present if this Azure image is served without Secure Boot. */
  requireSecureBoot: z.literal(false).optional(),
  /** The first and the last day, in UTC. */
  from: z.iso.date().optional(),
  until: z.iso.date().optional(),
})
export type Guest = z.output<typeof Guest>
export type GuestIdentity = Pick<Guest, 'platform' | 'registers'>

type Attestation = z.output<typeof attestationSection>
type Entry = ImageGuarantees & Days & { requireSecureBoot?: false | undefined }

/** The parsed entries of each list. */
export function guestEntries(attestation: Attestation): Record<GuestPlatform, readonly Entry[]> {
  return {
    snp: attestation.measurements,
    tdx: attestation.tdx.measurements,
    azure: attestation.azure.images,
    ...byCloudTpm(({ id, section }) => [id, attestation[section].images]),
  }
}

export function listGuests(attestation: Attestation): Guest[] {
  const lists = guestEntries(attestation)
  return GUEST_PLATFORMS.flatMap((platform) =>
    lists[platform].map((entry) => toGuest(platform, entry)),
  )
}

export function toGuest(platform: GuestPlatform, entry: Entry): Guest {
  const registers = Object.entries<unknown>(entry).flatMap(([name, value]) =>
    value instanceof Uint8Array ? [[name, bytesToHex(value)]] : [],
  )
  return {
    platform,
    registers: Object.fromEntries(registers),
    enforcesInitdata: entry.enforcesInitdata,
    bindsInitdata: entry.bindsInitdata === true,
    hardenedBoot: hasHardenedBoot(entry),
    ...(entry.requireSecureBoot === false && { requireSecureBoot: false }),
    ...(entry.from !== undefined && { from: formatDay(entry.from) }),
    ...(entry.until !== undefined && { until: formatDay(entry.until) }),
  }
}

export const formatDay = (seconds: number): string =>
  new Date(1000 * seconds).toISOString().slice(0, 10)

/** Equal for two entries of the same guest. */
export const guestId = ({ platform, registers }: GuestIdentity): string =>
  [platform, ...Object.entries(registers).sort()].join()

/** The platform and the start of the measurement, or of a hash where several registers identify a guest. */
export function guestName(guest: GuestIdentity): string {
  const digest = guest.registers.value ?? createHash('sha256').update(guestId(guest)).digest('hex')
  return `${guest.platform}-${digest.slice(0, 12)}`
}

type Period = Pick<Guest, 'from' | 'until'>

/** The first and the last day, as dates or as the Unix seconds of their midnights. */
type AnyPeriod = Period | Days
const secondsOf = (day: string | number): number =>
  typeof day === 'number' ? day : Date.parse(day) / 1000

/** Unix seconds. */
export const startOf = ({ from }: AnyPeriod): number =>
  from === undefined ? Number.NEGATIVE_INFINITY : secondsOf(from)

/** Unix seconds of the first moment after the last day. */
export const endOf = ({ until }: AnyPeriod): number =>
  until === undefined ? Number.POSITIVE_INFINITY : secondsOf(until) + DAY_SECONDS

export const isCurrent = (guest: AnyPeriod, nowSeconds: number): boolean =>
  startOf(guest) <= nowSeconds && nowSeconds < endOf(guest)

export const describePeriod = ({ from, until }: Period): string =>
  [from && `from ${from}`, until && `until ${until}`].filter(Boolean).join(' ')

export const isEnabled = (platform: GuestPlatform, methods: readonly string[]): boolean =>
  PLATFORM_ROWS.some(({ guests, method }) => guests === platform && methods.includes(method))

/** The value with which a release pins the guest. An Azure entry may lack it. */
export const pinOf = ({ platform, registers }: GuestIdentity): string | undefined =>
  registers[GUEST_LISTS[platform].pinned]
