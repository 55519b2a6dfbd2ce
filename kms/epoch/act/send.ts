/**
 * The outbox: sends each message to each recipient until it is accepted or permanently refused.
 * Delivery state is kept only in memory. After a restart everything that is still due is sent
 * again, and recipients ignore duplicates.
 * @module
 */

import { sha256 } from '@noble/hashes/sha2.js'
import { toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Address, OperatorInfo } from '../../../sdk/chain/types.ts'
import { encodeLeave } from '../../../sdk/protocol/leave.ts'
import {
  acksStatement,
  candidateStatement,
  encodeAcks,
  encodeCandidate,
  encodeSignature,
} from '../../../sdk/protocol/messages.ts'
import { operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import {
  contextOf,
  type EpochCache,
  findAttempt,
  storedBlob,
  withCurrentUrls,
} from '../memory/cache.ts'
import { isOffered } from '../rules/eviction.ts'
import type { SendEffect } from './perform.ts'

type Delivery = {
  /** Identifies the message and its recipient. */
  key: string
  /** The recipient. It gets one message at a time, so that a slow peer is not overloaded. */
  lane: string
  /** @returns Whether the delivery needs no retry. */
  run(): Promise<boolean>
}

export type Outbox = {
  /**
   * The deliveries that these effects still require. The least tried come first, so that a message
   * whose request keeps timing out does not block its lane.
   */
  pending(effects: readonly SendEffect[]): Promise<readonly Delivery[]>
  /** The number of cached messages and completed deliveries. */
  size(): number
}

export function createOutbox(cache: EpochCache): Outbox {
  /**
   * By message: the recipients that are done, and whether those are all of its attempt's
   * recipients.
   */
  const done = new Map<string, { reached: Set<string>; isComplete: boolean }>()
  const messages = new Map<string, Promise<Uint8Array>>()
  const tries = new Map<string, number>()
  const triesOf = ({ key }: Pick<Delivery, 'key'>): number => tries.get(key) ?? 0
  const { runtime } = cache

  const messageFor = (name: string, effect: SendEffect): Promise<Uint8Array> => {
    const known = messages.get(name)
    if (known !== undefined) return known
    const made = encodeFor(cache, effect)
    messages.set(name, made)
    // Do not cache a failure: the signer may be available at the next try.
    made.catch(() => messages.delete(name))
    return made
  }

  const deliver = async (
    onDone: () => void,
    name: string,
    peer: OperatorInfo,
    effect: SendEffect,
  ): Promise<boolean> => {
    const message = await messageFor(name, effect)
    if (!isStillStored(cache, effect)) return true
    const result = await runtime.deps.peers.push(peer, message)
    if (result === 'later') {
      const attempt = 'attemptId' in effect ? findAttempt(cache, effect.attemptId) : undefined
      // The peer may have missed the proposal, which any member can forward.
      if (attempt && effect.type !== 'sendProposal' && isOffered(attempt, runtime.state().attempts))
        await runtime.deps.peers.push(peer, await storedBlob(cache, attempt.proposal))
      // It may also lack the candidate, if the proposer sent it to only some members.
      if (effect.type === 'sendSignature') {
        const forwarded: SendEffect = { ...effect, type: 'sendCandidate' }
        await runtime.deps.peers.push(peer, await messageFor(messageName(forwarded), forwarded))
      }
      return false
    }
    if (result === 'refused')
      runtime.deps.report({
        level: 'warn',
        event: 'message refused by peer',
        detail: { peer: peer.address, message: effect.type },
      })
    onDone()
    return true
  }

  return {
    pending: async (effects) => {
      const deliveries: Delivery[] = []
      const names = new Set<string>()
      for (const effect of effects) {
        const name = messageName(effect)
        names.add(name)
        if (done.get(name)?.isComplete) continue
        const reached = done.get(name)?.reached ?? new Set<string>()
        const receivers = await receiversOf(cache, effect)
        const remaining = receivers.filter((peer) => !reached.has(laneOf(peer)))
        const isComplete = 'attemptId' in effect && receivers.length > 0 && remaining.length === 0
        done.set(name, { reached, isComplete })
        for (const peer of remaining) {
          const lane = laneOf(peer)
          const key = `${name}/${lane}`
          const run = (): Promise<boolean> => {
            tries.set(key, triesOf({ key }) + 1)
            return deliver(() => reached.add(lane), name, peer, effect)
          }
          deliveries.push({ key, lane, run })
        }
      }
      for (const name of done.keys()) if (!names.has(name)) done.delete(name)
      for (const name of messages.keys()) if (!names.has(name)) messages.delete(name)
      const keys = new Set(deliveries.map(({ key }) => key))
      for (const key of tries.keys()) if (!keys.has(key)) tries.delete(key)
      return deliveries.sort((a, b) => triesOf(a) - triesOf(b))
    },
    size: () => [...done.values()].reduce((sum, { reached }) => sum + reached.size, messages.size),
  }
}

const laneOf = ({ address }: OperatorInfo): string => `to/${address.toLowerCase()}`

/**
 * Whether the stored state still supports the message. While a delivery was queued, its attempt may
 * have been evicted and reopened without that data.
 */
function isStillStored(cache: EpochCache, effect: SendEffect): boolean {
  if (!('attemptId' in effect)) return true
  const attempt = findAttempt(cache, effect.attemptId)
  if (attempt === undefined) return false
  const { dealings, candidates } = attempt
  switch (effect.type) {
    case 'sendProposal':
      return true
    case 'sendDealing':
      return dealings.some(({ hash }) => hash === effect.hash)
    case 'sendAcks':
      return effect.dealings.every(({ hash }) => dealings.some((known) => known.hash === hash))
    case 'sendCandidate':
    case 'sendSignature':
      return candidates.some(({ hash }) => hash === effect.hash)
  }
}

async function receiversOf(
  cache: EpochCache,
  effect: SendEffect,
): Promise<readonly OperatorInfo[]> {
  const { operator } = cache.runtime.self
  const isOther = (peer: OperatorInfo) => (peer.address.toLowerCase() as Address) !== operator
  if (effect.type === 'sendComplaint' || effect.type === 'sendLeave')
    return (cache.runtime.view().operators?.operators ?? []).filter(isOther)
  const attempt = findAttempt(cache, effect.attemptId)
  if (attempt === undefined) return []
  const { members, context } = await contextOf(cache, attempt)
  if (effect.type !== 'sendProposal') return withCurrentUrls(cache, members).filter(isOther)
  // Holders of the previous shares deal even if they are leaving.
  const everybody = operatorsByAddress([...context.dealers.values(), ...members])
  return withCurrentUrls(cache, [...everybody.values()]).filter(isOther)
}

/** Memoizes `digestOf`, which runs whenever the due effects are listed. */
const digests = new WeakMap<object, string>()

function digestOf(dealings: readonly { hash: string }[]): string {
  const digest =
    digests.get(dealings) ?? toHex(sha256(utf8ToBytes(dealings.map(({ hash }) => hash).join())))
  digests.set(dealings, digest)
  return digest
}

function messageName(effect: SendEffect): string {
  switch (effect.type) {
    case 'sendProposal':
      return `proposal/${effect.attemptId}`
    case 'sendDealing':
      return `dealing/${effect.hash}`
    case 'sendAcks':
      return `acks/${effect.attemptId}/${digestOf(effect.dealings)}`
    case 'sendCandidate':
      return `candidate/${effect.hash}`
    case 'sendSignature':
      return `signature/${effect.hash}`
    case 'sendComplaint':
      return `complaint/${effect.blob}`
    case 'sendLeave':
      return `leave/${effect.leave.saidAt}`
  }
}

async function encodeFor(cache: EpochCache, effect: SendEffect): Promise<Uint8Array> {
  const { deps, self } = cache.runtime
  if (effect.type === 'sendLeave') return encodeLeave(effect.leave)
  if (effect.type === 'sendComplaint') return storedBlob(cache, effect.blob)
  if (effect.type === 'sendDealing') return storedBlob(cache, effect.hash)
  const { attemptId } = effect
  if (effect.type === 'sendAcks') {
    const unsigned = { attemptId, recipient: self.operator, dealings: effect.dealings }
    const signature = await deps.signer.sign(acksStatement(deps.domain, unsigned))
    return encodeAcks({ ...unsigned, signature })
  }
  const attempt = findAttempt(cache, attemptId)
  if (attempt === undefined) throw new Error('the attempt is over')
  if (effect.type === 'sendProposal') return storedBlob(cache, attempt.proposal)
  const candidate = attempt.candidates.find((known) => known.hash === effect.hash)
  if (candidate === undefined) throw new Error('the candidate is gone')
  if (effect.type === 'sendCandidate') {
    const output = await storedBlob(cache, candidate.blob)
    const { proposer, signature: proposerSignature } = candidate
    // Forward it with the proposer's signature. Signed by this node, it would use this node's
    // quota.
    if (proposerSignature !== undefined)
      return encodeCandidate({ attemptId, proposer, output, signature: proposerSignature })
    const unsigned = { attemptId, proposer: self.operator, output }
    const signature = await deps.signer.sign(candidateStatement(deps.domain, unsigned))
    return encodeCandidate({ ...unsigned, signature })
  }
  const own = candidate.signatures.find((known) => known.operator === self.operator)
  if (own === undefined) throw new Error('not signed yet')
  return encodeSignature({ attemptId, output: effect.hash, ...own })
}
