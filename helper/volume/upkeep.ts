/** Decides when an open volume grows, is measured, and is opened again after an error. @module */
import type { GrowthOutcome } from './grow.ts'
import { type OpenStatus, refusalOf } from './status.ts'
import { type Condition, describeOpenVolume, type Space } from './usage.ts'

export const MEASURE_MS = 1000
const FIRST_RETRY_MS = 1000
export const LONGEST_GROWTH_RETRY_MS = 10 * 60_000
/** The first step may only complete a group. The second then gives a full volume room to start. */
const STEPS_BEFORE_START = 2
/** Lasting damage would otherwise stop the containers for ever, even one that copies the files out. */
export const MAX_RECOVERIES = 3
export const RECOVERY_WINDOW_MS = 10 * 60_000

export type UpkeepPorts = {
  now(): number
  /** Takes one step. */
  grow(): Promise<GrowthOutcome>
  measure(): Promise<Space>
}

export type Upkeep = {
  /** After the mount, and before any container starts. A failure to grow does not reject. */
  start(disks: string): Promise<void>
  /** Takes the next step, if one is due. @param disks - Changes with the size of a disk. */
  grow(disks: string): Promise<void>
  describe(): Promise<OpenStatus>
  /** For a file system that has failed. @returns `false` if it is to stay as it is. */
  mayRecover(): boolean
}

export function createUpkeep(ports: UpkeepPorts): Upkeep {
  let growth: Condition['growth']
  let due = { disks: '', atMs: 0, pauseMs: 0 }
  let measured: { space: Space | undefined; atMs: number } | undefined
  let recoveriesMs: number[] = []
  let isAbandoned = false

  const recentRecoveries = (): number[] =>
    recoveriesMs.filter((atMs) => ports.now() - atMs < RECOVERY_WINDOW_MS)

  async function grow(disks: string): Promise<void> {
    if (disks !== due.disks) due = { disks, atMs: 0, pauseMs: 0 }
    if (ports.now() < due.atMs) return
    try {
      growth = await ports.grow()
      due = { disks, atMs: growth === 'grew' ? 0 : Infinity, pauseMs: 0 }
    } catch (error) {
      growth = { failure: refusalOf(error, 'failed').message }
      const pauseMs = Math.min(2 * due.pauseMs || FIRST_RETRY_MS, LONGEST_GROWTH_RETRY_MS)
      due = { disks, atMs: ports.now() + pauseMs, pauseMs }
    }
    measured = undefined
  }

  return {
    grow,
    async start(disks) {
      due = { disks, atMs: 0, pauseMs: 0 }
      isAbandoned = false
      for (let steps = 0; steps < STEPS_BEFORE_START; steps++) await grow(disks)
    },
    async describe() {
      if (measured === undefined || ports.now() - measured.atMs >= MEASURE_MS)
        measured = { space: await ports.measure().catch(() => undefined), atMs: ports.now() }
      const reopened = recentRecoveries().length > 0 ? 'reopened' : undefined
      const recovery = isAbandoned ? 'abandoned' : reopened
      return describeOpenVolume(measured.space, { growth, recovery })
    },
    mayRecover() {
      isAbandoned ||= recentRecoveries().length >= MAX_RECOVERIES
      if (!isAbandoned) recoveriesMs = [...recentRecoveries(), ports.now()]
      return !isAbandoned
    },
  }
}
