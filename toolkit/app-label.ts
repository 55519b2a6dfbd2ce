/**
 * The line `# eigenx-tee: name=staging origin=…` that `init` writes into eigenx.toml. It is a comment
 * because the file goes into the initdata, where helpers refuse unknown keys. Pure.
 * @module
 */
import { UsageError } from './io.ts'

export type AppLabel = {
  /** The app's id follows from its creator and this name. */
  name?: string | undefined
  /** Random. It distinguishes two configurations that were given the same free id. */
  origin?: string | undefined
}

const LINE = /^[ \t]*# eigenx-tee:(.*)$/m
const NAME = /^[a-z0-9](?:[a-z0-9._-]{0,62})$/

/** @throws UsageError */
export function checkAppName(name: string): string {
  if (NAME.test(name)) return name
  throw new UsageError(
    '--name: expected up to 63 lower-case letters, digits, ".", "_" or "-", starting with a letter or digit',
  )
}

export function parseAppLabel(toml: string): AppLabel {
  const line = LINE.exec(toml)?.[1] ?? ''
  return {
    name: /\bname=(\S{1,63})/.exec(line)?.[1],
    origin: /\borigin=(\w{1,32})/.exec(line)?.[1],
  }
}

export const formatAppLabel = ({ name, origin }: AppLabel): string =>
  ['# eigenx-tee:', name && `name=${name}`, origin && `origin=${origin}`].filter(Boolean).join(' ')
