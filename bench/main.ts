/**
 * `npm run bench`: every figure that the project promises something about, as a markdown table with
 * the facts of the machine. `npm run bench -- crypto start` runs only the named parts,
 * `--json FILE` keeps the figures, and `--compare OLD NEW` tells two such files apart.
 * @module
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { VERSION } from '../sdk/version.ts'
import { GUEST_PARTS, PARTS } from './parts.ts'
import { compareRuns, describeMachine, formatRun, type Run } from './table.ts'

/** From `.ci/install-runtimes`. */
const IMAGE_NODE = '/opt/eigenx-tee/runtimes/node'
const GUEST_NODE = '/opt/eigenx-tee/runtimes/node-24'

const { values, positionals: wanted } = parseArgs({
  allowPositionals: true,
  options: { json: { type: 'string' }, compare: { type: 'boolean', default: false } },
})
const print = (text: string) => process.stdout.write(`${text}\n`)

if (values.compare) {
  const [before, after] = wanted.map((file): Run => JSON.parse(readFileSync(file, 'utf8')))
  if (before === undefined || after === undefined) stop('--compare takes two files of --json')
  print(compareRuns(before, after))
  process.exit()
}
const unknown = wanted.filter((name) => !(name in PARTS))
if (unknown.length > 0)
  stop(`no such part: ${unknown.join(', ')}; there are ${Object.keys(PARTS).join(', ')}`)

const run: Run = {
  version: VERSION,
  command: ['npm run bench --', ...process.argv.slice(2)].join(' '),
  failed: [],
  machine: describeMachine(),
  rows: [],
}
for (const part of wanted.length > 0 ? new Set(wanted) : Object.keys(PARTS)) {
  process.stderr.write(`measuring ${part}`)
  const started = performance.now()
  const rows = await measurePart(part)
  process.stderr.write(`, ${Math.round((performance.now() - started) / 1000)} s\n`)

  // After a failure, the other figures are still worth having.
  if (rows === undefined) run.failed.push(part)
  else run.rows.push(...rows)
  // After each part, so that an interrupted run keeps its figures.
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(run, null, 2)}\n`)
}
print(formatRun(run))
if (run.failed.length > 0) {
  print(`Not measured: ${run.failed.join(', ')}.`)
  process.exitCode = 1
}

/** Each part has a new process, so no figure depends on earlier parts. @returns `undefined` if the part failed. */
async function measurePart(part: string): Promise<Run['rows'] | undefined> {
  const shippedNode = part in GUEST_PARTS ? GUEST_NODE : IMAGE_NODE
  const isInstalled = existsSync(shippedNode)
  if (!isInstalled) process.stderr.write(' on your Node (.ci/install-runtimes installs ours)')

  const execPath = isInstalled ? shippedNode : process.execPath
  const child = fork(new URL('part-main.ts', import.meta.url), [part], { execPath })
  let rows: Run['rows'] | undefined
  child.on('message', (sent: Run['rows']) => {
    // JSON turns NaN and Infinity into null.
    rows = sent.map((row) => ({ ...row, value: row.value ?? Number.NaN }))
  })
  await once(child, 'close')
  return rows
}

function stop(problem: string): never {
  process.stderr.write(`${problem}\n`)
  process.exit(2)
}
