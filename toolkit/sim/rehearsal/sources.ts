/**
 * A release's sources as a devnet needs them, with a list of every value that had to be replaced.
 * Pure.
 * @module
 */

import { stringify as stringifyToml } from 'smol-toml'
import { METHODS } from '../../../certs/platforms.ts'
import { isTable, parseTable, type Table } from '../../../kms/network/file.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { GUEST_LISTS, rowOfMethod, usesCloudTpm } from '../../../sdk/wire/platforms.ts'
import { isPin, pinItems } from '../../chain/pins.ts'
import { rowOfTee, SIMULATED_IMAGES, type SimulatedTee } from '../vendor.ts'

export type Replacement = { name: string; reason: string }
type Replaced<T> = { value: T; replaced: Replacement[] }
type PublicEnv = Readonly<Record<string, string>>

/** The settings of eigenx.toml that say nothing about a network or a machine. */
const APP_SETTINGS = ['version', 'mnemonic', 'key_generations', 'allow_socket_get', 'test']
const HARDWARE_PINS: readonly string[] = [
  PIN_KEYS.machines,
  PIN_KEYS.minimumSnpTcb,
  PIN_KEYS.tdxStatuses,
]

export type Platform = {
  /** With which the real pod attests. */
  method: string
  tee: SimulatedTee
  isSimulated: boolean
}

/**
 * Of the methods that the pod may use, the first that can be simulated.
 * @param method - Of eigenx.toml. @param served - By the network, if it is known.
 */
export function choosePlatform(
  method: string,
  env: PublicEnv,
  served: readonly string[] = [],
): Platform {
  const pinned = pinItems(env[PIN_KEYS.methods])
  const usable = (pinned.length > 0 ? pinned : served).filter(
    (one) => !usesCloudTpm(one) && one !== 'ecdsa',
  )
  const common = usable.filter((one) => served.includes(one))
  const candidates = method === 'auto' ? (common.length > 0 ? common : usable) : [method]
  const chosen = candidates.find(rowOfMethod) ?? candidates[0] ?? METHODS.snp
  const tee = rowOfMethod(chosen)?.shortName
  return { method: chosen, tee: tee ?? 'snp', isSimulated: tee !== undefined }
}

/** @param own - The user's eigenx.toml. @param devnet - The one that the devnet would write. */
export function replaceConfig(own: string, devnet: string, platform: Platform): Replaced<string> {
  // `release prepare` derives these tables from the manifest again.
  const { volume: _volume, container_guard: _guard, ...before } = parseTable(own, 'eigenx.toml')
  const local = parseTable(devnet, 'eigenx.toml')
  const { source: _, method, ...kept } = Object(before.attestation)
  const after = {
    ...local,
    ...Object.fromEntries(Object.entries(before).filter(([key]) => APP_SETTINGS.includes(key))),
    attestation: {
      ...kept,
      ...(method !== undefined && platform.isSimulated && { method }),
      aa_url: Object(local.attestation).aa_url,
    },
  }
  const [old, next] = [flatten(before), flatten(after)]
  const names = [...new Set([...old.keys(), 'attestation.aa_url'])]
  const replaced = names
    .filter((name) => old.get(name) !== next.get(name))
    .map((name) => ({
      name,
      reason: name.startsWith('attestation.') ? 'simulated hardware' : 'the local network',
    }))
  return { value: stringifyToml(after), replaced }
}

const flatten = (table: Table, prefix = ''): Map<string, string> =>
  new Map(
    Object.entries(table).flatMap(([key, value]): [string, string][] =>
      isTable(value)
        ? [...flatten(value, `${prefix}${key}.`)]
        : [[`${prefix}${key}`, JSON.stringify(value)]],
    ),
  )

/** @returns The text of eigenx.release.toml. */
export function replacePins(env: PublicEnv, { tee, isSimulated }: Platform): Replaced<string> {
  const { [PIN_KEYS.initdata]: _hash, [PIN_KEYS.keyGenerations]: _derived, ...own } = env
  const entries: Record<string, string> = own
  const replaced: Replacement[] = [
    { name: PIN_KEYS.initdata, reason: 'eigenx.toml is in the initdata' },
  ]
  const replace = (name: string, value: string | undefined, reason: string): void => {
    if (entries[name] === undefined) return
    if (value === undefined) delete entries[name]
    else entries[name] = value
    replaced.push({ name, reason })
  }
  const { guests } = rowOfTee(tee)
  const image: Table = SIMULATED_IMAGES[guests]
  const measurement = String(image[GUEST_LISTS[guests].pinned])
  replace(PIN_KEYS.measurements, measurement, 'the simulated guest image')
  if (!isSimulated) replace(PIN_KEYS.methods, METHODS.snp, 'this platform cannot be simulated')
  for (const name of HARDWARE_PINS)
    replace(name, undefined, 'left out: it depends on your hardware')
  replace(PIN_KEYS.previous, undefined, 'left out: the local app has no earlier release')
  const only = (pins: boolean): Table =>
    Object.fromEntries(Object.entries(entries).filter(([name]) => isPin(name) === pins))
  return { value: stringifyToml({ pins: only(true), public_env: only(false) }), replaced }
}
