/**
 * An operator's two roles in checkpoints: it endorses its own final log, and asks its peers when it
 * is far behind. See docs/explanation/checkpoints.md.
 * @module
 */
import { equalBytes, lowerHex } from '../../sdk/bytes.ts'
import type { OperatorSet } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import {
  activeIndex,
  encodeEndorsement,
  endorse,
  MAX_CHECKPOINT_WINNERS,
} from '../../sdk/protocol/checkpoint.ts'
import { type AcceptedCheckpoint, collectCheckpoint } from '../../sdk/protocol/checkpoint-quorum.ts'
import { lastWinner } from '../../sdk/protocol/log.ts'
import { findOrigin, type Origin, type OriginSearch } from '../../sdk/protocol/origin.ts'
import { countSigners } from '../../sdk/protocol/signers.ts'
import type { EpochCache } from './memory/cache.ts'

/**
 * Anybody may request the endorsement, so it comes from memory and is proved once per final block.
 * The returned function yields `undefined` without a share of the active output.
 */
export function createEndorser(cache: EpochCache): () => Promise<Uint8Array | undefined> {
  const { runtime } = cache
  let last: { name: string; bytes: Uint8Array } | undefined
  return async () => {
    const { log, through, finalTime } = runtime.state()
    const first = activeIndex(log, finalTime)
    const active = log.winners[first]
    const share = active && cache.shares.get(active.hash)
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

/**
 * @param today - The operator set at the final block.
 * @returns `undefined` when there is none to be had: the operator then replays the log.
 */
export async function fetchCheckpoint(
  cache: EpochCache,
  today: OperatorSet,
  search: OriginSearch,
): Promise<(AcceptedCheckpoint & { isOriginVerified: boolean }) | undefined> {
  const { deps, self, state } = cache.runtime
  const { domain, checkpoints: port } = deps
  if (port === undefined) return undefined
  const own = lastWinner(state().log)
  const origin: Origin | undefined =
    own === undefined
      ? await findOrigin(
          {
            domain,
            scan: (cursor) => port.scan(today.block, cursor),
            operatorsAt: cache.operatorsAt,
          },
          search,
        ).catch(refusalAsNothing())
      : { mpk: own.output.mpk }
  if (origin === undefined) return undefined
  const { operators } = today
  const isOriginVerified = origin.unverified === undefined
  const faulty = operators.length - thresholdOf(operators.length)
  const checkpoint = await collectCheckpoint({
    domain,
    peers: operators.filter(
      ({ address, socket }) => socket !== '' && lowerHex(address) !== self.operator,
    ),
    fetch: port.fetch,
    isTrusted: (active) =>
      equalBytes(active.output.mpk, origin.mpk) &&
      (isOriginVerified || countSigners(domain, active, operators) > faulty),
    final: today.block,
    blockAt: port.blockAt,
  })
  return checkpoint && { ...checkpoint, isOriginVerified }
}
