/**
 * The largest set of the design as real processes on one machine: a DKG of 30, then a reshare with
 * 10 of them killed. Timeouts and polling are the defaults. The windows of the chain are the
 * simulator's, because they are waiting and not work.
 * @module
 */
import { setTimeout as pause } from 'node:timers/promises'
import { parseCertifiedBody } from '../sdk/protocol/output.ts'
import { type Devnet, type DevnetProgress, startDevnet } from '../toolkit/sim/devnet.ts'
import type { Operator } from '../toolkit/sim/operators.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf } from './cpu.ts'
import { measureMember } from './member.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

const GIVE_UP_MS = 600_000
/** From the DKG's activation to the reshare: time for all to poll, for the app's release, and to kill a third. */
const REST_SECONDS = 60
const DEFAULT_POLL_MS = 6000
const IN_PROCESS_RUNS = 3

/** The time, and each process's CPU seconds. */
type Reading = { at: number; cpu: readonly number[] }
type Phase = { from: Reading; to: Reading }

const read = (operators: readonly Operator[]): Reading => ({
  at: Date.now(),
  cpu: operators.map(cpuSecondsOf),
})

export async function largeSetRows(n = 30): Promise<Row[]> {
  // The first run pays for compiling.
  await measureMember(7)
  const runs: number[] = []
  while (runs.length < IN_PROCESS_RUNS) runs.push((await measureMember(n)).seconds)
  // In seconds: a unit that is measured beside the running operators is up to half too long.
  const inProcess = median(runs)
  const { devnet, dkg } = await generateKey(n)
  try {
    const { members, threshold } = devnet.genesis
    // Every third in the order of turns, beginning with the first proposer of the reshare.
    const down = members.filter((_, i) => i % 3 === 1).slice(0, n - threshold)
    const reshare = await reshareWithout(devnet, down)
    return [
      { name: `reshare, n = ${n}: one operator, in process`, value: inProcess, unit: 's' },
      ...rowsOf(`DKG, ${n} processes`, dkg, inProcess),
      ...rowsOf(`reshare, ${n} processes with ${down.length} down`, reshare, inProcess),
    ]
  } finally {
    await devnet.stop()
  }
}

/** From the moment when all processes listen. */
async function generateKey(n: number): Promise<{ devnet: Devnet; dkg: Phase }> {
  const readings: Reading[] = []
  let operators: readonly Operator[] = []
  const onProgress = (progress: DevnetProgress): void => {
    if (progress.step === 'operators') operators = progress.operators
    if (progress.step === 'operators' || progress.step === 'genesis') readings.push(read(operators))
  }
  const devnet = await startDevnet({
    operators: n,
    config: { epoch: { poll_ms: DEFAULT_POLL_MS, reshare_seconds: REST_SECONDS } },
    signal: AbortSignal.timeout(GIVE_UP_MS),
    onProgress,
  })
  const [from, to] = readings as [Reading, Reading]
  return { devnet, dkg: { from, to } }
}

/** From the moment when it is due. */
async function reshareWithout(devnet: Devnet, down: readonly string[]): Promise<Phase> {
  const { operators, genesis } = devnet
  const isDown = ({ address }: Operator): boolean => down.includes(address)
  await Promise.all(operators.filter(isDown).map((operator) => operator.crash()))
  const rest = 1000 * (genesis.activateAt + REST_SECONDS) - Date.now()
  if (rest < 0) throw new Error('the reshare began before the operators were killed')
  await pause(rest)
  const running = operators.filter((operator) => !isDown(operator))
  const from = read(running)
  // An overloaded operator may drop a connection.
  for (const { url } of running)
    while (!(await servesAfter(url, genesis.epoch).catch(() => false))) {
      if (Date.now() > from.at + GIVE_UP_MS) throw new Error('the reshare did not end')
      await pause(1000)
    }
  return { from, to: read(running) }
}

/** Ready means that the operator holds its share of the active output. */
async function servesAfter(url: string, epoch: number): Promise<boolean> {
  const body = new Uint8Array(await (await fetch(`${url}/v2/output`)).arrayBuffer())
  return parseCertifiedBody(body).output.epoch > epoch && (await fetch(`${url}/health/ready`)).ok
}

function rowsOf(name: string, { from, to }: Phase, inProcess: number): Row[] {
  const seconds = to.cpu.map((cpu, i) => cpu - (from.cpu[i] ?? 0))
  const most = Math.max(...seconds)
  return [
    {
      name: `${name}: until all serve the new output`,
      value: (to.at - from.at) / 1000,
      unit: 's',
      budget: BUDGETS.largeEpochSeconds,
    },
    {
      name: `${name}: CPU of the busiest, against the in-process reshare`,
      value: most / inProcess,
      unit: 'times',
      note: `${most.toFixed(1)} s; median ${median(seconds).toFixed(1)} s`,
    },
  ]
}
