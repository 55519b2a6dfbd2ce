/**
 * An operator's effects as a recipient: it verifies dealings, complains, proposes, verifies and
 * signs candidates, posts certificates, and derives its share of winners. None of this depends on
 * whether its own dealing succeeded.
 * @module
 */
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { groupOf } from '../../../sdk/crypto/group.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { sortByAddress } from '../../../sdk/protocol/codec.ts'
import { blobHash } from '../../../sdk/protocol/dealing.ts'
import { continuesKey, type Winner } from '../../../sdk/protocol/log.ts'
import { outputStatement } from '../../../sdk/protocol/messages.ts'
import {
  encodeCertifiedBody,
  encodeOutput,
  outputHash,
  parseOutput,
} from '../../../sdk/protocol/output.ts'
import { isGenesis } from '../../../sdk/protocol/terms.ts'
import type { DealingRef, Output } from '../../../sdk/protocol/types.ts'
import type { SecretName, Write } from '../../store/store.ts'
import {
  type AttemptContext,
  computePublicShares,
  type OpenedDealing,
  tryPublicShares,
} from '../arithmetic/check-dealings.ts'
import { consistentDealings, randomSubset } from '../import/share.ts'
import {
  AttemptEnded,
  applyToAttempt,
  atEveryUrl,
  certifiedContext,
  contextOf,
  type EpochCache,
  storedBlob,
  withCurrentUrls,
} from '../memory/cache.ts'
import type { Runtime } from '../memory/commit.ts'
import type { AttemptEvent } from '../rules/attempt.ts'
import type { NodeEvent } from '../rules/epoch.ts'
import { type Attempt, acceptsWindows, type CandidateRecord, windowsAt } from '../rules/state.ts'
import {
  complainAgainst,
  deriveShare,
  openedIfAllValid,
  verifyDealingBlobs,
} from './derive-share.ts'
import { hasConsent } from './permit.ts'

export async function verifyReceivedDealings(
  cache: EpochCache,
  attempt: Attempt,
  hashes: readonly Hash32[],
): Promise<boolean> {
  const { attemptId } = attempt
  const { context } = await contextOf(cache, attempt)
  const blobs = await Promise.all(hashes.map((hash) => storedBlob(cache, hash)))
  const verdicts = await verifyDealingBlobs(cache, context, hashes, blobs)
  await cache.runtime.apply(
    hashes.map((hash, i): NodeEvent => {
      const status = verdicts[i]?.verdict ?? 'bad'
      return { type: 'attempt', attemptId, event: { type: 'checked', hash, status } }
    }),
  )
  return true
}

export async function complain(
  cache: EpochCache,
  attempt: Attempt,
  hash: Hash32,
): Promise<boolean> {
  const { context } = await contextOf(cache, attempt)
  return complainAgainst(cache, context, hash)
}

export async function proposeCandidate(
  cache: EpochCache,
  attempt: Attempt,
  dealings: readonly DealingRef[],
): Promise<boolean> {
  const { runtime } = cache
  const { deps, self } = runtime
  const { context } = await contextOf(cache, attempt)
  // The epoch that a recovery reshares from may have had a higher threshold.
  if (dealings.length < (context.recoverFrom?.threshold ?? 0)) return false
  const hashes = dealings.map(({ hash }) => hash)
  const blobs = await Promise.all(hashes.map((hash) => storedBlob(cache, hash)))
  const opened = openedIfAllValid(await verifyDealingBlobs(cache, context, hashes, blobs))
  if (opened === undefined) throw new AttemptEnded('a dealing is no longer good')
  const selected = await selectDealings(deps, attempt, context, opened)
  const needed = Math.max(attempt.needed, context.recoverFrom?.threshold ?? 0)
  const { used, table } = await withoutZeroShare(deps, attempt, selected, needed)
  const now = deps.clock()
  const output: Output = {
    ...attempt.terms,
    dealings: dealings.filter(({ dealer }) => used.some((dealing) => dealing.dealer === dealer)),
    ...table,
    ...windowsAt(self.options, now, now - (runtime.state().opened?.at ?? now)),
  }
  const bytes = encodeOutput(output)
  const event = candidateEvent(
    cache,
    { proposer: self.operator, signature: undefined },
    output,
    bytes,
  )
  cache.ownCandidate = event.candidate.hash
  return applyToAttempt(cache, attempt, event, { type: 'putBlob', bytes })
}

