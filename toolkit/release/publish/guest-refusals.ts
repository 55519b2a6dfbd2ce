/** Why an operator would refuse the pods of a release, by the policy that it publishes. Pure. @module */
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import {
  type GuestRefusal,
  impliedRegisters,
  refusesGuest,
  whyGuestIsRefused,
} from '../../../kms/config/guest-service.ts'
import {
  type Guest,
  type GuestIdentity,
  guestId,
  isCurrent,
  pinOf,
} from '../../../kms/config/guests.ts'
import type { PublishedPolicy } from '../../../kms/config/published-policy.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { GUEST_LISTS, type PlatformRow, rowOfMethod } from '../../../sdk/wire/platforms.ts'
import { pinItems, refusesUnhardenedBoot } from '../../chain/pins.ts'

/** Bounds the work that one operator's policy can cause. */
const MAX_CANDIDATES = 128

/** What a release folder says about how its pod attests. */
export type ReleasedPod = Pick<EigenxConfig['attestation'], 'method' | 'reportData'> & {
  isPeerPod?: boolean
}

type PodRelease = {
  publicEnv: Readonly<Record<string, string>>
  pod: ReleasedPod | undefined
  nowSeconds: number
}

/** A guest that a pod might boot, with the registers that are known. */
export type Candidate = GuestIdentity & { method: string; requireSecureBoot?: false }

/** The listed guests of the platform that have this measurement, or any. If none is listed, an unlisted guest. */
export function listCandidates(
  policies: readonly PublishedPolicy[],
  { method, guests: platform }: PlatformRow,
  measurement: string | undefined,
  nowSeconds: number,
): Candidate[] {
  const listed = policies.flatMap(({ guests }) =>
    guests
      .filter(
        (guest) => guest.platform === platform && (measurement ?? pinOf(guest)) === pinOf(guest),
      )
      .sort((a, b) => Number(isCurrent(b, nowSeconds)) - Number(isCurrent(a, nowSeconds)))
      .slice(0, MAX_CANDIDATES)
      .map((guest) => ({ platform, method, registers: requiredBy(guest) })),
  )
  const registers = measurement === undefined ? {} : { [GUEST_LISTS[platform].pinned]: measurement }
  const unlisted = listed.length === 0 ? [{ platform, method, registers }] : []
  return [...new Map(listed.map((guest) => [guestId(guest), guest])).values(), ...unlisted]
}

const requiredBy = (entry: Guest): Guest['registers'] => ({
  ...impliedRegisters(entry),
  ...entry.registers,
})

export const NO_METHOD: GuestRefusal = {
  code: 'no-method',
  message: 'enables no method that the release allows',
}

export function whyPodIsRefused(
  policy: PublishedPolicy,
  guest: Candidate,
  { publicEnv, pod, nowSeconds }: PodRelease,
): GuestRefusal | undefined {
  if (!policy.methods.includes(guest.method)) return NO_METHOD
  const marks = pinItems(publicEnv[PIN_KEYS.refusedMarks])
  const hasGenerations = PIN_KEYS.keyGenerations in publicEnv
  const refusesV1 =
    hasGenerations ||
    rowOfMethod(guest.method)?.cloud !== undefined ||
    policy.settings.accept_report_data_v1 === false ||
    marks.includes('report-data-v1')
  if (pod?.reportData === 'v1' && refusesV1)
    return refusesGuest('refuses report_data = "v1" of eigenx.toml')
  const binding = publicEnv[PIN_KEYS.minBinding]
  const needsOptIn = policy.settings.self_asserted_needs_opt_in === true
  const wanted = {
    ...guest,
    hardenedBoot: refusesUnhardenedBoot(publicEnv),
    enforcesInitdata:
      hasGenerations ||
      (binding === undefined ? needsOptIn : binding !== 'report_data') ||
      marks.includes('unvouched-image') ||
      marks.includes('self-asserted-initdata'),
  }
  // Operators may list different registers of one guest, so only a contradiction excludes an entry.
  const fits = (entry: Guest): boolean =>
    Object.entries(requiredBy(entry)).every(
      ([name, value]) => (guest.registers[name] ?? value) === value,
    )
  return whyGuestIsRefused(policy, wanted, nowSeconds, fits)
}
