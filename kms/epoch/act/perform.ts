/**
 * Runs the effects that the state machine says are due; `send.ts` handles those that send messages.
 * An effect may run twice or be interrupted anywhere: its durable result is one `apply`, and
 * everything that it sends was stored first. If it rejects or returns `false`, the driver retries
 * it with backoff while it stays due.
 * @module
 */
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { AttemptEnded, type EpochCache, findAttempt, storedBlob } from '../memory/cache.ts'
import { learnEncryptionKeys } from '../receive/peer-keys.ts'
import type { NodeEffect } from '../rules/epoch.ts'
import type { Attempt } from '../rules/state.ts'
import {
  adopt,
  checkCandidate,
  complain,
  post,
  proposeCandidate,
  sign,
  verifyReceivedDealings,
} from './certify.ts'
import { deal } from './deal.ts'
import { proposeTerms } from './propose.ts'

export type SendEffect = Extract<NodeEffect, { type: `send${string}` }>
export type WorkEffect = Exclude<NodeEffect, SendEffect>

export function isSend(effect: NodeEffect): effect is SendEffect {
  return effect.type.startsWith('send')
}

/** @returns Whether the effect succeeded. */
export async function perform(cache: EpochCache, effect: WorkEffect): Promise<boolean> {
  switch (effect.type) {
    case 'proposeTerms':
      return proposeTerms(cache, effect)
    case 'deal':
      return deal(cache, attemptOf(cache, effect.attemptId))
    case 'check':
      return verifyReceivedDealings(cache, attemptOf(cache, effect.attemptId), effect.hashes)
    case 'complain':
      return complain(cache, attemptOf(cache, effect.attemptId), effect.hash)
    case 'proposeCandidate':
      return proposeCandidate(cache, attemptOf(cache, effect.attemptId), effect.dealings)
    case 'checkCandidate':
      return checkCandidate(cache, attemptOf(cache, effect.attemptId), effect.hash)
    case 'sign':
      return sign(cache, attemptOf(cache, effect.attemptId), effect.hash)
    case 'post':
      await post(cache, attemptOf(cache, effect.attemptId), effect.hash)
      return true
    case 'postComplaint':
      await cache.runtime.deps.log.complain({
        epoch: effect.epoch,
        body: await storedBlob(cache, effect.blob),
      })
      return true
    case 'adopt':
      return adopt(cache, effect.winner)
    case 'learnKeys':
      await learnEncryptionKeys(cache)
      return true
  }
}

function attemptOf(cache: EpochCache, attemptId: Hash32): Attempt {
  const attempt = findAttempt(cache, attemptId)
  if (attempt === undefined) throw new AttemptEnded('the attempt is over')
  return attempt
}

/** Identifies an effect, so that it does not run twice concurrently. */
export function effectKey(effect: WorkEffect): string {
  if (effect.type === 'adopt') return `adopt/${effect.winner.hash}`
  // Lists are omitted: an attempt runs one verification and builds one candidate at a time.
  const parts = Object.values(effect).filter((part) => !Array.isArray(part))
  return parts.join('/')
}
