/** What a git merge leaves in the files that `release prepare` generates. @module */
import { isDeepStrictEqual } from 'node:util'
import { tryJson } from '../../../sdk/bytes.ts'
import type { ReadLimit } from '../../../sdk/node/files.ts'
import { shellWord } from '../../../sdk/node/shell.ts'
import { decodeText } from '../../../sdk/node/text.ts'
import { type Io, readIfThere, UsageError } from '../../io.ts'

const hasConflict = (text: string): boolean => /^<{7} /m.test(text) && /^>{7} /m.test(text)

/** For a command that only reads the folder. @throws UsageError */
export function refuseConflict(bytes: Uint8Array, path: string): Uint8Array {
  if (!hasConflict(Buffer.from(bytes).toString())) return bytes
  throw new UsageError(
    `${path} has a merge conflict: run "release prepare" or "deploy" to generate the file again`,
  )
}

export const decodeGenerated = (bytes: Uint8Array, path: string): string =>
  decodeText(refuseConflict(bytes, path), path)

/** The file as each branch would have it. The styles diff3 and zdiff3 add the ancestor's lines. */
function sidesOf(text: string): [string, string] {
  const sides: [string, string] = ['', '']
  let marker = '>'
  for (const line of text.split(/(?<=\n)/)) {
    const found = /^(?:<{7} |\|{7} |={7}\r?\n|>{7} )/.test(line) ? line.charAt(0) : undefined
    marker = found ?? marker
    if (!found && '<>'.includes(marker)) sides[0] += line
    if (!found && '=>'.includes(marker)) sides[1] += line
  }
  return sides
}

/** What only a generated file holds, and what to do if a conflict's sides differ in that. */
type State = { of: (text: string) => unknown; advice: string }

/**
 * For a command that replaces the file.
 * @returns An `Io` that reads one side of the file's conflict.
 * @throws UsageError if the other side has other state
 */
export async function skipConflict(
  io: Io,
  path: string,
  limit: ReadLimit,
  state?: State,
): Promise<Io> {
  const text = await readIfThere(io, path, limit, (bytes) => Buffer.from(bytes).toString())
  if (text === undefined || !hasConflict(text)) return io
  const [ours, theirs] = sidesOf(text)
  const isJson = tryJson(ours) !== undefined && tryJson(theirs) !== undefined
  if (state && !(isJson && isDeepStrictEqual(state.of(ours), state.of(theirs))))
    throw new UsageError(
      `${path} has a merge conflict. ${state.advice} "git checkout @{upstream} -- ${shellWord(path)}" takes the side that you pulled. Then run this command again.`,
    )
  return {
    ...io,
    readFile: async (name, most) => (name === path ? Buffer.from(ours) : io.readFile(name, most)),
  }
}
