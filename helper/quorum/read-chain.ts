/**
 * Reads from the chain what a quorum round needs: the current operator set, and the certified
 * outputs of its epochs.
 *
 * A pod with bootstrap servers (`bootstrap.ts`) or a pinned master public key (`pinned.ts`) does
 * not need the EpochLog. Any other pod evaluates it with `sdk/chain/follow-log.ts`.
 *
 * Unlike an operator, the helper does not compare the view's age with a clock, because the host
 * sets the pod's clock. A stale view cannot yield a key of another master public key, nor bring
 * back erased shares; it can only make operators refuse.
 * @module
 */
import { followLog, type LogProgress } from '../../sdk/chain/follow-log.ts'
import { type OperatorContracts, readOperatorSet } from '../../sdk/chain/operators.ts'
import { type ChainReader, createChainReader } from '../../sdk/chain/reader.ts'
import type { OperatorSet } from '../../sdk/chain/types.ts'
import { configInvalid } from '../../sdk/errors.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import type { CertifiedOutput, Domain } from '../../sdk/protocol/types.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'
import { withBootstrapViews } from './bootstrap.ts'
import { addPublicShares } from './pinned.ts'
import type { EncodedEnvironment, QuorumView } from './types.ts'
import { composeSingleView, composeView } from './view.ts'

export type { LogProgress as LogMemory }

export type ViewOptions = {
  signal?: AbortSignal | undefined
  memory?: LogProgress | undefined
  /** Selects a delegation tenant's key instead of the apps' master key. */
  delegation?: Domain['delegation'] | undefined
}

/** Each call reads a new view. Only the progress on the EpochLog is kept, in `memory`. */
export function createQuorumViewer(
  config: EigenxConfig,
  { signal, memory = {}, delegation }: ViewOptions = {},
): () => Promise<QuorumView> {
  return async () => {
    const { chain } = config
    if (chain === undefined) return composeSingleView(config, undefined)
    if (chain.rpcUrls.length === 0) {
      if (delegation !== undefined)
        throw configInvalid(
          'chain.rpc_urls',
          'delegated decryption reads the EpochLog: eigenx.toml needs chain.rpc_urls in place of operators.bootstrap_urls',
        )
      return await withBootstrapViews(
        { exchange: requestBytes, signal },
        config,
        async (view) => view,
      )
    }
    const reader = createChainReader({ ...chain })
    const close = (): void => reader.close()
    signal?.addEventListener('abort', close, { once: true })
    try {
      const [view, environment] = await Promise.all([
        readView(reader, config, memory, { delegation, signal }),
        readEnvironment(reader, config),
      ])
      return { ...view, environment }
    } finally {
      signal?.removeEventListener('abort', close)
      reader.close()
    }
  }
}

/** Go operators do not authenticate the environment in their response, so it is read on chain. */
async function readEnvironment(
  reader: ChainReader,
  { appId, isStack, operators: { appController, epochLog } }: EigenxConfig,
): Promise<EncodedEnvironment | undefined> {
  if (isStack || appController === undefined || epochLog !== undefined) return undefined
  const { appAddress, readAppDecision } = await import('../../sdk/chain/release.ts')
  const { release } = await readAppDecision(reader, { appController }, appAddress(appId), {
    serveStopped: true,
  })
  return { encryptedEnv: release.encryptedEnv, publicEnv: JSON.stringify(release.publicEnv) }
}

async function readView(
  reader: ChainReader,
  config: EigenxConfig,
  memory: LogProgress,
  { delegation, signal }: ViewOptions,
): Promise<QuorumView> {
  const freshness = await reader.pinnedBlock()
  const { single, allocationManager, keyRegistrar, avs, operatorSetId, epochLog } = config.operators
  if (single !== undefined) return composeSingleView(config, freshness)
  if (allocationManager === undefined || keyRegistrar === undefined)
    throw configInvalid(
      'operators',
      'eigenx.toml: operators.allocation_manager and operators.key_registrar are missing',
    )
  const contracts = { allocationManager, keyRegistrar, avs, operatorSetId }
  const set = await readOperatorSet(reader, contracts, freshness)
  if (epochLog === undefined) return composeView({ config, set, log: undefined, freshness })
  const domain: Domain = {
    chainId: reader.chainId,
    epochLog,
    avs,
    operatorSetId,
    ...(delegation && { delegation }),
  }
  if (delegation === undefined && config.operators.masterPublicKey !== undefined) {
    const registered = composeView({ config, set, log: undefined, freshness })
    const view = await addPublicShares({ exchange: requestBytes, signal }, config, registered)
    if (view !== undefined) return { ...view, domain }
  }
  const log = await readOutputs(reader, domain, contracts, set, memory)
  return { ...composeView({ config, set, log, freshness, delegation }), domain }
}

/** The winning outputs whose veto window has closed at the finalized block. */
async function readOutputs(
  reader: ChainReader,
  domain: Domain,
  contracts: OperatorContracts,
  operatorSet: OperatorSet,
  memory: LogProgress,
): Promise<{ outputs: readonly CertifiedOutput[]; now: number }> {
  const { log, finalized, latest } = await followLog({
    reader,
    domain,
    contracts,
    operatorSet,
    memory,
  })
  const outputs = log.winners.filter(({ output }) => output.vetoBy < finalized.timestamp)
  return { outputs, now: latest.timestamp }
}
