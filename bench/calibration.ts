/**
 * Checks the method of `units.ts` with work of a known cost: in this process, as the cryptography is
 * measured, and in a child process, as an operator is measured.
 * @module
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf } from './cpu.ts'
import { onOneCoreWith } from './one-core.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'
import { measureUnit, measureUnits, spendUnits, startMeter } from './units.ts'

const KNOWN_UNITS = 5
const RUNS = 5
const BATCHES = 40
const CALLS_PER_BATCH = 8

const CHILD = `import(${JSON.stringify(new URL('units.ts', import.meta.url))}).then(({ spendUnits }) =>
  process.on('message', (units) => {
    spendUnits(units)
    process.send('done')
  }))`

export async function calibrationRows(): Promise<Row[]> {
  const here = Array.from({ length: RUNS }, () => measureUnits(() => spendUnits(KNOWN_UNITS)))
  const unitSeconds = median(Array.from({ length: BATCHES }, measureUnit))
  return [
    { name: 'one unit', value: 1000 * unitSeconds, unit: 'ms' },
    errorRow('in this process', here),
    errorRow('in another process', await measureChild()),
  ]
}

async function measureChild(): Promise<number[]> {
  const child = spawn(process.execPath, ['--import', 'tsx', '-e', CHILD], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  const program = (): { pid: number } => ({ pid: Number(child.pid) })
  const runBatch = (): Promise<unknown> => {
    child.send(CALLS_PER_BATCH * KNOWN_UNITS)
    return once(child, 'message')
  }
  const measureRun = async (): Promise<number> => {
    const meter = startMeter(() => cpuSecondsOf({ program }))
    for (let batch = 0; batch < BATCHES; batch++) await meter.count(runBatch)
    return meter.total().units / BATCHES / CALLS_PER_BATCH
  }

  try {
    await runBatch()
    const runs: number[] = []
    while (runs.length < RUNS) runs.push(await onOneCoreWith(program().pid, measureRun))
    return runs
  } finally {
    child.kill()
  }
}

function errorRow(place: string, runs: readonly number[]): Row {
  return {
    name: `largest error of ${RUNS} runs of ${KNOWN_UNITS} known units, ${place}`,
    value: 100 * Math.max(...runs.map((units) => Math.abs(units / KNOWN_UNITS - 1))),
    unit: '%',
    budget: BUDGETS.unitErrorPercent,
    note: runs.map((units) => units.toFixed(2)).join(', '),
  }
}
