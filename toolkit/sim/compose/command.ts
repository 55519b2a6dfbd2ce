/** Reads and extends the command line of Docker Compose and podman-compose. Pure. @module */
import { basename } from 'node:path'

export type ComposeCommand = {
  /** Such as `docker compose`. */
  program: readonly string[]
  /** The values of `--file`. */
  files: readonly string[]
  /** The other options, then the subcommand and its arguments. */
  rest: readonly string[]
}

const ENGINES = ['docker', 'podman']
/** The other options before the subcommand take a value. */
const SWITCH =
  /^(?:-[hv]|--(?:all-resources|compatibility|dry-run|help|no-[a-z]+|verbose|version))$/
/** `--name=value` or `-nvalue` */
const WITH_VALUE = /^(?:(--[^=]+)=|(-[^-])=?)(.+)$/s

/** @returns `undefined` for any other program. */
export function parseComposeCommand(words: readonly string[]): ComposeCommand | undefined {
  const name = basename(words[0] ?? '')
  const isPlugin = ENGINES.includes(name) && words[1] === 'compose'
  const isStandalone = ENGINES.some((engine) => name === `${engine}-compose`)
  if (!isPlugin && !isStandalone) return undefined
  const program = words.slice(0, isPlugin ? 2 : 1)

  // After the subcommand, `-f` has other meanings, as in `logs -f`.
  const pending = words.slice(program.length)
  const files: string[] = []
  const options: string[] = []
  while (pending[0]?.startsWith('-')) {
    const [word] = pending
    const [, longName, shortName, attached] = WITH_VALUE.exec(word) ?? []
    const option = pending.splice(0, attached !== undefined || SWITCH.test(word) ? 1 : 2)
    const isFile = ['-f', '--file'].includes(longName ?? shortName ?? word)
    if (isFile) files.push(attached ?? option[1] ?? '')
    else options.push(...option)
  }
  return { program, files, rest: [...options, ...pending] }
}

export const formatComposeCommand = ({ program, files, rest }: ComposeCommand): string[] => [
  ...program,
  ...files.flatMap((file) => ['--file', file]),
  ...rest,
]
