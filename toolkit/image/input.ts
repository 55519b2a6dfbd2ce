/** Reads the files from which guest images are built and checked. @module */
import * as fs from 'node:fs'
import { decodeText } from '../../sdk/node/text.ts'
import { locateGuestBundle } from '../built/programs.ts'
import { invalidInput } from './extension/tree.ts'

const MAX_TEXT_BYTES = 1024 * 1024

export function readText(flag: string, path: string): string {
  return decodeText(readBytes(flag, path), path)
}

export function readBytes(flag: string, path: string, maxBytes = MAX_TEXT_BYTES): Buffer {
  try {
    const found = fs.statSync(path)
    if (found.isFile() && found.size <= maxBytes) return fs.readFileSync(path)
  } catch (error) {
    throw invalidInput(`cannot read ${flag} ${path}: ${Object(error).code}`)
  }
  throw invalidInput(`${flag} ${path} is not a file of at most ${maxBytes / 1024 ** 2} MiB`)
}

/** The helper as a single-file bundle. */
export async function readProgram(): Promise<Uint8Array> {
  return await fs.promises.readFile(await locateGuestBundle())
}
