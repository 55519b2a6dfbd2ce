/** What a manager needs in its pod's eigenx.toml to follow a tenant's EpochLog. Pure. @module */
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { configInvalid, type EigenxError } from '../../sdk/errors.ts'

/** @returns Why a manager with this configuration can never serve. The hint names the edit. */
export function findConfigError({ operators }: EigenxConfig): EigenxError | undefined {
  if (operators.single !== undefined)
    return missing('operators', 'replace kms_url with the tables [chain] and [operators]')
  if (operators.bootstrapUrls !== undefined)
    return missing(
      'chain.rpc_urls',
      'remove operators.bootstrap_urls, and list RPC providers as rpc_urls under [chain]',
    )
  if (operators.epochLog === undefined)
    return missing('operators.epoch_log', 'add the network’s epoch_log under [operators]')
  return undefined
}

function missing(path: string, edit: string): EigenxError {
  return configInvalid(path, `the delegation manager needs ${path} in eigenx.toml`, {
    hint: `In eigenx.toml, ${edit}. Then deploy the manager again.`,
  })
}
