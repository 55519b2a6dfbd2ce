/**
 * What every command group is declared with. Handlers import their modules on demand, so help and
 * usage errors are immediate.
 * @module
 */
import { type ExitCode, type Io, UsageError } from '../io.ts'

export type Context = {
  io: Io
  /** Records a handler's exit code, which commander would drop. */
  exit: (code: ExitCode) => void
}

/** Parser of an option that takes an integer in a range. */
export function between(
  flag: string,
  what: string,
  least: number,
  most: number,
): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (/^\d+$/.test(text) && value >= least && value <= most) return value
    throw new UsageError(`${flag}: expected ${what} from ${least} to ${most}`)
  }
}
