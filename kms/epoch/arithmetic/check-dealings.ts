/**
 * Verifies dealings and candidates (Feldman VSS), for both the DKG and reshares.
 *
 * The two differ in the constant term (a fresh secret with a proof of knowledge / the dealer's
 * previous public share), in the weights (1 / Lagrange coefficients at 0 over the dealers used),
 * and in the number of dealings required (t / t_old).
 *
 * This node's shares are verified in a batch: with random 128-bit ρ_i, Σ ρ_i·s_i must match Σ
 * ρ_i·C_i. If the batch fails, they are verified one by one to identify the dealer. A candidate's
 * public shares are verified as one random linear combination against the combined commitment. That
 * has exactly `threshold` points, so the check also proves the degree.
 *
 * `pause()` cuts the work into slices of a few milliseconds, so that key requests are not delayed.
 * @module
 */
import { equalBytes, fromUintBE } from '../../../sdk/bytes.ts'
import type { Address, Hash32, OperatorInfo } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { type Group, groupOf, type Point } from '../../../sdk/crypto/group.ts'
import type { Rng } from '../../../sdk/crypto/scalars.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import {
  type Dealing,
  dealingContext,
  isDealingOf,
  openShare,
  verifyConstant,
} from '../../../sdk/protocol/dealing.ts'
import { dealerKeyOf, verifyEphemeral } from '../../../sdk/protocol/ephemeral.ts'
import { dealingsNeeded } from '../../../sdk/protocol/log.ts'
import { candidateInvalid } from '../../../sdk/protocol/output.ts'
import { diffieHellman } from '../../../sdk/protocol/ristretto.ts'
import { attemptIdOf, importRoot, isGenesis } from '../../../sdk/protocol/terms.ts'
import type { Domain, Output, Terms } from '../../../sdk/protocol/types.ts'
import type { ShareTable } from '../recovery/messages.ts'

/** What verification needs to know about an attempt. */
export type AttemptContext = {
  domain: Domain
  terms: Terms
  attemptId: Hash32
  /** The output that `terms.prev` names; absent in the first epoch. */
  previous: Output | undefined
  /** In place of `previous` when `certified`, if this node has it: the keys of leaving dealers. */
  predecessor?: Pick<Terms, 'members'> | undefined
  /** In a recovery, the earlier epoch whose shares are dealt instead of those of `previous`. */
  recoverFrom?: ShareTable | undefined
  /** Signing keys of the eligible dealers, by lower-case address. */
  dealers: ReadonlyMap<Address, OperatorInfo>
  self: Address
  /**
   * The private key for the encryption key that the terms name for `self`. Absent if this node is
   * not a recipient.
   */
  decryptionKey: bigint | undefined
  /**
   * Whether a certified output names the dealings. Its signers have then verified the dealers'
   * signatures, proofs and constant terms, which a late node cannot repeat without the previous output.
   * This node's own share is still verified.
   */
  certified: boolean
}

export type ComputeContext = {
  /** Identifies the key, and so the group in which to compute. */
  domain: Domain
  rng: Rng
  /** Yields to the event loop. */
  pause(): Promise<void>
}

/** A verified dealing. `share` is absent if this node is not a recipient. */
export type OpenedDealing = {
  dealer: Address
  points: readonly Point[]
  share: bigint | undefined
}

export type DealingVerdict =
  | { verdict: 'good'; opened: OpenedDealing }
  /** Publicly invalid: every member reaches this verdict. */
  | { verdict: 'bad'; reason: string }
  /** Only this recipient's share is invalid, so it must complain. */
  | { verdict: 'badShare' }

/** One verdict per dealing, in order. */
export async function checkDealings(
  work: ComputeContext,
  context: AttemptContext,
  dealings: readonly Dealing[],
): Promise<readonly DealingVerdict[]> {
  const verdicts: DealingVerdict[] = []
  for (const dealing of dealings) {
    verdicts.push(await openDealing(work, context, dealing))
    await work.pause()
  }
  const opened = verdicts.flatMap((verdict) =>
    verdict.verdict === 'good' && verdict.opened.share !== undefined ? [verdict.opened] : [],
  )
  if (await batchVerifyShares(work, context.self, opened)) return verdicts
  const individual: DealingVerdict[] = []
  for (const [i, verdict] of verdicts.entries()) {
    const wrong =
      verdict.verdict === 'good' && !(await batchVerifyShares(work, context.self, [verdict.opened]))
    individual.push(wrong ? invalidShare(context, dealings[i] as Dealing) : verdict)
  }
  return individual
}

