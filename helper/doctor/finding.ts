/** What `helper doctor` finds. @module */

import type { DoctorFinding } from '../../sdk/client/types.ts'
import { EigenxError } from '../../sdk/errors.ts'

export type { DoctorFinding }
export type DoctorState = DoctorFinding['state']

/** @throws What is no refusal: a bug is not a finding. */
export function failureOf(subject: string, error: unknown): DoctorFinding {
  if (!(error instanceof EigenxError)) throw error
  return {
    subject,
    state: 'bad',
    text: `${error.code}: ${error.shortMessage}`,
    ...(error.hint === undefined ? {} : { hint: error.hint }),
  }
}

/** What `look` finds, or its refusal as a finding. */
export function examine(
  subject: string,
  look: () => Omit<DoctorFinding, 'subject'>,
): DoctorFinding {
  try {
    return { subject, ...look() }
  } catch (error) {
    return failureOf(subject, error)
  }
}
