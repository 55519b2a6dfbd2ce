/** The operators' master public key, as the EpochLog certifies it. @module */

import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { bytesToHex, parseHex } from '../../sdk/bytes.ts'
import { readHeldKey } from '../../sdk/chain/held-key.ts'
import { mayLackHistory } from '../../sdk/chain/pruned.ts'
import { createChainReader } from '../../sdk/chain/reader.ts'
import { EigenxError, refusalAsNothing } from '../../sdk/errors.ts'
import { UsageError } from '../io.ts'
import { type ChainOptions, withProviders } from './app-chain.ts'

const UNVERIFIED_DKG =
  'your RPC providers have pruned the state that verifies the DKG. The key is that of the first DKG in the EpochLog, and the registered operators proved that they hold it. Compare it with the /pubkey of an operator that you trust, or repeat this with archive providers.'

/**
 * @param warn - Called if neither the DKG's certificate nor a pin verifies the key.
 * @throws UsageError; EigenxError CHAIN_*, KEY_NOT_READY
 */
export async function readMasterKey(
  config: EigenxConfig,
  options: ChainOptions,
  warn?: (caveat: string) => void,
): Promise<string> {
  const found = await findKey(config, options)
  if (found.basis === 'none')
    throw new EigenxError(
      'CHAIN_UNAVAILABLE',
      config.operators.masterPublicKey === undefined
        ? 'The master public key cannot be verified: the RPC providers have pruned the start of the EpochLog.'
        : 'The registered operators hold another master key than the pinned one, and the RPC providers have pruned the start of the EpochLog.',
      { needed: 1, got: 0 },
      {
        hint: 'Use archive providers, or a network file from somebody you trust that pins the key.',
      },
    )
  if (found.basis === 'origin') warn?.(UNVERIFIED_DKG)
  return found.key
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
  const actual = contractsOf(config) && (await findKey(config, options).catch(refusalAsNothing()))
  if (actual && actual.key !== pinned)
    throw new UsageError(
      'operators.master_public_key is not the key of these operators: "release master-key" prints it; then run "secrets reseal" and "release prepare"',
    )
  return actual !== undefined
}

function contractsOf({ operators }: EigenxConfig) {
  const { epochLog, allocationManager, keyRegistrar } = operators
  return epochLog && allocationManager && keyRegistrar
    ? { ...operators, epochLog, allocationManager, keyRegistrar }
    : undefined
}

/** The pin matters only where the providers have pruned the start of the log. */
async function findKey(
  config: EigenxConfig,
  options: ChainOptions,
): Promise<{ key: string; basis: 'log' | 'expected' | 'origin' | 'none' }> {
  const contracts = contractsOf(config)
  if (contracts === undefined)
    throw new UsageError(
      'eigenx.toml needs operators.epoch_log, allocation_manager and key_registrar',
    )
  const unset = { masterPublicKey: undefined, appController: undefined, single: undefined }
  const connected = withProviders(config, options)
  try {
    const operators = { ...config.operators, ...unset }
    const view = await createQuorumViewer({ ...connected, operators })()
    return { key: bytesToHex(view.masterPublicKey), basis: 'log' }
  } catch (error) {
    if (!mayLackHistory(error)) throw error
    const reader = createChainReader(connected.chain)
    const pinned = parseHex(config.operators.masterPublicKey ?? '', 96)
    const held = await readHeldKey(reader, contracts, pinned).finally(reader.close)
    if (held === undefined) throw error
    return { key: bytesToHex(held.mpk), basis: held.basis }
  }
}