/** Runs the public checks and decrypts this node's share. The caller verifies the share. */
async function openDealing(
  work: ComputeContext,
  context: AttemptContext,
  dealing: Dealing,
): Promise<DealingVerdict> {
  const { terms, attemptId, previous, self, decryptionKey, certified } = context
  const bad = (reason: string): DealingVerdict => ({ verdict: 'bad', reason })
  if (dealing.attemptId !== attemptId) return bad('another attempt')
  if (dealing.commitment.length !== terms.threshold) return bad('wrong degree')
  if (dealing.shares.length !== terms.members.length) return bad('wrong number of shares')
  if (!certified && !isFromDealer(context, dealing)) return bad('not signed by a dealer')
  if (!certified && !isProven(context, dealing)) return bad(UNPROVEN)
  const points = await parsePoints(work, dealing.commitment)
  if (points === undefined) return bad('a commitment is no valid point')
  if (
    !certified &&
    !verifyConstantTerm(work.domain, context.recoverFrom ?? previous, dealing, points)
  )
    return bad('wrong constant term')
  await work.pause()
  const index = terms.members.findIndex((member) => member.address === self)
  const sealed = dealing.shares[index]
  if (decryptionKey === undefined || sealed === undefined)
    return { verdict: 'good', opened: { dealer: dealing.dealer, points, share: undefined } }
  const shared = diffieHellman(decryptionKey, dealing.ephemeral)
  const route = { attemptId, dealer: dealing.dealer, recipient: self }
  const share =
    shared === undefined ? undefined : openShare(groupOf(work.domain), shared, route, sealed)
  return share === undefined
    ? invalidShare(context, dealing)
    : { verdict: 'good', opened: { dealer: dealing.dealer, points, share } }
}

const UNPROVEN = 'no proof of the ephemeral key'

function isProven({ terms, previous, predecessor }: AttemptContext, dealing: Dealing): boolean {
  return verifyEphemeral(dealing, dealerKeyOf(dealing.dealer, terms, previous ?? predecessor))
}

/**
 * A complaint reveals a Diffie-Hellman value, so it needs the proof even if a certificate names the
 * dealing: t signing keys are enough to forge one.
 */
function invalidShare(context: AttemptContext, dealing: Dealing): DealingVerdict {
  return isProven(context, dealing) ? { verdict: 'badShare' } : { verdict: 'bad', reason: UNPROVEN }
}

function isFromDealer({ domain, dealers }: AttemptContext, dealing: Dealing): boolean {
  const dealer = dealers.get(dealing.dealer)
  return dealer !== undefined && isDealingOf(domain, dealer, dealing)
}

async function parsePoints(
  work: Pick<ComputeContext, 'domain' | 'pause'>,
  encoded: readonly Uint8Array[],
): Promise<Point[] | undefined> {
  const { parsePoint } = groupOf(work.domain)
  const points: Point[] = []
  try {
    for (const bytes of encoded) {
      points.push(parsePoint(bytes))
      await work.pause()
    }
    return points
  } catch (error) {
    if (isEigenxError(error, 'POINT_INVALID')) return undefined
    throw error
  }
}

function verifyConstantTerm(
  domain: Domain,
  previous: ShareTable | undefined,
  dealing: Dealing,
  points: readonly Point[],
): boolean {
  const [constant] = points
  const [bytes] = dealing.commitment
  if (constant === undefined || bytes === undefined) return false
  if (previous === undefined)
    return verifyConstant(
      groupOf(domain),
      constant,
      dealingContext(dealing.attemptId, dealing.dealer),
      dealing.constantProof,
    )
  const index = previous.members.findIndex((member) => member.address === dealing.dealer)
  const expected = previous.publicShares[index]
  return expected !== undefined && dealing.constantProof.length === 0 && equalBytes(expected, bytes)
}

/** Feldman verification of one decrypted share. False if the commitment has an invalid point. */
export async function verifyShare(
  work: ComputeContext,
  recipient: Address,
  share: bigint,
  commitment: readonly Uint8Array[],
): Promise<boolean> {
  const points = await parsePoints(work, commitment)
  return points !== undefined && batchVerifyShares(work, recipient, [{ points, share }])
}

