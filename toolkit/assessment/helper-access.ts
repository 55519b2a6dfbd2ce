/** Who has the app's keys in a pod with `helper_access`. No acceptance hash covers this line. Pure. @module */
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { type GuardTable, listSecretsOf } from '../../policy/guard-table.ts'
import { describeHelperAccess } from '../../policy/helper-access.ts'
import { isKnownCapability } from '../../policy/prepare/capabilities.ts'
import { canRemoveFilter } from '../../policy/prepare/ports.ts'
import { MNEMONIC } from '../secrets/entries.ts'
import type { Container } from './policy-data.ts'
import type { Detail } from './verdict.ts'

const LABEL = 'helper access'

/** In a hand-written policy, a name that is not known may be another spelling of any capability. */
export const mayRemoveFilter = (capability: string): boolean =>
  !isKnownCapability(capability) || canRemoveFilter(capability)

/** With a device node, a container requests evidence itself, and with that the app key. */
const bypassesHelper = (capability: string): boolean =>
  capability === 'CAP_MKNOD' || mayRemoveFilter(capability)

/** @param table - Only if the policy enforces it. */
export function listHelperAccess(
  config: EigenxConfig | undefined,
  table: GuardTable | undefined,
  containers: readonly Container[] | undefined,
): Detail[] {
  const listed = config?.containerGuard?.helperAccess
  if (listed === undefined) return []
  if (!table || !containers || containers.some((one) => one.capabilities.some(bypassesHelper)))
    return [[LABEL, 'all containers, because the agent policy does not enforce helper_access']]
  const withMnemonic = [...table]
    .filter(([name, entry]) => !listed.includes(name) && listSecretsOf(entry).includes(MNEMONIC))
    .map(([name]) => `${name} (is given the mnemonic)`)
  return [[LABEL, describeHelperAccess([...listed, ...withMnemonic])]]
}
