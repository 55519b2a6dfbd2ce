/**
 * `npm run bench`: every figure that the project promises something about, as a markdown table with
 * the facts of the machine. `npm run bench -- crypto start` runs only the named parts,
 * `--json FILE` keeps the figures, and `--compare OLD NEW` tells two such files apart.
 * @module
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { VERSION } from '../sdk/version.ts'
import { answerRows } from './answers.ts'
import { bootRows } from './boot.ts'
import { composeRows } from './compose.ts'
import { costlyRows, LIMITED } from './costly.ts'
import { cryptoRows } from './crypto.ts'
import { delegationRows } from './delegation.ts'
import { deployRows } from './deploy.ts'
import { FOUR, inDevnet, ONE, stopDevnet } from './devnet.ts'
import { diskServerRows } from './disk-server.ts'
import { epochRows } from './epoch.ts'
import { reshareRows } from './epochs.ts'
import { evidenceRows } from './evidence.ts'
import { faultyPeerRows, TWO } from './faulty-peer.ts'
import { filterRows } from './filter.ts'
import { awsRows, fleetRows, gcpRows } from './fleet.ts'
import { generationRows } from './generations.ts'
import { guardRows } from './guard.ts'
import { helperMemoryRows } from './helper-memory.ts'
import { herdModelRows, herdRows } from './herd.ts'
import { httpsRows } from './https.ts'
import { initdataWaitRows } from './initdata-wait.ts'
import { inspectRows, OWN_CONTRACTS } from './inspect.ts'
import { logRows } from './log.ts'
import { logReaderRows } from './log-reader.ts'
import { logUnitRows } from './log-unit.ts'
import { managerRows } from './manager.ts'
import { memoryRows } from './memory.ts'
import { overloadRows } from './overload.ts'
import { podVmRows } from './podvm.ts'
import { providerRows } from './providers.ts'
import { behind, floodRows, natRows } from './proxies.ts'
import { measureUnit, type Row } from './row.ts'
import { startRows } from './start.ts'
import { compareRuns, describeMachine, formatRun, type Run } from './table.ts'
import { tdxRows } from './tdx.ts'
import { testingRows } from './testing.ts'
import { largeSetRows } from './thirty.ts'
import { replicaRows, threadRows } from './threads.ts'
import { volumeRows } from './volume.ts'
import { waitingRows } from './waiting.ts'

const PARTS: Readonly<Record<string, () => Promise<Row[]>>> = {
  // Compares with this process before mcl computes in it.
  delegation: delegationRows,
  crypto: cryptoRows,
  generations: generationRows,
  evidence: evidenceRows,
  tdx: tdxRows,
  'herd-model': herdModelRows,
  epoch: epochRows,
  boot: bootRows,
  log: logRows,
  guard: guardRows,
  filter: filterRows,
  start: inDevnet(FOUR, startRows),
  'helper-memory': inDevnet(FOUR, helperMemoryRows),
  herd: inDevnet(FOUR, herdRows),
  overload: inDevnet(FOUR, overloadRows),
  answers: inDevnet(ONE, answerRows),
  threads: inDevnet(ONE, threadRows),
  memory: inDevnet(ONE, memoryRows),
  costly: inDevnet(LIMITED, costlyRows),
  'faulty-peer': inDevnet(TWO, faultyPeerRows),
  'nginx-flood': alone(behind('nginx', floodRows)),
  'nginx-nat': alone(behind('nginx', natRows)),
  'traefik-flood': alone(behind('Traefik', floodRows)),
  'traefik-nat': alone(behind('Traefik', natRows)),
  inspect: inDevnet(OWN_CONTRACTS, inspectRows),
  deploy: inDevnet(OWN_CONTRACTS, deployRows),
  compose: alone(composeRows),
  testing: alone(testingRows),
  fleet: alone(fleetRows),
  aws: alone(awsRows),
  gcp: alone(gcpRows),
  replicas: alone(replicaRows),
  providers: alone(providerRows),
  reshare: alone(reshareRows),
  manager: alone(managerRows),
  waiting: alone(waitingRows),
  'log-reader': alone(logReaderRows),
  'log-unit': alone(logUnitRows),
  'initdata-wait': alone(initdataWaitRows),
  podvm: alone(podVmRows),
  volume: alone(volumeRows),
  'disk-server': alone(diskServerRows),
  https: alone(httpsRows),
  thirty: alone(largeSetRows),
}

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

const failed: string[] = []
const run: Run = {
  version: VERSION,
  command: ['npm run bench --', ...process.argv.slice(2)].join(' '),
  failed,
  machine: describeMachine(),
  unitMs: 1000 * measureUnit(),
  rows: [],
}
for (const [part, measure] of Object.entries(PARTS)) {
  if (wanted.length > 0 && !wanted.includes(part)) continue
  process.stderr.write(`measuring ${part}`)
  const started = performance.now()
  try {
    run.rows.push(...(await measure()).map((row) => ({ part, ...row })))
  } catch (error) {
    // The other figures are still worth having; the exit code says that some are missing.
    failed.push(part)
    process.stderr.write(`: ${error instanceof Error ? error.message : 'unknown failure'}`)
  }
  process.stderr.write(`, ${Math.round((performance.now() - started) / 1000)} s\n`)
  // After each part, so that an interrupted run keeps its figures.
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(run, null, 2)}\n`)
}
print(formatRun(run))
if (failed.length > 0) print(`Not measured: ${failed.join(', ')}.`)
await stopDevnet()
// Idle connections may linger; the figures are out.
process.exit(failed.length > 0 ? 1 : 0)

function alone(measure: () => Promise<Row[]>): () => Promise<Row[]> {
  return async () => {
    await stopDevnet()
    return measure()
  }
}

function stop(problem: string): never {
  process.stderr.write(`${problem}\n`)
  process.exit(2)
}
