/** What git needs to merge the secrets files, and what a merge leaves in them. @module */
import { join } from 'node:path'
import { configInvalid } from '../../sdk/errors.ts'
import { decodeText } from '../../sdk/node/text.ts'
import { type Io, readIfThere, writeOutput } from '../io.ts'

const ATTRIBUTES = { field: '.gitattributes', maxBytes: 1024 * 1024 }
/** Each line costs far more memory than its bytes. */
const MAX_LINES = 262_144
const MARKER = /^(?:<{7}|={7}|>{7})/

/** As `decodeText`, which refuses conflict markers. */
export function decodeUnmerged(bytes: Uint8Array, name: string): string {
  if (hasTooManyLines(bytes))
    throw configInvalid(name, `${name} has over ${MAX_LINES} lines`, {
      hint: 'Restore the file from version control.',
    })
  const text = Buffer.from(bytes).toString()
  return /^<{7} /m.test(text) ? text : decodeText(bytes, name)
}

/** Counts LF and CR in the bytes, before any string exists. */
function hasTooManyLines(bytes: Uint8Array): boolean {
  return [0x0a, 0x0d].some((end) => {
    let count = 0
    for (let at = bytes.indexOf(end); at >= 0 && count <= MAX_LINES; count++)
      at = bytes.indexOf(end, at + 1)
    return count > MAX_LINES
  })
}

export const isMarker = (line: string): boolean => MARKER.test(line)

/** A version is one line, so a merge leaves one for each branch, with or without markers. */
export function versionsIn(text: string): string[] {
  // The conflict styles diff3 and zdiff3 add the common ancestor.
  let isAncestor = false
  const lines = text.split('\n').filter((line) => {
    isAncestor = line.startsWith('|||||||') || (isAncestor && !line.startsWith('======='))
    return !isAncestor
  })
  return [...new Set(lines.map((line) => line.trim()))].filter((line) => line && !isMarker(line))
}

/** The driver `union` is built into git, and keeps the lines of both branches. */
export async function ensureUnionMerge(
  io: Io,
  folder: string,
  names: readonly string[],
): Promise<void> {
  const path = join(folder, '.gitattributes')
  const text = (await readIfThere(io, path, ATTRIBUTES)) ?? ''
  const words = text.split(/\s+/)
  const lines = names.filter((name) => !words.includes(name)).map((name) => `${name} merge=union\n`)
  if (lines.length > 0) await writeOutput(io, path, text.replace(/[^\n]$/, '$&\n') + lines.join(''))
}
