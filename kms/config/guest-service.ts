/** Which operators serve a guest, by the policies that they publish. Pure. @module */

import { SNP_TCB_COMPONENTS } from '../../certs/amd/tcb-floor.ts'
import { verifierOf } from '../../certs/cloud-tpm/verifiers.ts'
import { strongest } from '../../certs/evidence/images.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { DAY_SECONDS } from '../../sdk/time.ts'
import { byCloudTpm, GUEST_LISTS, PLATFORM_ROWS, usesCloudTpm } from '../../sdk/wire/platforms.ts'
import {
  describePeriod,
  type Guest,
  type GuestIdentity,
  type GuestPlatform,
  isCurrent,
  isEnabled,
} from './guests.ts'
import { isNoWider } from './policy-diff.ts'
import type { PublishedPolicy, Setting } from './published-policy.ts'

/** A guest, and the flags with which its pods need it to be listed. */
export type WantedGuest = GuestIdentity &
  Pick<Guest, 'enforcesInitdata' | 'hardenedBoot' | 'requireSecureBoot'>

/** `message` completes a sentence that begins with the operator. */
export type GuestRefusal = { code: 'no-method' | 'unlisted' | 'guest-refused'; message: string }

export const refusesGuest = (message: string): GuestRefusal => ({ code: 'guest-refused', message })

/**
 * @param fits - Whether an entry is of that guest. By default the guest has all its registers.
 * @returns Why the policy refuses the guest on any host, if it does.
 */
export function whyGuestIsRefused(
  { methods, guests, settings }: PublishedPolicy,
  wanted: WantedGuest,
  nowSeconds: number,
  fits = (entry: Guest): boolean => isEntryOf(wanted, entry),
): GuestRefusal | undefined {
  if (!isEnabled(wanted.platform, methods))
    return { code: 'no-method', message: 'does not enable its method' }
  const needsHardened = wanted.hardenedBoot || settings.require_hardened_boot === true
  const needsEnforcing =
    needsHardened || wanted.enforcesInitdata || settings.allow_self_asserted_initdata !== true
  const list = guests.filter(({ platform }) => platform === wanted.platform)
  if (list.length === 0 && !needsEnforcing) return undefined
  const entries = list.filter(fits)
  if (entries[0] === undefined) return { code: 'unlisted', message: 'does not list it' }
  const isExcluded = ({ registers }: Guest): boolean =>
    Object.entries({ ...registers, ...wanted.registers }).some(([name, value]) => {
      const allowed = settings[`tdx.${name}`]
      return Array.isArray(allowed) && allowed.length > 0 && !allowed.includes(value)
    })
  if (entries.every(isExcluded)) return refusesGuest('does not allow one of its RTMRs')
  const current = entries.filter((entry) => isCurrent(entry, nowSeconds))
  if (current.length === 0) return refusesGuest(`lists it only ${describePeriod(entries[0])}`)
  if (needsEnforcing && !current.some((entry) => entry.enforcesInitdata))
    return refusesGuest('lists it without enforces_initdata')
  if (needsHardened && !current.some((entry) => entry.hardenedBoot))
    return refusesGuest('lists it without hardened_boot')
  const lacksSecureBoot =
    wanted.requireSecureBoot === false && settings['azure.require_secure_boot'] !== false
  if (lacksSecureBoot && strongest(current)?.requireSecureBoot !== false)
    return refusesGuest('serves it only with Secure Boot')
  return undefined
}

const IMPLIED_BY_CLOUD_TPM = new Map<GuestPlatform, Guest['registers']>(
  PLATFORM_ROWS.flatMap(({ method, guests }) => {
    if (!usesCloudTpm(method)) return []
    const implied = Object.entries(verifierOf(method).implied)
    return [[guests, Object.fromEntries(implied.map(([at, pcr]) => [`pcr${at}`, bytesToHex(pcr)]))]]
  }),
)
const IMPLIED_ON_AZURE = { pcr13: '00'.repeat(32) }

