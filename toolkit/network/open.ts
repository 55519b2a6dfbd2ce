/** A network file with a connection to its chain, and what that chain says about the set. @module */
import { stringify as stringifyToml } from 'smol-toml'
import { type KmsConfig, majorityOf } from '../../kms/config/operator-toml.ts'
import {
  isBootstrapUrl,
  MAX_BOOTSTRAP_URLS,
  NETWORK_FILE,
  type Network,
} from '../../kms/network/file.ts'
import { givenRpcUrls, RPC_VARIABLE } from '../../kms/network/providers.ts'
import { readOperatorSet } from '../../sdk/chain/operators.ts'
import { type ChainReader, createChainReader } from '../../sdk/chain/reader.ts'
import type { OperatorInfo } from '../../sdk/chain/types.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { parseDraftConfig } from '../chain/app-id.ts'
import { readMasterKey } from '../chain/master-key.ts'
import { type Io, readTextInput, UsageError } from '../io.ts'
import { parseNetworkFile } from './file-text.ts'

export type NetworkOptions = { network: string; rpcUrl?: readonly string[] }

export type NetworkChain = {
  network: Network
  /** The network's configuration with this machine's RPC providers. */
  config: KmsConfig
  reader: ChainReader
}

export type SetFacts = {
  masterPublicKey: string
  /** Set if the key could not be verified in full. */
  caveat?: string | undefined
  bootstrapUrls: readonly string[]
  operators: readonly OperatorInfo[]
}

export async function readNetwork(io: Io, path: string): Promise<Network> {
  return parseNetworkFile(await readTextInput(io, path, NETWORK_FILE), path)
}

/** `--rpc-url`, else `EIGENX_RPC_URLS`, else `fallback`. @throws UsageError */
export function requireRpcUrls(
  flags: readonly string[] | undefined,
  fallback: readonly string[] = [],
): readonly string[] {
  const given = givenRpcUrls(flags)
  if (given.length > 0) return given
  if (fallback.length > 0) return fallback
  throw new UsageError(`no RPC provider: pass --rpc-url or set ${RPC_VARIABLE}`)
}

export async function withNetworkChain<T>(
  network: Network,
  flags: readonly string[] | undefined,
  work: (chain: NetworkChain) => Promise<T>,
): Promise<T> {
  const rpcUrls = [...requireRpcUrls(flags, network.rpcUrls)]
  const chain = { ...network.config.chain, rpcUrls, quorum: majorityOf(rpcUrls) }
  const reader = createChainReader(chain)
  try {
    return await work({ network, config: { ...network.config, chain }, reader })
  } finally {
    reader.close()
  }
}

/** The `[operators]` table of eigenx.toml, without what a pod pins. */
export function operatorsTable({ contracts }: KmsConfig): Record<string, string | number> {
  return {
    avs_address: contracts.avs,
    operator_set_id: contracts.operatorSetId,
    allocation_manager: contracts.allocationManager,
    key_registrar: contracts.keyRegistrar,
    epoch_log: contracts.epochLog,
    app_controller: contracts.appController,
  }
}

/**
 * The master public key comes from the EpochLog or from the file's pin, never from operators alone.
 * @throws EigenxError KEY_NOT_READY, CHAIN_*; CONTRACT_UNEXPECTED if the file pins another key
 */
export async function readSetFacts({ network, config, reader }: NetworkChain): Promise<SetFacts> {
  const { chainId, rpcUrls } = config.chain
  const chain = { chain_id: chainId, rpc_urls: rpcUrls }
  const pinned = network.masterPublicKey ?? config.epoch.masterPublicKey
  const table = { ...operatorsTable(config), ...(pinned && { master_public_key: pinned }) }
  // `test` waives the rules for a pod's own RPC providers: these are the command's.
  const draft = parseDraftConfig(stringifyToml({ test: true, chain, operators: table }))
  let caveat: string | undefined
  const warn = (text: string): void => {
    caveat = text
  }
  const masterPublicKey = await readMasterKey(draft, { rpcUrl: rpcUrls }, warn).catch(
    (cause: unknown) => {
      if (!isEigenxError(cause, 'KEY_NOT_READY') && !isEigenxError(cause, 'OPERATOR_SET_INVALID'))
        throw cause
      const hint =
        'The DKG needs four registered operators. "eigenx-tee kms doctor" shows what each one lacks.'
      throw new EigenxError(
        'KEY_NOT_READY',
        'the operator set has no master key yet',
        {},
        { hint, cause },
      )
    },
  )
  if (pinned !== undefined && pinned !== masterPublicKey)
    throw new EigenxError(
      'CONTRACT_UNEXPECTED',
      'the EpochLog certifies another master public key than the network file pins',
      { contract: 'EpochLog', call: 'master public key' },
      {
        hint: 'Either the file or your RPC providers are wrong. Seal no secret until you know which.',
      },
    )
  const { operators } = await readOperatorSet(reader, config.contracts)
  const urls = new Set(operators.map(({ socket }) => socket).filter(isBootstrapUrl))
  if (urls.size === 0)
    throw new UsageError('no operator has registered an https URL, so no pod could reach the set')
  return {
    masterPublicKey,
    caveat,
    bootstrapUrls: [...urls].slice(0, MAX_BOOTSTRAP_URLS),
    operators,
  }
}
