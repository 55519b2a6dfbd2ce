/**
 * Shared by all command groups. Handlers import their modules lazily, so help and usage errors are
 * immediate.
 * @module
 */
import { type ExitCode, type Io, UsageError } from '../../io.ts'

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

/** Parser of a repeatable option. */
export const collect = (value: string, earlier: string[] | undefined): string[] => [
  ...(earlier ?? []),
  value,
]

const UNIT_SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 }

/** Parser of an upgrade delay, into seconds. */
export function delayArgument(flag: string): (text: string) => number {
  return (text) => {
    const [, count, unit = ''] = /^(\d+)([smhd])$/.exec(text === '0' ? '0s' : text) ?? []
    const seconds = Number(count) * (UNIT_SECONDS[unit] ?? Number.NaN)
    if (seconds <= 30 * 86_400) return seconds
    throw new UsageError(
      `${flag}: expected a whole number with s, m, h or d, such as 48h, up to 30d`,
    )
  }
}

export const VERBOSE_OPTION = [
  '--verbose',
  'at a terminal, print every detail, as for a pipe',
] as const
