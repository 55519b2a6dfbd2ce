/**
 * Handles messages from peers: parse, run the cheap checks, store, and only then respond
 * `accepted`. Expensive verification runs later as an effect. Never throws on any input, and an
 * unauthenticated message changes no state.
 * @module
 */
import type { Address, Hash32, OperatorInfo } from '../../../sdk/chain/types.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { accusedDealing, parseComplaint } from '../../../sdk/protocol/complaint.ts'
import { blobHash, isDealingOf, parseDealing } from '../../../sdk/protocol/dealing.ts'
import {
  isAcksOf,
  isCandidateOf,
  isSignatureOf,
  parseAcks,
  parseCandidate,
  parseSignature,
} from '../../../sdk/protocol/messages.ts'
import { parseOutput } from '../../../sdk/protocol/output.ts'
import { attemptIdOf, operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import type { Write } from '../../store/store.ts'
import { candidateEvent } from '../act/certify.ts'
import { complaintEvent } from '../act/derive-share.ts'
import { contextOf, type EpochCache, findAttempt } from '../memory/cache.ts'
import type { PushResult } from '../ports.ts'
import { receiveOffer } from '../recovery/negotiate.ts'
import type { AttemptEvent } from '../rules/attempt.ts'
import type { NodeEvent } from '../rules/epoch.ts'
import type { Attempt } from '../rules/state.ts'
import { receiveVote } from '../succession/repudiate.ts'
import { receiveAuditHead } from './audit-heads.ts'
import { receiveLeave } from './leaves.ts'
import { receiveEncryptionKey } from './peer-keys.ts'
import { receiveProposal } from './proposals.ts'

/** Size of the duplicate filter. Messages beyond it are verified again when they are repeated. */
const MAX_ACCEPTED_MESSAGES = 16_384

export async function receiveMessage(cache: EpochCache, bytes: Uint8Array): Promise<PushResult> {
  if (cache.acceptedMessages.has(blobHash(bytes))) return 'accepted'
  try {
    const receive = RECEIVERS[messageKind(bytes) ?? '']
    return receive === undefined ? 'refused' : await receive(cache, bytes)
  } catch (error) {
    const { report } = cache.runtime.deps
    // A parse or verification error is the sender's fault, and permanent. Chain and store errors
    // are local, so the sender should retry.
    const isSendersFault = isEigenxError(error) && error.stage === 'protocol'
    const code = isEigenxError(error) ? error.code : 'INTERNAL'
    report({
      level: isSendersFault ? 'debug' : 'warn',
      event: 'peer message rejected',
      detail: { code },
    })
    return isSendersFault ? 'refused' : 'later'
  }
}

const RECEIVERS: Partial<
  Record<string, (cache: EpochCache, bytes: Uint8Array) => PushResult | Promise<PushResult>>
> = {
  proposal: receiveProposal,
  encryptionKey: receiveEncryptionKey,
  dealing: receiveDealing,
  acks: receiveAcks,
  complaint: receiveComplaint,
  candidate: receiveCandidate,
  signature: receiveSignature,
  leave: receiveLeave,
  auditHead: receiveAuditHead,
  recoveryOffer: receiveOffer,
  repudiation: receiveVote,
}

async function apply(cache: EpochCache, event: NodeEvent, ...writes: Write[]): Promise<PushResult> {
  const verdict = await cache.runtime.apply([event], writes)
  return verdict === 'fault' ? 'refused' : 'accepted'
}

/** Applies the message's event to its attempt, and adds the message to the duplicate filter. */
async function applyMessage(
  cache: EpochCache,
  attemptId: Hash32,
  bytes: Uint8Array,
  event: AttemptEvent,
  ...writes: Write[]
): Promise<PushResult> {
  const result = await apply(cache, { type: 'attempt', attemptId, event }, ...writes)
  return result === 'accepted' ? markAccepted(cache, attemptId, bytes) : result
}

function markAccepted(cache: EpochCache, attemptId: Hash32, bytes: Uint8Array): 'accepted' {
  if (cache.acceptedMessages.size < MAX_ACCEPTED_MESSAGES)
    cache.acceptedMessages.set(blobHash(bytes), attemptId)
  return 'accepted'
}

async function receiveDealing(cache: EpochCache, bytes: Uint8Array): Promise<PushResult> {
  const dealing = parseDealing(bytes)
  const { attemptId, dealer } = dealing
  const attempt = findAttempt(cache, attemptId)
  if (attempt === undefined) return 'later'
  const { context } = await contextOf(cache, attempt)
  const operator = context.dealers.get(dealer)
  if (operator === undefined || !isDealingOf(context.domain, operator, dealing)) return 'refused'
  const event: AttemptEvent = { type: 'dealing', dealing: { dealer, hash: blobHash(bytes) } }
  return applyMessage(cache, attemptId, bytes, event, { type: 'putBlob', bytes })
}

async function memberOf(
  cache: EpochCache,
  attempt: Attempt,
  address: Address,
): Promise<OperatorInfo | undefined> {
  const { members } = await contextOf(cache, attempt)
  return operatorsByAddress(members).get(address)
}

async function receiveAcks(cache: EpochCache, bytes: Uint8Array): Promise<PushResult> {
  const acks = parseAcks(bytes)
  const { attemptId, recipient, dealings } = acks
  const attempt = findAttempt(cache, attemptId)
  if (attempt === undefined) return 'later'
  const operator = await memberOf(cache, attempt, recipient)
  if (operator === undefined || !isAcksOf(cache.runtime.deps.domain, operator, acks))
    return 'refused'
  return applyMessage(cache, attemptId, bytes, { type: 'acks', recipient, dealings })
}

async function receiveComplaint(cache: EpochCache, bytes: Uint8Array): Promise<PushResult> {
  const { runtime } = cache
  const { domain } = runtime.deps
  const complaint = parseComplaint(bytes)
  const { dealing, hash } = accusedDealing(complaint)
  if (runtime.state().complaints.some((known) => known.dealing === hash)) return 'accepted'
  const attempt = findAttempt(cache, dealing.attemptId)
  const winner = [...runtime.view().pending.winners, ...runtime.state().log.winners].find(
    ({ output }) => output.dealings.some((used) => used.hash === hash),
  )
  const terms = attempt?.terms ?? winner?.output
  if (terms === undefined) return 'later'
  if (attempt !== undefined) {
    if (winner === undefined && isRedundant(attempt, dealing.dealer, hash)) return 'later'
    // Unless an output names it, the dealing in the complaint must be the dealer's own.
    const { context } = await contextOf(cache, attempt)
    const dealer = context.dealers.get(dealing.dealer)
    if (dealer === undefined || !isDealingOf(domain, dealer, dealing)) return 'refused'
  }
  const heldHash = attempt?.dealings.find((known) => known.hash === hash)?.hash
  const verdict = await cache.complaintVerifier.verify(terms, complaint, dealing, heldHash)
  // The sender retries. The complaint is verified once this node holds the dealing.
  if (verdict === 'ignored' && heldHash === undefined) return 'later'
  if (verdict !== 'valid') return 'refused'
  // Another complaint may have convicted the same dealer meanwhile.
  const now = findAttempt(cache, dealing.attemptId)
  if (now !== undefined && winner === undefined && isRedundant(now, dealing.dealer, hash))
    return 'later'
  const event = complaintEvent(terms, dealing, complaint, bytes)
  const blobs = [bytes, complaint.dealing].map((body): Write => ({ type: 'putBlob', bytes: body }))
  return apply(cache, event, ...blobs)
}

/** Each conviction stores its complaint. */
const MAX_CONVICTIONS_PER_DEALER = 4

/**
 * Whether a complaint concerns a further dealing of a dealer that is already convicted. This node
 * proposes none of its dealings anyway, and a colluding dealer and recipient could produce such
 * complaints without limit.
 */
function isRedundant({ dealings }: Attempt, dealer: Address, hash: Hash32): boolean {
  const convicted = dealings.filter(
    (known) => known.dealer === dealer && known.status === 'convicted',
  )
  const isHeld = dealings.some((known) => known.hash === hash)
  return convicted.length >= (isHeld ? MAX_CONVICTIONS_PER_DEALER : 1)
}

async function receiveCandidate(cache: EpochCache, bytes: Uint8Array): Promise<PushResult> {
  const candidate = parseCandidate(bytes)
  const { attemptId, proposer } = candidate
  const attempt = findAttempt(cache, attemptId)
  if (attempt === undefined) return 'later'
  const operator = await memberOf(cache, attempt, proposer)
  const { domain } = cache.runtime.deps
  if (operator === undefined || !isCandidateOf(domain, operator, candidate)) return 'refused'
  const output = parseOutput(candidate.output)
  if (attemptIdOf(domain, output) !== attemptId) return 'refused'
  const { output: encoded, signature } = candidate
  const event = candidateEvent(cache, { proposer, signature }, output, encoded)
  const write: Write = { type: 'putBlob', bytes: encoded }
  await apply(cache, { type: 'attempt', attemptId, event }, write)
  // The proposer may be over its quota now, and within it on a retry.
  return findAttempt(cache, attemptId)?.candidates.some(({ hash }) => hash === event.candidate.hash)
    ? markAccepted(cache, attemptId, bytes)
    : 'later'
}

async function receiveSignature(cache: EpochCache, bytes: Uint8Array): Promise<PushResult> {
  const message = parseSignature(bytes)
  const { attemptId, output, operator, signature } = message
  const attempt = findAttempt(cache, attemptId)
  if (attempt?.candidates.some((candidate) => candidate.hash === output) !== true) return 'later'
  const info = await memberOf(cache, attempt, operator)
  if (info === undefined || !isSignatureOf(cache.runtime.deps.domain, info, message))
    return 'refused'
  const event: AttemptEvent = { type: 'signature', hash: output, operator, signature }
  return applyMessage(cache, attemptId, bytes, event)
}
