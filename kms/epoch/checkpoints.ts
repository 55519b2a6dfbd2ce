/**
 * An operator's two roles in checkpoints: it endorses its own final log, and requests its peers'
 * checkpoints when it is far behind. See docs/explanation/checkpoints.md.
 * @module
 */
import { equalBytes, lowerHex } from '../../sdk/bytes.ts'
import { mayLackHistory } from '../../sdk/chain/pruned.ts'
import type { OperatorSet } from '../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import {
  activeIndex,
  encodeEndorsement,
  endorse,
  MAX_CHECKPOINT_WINNERS,
} from '../../sdk/protocol/checkpoint.ts'
import { type AcceptedCheckpoint, collectCheckpoint } from '../../sdk/protocol/checkpoint-quorum.ts'
import { lastWinner } from '../../sdk/protocol/log.ts'
import { findOrigin, type OriginSearch, type OriginSource } from '../../sdk/protocol/origin.ts'
import { hasHonestSigner } from '../../sdk/protocol/signers.ts'
import type { EpochCache } from './memory/cache.ts'
import type { CheckpointPort } from './ports.ts'
import { withRemovals } from './rules/removals.ts'
import { isSettled } from './rules/state.ts'

/**
 * Anybody may request the endorsement, so it comes from memory and is proved once per final block.
 * The returned function yields `undefined` without a share of the active output.
 */
export function createEndorser(cache: EpochCache): () => Promise<Uint8Array | undefined> {
  const { runtime } = cache
  let last: { name: string; bytes: Uint8Array } | undefined
  return async () => {
    const { log, through, finalTime } = runtime.state()
    // Where no retained output is active yet, the oldest serves once it cannot be vetoed.
    const first = Math.max(0, activeIndex(log, finalTime))
    const active = log.winners[first]
    if (active === undefined || !isSettled(active, { finalTime })) return undefined
    const share = cache.shares.get(active.hash)
    const winners = log.winners.slice(first)
    if (share === undefined || winners.length > MAX_CHECKPOINT_WINNERS) return undefined
    const pending = runtime
      .view()
      .pending.winners.filter(({ output }) => output.epoch >= log.nextEpoch)
    const sets = [...winners, ...pending]
      .slice(0, MAX_CHECKPOINT_WINNERS)
      .flatMap(({ output }) => cache.sets.get(output.configBlock.hash) ?? [])
    const name = [through, ...sets.map(({ block }) => block.hash)].join()
    if (last?.name !== name) {
      const { domain, rng } = runtime.deps
      const checkpoint = { log: { ...log, winners }, sets }
      const claim = { operator: runtime.self.operator, through, checkpoint }
      last = { name, bytes: encodeEndorsement(endorse(domain, claim, share, rng)) }
    }
    return last.bytes
  }
}

/** About 20 epochs, or some hundred RPC calls, with the mainnet defaults. */
const LONG_REPLAY_SECONDS = 12 * 3_600

export type FetchedCheckpoint = AcceptedCheckpoint & { isOriginVerified: boolean }

/**
 * @param operatorSet - The operator set at the final block.
 * @returns `undefined` if no checkpoint is available: the operator then replays the log.
 * `undecided` if a replay would take long and most peers responded, because they may agree shortly.
 */
export async function fetchCheckpoint(
  cache: EpochCache,
  operatorSet: OperatorSet,
  search: OriginSearch,
): Promise<FetchedCheckpoint | 'undecided' | undefined> {
  const { deps, self, state } = cache.runtime
  const { domain, checkpoints: port } = deps
  if (port === undefined) return undefined
  const anchor = await findAnchor(cache, port, operatorSet, search)
  if (anchor === undefined) return undefined
  const { operators } = operatorSet
  const { mpk, isVerified: isOriginVerified } = anchor
  let responses = 0
  const checkpoint = await collectCheckpoint({
    domain,
    peers: operators.filter(
      ({ address, socket }) => socket !== '' && lowerHex(address) !== self.operator,
    ),
    fetch: async (peer) => {
      const response = await port.fetch(peer)
      if (response !== undefined) responses++
      return response
    },
    isTrusted: (active) =>
      (mpk === undefined || equalBytes(active.output.mpk, mpk)) &&
      (isOriginVerified || hasHonestSigner(domain, active, operators)),
    final: operatorSet.block,
    blockAt: port.blockAt,
  })
  if (checkpoint !== undefined)
    return {
      ...checkpoint,
      log: withRemovals(state(), checkpoint.log, cache.confirmations),
      isOriginVerified,
    }
  const isLongReplay = operatorSet.block.timestamp - anchor.since > LONG_REPLAY_SECONDS
  return isLongReplay && 2 * responses > operators.length ? 'undecided' : undefined
}

/** The key that a checkpoint must have. `since`: Unix seconds from which a replay would start. */
type Anchor = { mpk: Uint8Array | undefined; isVerified: boolean; since: number }

async function findAnchor(
  { runtime, operatorsAt }: EpochCache,
  port: CheckpointPort,
  operatorSet: OperatorSet,
  search: OriginSearch,
): Promise<Anchor | undefined> {
  const own = lastWinner(runtime.state().log)?.output
  if (own !== undefined) return { mpk: own.mpk, isVerified: true, since: own.activateAt }
  if (port.masterPublicKey !== undefined)
    return { mpk: port.masterPublicKey, isVerified: true, since: 0 }
  const scan: OriginSource['scan'] = (cursor) => port.scan(operatorSet.block, cursor)
  try {
    const origin = await findOrigin({ domain: runtime.deps.domain, scan, operatorsAt }, search)
    if (origin === undefined) return undefined
    const { mpk, activateAt } = origin.output
    return { mpk, isVerified: origin.unverified === undefined, since: activateAt }
  } catch (error) {
    if (mayLackHistory(error)) return { mpk: undefined, isVerified: false, since: 0 }
    return refusalAsNothing()(error)
  }
}
