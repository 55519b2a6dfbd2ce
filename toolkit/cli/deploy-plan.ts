/** Prints the plan of `deploy` together with its findings, so that neither repeats the other. @module */
import type { Finding } from '../../policy/types.ts'
import type { Approvals, Change } from '../chain/changes.ts'
import { isEnforced } from '../chain/confirmations.ts'
import type { Io } from '../io.ts'
import { describeBriefPlan } from '../release/publish/brief-plan.ts'
import { describePlan } from '../release/publish/outcome-text.ts'
import type { ReleaseSettings } from '../settings/settings.ts'
import { needsAttention } from '../terminal.ts'
import { adviseFindings } from './deploy-advice.ts'
import { isLimit, mergeIntoPlan, printFindings } from './finding-output.ts'
import type { StandingWarnings } from './standing-warnings.ts'

type Flags = Approvals & {
  json: boolean
  verbose?: boolean
  dryRun?: boolean
  disclose?: boolean | undefined
}

type PlanPrinter = {
  /** Holds the findings until the plan is known. */
  onFindings: (findings: readonly Finding[]) => void
  onPlan: (changes: readonly Change[]) => void
  /** Prints the findings of a command that has ended without a plan. */
  flush: () => void
}

/** @param standing - Absent unless the output is brief. A log has every warning in full. */
export function createPlanPrinter(
  io: Io,
  flags: Flags,
  { strict, disclose }: ReleaseSettings,
  standing: StandingWarnings | undefined,
): PlanPrinter {
  let held: readonly Finding[] = []
  const isDisclosed = disclose === true || flags.disclose === true
  // Earlier versions promised too much of a volume, and a log cannot tell who has read the correction.
  const isKnownLimit = (one: Finding): boolean =>
    isLimit(one) &&
    (one.code !== 'PERSISTENT_VOLUME' || isEnforced('known-volume-limit', { strict, optIns: [] }))
  const isKnown = (one: Finding): boolean => !flags.verbose && (standing?.has ?? isKnownLimit)(one)
  const print = (findings: readonly Finding[]): void => {
    held = []
    printFindings(
      io,
      adviseFindings(findings.filter((one) => !isKnown(one))),
      findings.filter(isKnown),
    )
  }
  return {
    onFindings(findings) {
      // The plan lists the open ports whenever they change.
      held = findings.filter(
        (one) => flags.verbose || (needsAttention(one) && one.code !== 'OPEN_PORTS'),
      )
    },
    onPlan(planned) {
      const { changes, findings } = mergeIntoPlan(held, planned)
      if (io.isBrief)
        io.err(describeBriefPlan(changes, flags, { isDisclosed, columns: io.columns }))
      else (flags.dryRun && !flags.json ? io.out : io.err)(describePlan(changes, flags))
      print(findings)
    },
    // Nothing was released, so no limit has begun to apply.
    flush: () => print(held.filter((one) => flags.verbose || !isLimit(one))),
  }
}
