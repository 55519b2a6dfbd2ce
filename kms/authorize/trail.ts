/**
 * The record of one decision: every named check in order, the policy's findings, the marks that a
 * grant must carry, and the step in progress. It is filled while the pipeline runs, so it is
 * complete for refusals too.
 * @module
 */

import type { Check } from '../../certs/evidence/types.ts'
import type { Finding, GRANT_MARKS } from '../../policy/types.ts'
import type { RsaPublicKey } from '../../sdk/wire/rsa-oaep.ts'
import type { GrantFacts, Step } from '../decision.ts'
import type { Reservation } from '../tokens/uses.ts'

/** Facts about a grant that its receiver and the audit log must see. */
export type Mark = (typeof GRANT_MARKS)[number]

export type DecisionTrail = GrantFacts & {
  step: Step
  checks: Check[]
  findings: Finding[]
  marks: Mark[]
  /** Whom the answer is encrypted to, once the method has asked for the RSA key. */
  recipient: RsaPublicKey | undefined
  /** One-time evidence that this decision holds; whoever ends the decision settles it. */
  use: Reservation | undefined
  /** Ends what the decision counts for in its app's share. */
  leave?: (() => void) | undefined
}

/** @param onStep - Told of every step as it begins. */
export function startTrail(onStep: (step: Step) => void = () => undefined): DecisionTrail {
  let current: Step = 'parse'
  return {
    get step() {
      return current
    },
    set step(next) {
      if (next !== current) onStep(next)
      current = next
    },
    checks: [],
    findings: [],
    marks: [],
    recipient: undefined,
    use: undefined,
  }
}

/** Notes a check of the operator's own; those of the evidence come from its verifier. */
export function note(
  trail: DecisionTrail,
  name: string,
  result: Check['result'],
  inputs: Readonly<Record<string, string>>,
  source: string,
): void {
  trail.checks.push({ name, result, inputs, source })
}
