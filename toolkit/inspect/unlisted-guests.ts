/** Whether operators may give a release's key to a guest that the user's network file lacks. Pure. @module */

import { whyGuestIsRefused } from '../../kms/config/guest-service.ts'
import { type Guest, guestName, pinOf } from '../../kms/config/guests.ts'
import { isNoWider } from '../../kms/config/policy-diff.ts'
import type { PublishedPolicy } from '../../kms/config/published-policy.ts'
import { PIN_KEYS } from '../../policy/judge/release.ts'
import { PLATFORM_ROWS, type PlatformRow } from '../../sdk/wire/platforms.ts'
import { pinItems, refusesUnhardenedBoot } from '../chain/pins.ts'

/** Settings that identify a guest's code, beside the registers of its entry. */
const IDENTIFYING = /^tdx\.rtmr\d$/

type ServedGuest = Guest & { method: string }

export type UnlistedGuests = {
  /** Continues "Release 3 …". */
  reason: string
  /** The release or an operator names such a guest. Otherwise it only cannot be ruled out. */
  isNamed: boolean
}
export type GuestCheck = (publicEnv: Readonly<Record<string, string>>) => UnlistedGuests | undefined

/**
 * A partial key does not depend on the guest that obtained it, so the operators of a threshold need not
 * serve the same guest.
 * @param policies - One for each member. A member whose policy is unknown may serve any guest.
 * @param servesAnybody - For each member, whether it gives partial keys without attestation.
 */
export function createGuestCheck(
  file: PublishedPolicy,
  policies: readonly (PublishedPolicy | undefined)[],
  threshold: number,
  nowSeconds: number,
  servesAnybody: readonly boolean[] = [],
): GuestCheck {
  const known = policies.flatMap((policy, at) => (policy && !servesAnybody[at] ? policy : []))
  const extra = (hardenedBoot: boolean): ServedGuest[][] =>
    known.map((policy) => listExtraGuests(file, policy, hardenedBoot, nowSeconds))
  const [hardened, all] = [extra(true), extra(false)]
  const listed = new Set(file.guests.map(pinOf))
  return (publicEnv) => {
    const pins = pinItems(publicEnv[PIN_KEYS.measurements])
    const methods = pinItems(publicEnv[PIN_KEYS.methods])
    const isAdmitted = (guest: ServedGuest): boolean =>
      (methods.length === 0 || methods.includes(guest.method)) &&
      // An entry without the register that releases pin matches any value of that register.
      (pins.length === 0 || pins.some((pin) => pin === (pinOf(guest) ?? pin)))
    const served = (refusesUnhardenedBoot(publicEnv) ? hardened : all).flatMap(
      (guests) => guests.find(isAdmitted) ?? [],
    )
    const foreign = pins.find((pin) => !listed.has(pin))
    const admitsUnlisted = pins.length === 0 || foreign !== undefined || served.length > 0
    const silent = admitsUnlisted ? policies.length - known.length : 0
    if (served.length + silent < threshold) return undefined
    const name = served[0] ? guestName(served[0]) : foreign?.slice(0, 12)
    const operators = `${served.length + silent} of ${policies.length} operators`
    const reason =
      name === undefined
        ? `pins no guest, and ${operators} do not publish which guests they serve, or serve any caller`
        : `admits the guest ${name}, which your network file does not allow, and ${operators} may give such a guest the key`
    return { reason, isNamed: name !== undefined }
  }
}

/** The guests that an operator serves, now or from a later day, and that the network file refuses. */
function listExtraGuests(
  file: PublishedPolicy,
  policy: PublishedPolicy,
  hardenedBoot: boolean,
  nowSeconds: number,
): ServedGuest[] {
  const begun = ({ from: _, ...guest }: Guest): Guest => guest
  const trusted = { ...file, guests: file.guests.map(begun) }
  const widened = Object.keys(file.settings)
    .filter((name) => IDENTIFYING.test(name))
    .filter((name) => !isNoWider(name, file.settings[name], policy.settings[name]))
    .map((name) => name.split('.'))
  const platforms = PLATFORM_ROWS.filter(({ method }) => policy.methods.includes(method)).map(
    (row) => ({ ...row, isForeign: hasUnlistedParavisor(file, policy, row) }),
  )
  const allowsAnyBoot = policy.settings['azure.require_secure_boot'] === false
  return policy.guests.map(begun).flatMap((guest) => {
    // A release that admits guests without enforces_initdata fails for its min_binding.
    const wanted: Guest = { ...guest, enforcesInitdata: true, hardenedBoot }
    if (allowsAnyBoot && guest.platform === 'azure') wanted.requireSecureBoot = false
    if (whyGuestIsRefused({ ...policy, guests: [guest] }, wanted, nowSeconds)) return []
    const isUnlisted =
      whyGuestIsRefused(trusted, wanted, nowSeconds) !== undefined ||
      widened.some(([table, key = '']) => table === guest.platform && !(key in guest.registers))
    return platforms.flatMap(({ guests, method, isForeign }) =>
      guests === guest.platform && (isUnlisted || isForeign) ? { ...guest, method } : [],
    )
  })
}

/** A paravisor holds the vTPM, so an unlisted paravisor can claim the PCRs of any listed image. */
function hasUnlistedParavisor(
  file: PublishedPolicy,
  policy: PublishedPolicy,
  { paravisors }: PlatformRow,
): boolean {
  if (paravisors === undefined) return false
  const listOf = ({ settings }: PublishedPolicy): unknown[] =>
    [settings[`azure.${paravisors}`] ?? []].flat()
  const [listed, served] = [new Set(listOf(file)), listOf(policy)]
  return served.length === 0 || served.some((paravisor) => !listed.has(paravisor))
}
