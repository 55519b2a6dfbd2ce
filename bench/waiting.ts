/**
 * How long a pod waits for an answer while the operators refresh their shares: real requests at a
 * steady rate to one operator of seven, while now the apps' key and now that of a platform is shared
 * anew. When that was, the log tells afterwards.
 *
 * Seven operators on one machine would measure the machine. So the others give way to the one that
 * is asked: their processes run at the lowest priority, as far as the system has one. More of them
 * would take longer to begin, and each piece of an epoch's arithmetic would be as short.
 * @module
 */
import { readdirSync, writeFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import type { Devnet } from '../toolkit/sim/devnet.ts'
import type { Operator } from '../toolkit/sim/operators.ts'
import { BUDGETS } from './budgets.ts'
import { measureSet, readReshares } from './epochs.ts'
import type { Row } from './row.ts'
import { postSecrets, recordRequest } from './secrets.ts'

const OPERATORS = 7
/** So that the reshares of the two keys leave some time between them. */
const PACE = { apps: 6, platform: 8 }
const REQUESTS_PER_SECOND = 30
/** p99 of fewer is the luck of one request. */
const LEAST_ANSWERS = 200
const MAX_MS = 300_000
const WARM_UP_MS = 5_000
/** Each look delays an answer. */
const LOOK_MS = 5_000
/** What an ended epoch leaves behind, and what the next begins with, counts for neither side. */
const MARGIN_MS = 1_000

export function waitingRows(): Promise<Row[]> {
  return measureSet(
    { operators: OPERATORS, pace: PACE, budget: BUDGETS.busyReshareSeconds },
    async (devnet) => {
      const [measured, ...others] = devnet.operators
      if (measured === undefined) throw new RangeError('a devnet has operators')
      others.forEach(giveWay)
      const body = await recordRequest(devnet)
      const stream = startStream(() => postSecrets(measured, body))
      try {
        await pause(WARM_UP_MS)
        const began = Date.now()
        for (;;) {
          await pause(LOOK_MS)
          const sorted = await sortAnswers(devnet, stream.answers(), began)
          if (Object.values(sorted).every((times) => times.length >= LEAST_ANSWERS))
            return rowsOf(sorted)
          if (Date.now() > began + MAX_MS) throw new Error('this machine has too much else to do')
        }
      } finally {
        await stream.stop()
      }
    },
  )
}

function rowsOf({ quiet, busy }: Sorted): Row[] {
  const name = `/secrets of one of ${OPERATORS} operators`
  const note = (times: readonly number[]) =>
    `p99 of ${times.length} answers, ${REQUESTS_PER_SECOND} a second; half of them took ${quantile(times, 0.5).toFixed(1)} ms at most`
  const between = quantile(quiet, 0.99)
  return [
    { name: `${name}, between reshares`, value: between, unit: 'ms', note: note(quiet) },
    {
      name: `${name}, while the apps’ key or a platform’s is shared anew`,
      value: quantile(busy, 0.99) / between,
      unit: 'times',
      note: note(busy),
    },
  ]
}

type Answer = { at: number; took: number }
/** How long answers took, in milliseconds, by what the operators did then. */
type Sorted = Record<'quiet' | 'busy', number[]>

async function sortAnswers(
  devnet: Devnet,
  answers: readonly Answer[],
  began: number,
): Promise<Sorted> {
  const { apps, platform } = await readReshares(devnet, PACE)
  const times = (isWanted: (at: number) => boolean) =>
    answers.filter(({ at }) => at >= began && isWanted(at)).map(({ took }) => took)
  const isBusy = (at: number, margin = 0) =>
    [...apps, ...platform].some(({ due, posted }) => at >= due - margin && at <= posted + margin)
  return { busy: times((at) => isBusy(at)), quiet: times((at) => !isBusy(at, MARGIN_MS)) }
}

/**
 * Requests at fixed times, whether or not earlier ones are answered: a server that stands still is
 * asked all the same. Waiting counts from the time at which a request was due.
 */
function startStream(ask: () => Promise<unknown>) {
  const answers: Answer[] = []
  const underWay = new Set<Promise<void>>()
  const failures: unknown[] = []
  const began = performance.now()
  const offset = Date.now() - began
  let sent = 0
  const timer = setInterval(() => {
    for (;;) {
      const due = began + (sent * 1000) / REQUESTS_PER_SECOND
      if (performance.now() < due) return
      sent++
      const asked = ask().then(
        () => void answers.push({ at: due + offset, took: performance.now() - due }),
        (error: unknown) => void failures.push(error),
      )
      underWay.add(asked)
      void asked.finally(() => underWay.delete(asked))
    }
  }, 1)
  return {
    /** @throws The first failure: an operator that refuses is quick. */
    answers: () => {
      if (failures.length > 0) throw failures[0]
      return answers
    },
    stop: async () => {
      clearInterval(timer)
      await Promise.all(underWay)
    },
  }
}

/**
 * All threads of the process: on Linux each has a priority of its own. And so has their session,
 * where the kernel shares out time by sessions (sched(7), autogroup): among these no other counts.
 */
function giveWay(operator: Operator): void {
  const { pid } = operator.program()
  let threads = [pid]
  try {
    threads = readdirSync(`/proc/${pid}/task`).map(Number)
    writeFileSync(`/proc/${pid}/autogroup`, `${constants.priority.PRIORITY_LOW}`)
  } catch {
    // Not Linux, where the process is one, or a kernel without sessions.
  }
  for (const thread of threads) setPriority(thread, constants.priority.PRIORITY_LOW)
}

function quantile(values: readonly number[], q: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(q * sorted.length))] ?? Number.NaN
}
