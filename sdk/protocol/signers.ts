/**
 * What a certificate shows when the operator set of its own block cannot be read.
 * See docs/explanation/checkpoints.md, "Without an archive node".
 * @module
 */
import type { OperatorInfo, OperatorSet } from '../chain/types.ts'
import { isSignedBy } from './digest.ts'
import { outputStatement } from './messages.ts'
import { outputHash, parseCertifiedBody } from './output.ts'
import { attemptIdOf, operatorsByAddress } from './terms.ts'
import type { CertifiedOutput, Domain, LogEntry, Output } from './types.ts'

/** How many of these operators signed the output's certificate. */
export function countSigners(
  domain: Domain,
  { output, certificate }: Omit<CertifiedOutput, 'hash'>,
  operators: readonly OperatorInfo[],
): number {
  const known = operatorsByAddress(operators)
  const statement = outputStatement(domain, attemptIdOf(domain, output), outputHash(domain, output))
  return certificate.signatures.filter(({ operator, signature }) => {
    const info = known.get(operator)
    return info !== undefined && isSignedBy(info, statement, signature)
  }).length
}

/**
 * Whether no known key signed a well-formed entry. The newcomer rule puts members of the previous
 * output among the signers of every valid entry.
 * @param sets - Those of the previous output and of today.
 */
export function isForged(
  domain: Domain,
  entry: LogEntry,
  previous: Output,
  sets: readonly OperatorSet[],
): boolean {
  // A devnet has no newcomer rule, and may replace all members at once.
  if (previous.admission.newcomerSeconds === 0) return false
  const certified = parseCertifiedBody(entry.body)
  return sets.every(({ operators }) => countSigners(domain, certified, operators) === 0)
}
