/** Reads and rewrites an app's eigenx.toml. @module */

import { parse, stringify } from 'smol-toml'
import { parseStoredEigenxToml } from '../helper/config/eigenx-toml.ts'
import { configInvalid } from '../sdk/errors.ts'
import { formatAppLabel, parseAppLabel } from './app-label.ts'
import { type Io, readIfThere, readInput, readTextInput, rewriteInput, UsageError } from './io.ts'
import { setTomlValue } from './toml-edit.ts'

const CONFIG = { field: 'eigenx.toml', maxBytes: 64 * 1024 }
const CARRIAGE_RETURN = 0x0d

/** The text of the pod's eigenx.toml. @throws UsageError */
export async function readEigenxToml(io: Io, path: string): Promise<string> {
  const text = await (path === '-' ? readTextInput : readIfThere)(io, path, CONFIG)
  if (text !== undefined) return text
  throw new UsageError(`there is no ${path}: docs/reference/eigenx-toml.md has one to fill in`)
}

/** The same settings in less of a podVM's user data. The app's label stays, because `publish` reads it. */
export function withoutComments(toml: string): string {
  const label = parseAppLabel(toml)
  return `${label.name || label.origin ? `${formatAppLabel(label)}\n` : ''}${stringify(parse(toml))}`
}

/** Keeps the file's line ends. @throws UsageError */
export async function rewriteEigenxToml(
  io: Io,
  path: string,
  [before, after]: readonly [string, string],
): Promise<void> {
  if (before === after) return
  const hasCrLf = (await readInput(io, path, CONFIG)).includes(CARRIAGE_RETURN)
  await rewriteInput(io, path, hasCrLf ? after.replaceAll('\n', '\r\n') : after)
  const { mnemonic } = parseStoredEigenxToml(after)
  if (mnemonic !== parseStoredEigenxToml(before).mnemonic)
    io.err(`${path} now has mnemonic = "${mnemonic}". Commit it, and run "release prepare".`)
}

/** @throws EigenxError CONFIG_INVALID if the edit would change anything else */
export function setKeyGenerations(text: string, generations: readonly number[]): string {
  const edited = setTomlValue(text, ['key_generations'], generations)
  if (edited !== undefined) return edited
  throw configInvalid('key_generations', 'eigenx.toml: key_generations cannot be edited in place', {
    hint: `Write key_generations = [${generations.join(', ')}] yourself, then run "secrets reseal".`,
  })
}
