/**
 * What the chain says about the operators, as one start of a pod needs it: who they are today, and
 * which outputs of their epochs stand.
 *
 * With bootstrap servers (`bootstrap.ts`) or a pinned master public key (`pinned.ts`) the log is not
 * needed. Any other start reads the log from its first post, up to `LOG_LIMITS` posts and bytes. What was final
 * then is kept for the attempts that follow, which read on from there. `past-sets.ts` tells by whom
 * entries are judged.
 *
 * No clock judges how old the view is, as operators do: a pod's clock is set by its host. An old
 * view cannot bring a pod to another key than that of its master public key, nor to shares that
 * have been erased since; it can only have operators refuse.
 * @module
 */
import {
  type EpochLogSource,
  LOG_LIMITS,
  type LogLimits,
  readLogEntries,
} from '../../sdk/chain/epoch-log.ts'
import {
  type OperatorContracts,
  readOperatorSet,
  readOperatorSetAt,
} from '../../sdk/chain/operators.ts'
import { type ChainReader, createChainReader } from '../../sdk/chain/reader.ts'
import type { BlockRef, OperatorSet } from '../../sdk/chain/types.ts'
import { requestBytes } from '../../sdk/client/node-http.ts'
import { configInvalid, EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'
import type { LogEvents } from '../../sdk/protocol/log.ts'
import type { CertifiedOutput, Domain, LogPosition } from '../../sdk/protocol/types.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'
import { withBootstrapViews } from './bootstrap.ts'
import { type KnownSets, resolveByPastSets } from './past-sets.ts'
import { addPublicShares } from './pinned.ts'
import type { QuorumView, ReleaseTexts } from './types.ts'
import { composeSingleView, composeView } from './view.ts'

/**
 * What attempts of one process with one configuration know of the log: its final posts up to a
 * block.
 */
export type LogMemory = { known?: { events: LogEvents; through: BlockRef }; sets?: KnownSets }

export type ViewOptions = {
  signal?: AbortSignal | undefined
  memory?: LogMemory | undefined
  /** Of a platform, in the place of the apps' key. */
  delegation?: Domain['delegation'] | undefined
}

/** The view is read afresh for each attempt, but for the posts that `memory` holds. */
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

/**
 * Operators of a Go set cannot prove what they say of the release, so the helper reads it itself.
 */
async function readEnvironment(
  reader: ChainReader,
  { appId, isStack, operators: { appController, epochLog } }: EigenxConfig,
): Promise<ReleaseTexts | undefined> {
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
  memory: LogMemory,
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

/** Standing outputs whose entry is final and can no longer be voided. */
async function readOutputs(
  reader: ChainReader,
  domain: Domain,
  contracts: OperatorContracts,
  today: OperatorSet,
  memory: LogMemory,
): Promise<{ outputs: readonly CertifiedOutput[]; now: number }> {
  const source = { epochLog: domain.epochLog, set: epochSetId(domain) }
  const { events, finalized, latest } = await readFinalEvents(reader, source, memory)
  memory.sets ??= new Map()
  const ask = (block: BlockRef) => readOperatorSetAt(reader, contracts, block)
  const state = await resolveByPastSets({ domain, events, today, known: memory.sets, ask })
  const outputs = state.winners.filter(({ output }) => output.vetoBy < finalized.timestamp)
  return { outputs, now: latest.timestamp }
}

/** All final posts, and the two ends of the chain they were read at. */
async function readFinalEvents(
  reader: ChainReader,
  source: EpochLogSource,
  memory: LogMemory,
): Promise<{ events: LogEvents; finalized: BlockRef; latest: BlockRef }> {
  const known = await standing(reader, memory)
  const from = known === undefined ? 0n : known.through.number + 1n
  const limits = remaining(known?.events)
  const snapshot = await readLogEntries(reader, source, from, limits).catch(explainLimit)
  const { finalized, latest } = snapshot
  const isFinal = (at: LogPosition): boolean => at.block.number <= finalized.number
  const events = {
    entries: [...(known?.events.entries ?? []), ...snapshot.entries.filter(isFinal)],
    complaints: [...(known?.events.complaints ?? []), ...snapshot.complaints.filter(isFinal)],
  }
  // Providers that fell behind take nothing back.
  if (known === undefined || finalized.number > known.through.number)
    memory.known = { events, through: finalized }
  return { events, finalized, latest }
}

/**
 * What is remembered, if it belongs to this chain still: a devnet may take what it called final
 * back.
 */
async function standing(reader: ChainReader, { known }: LogMemory): Promise<LogMemory['known']> {
  if (known === undefined) return undefined
  const block = await reader.blockByNumber(known.through.number)
  return block?.hash === known.through.hash ? known : undefined
}

function remaining(events: LogEvents | undefined): LogLimits {
  const posts = [...(events?.entries ?? []), ...(events?.complaints ?? [])]
  return {
    posts: LOG_LIMITS.posts - posts.length,
    bytes: LOG_LIMITS.bytes - posts.reduce((sum, { body }) => sum + body.length, 0),
  }
}

function explainLimit(error: unknown): never {
  if (!isEigenxError(error, 'INPUT_TOO_LARGE')) throw error
  const { code, shortMessage: message, stage, details } = error
  throw new EigenxError(code, message, details, {
    hint: 'An eigenx.toml with operators.master_public_key needs no log.',
    stage,
  })
}
