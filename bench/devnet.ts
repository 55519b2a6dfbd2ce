/** The devnets of the benchmark, and the memory of their processes. @module */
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

/** Gives a part a devnet of its own. */
export function inDevnet(options: DevnetOptions, measure: (devnet: Devnet) => Promise<Row[]>) {
  return async (): Promise<Row[]> => {
    const devnet = await startDevnet(options)
    return measure(devnet).finally(devnet.stop)
  }
}

/** Resident memory in MiB, as Linux counts it. */
export function memoryOf(operator: Pick<Operator, 'program'>): number {
  const status = readFileSync(`/proc/${operator.program().pid}/status`, 'utf8')
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1] ?? Number.NaN) / 1024
}
