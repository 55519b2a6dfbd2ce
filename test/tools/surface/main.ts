/**
 * A step of `npm run generate`: records additions to the public surface. It refuses to record a removal; where
 * a line changed without breaking any program, delete it from the snapshot by hand.
 * @module
 */
import { writeFileSync } from 'node:fs'
import { exportLines } from './exports.ts'
import { interfaceLines } from './interfaces.ts'
import { type Part, ROOT, readSnapshot, removedFrom, snapshotPath } from './snapshot.ts'

const known = readSnapshot('exports')
const removed = [
  ...removedFrom(
    known,
    exportLines(ROOT, (line) => known.has(line)),
  ),
  ...removedFrom(readSnapshot('interfaces'), interfaceLines()),
]
if (removed.length > 0) {
  process.stderr.write(`Removed from the public surface:\n${removed.join('\n')}\n`)
  process.exitCode = 1
} else {
  record(
    'exports',
    exportLines(ROOT, () => true),
  )
  record('interfaces', interfaceLines())
}

function record(part: Part, lines: readonly string[]): void {
  writeFileSync(snapshotPath(part), `${[...new Set(lines)].sort().join('\n')}\n`)
}
