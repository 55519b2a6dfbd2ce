/** The warning before operators are admitted. Pure. @module */
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import { ADMISSION } from '../../sdk/protocol/admission.ts'

const RULE = 'warning: a new member counts towards the threshold even if it never starts.'

/**
 * @param present - The number of operators that stay.
 * @returns `undefined` if nobody joins, or while the set only reaches its minimum size.
 */
export function warnOfNewSeats(present: number, joining: number): string | undefined {
  const seats = present + joining
  if (joining === 0 || seats <= ADMISSION.leastMembers) return undefined
  const needed = `With ${seats} members, pods need ${thresholdOf(seats)} shares`
  if (present < ADMISSION.leastMembers) return `${RULE} ${needed}.`
  const spare = present - thresholdOf(seats)
  const effect =
    spare > 0
      ? `at most ${spare} of the other ${present} may fail`
      : spare === 0
        ? `the failure tolerance is ZERO: all of the other ${present} are needed, also for a recovery from backups`
        : `the other ${present} have too few shares, so admit fewer at once`
  return `${RULE} ${needed}. Until a new member holds a share, ${effect}.`
}
