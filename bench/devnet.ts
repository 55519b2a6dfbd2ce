/** Devnets that parts of the benchmark share, and what Linux tells of their processes. @module */
import { readFileSync } from 'node:fs'
import { type Devnet, type DevnetOptions, startDevnet } from '../toolkit/sim/devnet.ts'
import type { Operator } from '../toolkit/sim/operators.ts'
import type { Row } from './row.ts'

export const UNLIMITED = { per_second: 100_000, burst: 100_000, concurrent: 64 }

/** An operator that does nothing but answer. */
export const ONE: DevnetOptions = {
  operators: 1,
  config: {
    attestation: { methods: ['eigenx-snp', 'ecdsa'] },
    routes: { app_sign: true },
    limits: { threads: 0, secrets: UNLIMITED, app_sign: UNLIMITED, read: UNLIMITED },
  },
}
/**
 * One address may ask as often as it likes, and name another one as a proxy does. How much is at
 * work at once is as operators have it.
 */
export const FOUR: DevnetOptions = {
  config: {
    listen: { trusted_proxies: ['127.0.0.1'] },
    limits: { secrets: { per_second: 100_000, burst: 100_000 }, read: UNLIMITED },
  },
}

let current: { options: DevnetOptions; devnet: Promise<Devnet> } | undefined

/** Parts that follow each other with the same options measure the same devnet. */
export function inDevnet(options: DevnetOptions, measure: (devnet: Devnet) => Promise<Row[]>) {
  return async (): Promise<Row[]> => {
    if (current?.options !== options) {
      await stopDevnet()
      current = { options, devnet: startDevnet(options) }
    }
    return measure(await current.devnet)
  }
}

/** Its operators would take time from other parts. */
export async function stopDevnet(): Promise<void> {
  const last = current
  current = undefined
  await (await last?.devnet)?.stop()
}

/** The memory that kms/deploy/chart/values.yaml requests for an operator. */
export const CHART_MIB = 256

/** Resident memory in MiB, as Linux counts it. */
export function memoryOf(operator: Pick<Operator, 'program'>): number {
  const status = readFileSync(`/proc/${operator.program().pid}/status`, 'utf8')
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1] ?? Number.NaN) / 1024
}

/** Processor time since its start, as Linux counts it, in hundredths of a second. */
export function cpuSecondsOf(operator: Pick<Operator, 'program'>): number {
  return readTimes(operator.program().pid)[0]
}

/** Of all that this process started and that have ended. */
export function cpuSecondsOfChildren(): number {
  return readTimes('self')[1]
}

/**
 * Seconds of a process itself and of its ended children.
 * @param id - Below /proc: `self`, a process, or a thread.
 */
export function readTimes(id: number | string): [own: number, children: number] {
  const status = readFileSync(`/proc/${id}/stat`, 'utf8')
  // Behind the program's name, which is in brackets, the twelfth field is user time, then come
  // system time and both of the children.
  const [user, system, ...children] = status
    .slice(status.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 15)
    .map((ticks) => Number(ticks) / 100) as [number, number, number, number]
  return [user + system, children[0] + children[1]]
}

/** The middle one. */
export function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1] ?? Number.NaN
}
