/**
 * Verifies dealings through the cache, complains about invalid shares, and derives this node's
 * share of an output from its dealings.
 * @module
 */
import type { Address, Hash32, OperatorInfo } from '../../../sdk/chain/types.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { type Complaint, encodeComplaint, makeComplaint } from '../../../sdk/protocol/complaint.ts'
import { blobHash, type Dealing, isDealingOf } from '../../../sdk/protocol/dealing.ts'
import { outputHash } from '../../../sdk/protocol/output.ts'
import { randomRistrettoScalar } from '../../../sdk/protocol/ristretto.ts'
import type { DealingRef, Output, Terms } from '../../../sdk/protocol/types.ts'
import type { Write } from '../../store/store.ts'
import {
  type AttemptContext,
  checkDealings,
  checkOutput,
  type DealingVerdict,
  type OpenedDealing,
  ownShareOf,
} from '../arithmetic/check-dealings.ts'
import {
  applyToAttempt,
  type EpochCache,
  findAttempt,
  isOpened,
  storedBlob,
  tryParseDealing,
} from '../memory/cache.ts'
import { bodyUnavailable } from '../memory/commit.ts'
import { fetchBlobs } from '../memory/fetch-blobs.ts'
import type { NodeEvent } from '../rules/epoch.ts'

/**
 * One verdict per blob, in order. A verdict is cached only for the attempt that the dealing itself
 * names, so that presenting it in another attempt cannot poison the cache.
 */
export async function verifyDealingBlobs(
  cache: EpochCache,
  context: AttemptContext,
  hashes: readonly Hash32[],
  blobs: readonly Uint8Array[],
): Promise<readonly DealingVerdict[]> {
  const { attemptId } = context
  const isKnown = (hash: Hash32) => cache.verdicts.get(hash)?.attemptId === attemptId
  // A node that missed a recovery plan refused constant terms for which the certificate now vouches.
  if (context.certified)
    for (const hash of hashes)
      if (cache.verdicts.get(hash)?.verdict.verdict === 'bad') cache.verdicts.delete(hash)
  const own = hashes.flatMap((hash, i) => {
    const blob = blobs[i]
    const dealing = isKnown(hash) || blob === undefined ? undefined : tryParseDealing(blob)
    return dealing?.attemptId === attemptId ? [{ hash, dealing }] : []
  })
  const verdicts = await checkDealings(
    cache.runtime.deps,
    context,
    own.map(({ dealing }) => dealing),
  )
  own.forEach(({ hash }, i) => {
    const verdict = verdicts[i]
    if (verdict !== undefined) cache.verdicts.set(hash, { attemptId, verdict })
  })
  const foreign: DealingVerdict = { verdict: 'bad', reason: 'no dealing of this attempt' }
  return hashes.map(
    (hash) => (isKnown(hash) ? cache.verdicts.get(hash)?.verdict : undefined) ?? foreign,
  )
}

/** The opened dealings; `undefined` unless all are valid. */
export function openedIfAllValid(
  verdicts: readonly DealingVerdict[],
): readonly OpenedDealing[] | undefined {
  const opened = verdicts.filter(isOpened).map((verdict) => verdict.opened)
  return opened.length === verdicts.length ? opened : undefined
}

/** @returns Whether a complaint was stored. */
export async function complainAgainst(
  cache: EpochCache,
  context: AttemptContext,
  hash: Hash32,
): Promise<boolean> {
  const { deps, self } = cache.runtime
  const bytes = await storedBlob(cache, hash)
  const dealing = tryParseDealing(bytes)
  const secret = context.decryptionKey
  if (dealing === undefined || secret === undefined) return false
  const recipient = self.operator
  const nonce = randomRistrettoScalar(deps.rng)
  const complaint = makeComplaint({ recipient, secret, dealing, bytes }, nonce)
  if (complaint === undefined) return false
  const blob = encodeComplaint(complaint)
  deps.report({
    level: 'warn',
    event: 'a dealing has no valid share for this operator',
    epoch: context.terms.epoch,
    detail: { dealer: dealing.dealer },
  })
  const event = complaintEvent(context.terms, dealing, complaint, blob)
  return (await cache.runtime.apply([event], [{ type: 'putBlob', bytes: blob }])) === 'valid'
}

