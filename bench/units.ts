/**
 * Converts CPU time to *units*. One unit is the CPU time of one P-384 verification by node:crypto.
 *
 * A shared machine's speed can halve within a second. So work runs in short batches, and each batch is
 * divided by the unit as measured just before and just after that batch.
 * @module
 */
import { randomBytes, sign, verify } from 'node:crypto'
import { createKeyPair } from '../sdk/node/key-pair.ts'
import { ownCpuSeconds, ownThreadSeconds } from './cpu.ts'
import { median } from './statistics.ts'

const VERIFICATIONS = 10
/** Steps that are shorter than this form a batch together. */
const BATCH_SECONDS = 0.02

const { publicKey, privateKey } = createKeyPair('ec', { namedCurve: 'P-384' })
/** As long as the signed part of an SEV-SNP report. */
const DATA = randomBytes(672)
const SIGNATURE = sign('sha384', DATA, privateKey)

type Repeat = { runs?: number; warmups?: number }
export type Cost = { seconds: number; units: number }

export type Meter = {
  /** Runs one step of the work, and counts its CPU time. */
  count: <T>(step: () => Promise<T>) => Promise<T>
  total: () => Cost
}

export function spendUnits(count: number): void {
  for (let i = 0; i < count; i++) verify('sha384', DATA, publicKey, SIGNATURE)
}

/** @returns The seconds that one unit takes at this moment. */
export function measureUnit(): number {
  const start = ownThreadSeconds()
  spendUnits(VERIFICATIONS)
  return (ownThreadSeconds() - start) / VERIFICATIONS
}

/** @returns A function to call after each batch, which converts that batch's seconds to units. */
export function startConverter(readUnit = measureUnit): (seconds: number) => number {
  let unitBefore = readUnit()
  return (seconds) => {
    const unitAfter = readUnit()
    const meanUnit = (unitBefore + unitAfter) / 2
    unitBefore = unitAfter
    return seconds / meanUnit
  }
}

/** @param clock - The CPU seconds of the process that does the work. */
export function startMeter(clock: () => number, toUnits = startConverter()): Meter {
  const total: Cost = { seconds: 0, units: 0 }
  let batchSeconds = 0

  function endBatch(): Cost {
    total.seconds += batchSeconds
    total.units += toUnits(batchSeconds)
    batchSeconds = 0
    return { ...total }
  }

  async function count<T>(step: () => Promise<T>): Promise<T> {
    const start = clock()
    const result = await step()
    batchSeconds += clock() - start
    if (batchSeconds >= BATCH_SECONDS) endBatch()
    return result
  }

  return { count, total: endBatch }
}

/** The units of one call in this process: the median of `runs` batches, after `warmups` calls. */
export function measureUnits(call: () => unknown, { runs = 20, warmups = 5 }: Repeat = {}): number {
  for (let i = 0; i < warmups; i++) call()

  const toUnits = startConverter()
  const measureBatch = (): number => {
    const start = ownCpuSeconds()
    let calls = 0
    for (; ownCpuSeconds() - start < BATCH_SECONDS; calls++) call()
    return toUnits(ownCpuSeconds() - start) / calls
  }
  return median(Array.from({ length: runs }, measureBatch))
}
