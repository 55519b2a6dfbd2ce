/** `release prepare --network`: makes eigenx.release.toml follow a network file's guests. Pure. @module */

import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { endOf, isEnabled, listGuests, pinOf } from '../../../kms/config/guests.ts'
import { type Network, parseTable } from '../../../kms/network/file.ts'
import { makeFinding } from '../../../policy/findings.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { Finding } from '../../../policy/types.ts'
import { PEER_POD_CLASS, rowOfMethod, usesCloudTpm } from '../../../sdk/wire/platforms.ts'
import { pinItems, pinName } from '../../chain/pins.ts'
import { UsageError } from '../../io.ts'
import { parseSettings } from '../../settings/settings.ts'
import { setTomlValue, type TomlValue } from '../../toml-edit.ts'

type Sources = {
  network: Network
  networkPath: string
  config: EigenxConfig
  /** Of eigenx.release.toml; empty if there is none. */
  text: string
  path: string
  nowSeconds: number
}

/** @returns The new text of eigenx.release.toml, and what changed. @throws UsageError */
export function followNetwork(sources: Sources): { text: string; findings: Finding[] } {
  const { network, networkPath, config, path } = sources
  const foreign = findForeignSettings(network, config)
  if (foreign.length > 0)
    throw new UsageError(
      `${networkPath} describes another network than eigenx.toml: they differ in ${foreign.join(', ')}`,
    )
  const env = parseSettings(sources.text, path)
  const findings: Finding[] = []
  let { text } = sources
  const set = (table: string, key: string, value: TomlValue | undefined, change: string): void => {
    const edited = setTomlValue(text, [table, key], value)
    if (edited === undefined)
      throw new UsageError(
        `${path}: ${table}.${key} cannot be edited in place; write that table with a [${table}] header`,
      )
    const message = `Follows ${networkPath}: ${change}. Commit this file.`
    if (edited !== text)
      findings.push(makeFinding('info', 'SETTING_UPDATED', `${path}#${table}.${key}`, message))
    text = edited
  }

  const pinned = pinItems(env[PIN_KEYS.measurements])
  const methods = methodsOf(sources, pinItems(env[PIN_KEYS.methods]))
  const unmeasured = methods.find((method) => !isPinnable(network, method))
  if (unmeasured !== undefined && pinned.length === 0) {
    const message = `No guest was pinned, because the pin would refuse the method ${unmeasured}, whose guests the network does not list by measurement. To pin guests, leave that method out of pins.methods.`
    findings.push(makeFinding('warn', 'GUESTS_NOT_PINNED', path, message))
  } else {
    const { snp, all } = listPins(sources, methods)
    const added = all.filter((one) => !pinned.includes(one)).length
    const removed = pinned.filter((one) => !all.includes(one)).length
    const keys = Object.keys(Object(parseTable(text, path).pins))
    const key = keys.find((name) => pinName(name) === PIN_KEYS.measurements) ?? 'measurements'
    // Another order would be another release.
    if (added + removed > 0) set('pins', key, all, `${added} added, ${removed} removed`)
    const counts = [...new Set(snp.flatMap((one) => network.vcpus.get(one) ?? []))]
    const isKnown = snp.length > 0 && snp.every((one) => network.vcpus.has(one))
    const vcpus = isKnown ? counts.sort((a, b) => a - b) : undefined
    set('prepare', 'vcpus', vcpus, vcpus?.join(', ') ?? 'removed, as not every count is known')
  }
  const runtimeClass = runtimeClassFor(
    network,
    config.attestation.method === 'auto' ? methods : [config.attestation.method],
  )
  if (runtimeClass !== undefined) set('prepare', 'runtime_class', runtimeClass, runtimeClass)
  return { text, findings }
}

/** The settings of eigenx.toml that contradict the network file. */
export function findForeignSettings(network: Network, config: EigenxConfig): string[] {
  const { chain, contracts, epoch } = network.config
  const { operators } = config
  const pairs = {
    'chain.chain_id': [config.chain?.chainId, chain.chainId],
    'operators.avs_address': [operators.avs, contracts.avs],
    'operators.operator_set_id': [operators.operatorSetId, contracts.operatorSetId],
    'operators.allocation_manager': [operators.allocationManager, contracts.allocationManager],
    'operators.key_registrar': [operators.keyRegistrar, contracts.keyRegistrar],
    'operators.app_controller': [operators.appController, contracts.appController],
    'operators.epoch_log': [operators.epochLog, contracts.epochLog],
    'operators.master_public_key': [
      operators.masterPublicKey,
      network.masterPublicKey ?? epoch.masterPublicKey,
    ],
  }
  const differs = ([own, its]: readonly unknown[]): boolean =>
    own !== undefined && its !== undefined && `${own}`.toLowerCase() !== `${its}`.toLowerCase()
  return Object.entries(pairs).flatMap(([name, pair]) => (differs(pair) ? name : []))
}

/** Whether a release that pins measurements can still use the method. */
function isPinnable({ config }: Network, method: string): boolean {
  const guests = listGuests(config.attestation).filter(({ platform }) =>
    isEnabled(platform, [method]),
  )
  const row = rowOfMethod(method)
  if (row === undefined) return false
  return row.cloud === undefined || (guests.length > 0 && guests.every(pinOf))
}

/**
 * The RuntimeClass for an app with these methods. A network file names only one class, which in a
 * network with bare-metal guests and podVMs suits only one of the two.
 */
export function runtimeClassFor(
  { config, runtimeClass }: Network,
  methods: readonly string[],
): string | undefined {
  const isCloud = (method: string): boolean => rowOfMethod(method)?.cloud !== undefined
  const served = config.attestation.methods.filter(rowOfMethod)
  if (runtimeClass === undefined || served.every(isCloud) || !served.some(isCloud))
    return runtimeClass
  if (runtimeClass.startsWith(PEER_POD_CLASS))
    return methods.some(isCloud) ? runtimeClass : undefined
  return methods.every(isCloud) ? PEER_POD_CLASS : runtimeClass
}

/** The methods with which the app's pods may attest. */
function methodsOf({ network, config }: Sources, pinned: readonly string[]): readonly string[] {
  const { method } = config.attestation
  const served = network.config.attestation.methods.filter((one) => !usesCloudTpm(one))
  const methods = pinned.length > 0 ? pinned : method === 'auto' ? served : [method]
  return methods.filter((one) => one !== 'ecdsa')
}

/** Includes guests whose first day is still to come: the release has to precede them. */
function listPins(
  { network, networkPath, nowSeconds }: Sources,
  methods: readonly string[],
): { snp: string[]; all: string[] } {
  const guests = listGuests(network.config.attestation).filter(
    (guest) => isEnabled(guest.platform, methods) && nowSeconds < endOf(guest),
  )
  const snp = guests.flatMap(({ registers }) => registers.value ?? [])
  const all = [...new Set(guests.flatMap((guest) => pinOf(guest) ?? []))]
  if (all.length > 0) return { snp, all }
  throw new UsageError(
    `${networkPath} lists no unexpired guest for ${methods.join(' or ') || 'a TEE'}: get the newest network file`,
  )
}