/** @param blob - The encoded complaint about the dealing. */
export function complaintEvent(
  { epoch }: Terms,
  { attemptId, dealer }: Dealing,
  { recipient, dealing }: Complaint,
  blob: Uint8Array,
): NodeEvent {
  const complaint = { epoch, dealing: blobHash(dealing), dealer, recipient, blob: blobHash(blob) }
  return { type: 'complaint', attemptId, complaint }
}

/**
 * Fetches and verifies an output's dealings, verifies the output, and returns this node's share.
 * @param inAttempt - Whether fetched dealings are recorded in the output's attempt, or only stored.
 * @returns `bad` if the output or one of its dealings is invalid. A complaint is stored if
 * possible.
 * @throws BODY_UNAVAILABLE
 */
export async function deriveShare(
  cache: EpochCache,
  context: AttemptContext,
  output: Output,
  peers: readonly OperatorInfo[],
  inAttempt: boolean,
): Promise<bigint | 'bad'> {
  const { runtime } = cache
  const named = output.dealings.map(({ hash }) => hash)
  const fetched = await fetchBlobs(cache, named, peers)
  const hashes: Hash32[] = []
  const blobs: Uint8Array[] = []
  for (const dealing of output.dealings) {
    const blob = fetched.get(dealing.hash)
    if (blob === undefined) continue
    const write: Write = { type: 'putBlob', bytes: blob }
    if (inAttempt) {
      if (!isRecorded(cache, context, dealing)) {
        if (!isSignedByDealer(context, dealing.dealer, blob)) return 'bad'
        await applyToAttempt(cache, context, { type: 'fetched', dealing }, write)
      }
    }
    // The log references these blobs, so they are retained as long as the winner.
    else await runtime.deps.store.commit([write])
    hashes.push(dealing.hash)
    blobs.push(blob)
  }
  // A withheld dealing must not delay the complaint about another.
  const verdicts = await verifyDealingBlobs(cache, context, hashes, blobs)
  const opened = openedIfAllValid(verdicts)
  if (opened === undefined) {
    for (const [i, verdict] of verdicts.entries())
      if (verdict.verdict === 'badShare') await complainAgainst(cache, context, hashes[i] as Hash32)
    return 'bad'
  }
  const withheld = named.find((hash) => !hashes.includes(hash))
  if (withheld !== undefined) throw bodyUnavailable(withheld)
  const isOwn = cache.ownCandidate === outputHash(context.domain, output)
  try {
    const share = isOwn
      ? ownShareOf(context, output, opened)
      : await checkOutput(runtime.deps, context, output, opened)
    return share ?? 'bad'
  } catch (error) {
    if (!isEigenxError(error, 'CANDIDATE_INVALID')) throw error
    const detail = { reason: error.details.reason }
    runtime.deps.report({ level: 'warn', event: 'output refused', epoch: output.epoch, detail })
    return 'bad'
  }
}

function isRecorded(
  cache: EpochCache,
  { attemptId }: AttemptContext,
  { dealer, hash }: DealingRef,
): boolean {
  const dealings = findAttempt(cache, attemptId)?.dealings ?? []
  return dealings.some((known) => known.hash === hash && known.dealer === dealer)
}

/**
 * A candidate can attribute any blob to a dealer. If that were recorded before the dealer's real
 * dealing arrived, it would block the real one. So only a dealing that the dealer signed for this
 * attempt is recorded.
 */
function isSignedByDealer(
  { domain, attemptId, dealers }: AttemptContext,
  dealer: Address,
  blob: Uint8Array,
): boolean {
  const operator = dealers.get(dealer)
  const dealing = tryParseDealing(blob)
  return (
    operator !== undefined &&
    dealing?.attemptId === attemptId &&
    isDealingOf(domain, operator, dealing)
  )
}
