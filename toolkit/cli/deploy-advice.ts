/** The findings and errors of `deploy`, with settings in place of the flags of `release prepare`. @module */
import type { Finding } from '../../policy/types.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { UsageError } from '../io.ts'
import { adviseSettings } from '../settings/advice.ts'

export const adviseFindings = (findings: readonly Finding[]): Finding[] =>
  findings.map((finding) => ({ ...finding, message: adviseSettings(finding.message) }))

export function rethrowWithSettings(error: unknown): never {
  if (error instanceof UsageError) error.message = adviseSettings(error.message)
  if (!isEigenxError(error)) throw error
  const { code, shortMessage, details, stage, hint, cause } = error
  const [message, advice] = [adviseSettings(shortMessage), hint && adviseSettings(hint)]
  if (message === shortMessage && advice === hint) throw error
  throw new EigenxError(code, message, details, { stage, cause, ...(advice && { hint: advice }) })
}