async function batchVerifyShares(
  work: ComputeContext,
  recipient: Address,
  opened: readonly Pick<OpenedDealing, 'points' | 'share'>[],
): Promise<boolean> {
  if (opened.length === 0) return true
  const weights = opened.length === 1 ? [1n] : opened.map(() => fromUintBE(work.rng(16)) + 1n)
  const group = groupOf(work.domain)
  const { Fn, equal, multiplyGenerator, operatorX } = group
  const shares = opened.map((dealing) => dealing.share ?? 0n)
  const share = weightedSum(group, weights, shares)
  if (!Fn.isValidNot0(share)) return false
  const x = operatorX(recipient)
  // The scalar of C_ik is ρ_i·x^k.
  const factors = opened.flatMap(({ points }, i) => {
    let factor = weights[i] ?? 0n
    return points.map(() => {
      const current = factor
      factor = Fn.mul(factor, x)
      return current
    })
  })
  const points = opened.flatMap((dealing) => dealing.points)
  return equal(multiplyGenerator(share), await chunkedMsm(work, points, factors))
}

function weightedSum({ Fn }: Group, weights: readonly bigint[], values: readonly bigint[]): bigint {
  return values.reduce((sum, value, i) => Fn.create(sum + value * (weights[i] ?? 0n)), 0n)
}

/** Σ weights[i]·C_i, coefficient by coefficient. */
async function combineCommitments(
  work: ComputeContext,
  weights: readonly bigint[],
  opened: readonly OpenedDealing[],
): Promise<readonly Point[]> {
  const { add } = groupOf(work.domain)
  const plain = weights.every((weight) => weight === 1n)
  const combined: Point[] = []
  const degree = opened[0]?.points.length ?? 0
  for (let k = 0; k < degree; k++) {
    const column = opened.map((dealing) => dealing.points[k] as Point)
    combined.push(
      plain ? column.reduce((a, b) => add(a, b)) : await chunkedMsm(work, column, weights),
    )
    await work.pause()
  }
  return combined
}

/** A larger multi-scalar multiplication would take longer than 20 ms. */
const MSM_CHUNK = 10

/** Σ scalars[i]·points[i], with a pause between chunks. */
export async function chunkedMsm(
  work: Pick<ComputeContext, 'domain' | 'pause'>,
  points: readonly Point[],
  scalars: readonly bigint[],
): Promise<Point> {
  const { add, msm } = groupOf(work.domain)
  let sum = msm(points.slice(0, MSM_CHUNK), scalars.slice(0, MSM_CHUNK))
  for (let from = MSM_CHUNK; from < points.length; from += MSM_CHUNK) {
    await work.pause()
    const to = from + MSM_CHUNK
    sum = add(sum, msm(points.slice(from, to), scalars.slice(from, to)))
  }
  return sum
}

/** The weight of each dealing in the new sharing. */
function weightsOf(
  group: Group,
  terms: Terms,
  opened: readonly OpenedDealing[],
): readonly bigint[] {
  if (isGenesis(terms)) return opened.map(() => 1n)
  return sharingOver(group).lagrangeAtZero(opened.map(({ dealer }) => group.operatorX(dealer)))
}

/** This node's share of the new key from the dealings of an output, in the output's order. */
export function combineShares(
  group: Group,
  terms: Terms,
  opened: readonly OpenedDealing[],
): bigint | undefined {
  const shares = opened.flatMap((dealing) => (dealing.share === undefined ? [] : [dealing.share]))
  if (shares.length !== opened.length) return undefined
  return weightedSum(group, weightsOf(group, terms, opened), shares)
}

/**
 * This node's share of an otherwise verified output.
 * @param opened - The output's verified dealings, in its order.
 * @returns `undefined` if this node is not a recipient.
 * @throws CANDIDATE_INVALID
 */
export function ownShareOf(
  { domain, terms, self }: AttemptContext,
  { publicShares }: Output,
  opened: readonly OpenedDealing[],
): bigint | undefined {
  const group = groupOf(domain)
  const share = combineShares(group, terms, opened)
  if (share === undefined) return undefined
  const mine = publicShares[terms.members.findIndex((member) => member.address === self)]
  if (mine === undefined || !equalBytes(group.publicShareOf(share), mine))
    throw candidateInvalid('the own share does not fit its public share')
  return share
}