/** The dealings to use: all, or in an import only those consistent with the imported key. */
async function selectDealings(
  deps: Parameters<typeof consistentDealings>[0],
  attempt: Attempt,
  { previous, terms }: AttemptContext,
  opened: readonly OpenedDealing[],
): Promise<readonly OpenedDealing[]> {
  if (previous !== undefined || isGenesis(terms)) return opened
  const selection = await consistentDealings(deps, opened, attempt.needed, terms.prev)
  if (selection !== undefined) return selection
  throw new EigenxError(
    'KEY_MISMATCH',
    'The imported shares are not shares of the master public key that came with them.',
    {},
    {
      hint: 'At least a threshold of operators must import shares of one version.',
      stage: 'protocol',
    },
  )
}

/**
 * The last dealer can choose its polynomial so that its own new share is zero, or that of a member
 * that colludes with it or is offline. That holds for one set of dealings only, so another is used.
 * @throws CANDIDATE_INVALID if the other set has a zero share too. A retry picks a new one.
 */
async function withoutZeroShare(
  deps: Runtime['deps'],
  { terms }: Attempt,
  opened: readonly OpenedDealing[],
  needed: number,
): Promise<{ used: readonly OpenedDealing[]; table: Pick<Output, 'publicShares' | 'mpk'> }> {
  let used = opened
  for (;;) {
    const table = await tryPublicShares(deps, terms, used)
    if (!('zero' in table)) return { used, table }
    const event = 'the dealings give a member a share of zero'
    deps.report({ level: 'warn', event, epoch: terms.epoch, detail: { member: table.zero } })
    const others = used.filter(({ dealer }) => dealer !== table.zero)
    if (others.length === used.length || others.length < needed) break
    used = others
  }
  const subset = randomSubset(opened, needed, deps.rng)
  used = opened.filter((dealing) => subset.includes(dealing))
  return { used, table: await computePublicShares(deps, terms, used) }
}

export function candidateEvent(
  cache: EpochCache,
  by: Pick<CandidateRecord, 'proposer' | 'signature'>,
  output: Output,
  bytes: Uint8Array,
): Extract<AttemptEvent, { type: 'candidate' }> {
  const candidate = {
    hash: outputHash(cache.runtime.deps.domain, output),
    blob: blobHash(bytes),
    ...by,
    dealings: output.dealings,
    postBy: output.postBy,
  }
  return { type: 'candidate', candidate }
}

function candidateOf(attempt: Attempt, hash: Hash32): CandidateRecord {
  const candidate = attempt.candidates.find((known) => known.hash === hash)
  if (candidate === undefined) throw new AttemptEnded('the candidate is gone')
  return candidate
}

/**
 * Verifies a candidate and stores this node's share of it. Signing is a separate effect that
 * becomes due only from the stored state, so the share is always durable before the signature
 * exists.
 */
