/** Logs the manager's failures, without a line for every read that meets them. @module */
import { isEigenxError } from '../../sdk/errors.ts'

const REPEAT_AFTER_MS = 60_000

/** @param subject - What failed. Each subject is logged at most once a minute. */
export type FailureLog = (subject: string, error: unknown) => void

/** @param now - Milliseconds. */
export function createFailureLog(log: (text: string) => void, now: () => number): FailureLog {
  const quietUntilMs = new Map<string, number>()

  return (subject, error) => {
    if (now() < (quietUntilMs.get(subject) ?? 0)) return
    quietUntilMs.set(subject, now() + REPEAT_AFTER_MS)

    // A library's message may quote its input, or a URL with an API key.
    const reason = isEigenxError(error)
      ? `${error.code}: ${error.shortMessage}`
      : 'unexpected failure'
    log(`${subject} failed: ${reason}`)
  }
}
