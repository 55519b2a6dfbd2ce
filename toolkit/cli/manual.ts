/** Tells users where the manual is, because messages name its pages as `docs/…`. @module */
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/** Relative to this source file, and to its bundle in `dist/helper/cli`. */
const INDEXES: readonly string[] = ['../../docs/README.md', '../../../docs/README.md']

/** @returns Lines for `--help`. A container image has the program without the manual. */
export function describeManual(): string[] {
  const index = INDEXES.map((path) => fileURLToPath(new URL(path, import.meta.url))).find(
    existsSync,
  )
  return [
    'Paths such as docs/how-to/… are pages of the manual, which begins at:',
    `  ${index ?? 'docs/README.md in the npm package eigenx-tee'}`,
  ]
}