/** In the clouds, an entry also requires a value of some PCRs that it omits. */
export const impliedRegisters = ({ platform, enforcesInitdata }: Guest): Guest['registers'] =>
  platform === 'azure' && enforcesInitdata
    ? IMPLIED_ON_AZURE
    : (IMPLIED_BY_CLOUD_TPM.get(platform) ?? {})

function isEntryOf(wanted: GuestIdentity, entry: Guest): boolean {
  const implied = impliedRegisters(entry)
  const real = { ...implied, ...wanted.registers }
  return Object.entries({ ...implied, ...entry.registers }).every(
    ([name, value]) => real[name] === value,
  )
}

const SNP_HOST =
  'minimum_|products|signers|allow_smt|required_|platform_info|vmpls|\\w+_ids$|\\w+_key_digests$'
/** The settings that decide on which hosts a guest is served. */
const HOST_SETTINGS: Readonly<Record<GuestPlatform, RegExp>> = {
  snp: new RegExp(`^(${SNP_HOST})`),
  ...byCloudTpm(({ id }) => [id, new RegExp(`^(${SNP_HOST}|${GUEST_LISTS[id].path[0]}\\.)`)]),
  tdx: /^tdx\./,
  azure: new RegExp(`^(${SNP_HOST}|tdx\\.|azure\\.)`),
}
/** A policy has fewer; another operator's may claim any number. */
const MAX_HOST_SETTINGS = 128

/**
 * Finds the operators whose TCB floors or other host requirements split the set: they refuse hosts
 * that the baseline and another operator accept. A floor that all operators share splits nothing.
 * @param baseline - The network file's policy. Each setting on which a threshold agrees is a baseline too.
 * @returns By operator, the first such setting.
 */
export function findStricterOperators(
  policies: ReadonlyMap<string, PublishedPolicy>,
  platform: GuestPlatform,
  facts: { baseline?: PublishedPolicy | undefined; threshold: number; nowSeconds: number },
): Map<string, string> {
  const { baseline, threshold, nowSeconds } = facts
  const all = [...policies].map(([operator, policy]) => ({
    operator,
    settings: settingsAt(policy, nowSeconds),
  }))
  const file = baseline && settingsAt(baseline, nowSeconds)
  const names = all.flatMap(({ settings }) =>
    [...settings.keys()]
      .filter((name) => HOST_SETTINGS[platform].test(name))
      .slice(0, MAX_HOST_SETTINGS),
  )
  const stricter = new Map<string, string>()
  for (const name of new Set(names)) {
    const groups = new Map<string, { value: Setting | undefined; operators: string[] }>()
    for (const { operator, settings } of all) {
      const value = settings.get(name)
      const text = JSON.stringify(value)
      groups.set(text, { value, operators: [...(groups.get(text)?.operators ?? []), operator] })
    }
    const variants = [...groups.values()]
    const bases = [
      ...(file ? [{ value: file.get(name) }] : []),
      ...variants.filter(({ operators }) => operators.length >= threshold),
    ]
    for (const { value, operators } of variants) {
      const refusesMore = (other: { value: Setting | undefined }): boolean =>
        !isNoWider(name, value, other.value)
      if (bases.every(refusesMore) && variants.some(refusesMore))
        for (const operator of operators) if (!stricter.has(operator)) stricter.set(operator, name)
    }
  }
  return stricter
}

/** The settings, with each dated floor whose grace period has ended as part of the minimum TCB. */
function settingsAt({ settings }: PublishedPolicy, nowSeconds: number): Map<string, Setting> {
  const result = new Map(Object.entries(settings))
  for (const floor of Array.isArray(settings.tcb_floors) ? settings.tcb_floors : []) {
    if (typeof floor !== 'object') continue
    const end = Date.parse(String(floor.since)) / 1000 + DAY_SECONDS * Number(floor.grace_days)
    if (!(end <= nowSeconds) || !/^\w{1,16}$/.test(String(floor.product))) continue
    for (const setting of ['minimum_tcb', 'minimum_launch_tcb'])
      for (const component of SNP_TCB_COMPONENTS) {
        const name = `${setting}.${floor.product}.${component}`
        result.set(name, Math.max(Number(result.get(name) ?? 0), Number(floor[component] ?? 0)))
      }
  }
  return result
}