export async function checkCandidate(
  cache: EpochCache,
  attempt: Attempt,
  hash: Hash32,
): Promise<boolean> {
  const { runtime } = cache
  const { deps, self } = runtime
  // Chain time is unknown until the first poll after a restart, and a rejection is permanent.
  if (runtime.view().operators === undefined) return false
  const candidate = candidateOf(attempt, hash)
  const output = parseOutput(await storedBlob(cache, candidate.blob))
  const { context, members } = await contextOf(cache, attempt)
  const isAcceptable =
    acceptsWindows(self.options, output, deps.clock(), runtime.view().latestTime) &&
    continuesKey(runtime.state().log, output, context.previous) &&
    hasConsent(self.options, output)
  const share = isAcceptable
    ? await deriveShare(cache, context, output, withCurrentUrls(cache, members), true)
    : 'bad'
  const { attemptId } = attempt
  const event: AttemptEvent = { type: 'candidateChecked', hash, ok: share !== 'bad' }
  const checked: NodeEvent = { type: 'attempt', attemptId, event }
  if (share === 'bad') await runtime.apply([checked])
  else {
    const write = putShare(runtime, hash, output.epoch, share)
    await runtime.apply([checked, heldShare(hash, output.epoch)], [write])
    cache.shares.set(hash, share)
  }
  return true
}

function heldShare(output: Hash32, epoch: number): NodeEvent {
  return { type: 'share', share: { output, epoch, status: 'held' } }
}

function putShare({ deps }: Runtime, output: Hash32, epoch: number, share: bigint): Write {
  const name: SecretName = { kind: 'share', epoch, id: output }
  return { type: 'putSecret', name, value: groupOf(deps.domain).serializeScalar(share) }
}

export async function sign(cache: EpochCache, attempt: Attempt, hash: Hash32): Promise<boolean> {
  const { deps, self } = cache.runtime
  const statement = outputStatement(deps.domain, attempt.attemptId, hash)
  const signature = await deps.signer.sign(statement)
  const event = { type: 'signature' as const, hash, operator: self.operator, signature }
  return applyToAttempt(cache, attempt, event)
}

export async function post(cache: EpochCache, attempt: Attempt, hash: Hash32): Promise<void> {
  const candidate = candidateOf(attempt, hash)
  const output = parseOutput(await storedBlob(cache, candidate.blob))
  // A threshold is enough, and every signature costs calldata.
  const signatures = sortByAddress(candidate.signatures, (entry) => entry.operator)
  const certificate = { signatures: signatures.slice(0, output.threshold) }
  await cache.runtime.deps.log.post({
    epoch: output.epoch,
    prev: output.prev,
    outputHash: hash,
    body: encodeCertifiedBody({ output, certificate }),
  })
}

/**
 * Derives the share of a winner whose candidate this node never verified, because it was down,
 * partitioned or lost its disk.
 */
export async function adopt(cache: EpochCache, winner: Winner): Promise<boolean> {
  const { runtime } = cache
  const { output, hash } = winner
  const winners = [...runtime.state().log.winners, ...runtime.view().pending.winners]
  const predecessor = winners.find((known) => known.hash === output.prev)?.output
  const context = { ...certifiedContext(cache, output), predecessor }
  const peers = atEveryUrl(cache, predecessor, output)
  const share = await deriveShare(cache, context, output, peers, false)
  if (share !== 'bad') {
    const write = putShare(runtime, hash, output.epoch, share)
    const isFirst = runtime.state().shares.length === 0
    const verdict = await runtime.apply([heldShare(hash, output.epoch)], [write])
    if (verdict === 'valid') cache.shares.set(hash, share)
    if (verdict === 'valid' && isFirst) reportFounders(runtime, winner)
    return verdict === 'valid'
  }
  runtime.deps.report({
    level: 'error',
    event: 'cannot derive a share of a certified output',
    epoch: output.epoch,
  })
  const missing = { output: hash, epoch: output.epoch, status: 'missing' as const }
  return (await runtime.apply([{ type: 'share', share: missing }])) === 'valid'
}

/**
 * Logs who generated the key. A joining operator trusts them: any threshold of them could have kept
 * it.
 */
function reportFounders({ deps, self }: Runtime, { output, tenures }: Winner): void {
  const founders = [...tenures].filter(([, since]) => since === 0).map(([address]) => address)
  if (founders.includes(self.operator)) return
  const detail = { makers: founders.join(' ') }
  const event = 'this operator shares a key that others made: know them'
  deps.report({ level: 'warn', event, epoch: output.epoch, detail })
}
