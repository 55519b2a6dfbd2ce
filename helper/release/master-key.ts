/** The operators' master public key, as the EpochLog certifies it. @module */
import { bytesToHex } from '../../sdk/bytes.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'
import { createQuorumViewer } from '../quorum/read-chain.ts'
import { type ChainOptions, withProviders } from './app-chain.ts'
import { UsageError } from './io.ts'

const namesLog = ({ operators }: EigenxConfig): boolean =>
  Boolean(operators.epochLog && operators.allocationManager && operators.keyRegistrar)

/** Ignores the key that `config` pins. @throws UsageError; EigenxError CHAIN_*, KEY_NOT_READY */
export async function readMasterKey(config: EigenxConfig, options: ChainOptions): Promise<string> {
  if (!namesLog(config))
    throw new UsageError(
      'eigenx.toml needs operators.epoch_log, allocation_manager and key_registrar',
    )
  const unset = { masterPublicKey: undefined, appController: undefined, single: undefined }
  const operators = { ...config.operators, ...unset }
  const view = await createQuorumViewer({ ...withProviders(config, options), operators })()
  return bytesToHex(view.masterPublicKey)
}

/**
 * @returns Whether the pin could be checked.
 * @throws UsageError if the operators have another key, so that no pod would get one
 */
export async function checkMasterKey(
  config: EigenxConfig,
  options: ChainOptions,
): Promise<boolean> {
  const pinned = config.operators.masterPublicKey
  if (pinned === undefined) return true
  const actual =
    namesLog(config) && (await readMasterKey(config, options).catch(refusalAsNothing()))
  if (actual && actual !== pinned)
    throw new UsageError(
      'operators.master_public_key is not the key of these operators. "release master-key" prints it; then run "secrets reseal" and "release prepare".',
    )
  return actual === pinned
}
