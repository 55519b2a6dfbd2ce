/**
 * What threads and replicas add to an operator that is asked for as much as it can do.
 *
 * On a machine where the callers and others work as well, what counts is the processor time of the
 * busiest thread: with a core for each, no operator answers faster than that one.
 * @module
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseSecretsRequest } from '../sdk/wire/secrets.ts'
import { startPostgres } from '../test/kit/postgres.ts'
import { type Devnet, startDevnet } from '../toolkit/sim/devnet.ts'
import { findFreePorts, type Operator } from '../toolkit/sim/operators.ts'
import { startProgram } from '../toolkit/sim/program.ts'
import { podBodies, postAll } from './answers.ts'
import { threadSecondsOf } from './cpu.ts'
import { ONE } from './devnet.ts'
import type { Row } from './row.ts'
import { recordRequest } from './secrets.ts'
import { median } from './statistics.ts'
import { measureUnit } from './units.ts'

/**
 * Every thread and process compiles for itself. With the same pods: making them takes longer than
 * answering them.
 */
const WARM_UPS = 5
const WARM_UP = 400
const COUNT = 200
/** One of them may meet a large collection of garbage. */
const ROUNDS = 3
const IDLE_MS = 2_000

type Process = { pid: number; url: string }
/** Units an answer, of the thread that listens and of the busiest one. */
type Cost = { listening: number; busiest: number }

/** One, and then two. */
export async function threadRows(devnet: Devnet): Promise<Row[]> {
  const operator = operatorOf(devnet)
  const file = join(operator.folder, 'operator.toml')
  const config = await readFile(file, 'utf8')
  const costs: Cost[] = []
  for (const threads of [1, 2]) {
    await writeFile(file, config.replace('\nthreads = 0\n', `\nthreads = ${threads}\n`))
    process.kill(operator.program().pid, 'SIGHUP')
    costs.push(await measure(devnet, [processOf(operator)]))
  }
  const [one = Number.NaN, two = Number.NaN] = costs.map(({ busiest }) => busiest)
  return [
    ...rowsOf('thread', costs),
    {
      name: 'what an answer costs the busiest of 2 threads',
      value: two / one,
      unit: 'times as much as one alone',
    },
    ...costs.map(({ listening }, index) => ({
      name: `the listening thread beside ${index + 1}`,
      value: listening,
      unit: 'units',
    })),
  ]
}

export async function replicaRows(): Promise<Row[]> {
  const database = await startPostgres()
  const { passwordFile: password_file } = database
  const store = { path: undefined, url: database.url(), password_file }
  try {
    const devnet = await startDevnet({ ...ONE, config: { ...ONE.config, store } })
    try {
      const operator = operatorOf(devnet)
      const first = processOf(operator)
      const one = await measure(devnet, [first])
      const second = await startReplica(devnet, operator)
      try {
        return rowsOf('replica', [one, await measure(devnet, [first, second])])
      } finally {
        await second.stop()
      }
    } finally {
      await devnet.stop()
    }
  } finally {
    await database.stop()
  }
}

function rowsOf(kind: string, costs: readonly Cost[]): Row[] {
  const [one = Number.NaN] = costs.map(({ busiest }) => busiest)
  return costs.map(({ busiest }, index) => ({
    name: `${index + 1} ${kind}${index === 0 ? '' : 's'}: answers in a thousand units`,
    value: 1000 / busiest,
    unit: '',
    note: `${(one / busiest).toFixed(2)} times as many as one`,
  }))
}

const processOf = (operator: Operator) => ({ pid: operator.program().pid, url: operator.url })

function operatorOf({ operators: [operator] }: Devnet): Operator {
  if (operator === undefined) throw new RangeError('a devnet has operators')
  return operator
}

async function startReplica({ cliPath }: Devnet, { folder, port }: Operator) {
  const [own = 0] = await findFreePorts(1)
  const config = await readFile(join(folder, 'operator.toml'), 'utf8')
  const file = join(folder, 'replica.toml')
  await writeFile(file, config.replace(`\nport = ${port}\n`, `\nport = ${own}\n`))
  const args = [cliPath, 'kms', 'serve', '--config', file]
  const program = startProgram({ name: 'a replica', command: process.execPath, args, cwd: folder })
  await program.waitFor((line) => line.includes('listening') || undefined)
  return { pid: program.pid, url: `http://127.0.0.1:${own}`, stop: program.stop }
}

async function measure(devnet: Devnet, processes: readonly Process[]): Promise<Cost> {
  const body = podBodies(devnet, parseSecretsRequest(await recordRequest(devnet)))
  const prepare = (times: number) => {
    const bodies = processes.map(() => Array.from({ length: times / processes.length }, body))
    return () =>
      Promise.all(processes.map(({ url }, index) => postAll(`${url}/secrets`, bodies[index] ?? [])))
  }
  const spend = async (work: () => Promise<unknown>) => {
    const seconds = () => new Map(processes.flatMap(({ pid }) => threadSecondsOf(pid)))
    const [before, startedMs] = [seconds(), performance.now()]
    await work()
    const ms = performance.now() - startedMs
    const spent = [...seconds()].map(([id, total]) => [id, total - (before.get(id) ?? 0)] as const)
    return { ms, spent: new Map(spent) }
  }
  const warmUp = prepare(WARM_UP)
  for (let i = 0; i < WARM_UPS; i++) await warmUp()
  const works = Array.from({ length: ROUNDS }, () => prepare(COUNT))
  // What epochs take goes on beside the answers, the more of it the slower the machine is.
  const idle = await spend(() => sleep(IDLE_MS))
  const rounds: Cost[] = []
  for (const work of works) {
    const unit = measureUnit()
    const busy = await spend(work)
    const mean = (unit + measureUnit()) / 2
    const units = [...busy.spent].map(([id, seconds]): [number, number] => [
      id,
      (seconds - ((idle.spent.get(id) ?? 0) * busy.ms) / idle.ms) / COUNT / mean,
    ])
    rounds.push({
      listening: new Map(units).get(processes[0]?.pid ?? 0) ?? Number.NaN,
      busiest: Math.max(...units.map(([, spent]) => spent)),
    })
  }
  return {
    listening: median(rounds.map(({ listening }) => listening)),
    busiest: median(rounds.map(({ busiest }) => busiest)),
  }
}
