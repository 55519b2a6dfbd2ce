/** The process of one part, which sends its rows to `main.ts`. @module */
import { startMcl } from '../sdk/crypto/mcl.ts'
import { PARTS } from './parts.ts'

// Operators, helpers and the CLI compute with it.
await startMcl()

const part = process.argv[2] ?? ''
const rows = (await PARTS[part]?.()) ?? []
const measured = rows.map((row) => ({ part, node: process.versions.node, ...row }))

// Idle connections could keep the process alive.
process.send?.(measured, () => process.exit())
