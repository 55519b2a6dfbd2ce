/** Gives TDX hosts notice before operators enforce one of Intel's fixes. Pure. @module */
import { mergeTables, type Table } from '../../kms/network/file.ts'
import { settingAt } from './guests.ts'

/** Intel's standard channel enforces a fix this long after the early channel lists it. */
const GRACE_DAYS = 365

const channelOf = (network: Table): unknown => Object(network.collateral).intel_channel

const limitsGrace = (network: Table, defaultDays: number): boolean =>
  (settingAt(network, 'tdx', 'grace_days') ?? defaultDays) !== GRACE_DAYS ||
  settingAt(network, 'tdx', 'allowed_advisories') !== undefined

const refusesSooner = (network: Table): boolean =>
  channelOf(network) === 'early' && limitsGrace(network, 0)

/** @returns A warning if a change of the settings takes notice away from TDX hosts. */
export function findLostNotice(before: Table, after: Table): string | undefined {
  if (!refusesSooner(after) || refusesSooner(before)) return undefined
  return `on Intel’s early channel, these settings refuse an unpatched TDX host up to a year sooner. For the full notice, set attestation.tdx.grace_days=${GRACE_DAYS}, without allowed_advisories.`
}

/**
 * The default of a new network, also of one that admits TDX later. The two settings only work as a
 * pair: with a shorter grace period or a list of allowed advisories, the early channel would refuse
 * hosts up to a year sooner. So a network with its own choice of those gets neither.
 */
export function withTcbNotice(network: Table): Table {
  if (channelOf(network) !== undefined || limitsGrace(network, GRACE_DAYS)) return network
  return mergeTables(network, {
    attestation: { tdx: { grace_days: GRACE_DAYS } },
    collateral: { intel_channel: 'early' },
  })
}
