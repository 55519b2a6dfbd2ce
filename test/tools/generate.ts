/**
 * `npm run generate` writes every generated file. `npm run generate -- reference` runs only the named steps.
 * Each step has its own process, because a later step imports what an earlier step has written.
 * @module
 */
import { spawnSync } from 'node:child_process'

/** The arguments of tsx. */
const STEPS: Readonly<Record<string, readonly string[]>> = {
  rules: ['test/tools/rule-sets/build.ts'],
  contracts: ['kms/contracts/compile.ts'],
  chart: ['test/tools/render-chart.ts'],
  surface: ['test/tools/surface/main.ts'],
  contents: ['scripts/write-contents.ts'],
  podvm: [
    'node_modules/vitest/vitest.mjs',
    ...['run', '-c', 'test/vitest.config.ts', 'test/toolkit/image/podvm-files.test.ts', '--update'],
  ],
  reference: ['test/tools/reference/main.ts'],
}

const wanted = process.argv.slice(2)
const unknown = wanted.filter((name) => !Object.hasOwn(STEPS, name))
if (unknown.length > 0) {
  process.stderr.write(
    `No such step: ${unknown.join(', ')}. The steps are ${Object.keys(STEPS).join(', ')}.\n`,
  )
  process.exit(2)
}

const failed: string[] = []
for (const [name, args] of Object.entries(STEPS)) {
  if (wanted.length > 0 && !wanted.includes(name)) continue
  process.stderr.write(`generating ${name}\n`)
  const { status } = spawnSync('tsx', args, { stdio: ['ignore', 'ignore', 'inherit'] })
  if (status !== 0) failed.push(name)
}
if (failed.length > 0) {
  process.stderr.write(`These steps failed: ${failed.join(', ')}.\n`)
  process.exitCode = 1
}
