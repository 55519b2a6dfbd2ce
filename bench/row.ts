import { randomBytes, sign, verify } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createKeyPair } from '../sdk/node/key-pair.ts'

/** One line of the benchmark table. */
export type Row = {
  name: string
  value: number
  /**
   * `units` of processor time mean the same on every machine: one is what a P-384 verification by
   * node:crypto costs it, see {@link measureUnit}.
   */
  unit: string
  /** Largest value that still passes. */
  budget?: number
  note?: string
  /** What the time goes into; printed where the budget is missed. */
  why?: string
}

type Repeat = { runs?: number; warmups?: number }

/** The median of `runs` timed calls after `warmups` untimed ones, in milliseconds. */
export function measureMs(run: () => unknown, repeat?: Repeat): number {
  return measureBy(() => performance.now(), run, repeat)
}

/** The same as `units` of processor time, all threads together. */
export function measureUnits(run: () => unknown, repeat?: Repeat): number {
  const before = measureUnit()
  const seconds = measureBy(processorSeconds, run, repeat)
  return (2 * seconds) / (before + measureUnit())
}

/**
 * Seconds of processor time for one verification of a signature over P-384. Whoever measures in
 * another process takes it before and after, since a shared machine is not always as fast.
 */
export function measureUnit(): number {
  const { publicKey, privateKey } = createKeyPair('ec', { namedCurve: 'P-384' })
  // As long as the signed part of an SEV-SNP report.
  const data = randomBytes(672)
  const signature = sign('sha384', data, privateKey)
  const times = 50
  const before = processorSeconds()
  for (let i = 0; i < times; i++) verify('sha384', data, publicKey, signature)
  return (processorSeconds() - before) / times
}

export function processorSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

/** Of this process and its ended children: utime, stime, cutime and cstime of proc_pid_stat(5), in ticks of 10 ms. */
export const treeCpuMs = (): number =>
  readFileSync('/proc/self/stat', 'utf8')
    .replace(/^.*\) /, '')
    .split(' ')
    .slice(11, 15)
    .reduce((sum, field) => sum + 10 * Number(field), 0)

function measureBy(clock: () => number, run: () => unknown, repeat: Repeat = {}): number {
  const { runs = 20, warmups = 5 } = repeat
  for (let i = 0; i < warmups; i++) run()
  const times = Array.from({ length: runs }, () => {
    const start = clock()
    run()
    return clock() - start
  }).sort((a, b) => a - b)
  return times[runs >> 1] ?? Number.NaN
}
