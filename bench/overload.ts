/**
 * What an operator grants while far more is asked of it than it can do, and after that.
 *
 * Counted by the second of the operator's own processor time: the load comes from the same machine,
 * which would take the processor away from any operator.
 * @module
 */
import { Agent, request } from 'node:http'
import { setTimeout as pause } from 'node:timers/promises'
import type { Devnet } from '../toolkit/sim/devnet.ts'
import type { Operator } from '../toolkit/sim/operators.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf } from './cpu.ts'
import type { Row } from './row.ts'
import { recordRequest } from './secrets.ts'
import { median } from './statistics.ts'
import { measureUnit } from './units.ts'

/** A shared machine is not always as fast, so loads are held against what is between them. */
const ROUNDS = 3
const MEASURE_MS = 1_200
const WARM_UP_MS = 2_000
/** By then all code of a grant is compiled. */
const WARM_GRANTS = 1_000
const MAX_WARM_UPS = 15
/** Until an operator has nothing more to do with callers that it turned away. */
const CALM_MS = 1_000
const CALLERS = 8
/** An operator is behind a proxy, which keeps its connections. */
const MAX_OPEN = 64
/** In place of a status. */
const UNHEARD = -1

type Measured = {
  granted: number
  refused: number
  /** Without an answer, or with an unknown one. */
  failed: number
  /** Still in the proxy when the time was over. */
  unheard: number
  cpuSeconds: number
  perSecond: number
  perCpuSecond: number
  /** What a unit cost meanwhile, in seconds: a shared machine is not always as fast. */
  unit: number
}

type Round = Record<'before' | 'twice' | 'between' | 'twenty', Measured>

export async function overloadRows(devnet: Devnet): Promise<Row[]> {
  const [operator] = devnet.operators
  if (operator === undefined) throw new RangeError('a devnet has operators')
  const body = await recordRequest(devnet)
  const agent = new Agent({ keepAlive: true, maxSockets: MAX_OPEN })
  const ask = () => post(operator, agent, body)
  const atCapacity = (ms: number) => measure(operator, ms, (until) => inTurn(ask, until))
  const under = (times: number, perCpuSecond: number, ms: number) => {
    const due = dueOf(operator, times * perCpuSecond)
    return measure(operator, ms, (until) => whenDue(ask, due, until))
  }
  const { perCpuSecond } = await warmUp(() => atCapacity(WARM_UP_MS))
  // Turning callers away has to be warm, too.
  await under(20, perCpuSecond, WARM_UP_MS)
  const rounds: Round[] = []
  while (rounds.length < ROUNDS) {
    const before = await atCapacity(MEASURE_MS)
    const twice = await under(2, before.perCpuSecond, MEASURE_MS)
    const between = await atCapacity(MEASURE_MS)
    const twenty = await under(20, between.perCpuSecond, MEASURE_MS)
    rounds.push({ before, twice, between, twenty })
    await pause(CALM_MS)
  }
  await pause(5_000 - CALM_MS)
  const after: Measured[] = []
  while (after.length < ROUNDS) after.push(await atCapacity(MEASURE_MS))
  agent.destroy()
  const typical = (of: (round: Round) => number) => median(rounds.map(of))
  const idle = ({ before, between }: Round) => (unitsOfGrant(before) + unitsOfGrant(between)) / 2
  const lost = (loaded: 'twice' | 'twenty') =>
    typical((round) => 100 * (1 - idle(round) / unitsOfGrant(round[loaded])))
  const row = { unit: '%', budget: BUDGETS.overloadLostPercent }
  return [
    {
      name: 'grants at capacity',
      value: typical(({ between }) => between.perSecond),
      unit: 'requests/s',
    },
    {
      name: 'a grant at capacity',
      value: typical(({ between }) => unitsOfGrant(between)),
      unit: 'units',
      note: `medians of ${ROUNDS} rounds, here and below`,
    },
    {
      ...row,
      name: 'lost at 2 times the load',
      value: lost('twice'),
      note: describe(rounds.map(({ twice }) => twice)),
    },
    {
      ...row,
      name: 'lost at 20 times the load',
      value: lost('twenty'),
      budget: BUDGETS.floodLostPercent,
      note: describe(rounds.map(({ twenty }) => twenty)),
    },
    {
      ...row,
      name: 'lost 5 s after the load',
      value: 100 * (1 - typical(idle) / median(after.map(unitsOfGrant))),
    },
  ]
}

