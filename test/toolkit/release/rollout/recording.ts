/** What kubectl printed in the test cluster, for each of `SITUATIONS`. @module */
import { readFileSync, writeFileSync } from 'node:fs'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'

const FILE = new URL('../../../fixtures/rollouts/states.json.br', import.meta.url)

/** kubectl's output for each command line, at a time in Unix milliseconds. */
export type State = { at: number; responses: Record<string, string> }
export type Recording = Record<string, State[]>

export const readRecording = (): Recording =>
  JSON.parse(String(brotliDecompressSync(readFileSync(FILE))))

export const writeRecording = (recording: Recording): void =>
  writeFileSync(FILE, brotliCompressSync(JSON.stringify(recording)))
