/** Gives TDX hosts notice before operators enforce one of Intel's fixes. Pure. @module */
import { mergeTables, type Table } from '../../kms/network/file.ts'
import { settingAt } from './guests.ts'

/** Intel's standard channel enforces a fix this long after the early channel lists it. */
const GRACE_DAYS = 365

/**
 * The default of a new network, also of one that admits TDX later. The two settings only work as a
 * pair: with a shorter grace period or a list of allowed advisories, the early channel would refuse
 * hosts up to a year sooner. So a network with its own choice of those gets neither.
 */
export function withTcbNotice(network: Table): Table {
  const hasOwnChoice =
    Object(network.collateral).intel_channel !== undefined ||
    (settingAt(network, 'tdx', 'grace_days') ?? GRACE_DAYS) !== GRACE_DAYS ||
    settingAt(network, 'tdx', 'allowed_advisories') !== undefined
  if (hasOwnChoice) return network
  return mergeTables(network, {
    attestation: { tdx: { grace_days: GRACE_DAYS } },
    collateral: { intel_channel: 'early' },
  })
}
