/** The committed snapshots of the public surface, and what the code lacks of them. @module */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

export const ROOT: string = fileURLToPath(new URL('../../..', import.meta.url))

export type Part = 'exports' | 'interfaces'

export const snapshotPath = (part: Part): string => `${ROOT}test/fixtures/surface/${part}.txt`

export function readSnapshot(part: Part): ReadonlySet<string> {
  return new Set(readFileSync(snapshotPath(part), 'utf8').split('\n').filter(Boolean))
}

export function removedFrom(snapshot: ReadonlySet<string>, current: readonly string[]): string[] {
  const present = new Set(current)
  return [...snapshot].filter((line) => !present.has(line))
}