/**
 * Computes the public shares and the MPK from verified dealings, sorted by dealer.
 * @returns Instead the first member whose share would be zero, which has no encoding.
 */
export async function tryPublicShares(
  work: ComputeContext,
  terms: Terms,
  opened: readonly OpenedDealing[],
): Promise<Pick<Output, 'publicShares' | 'mpk'> | { zero: Address }> {
  const group = groupOf(work.domain)
  const { evaluateCommitment } = sharingOver(group)
  const combined = await combineCommitments(work, weightsOf(group, terms, opened), opened)
  const publicShares: Uint8Array[] = []
  for (const { address } of terms.members) {
    const point = evaluateCommitment(combined, group.operatorX(address))
    if (group.isInfinity(point)) return { zero: address }
    publicShares.push(group.serializePoint(point))
    await work.pause()
  }
  return { publicShares, mpk: group.serializePoint(combined[0] as Point) }
}

/** As {@link tryPublicShares}. @throws CANDIDATE_INVALID if a share would be zero. */
export async function computePublicShares(
  work: ComputeContext,
  terms: Terms,
  opened: readonly OpenedDealing[],
): Promise<Pick<Output, 'publicShares' | 'mpk'>> {
  const table = await tryPublicShares(work, terms, opened)
  if ('zero' in table) throw candidateInvalid(`the share of ${table.zero} is zero`)
  return table
}

/**
 * Verifies that an output follows from its dealings, and derives this node's share.
 * @param opened - The output's verified dealings, in its order.
 * @returns The share; `undefined` if this node is not a recipient.
 * @throws CANDIDATE_INVALID
 */
export async function checkOutput(
  work: ComputeContext,
  context: AttemptContext,
  output: Output,
  opened: readonly OpenedDealing[],
): Promise<bigint | undefined> {
  const { terms, previous } = context
  if (attemptIdOf(context.domain, output) !== context.attemptId)
    throw candidateInvalid('another attempt')
  if (
    (!context.certified && output.dealings.length < dealingsNeeded(terms, previous)) ||
    opened.length !== output.dealings.length ||
    !output.dealings.every(({ dealer }, i) => opened[i]?.dealer === dealer)
  )
    throw candidateInvalid('the dealings are not those of the attempt')
  // With the public share check below, this covers what `verifyOutput` checks without dealings.
  if (output.threshold !== thresholdOf(output.members.length))
    throw candidateInvalid('wrong threshold')
  const group = groupOf(work.domain)
  const combined = await combineCommitments(work, weightsOf(group, terms, opened), opened)
  const mpk = group.serializePoint(combined[0] as Point)
  if (!equalBytes(mpk, output.mpk) || (previous && !equalBytes(previous.mpk, mpk)))
    throw candidateInvalid('another master public key')
  const isImport = !context.certified && previous === undefined && !isGenesis(terms)
  if (isImport && importRoot(mpk) !== terms.prev)
    throw candidateInvalid('the imported shares do not belong to the master public key')
  if (!(await verifyPublicShares(work, output, combined)))
    throw candidateInvalid('a public share does not follow from the dealings')
  await work.pause()
  return ownShareOf(context, output, opened)
}

/** Σ ρ_j·PK_j = Σ_k (Σ_j ρ_j·x_j^k)·C_k for random ρ. */
async function verifyPublicShares(
  work: ComputeContext,
  output: Output,
  combined: readonly Point[],
): Promise<boolean> {
  const { Fn, equal, operatorX } = groupOf(work.domain)
  const points = await parsePoints(work, output.publicShares)
  const xs = output.members.map((member) => operatorX(member.address))
  if (points?.length !== xs.length) return false
  const rhos = output.members.map(() => fromUintBE(work.rng(16)) + 1n)
  let powers = rhos
  const exponents = combined.map(() => {
    const sum = powers.reduce((a, b) => Fn.add(a, b), Fn.ZERO)
    powers = powers.map((power, j) => Fn.mul(power, xs[j] ?? 0n))
    return sum
  })
  const table = await chunkedMsm(work, points, rhos)
  await work.pause()
  return equal(table, await chunkedMsm(work, combined, exponents))
}
