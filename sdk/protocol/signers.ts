/**
 * What a certificate shows when the operator set of its own block cannot be read.
 * See docs/explanation/checkpoints.md, "Entries that name a pruned block".
 * @module
 */
import type { Address, OperatorInfo, OperatorSet } from '../chain/types.ts'
import { thresholdOf } from '../crypto/bls.ts'
import { DEVNET_CHAIN_ID } from './admission.ts'
import { isSignedBy } from './digest.ts'
import { isActiveLeaveOf } from './leave.ts'
import type { Winner } from './log.ts'
import { outputStatement } from './messages.ts'
import { outputHash } from './output.ts'
import { establishedMembers } from './removals.ts'
import { attemptIdOf, operatorsByAddress } from './terms.ts'
import type { CertifiedOutput, Domain, Output } from './types.ts'

type Certified = Omit<CertifiedOutput, 'hash'>

/** Those of these operators that signed the output's certificate. */
function signersAmong(
  domain: Domain,
  { output, certificate }: Certified,
  operators: readonly OperatorInfo[],
): Address[] {
  const known = operatorsByAddress(operators)
  const statement = outputStatement(domain, attemptIdOf(domain, output), outputHash(domain, output))
  return certificate.signatures.flatMap(({ operator, signature }) => {
    const info = known.get(operator)
    return info !== undefined && isSignedBy(info, statement, signature) ? operator : []
  })
}

/** How many of these operators signed the output's certificate. */
export function countSigners(
  domain: Domain,
  certified: Certified,
  operators: readonly OperatorInfo[],
): number {
  return signersAmong(domain, certified, operators).length
}

/** Whether more of these operators signed the output than may be Byzantine. */
export function hasHonestSigner(
  domain: Domain,
  certified: Certified,
  operators: readonly OperatorInfo[],
): boolean {
  const faulty = operators.length - thresholdOf(operators.length)
  return countSigners(domain, certified, operators) > faulty
}

/** Of t signers at most n − t are newcomers. With four members or more, that leaves at least two. */
function leastSigners({ chainId }: Domain, { threshold, members }: Output): number {
  return Math.max(2 * threshold - members.length, chainId === DEVNET_CHAIN_ID ? 1 : 2)
}

/** Whether the signers of an output are still registered, as those of a recent one are. */
export function hasRegisteredSigners(
  domain: Domain,
  certified: Certified,
  { operators }: OperatorSet,
): boolean {
  return countSigners(domain, certified, operators) >= leastSigners(domain, certified.output)
}

/**
 * Whether too few members of the previous output signed its successor for that to be valid.
 * @param before - The operator set of the previous output.
 */
export function isForged(
  domain: Domain,
  certified: Certified,
  previous: Pick<Winner, 'output' | 'tenures'>,
  { before, operatorSet }: Record<'before' | 'operatorSet', OperatorSet>,
): boolean {
  // A devnet has no newcomer rule, and may replace all members at once.
  if (previous.output.admission.newcomerSeconds === 0) return false
  const { output } = certified
  const signers = new Set(
    [before, operatorSet]
      .flatMap(({ operators }) => signersAmong(domain, certified, operators))
      .filter((signer) => previous.tenures.has(signer)),
  )
  if (signers.size > previous.output.members.length - previous.output.threshold) return false
  // So few can certify an output only if the committee has become smaller.
  const members = output.members.map(({ address }) => address)
  const joining = members.filter((member) => !previous.tenures.has(member)).length
  if (signers.size < Math.max(output.threshold - joining, leastSigners(domain, output))) return true
  const established = establishedMembers(previous, output.configBlock.timestamp)
  const hasLeft = (operator: OperatorInfo): boolean =>
    output.leaves.some((leave) =>
      isActiveLeaveOf(domain, operator, leave, output.configBlock.timestamp),
    )
  return operatorSet.operators.some(
    (one) => established.includes(one.address) && !members.includes(one.address) && !hasLeft(one),
  )
}
