/** What the options of `release prepare` mean for the agent policy, and for the host's access. Pure. @module */
import type { prepareWithManifest } from '../../../policy/prepare/prepare.ts'
import type { SourceOptions } from '../../settings/prepare-options.ts'
import { NO_IMAGE_SWAP, UNGUARDED } from '../folder/host-access.ts'
import { SIDECAR } from './https-objects.ts'

type PolicyInput = Parameters<typeof prepareWithManifest>[0]

export function toPolicyOptions(options: SourceOptions): Partial<PolicyInput> {
  const { workload, appContainer, allowLogs, withHelper, helperAccess } = options
  const sidecar = options.https === undefined ? [] : [SIDECAR]
  return {
    allowExecProbes: options.allowExecProbes === true,
    allowImageSwap: options.allowImageSwap === true,
    requireGuard: options.requireGuard === true,
    guardedStart: options.guardedStart === true,
    declaredPortsOnly: options.declaredPortsOnly === true,
    volumeCreate: options.volumeCreate !== false,
    convertVolumes: options.convertVolumes === true,
    pinHosts: options.pinHosts === true,
    ...(helperAccess !== undefined && { helperAccess: [...helperAccess, ...sidecar] }),
    ...(workload !== undefined && { workload }),
    ...(appContainer !== undefined && { appContainer }),
    ...(allowLogs !== undefined && { allowLogs }),
    ...(withHelper !== undefined && { helperImage: withHelper }),
  }
}

/** The `allowHost` of release.json. Only an option that is set explicitly counts. */
export const listAllowHost = (options: SourceOptions): string[] => [
  ...(options.allowImageSwap === false ? [NO_IMAGE_SWAP] : []),
  ...(options.volumeCreate === true ? ['BLANK_VOLUME'] : []),
  ...(options.requireGuard === false ? [UNGUARDED] : []),
]