function describe(loaded: readonly Measured[]): string {
  const sum = (of: 'granted' | 'refused' | 'failed' | 'unheard') =>
    loaded.reduce((total, one) => total + one[of], 0)
  return `${sum('granted')} granted, ${sum('refused')} refused, ${sum('failed')} failed, ${sum('unheard')} unheard`
}

/** Processor time of the operator for each grant, whatever else it did. */
function unitsOfGrant({ granted, cpuSeconds, unit }: Measured): number {
  return cpuSeconds / granted / unit
}

/** @returns The last one. */
async function warmUp(run: () => Promise<Measured>): Promise<Measured> {
  let last = await run()
  let { granted } = last
  for (let i = 1; i < MAX_WARM_UPS && granted < WARM_GRANTS; i++) {
    last = await run()
    granted += last.granted
  }
  return last
}

async function measure(
  operator: Operator,
  ms: number,
  load: (until: number) => Promise<number[]>,
): Promise<Measured> {
  const unitBefore = measureUnit()
  const [started, cpu] = [performance.now(), cpuSecondsOf(operator)]
  const statuses = await load(started + ms)
  const seconds = (performance.now() - started) / 1000
  const cpuSeconds = cpuSecondsOf(operator) - cpu
  const count = (wanted: number) => statuses.filter((status) => status === wanted).length
  const [granted, refused, unheard] = [count(200), count(503), count(UNHEARD)]
  return {
    granted,
    refused,
    failed: statuses.length - granted - refused - unheard,
    unheard,
    cpuSeconds,
    perSecond: granted / seconds,
    perCpuSecond: granted / cpuSeconds,
    unit: (unitBefore + measureUnit()) / 2,
  }
}

async function inTurn(ask: () => Promise<number>, until: number): Promise<number[]> {
  const statuses: number[] = []
  const caller = async () => {
    while (performance.now() < until) statuses.push(await ask())
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
  return statuses
}

/** So many requests for each second that the operator gets from the processor, and works. */
function dueOf(operator: Operator, perCpuSecond: number): () => number {
  const [started, cpu] = [performance.now(), cpuSecondsOf(operator)]
  // One without work uses no time: it gets some all the same.
  const seconds = () =>
    Math.max(cpuSecondsOf(operator) - cpu, (performance.now() - started) / 10_000)
  return () => seconds() * perCpuSecond
}

/** Whoever finds no free connection waits in the proxy, and is not heard in the end. */
async function whenDue(
  ask: () => Promise<number>,
  due: () => number,
  until: number,
): Promise<number[]> {
  const statuses: Promise<number>[] = []
  let [open, offered] = [0, 0]
  while (performance.now() < until) {
    offered = due()
    for (; open < MAX_OPEN && statuses.length < offered; open++)
      statuses.push(ask().finally(() => open--))
    await pause(2)
  }
  const unheard = Math.max(0, Math.round(offered) - statuses.length)
  return [...(await Promise.all(statuses)), ...Array.from({ length: unheard }, () => UNHEARD)]
}

/** @returns The status; 0 where there was no answer. */
function post({ url }: Operator, agent: Agent, body: Uint8Array): Promise<number> {
  return new Promise((resolve) => {
    const headers = { 'content-type': 'application/json', 'content-length': body.length }
    const options = { method: 'POST', agent, headers, timeout: 10_000 }
    const asked = request(`${url}/secrets`, options, (answer) => {
      answer.resume()
      answer.once('end', () => resolve(answer.statusCode ?? 0))
      answer.once('error', () => resolve(0))
    })
    asked.once('timeout', () => asked.destroy())
    asked.once('error', () => resolve(0))
    asked.end(body)
  })
}
