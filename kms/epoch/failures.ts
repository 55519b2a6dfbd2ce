/**
 * Failures that repeat. A single failure of an effect is normal, and so is any number of network
 * failures, which the status reports elsewhere. Anything else that keeps failing needs an operator's
 * attention: it is logged as a warning once, and listed in the status until it ends.
 * @module
 */
import { isEigenxError } from '../../sdk/errors.ts'
import type { Clock, EpochReport } from './ports.ts'

export type RepeatedFailure = {
  /** The effect that fails, or `accept` for proposals that this operator refuses. */
  what: string
  /** An error code, or the name of a refusal. */
  code: string
  count: number
  /** Unix seconds. */
  since: number
}

export type Failures = {
  note(what: string, code: string): void
  /** Notes an effect's error, unless a peer or the chain could not be reached. */
  noteError(what: string, error: unknown): void
  /** The effect has succeeded. */
  clear(what: string): void
  list(): readonly RepeatedFailure[]
}

const REPEATS = 5
/** A failure that has not recurred for this long has ended: its effect is no longer due. */
const EXPIRY_MS = 600_000
const NETWORK_CODES: readonly string[] = [
  'AGENT_UNREACHABLE',
  'TIMEOUT',
  'BODY_UNAVAILABLE',
  'QUORUM_NOT_REACHED',
  'CHAIN_UNAVAILABLE',
]

export function createFailures(deps: {
  clock: Clock
  report(report: EpochReport): void
}): Failures {
  const known = new Map<string, RepeatedFailure & { lastAt: number }>()
  const current = () => {
    for (const [name, { lastAt }] of known)
      if (Math.abs(deps.clock() - lastAt) >= EXPIRY_MS) known.delete(name)
    return known
  }
  const note = (what: string, code: string): void => {
    const lastAt = deps.clock()
    const name = `${what}/${code}`
    const before = current().get(name) ?? { count: 0, since: Math.floor(lastAt / 1000) }
    const count = before.count + 1
    known.set(name, { what, code, count, since: before.since, lastAt })
    if (count === REPEATS)
      deps.report({ level: 'warn', event: 'a step fails repeatedly', detail: { what, code } })
  }
  return {
    note,
    noteError: (what, error) => {
      const code = isEigenxError(error) ? error.code : 'INTERNAL'
      deps.report({
        level: 'debug',
        event: 'temporary failure, will retry',
        detail: { what, code },
      })
      if (!NETWORK_CODES.includes(code)) note(what, code)
    },
    clear: (what) => {
      for (const [name, failure] of known) if (failure.what === what) known.delete(name)
    },
    list: () =>
      [...current().values()]
        .filter(({ count }) => count >= REPEATS)
        .map(({ what, code, count, since }) => ({ what, code, count, since })),
  }
}
