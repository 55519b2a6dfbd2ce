/** Proposes the terms of the next epoch. @module */
import { toHex } from '../../../sdk/bytes.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { blobHash } from '../../../sdk/protocol/dealing.ts'
import { lastWinner } from '../../../sdk/protocol/log.ts'
import {
  attemptIdOf,
  encodeProposal,
  NO_ENCRYPTION_KEY,
  parseProposal,
  proposalStatement,
} from '../../../sdk/protocol/terms.ts'
import type { Terms } from '../../../sdk/protocol/types.ts'
import { type EpochCache, roundOf } from '../memory/cache.ts'
import { dealtKeyWrites, readKeyRecords } from '../memory/dealt-keys.ts'
import { fallbacksFor } from '../memory/disputes.ts'
import { learnEncryptionKeys } from '../receive/peer-keys.ts'
import { isEarly } from '../receive/proposals.ts'
import { startOfEarlyTurns, trackEarlyTurn } from '../rules/early-turn.ts'
import { admissionOf, nextCommittee, type View } from '../rules/state.ts'
import { type KeyChoice, keyOptionsOf, listKeyChoices } from './choose-keys.ts'

export async function proposeTerms(
  cache: EpochCache,
  { epoch, prev }: Pick<Terms, 'epoch' | 'prev'>,
): Promise<boolean> {
  const { runtime } = cache
  const { deps, self } = runtime
  const round = roundOf(cache)
  const countAwaited = (): number => [...round.awaited.values()].flat().length
  const known = countAwaited()
  await learnEncryptionKeys(cache)
  const stored = await readKeyRecords(deps.store)
  // Another member's proposal arrived meanwhile.
  if (countAwaited() > known && round.earlyTurn === undefined) return false
  // Use one snapshot of the view: peers verify members and leaves against the set that the terms
  // name.
  const view = runtime.view()
  const { operators: set, leaves } = view
  if (set === undefined) return false
  const { log } = runtime.state()
  const committee = nextCommittee(self.options, log, view)
  const options = committee.map((address) => keyOptionsOf(cache, address, set.operators, stored))
  const termsOf = (records: KeyChoice): Terms => ({
    epoch,
    prev,
    configBlock: set.block,
    admission: admissionOf(self.options, log),
    leaves,
    members: committee.map((address, i) => ({
      address,
      encryptionKey: records[i]?.encryptionKey ?? NO_ENCRYPTION_KEY,
    })),
    threshold: thresholdOf(committee.length),
  })
  // A new situation and every second retry get all fallbacks, unless those would change nothing.
  const [fallback, ...others] = listKeyChoices(cache, options)
  const isUseless = isEarly(cache, termsOf(fallback))
  const fallsBack = !isUseless && (round.earlyTurn !== undefined || round.tries % 2 === 0)
  const place = committee.indexOf(self.operator) + Math.floor(round.tries / (isUseless ? 1 : 2))
  const records = fallsBack ? fallback : (others[place % others.length] ?? fallback)
  requireEnoughKeys(cache, records)
  const situation = describeContest(cache)
  const isOpened = await openOwnAttempt(cache, termsOf(records), records)
  round.tries += 1
  round.proposedIn = situation
  round.earlyTurn = undefined
  if (isOpened) round.awaited.clear()
  return isOpened
}

/** @throws QUORUM_NOT_REACHED */
function requireEnoughKeys({ runtime }: EpochCache, records: KeyChoice): void {
  const present = records.filter(Boolean).length
  const opened = runtime.state().opened?.at ?? 0
  const waitsForAll = runtime.deps.clock() < opened + runtime.self.options.patienceMs
  const threshold = thresholdOf(records.length)
  if (present < (waitsForAll ? records.length : threshold))
    throw new EigenxError(
      'QUORUM_NOT_REACHED',
      'Too few operators have announced an encryption key.',
      { needed: threshold, got: present, refusals: [] },
      { stage: 'protocol' },
    )
}

async function openOwnAttempt(
  { runtime }: EpochCache,
  terms: Terms,
  records: KeyChoice,
): Promise<boolean> {
  const { signer, domain } = runtime.deps
  const proposer = runtime.self.operator
  const bytes = encodeProposal({
    terms,
    records: records.map((record) => record ?? { sequence: 0, signature: new Uint8Array(0) }),
    proposer,
    signature: await signer.sign(proposalStatement(domain, terms, proposer)),
  })
  const attemptId = attemptIdOf(domain, terms)
  const verdict = await runtime.apply(
    [{ type: 'proposal', attemptId, terms, proposer, proposal: blobHash(bytes) }],
    [{ type: 'putBlob', bytes }, ...(await dealtKeyWrites(runtime, parseProposal(bytes)))],
  )
  return verdict === 'valid'
}

/** Notes when a contested epoch first calls for another proposal than this node's last. */
export function trackContest(cache: EpochCache): View['contest'] {
  const round = roundOf(cache)
  const situation = describeContest(cache)
  if (situation === undefined) return undefined

  const { deps, self, state } = cache.runtime
  const hasChanged = round.earlyTurn !== undefined || situation !== round.proposedIn
  if (hasChanged) round.earlyTurn = trackEarlyTurn(round.earlyTurn, state().attempts, deps.clock())
  return { earlyFrom: startOfEarlyTurns(round.earlyTurn, self.options) }
}

/**
 * What decides this node's proposal, as a text for comparison.
 * @returns `undefined` unless members disagree about a key or a leave.
 */
function describeContest(cache: EpochCache): string | undefined {
  const { disputes, hasLeaveConflict } = roundOf(cache)
  if (disputes.size === 0 && !hasLeaveConflict) return undefined
  const { self, state, view } = cache.runtime
  const { log } = state()
  const last = lastWinner(log)
  const seats = nextCommittee(self.options, log, view()).map((member) => {
    const { lastKey, noKey, noKeyWithoutSpare } = fallbacksFor(cache, member)
    const key = cache.peerKeys.get(member)?.encryptionKey ?? NO_ENCRYPTION_KEY
    return [member, disputes.has(member) ? [lastKey, noKey, noKeyWithoutSpare] : toHex(key)]
  })
  return [seats, last && isEarly(cache, last.output)].join()
}
