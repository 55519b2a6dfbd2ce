/** Carries out the steps of `step.ts` in a guest, and keeps the volume's status. @module */
import type { VolumeConfig } from '../config/volume.ts'
import { type Choice, chooseDisk, type Disk, isInitdataDisk } from './choose.ts'
import type { GrowthOutcome } from './grow.ts'
import type { VolumeAccess } from './keys.ts'
import type { VolumeKeys } from './label.ts'
import { refusalOf, statusOf, type VolumeRefusal, type VolumeStatus } from './status.ts'
import { nextPause, nextStep, type Observation, type Pause, pauseAfterClosing } from './step.ts'
import { createUpkeep } from './upkeep.ts'
import type { Space } from './usage.ts'

export type Guest = {
  now(): number
  observe(): Observation
  readUnusedDisks(): Promise<Disk[]>
  findMissingPrograms(): readonly string[]
  requestAccess(): Promise<VolumeAccess>
  format(disk: Disk, generation: number, volumeKey: Uint8Array): Promise<void>
  open(
    choice: Extract<Choice, { type: 'open' }>,
    config: VolumeConfig,
    afterMount: () => Promise<void>,
  ): Promise<void>
  grow(requestKeys: () => Promise<VolumeKeys>): Promise<GrowthOutcome>
  measure(): Promise<Space>
  killContainers(): void
  /** @returns `false` while a container holds the mount. */
  close(): Promise<boolean>
  /** Called when the status changes. */
  report(status: VolumeStatus): Promise<void>
}

/** @returns A function that takes one step. It rejects only if `observe` or `report` fails. */
export function createKeeper(guest: Guest): () => Promise<void> {
  let status: VolumeStatus | undefined
  let pause: Pause | undefined
  /** The disks at the time when the volume was last seen open. */
  let openOn: string | undefined
  const upkeep = createUpkeep({
    now: () => guest.now(),
    grow: () => guest.grow(async () => (await guest.requestAccess()).keys),
    measure: () => guest.measure(),
  })

  async function report(next: VolumeStatus): Promise<void> {
    const isStanding = status?.state === 'refused' && ['waiting', 'closing'].includes(next.state)
    if (isStanding || JSON.stringify(next) === JSON.stringify(status)) return
    status = next
    await guest.report(next)
  }

  async function refuse(refusal: VolumeRefusal, disks: string): Promise<void> {
    pause = nextPause(pause, disks, guest.now())
    await report(statusOf(refusal))
  }

  async function keep(seen: Observation): Promise<void> {
    openOn = seen.disks
    if (seen.hasFailed && upkeep.mayRecover()) return await close(seen)
    await report(await upkeep.describe())
    if (!seen.hasFailed) await upkeep.grow(seen.disks)
  }

  async function close({ hasFailed }: Observation): Promise<void> {
    await report({ state: 'closing' })
    if (!(await guest.close())) {
      // An app can outlive its failed writes, and would hold the mount for ever.
      if (hasFailed) guest.killContainers()
      return
    }
    if (openOn !== undefined) pause = pauseAfterClosing(openOn, guest.now())
    openOn = undefined
    await report({ state: 'waiting' })
  }

  async function open(disks: string): Promise<void> {
    const outcome = await tryToOpen(guest, () => upkeep.start(disks))
    if (outcome === 'no-disk') {
      pause = nextPause(pause, disks, guest.now())
      await report({ state: 'waiting' })
    } else if (outcome !== 'progress') await refuse(outcome, disks)
  }

  return async () => {
    const seen = guest.observe()
    try {
      switch (nextStep(seen, pause, guest.now())) {
        case 'keep':
          return await keep(seen)
        case 'close':
          return await close(seen)
        case 'open':
          return await open(seen.disks)
        case 'wait':
          return
      }
    } catch (error) {
      // The next step closes what is half open. An unplug must not hide the reason for a refusal.
      if (guest.observe().disks !== seen.disks) return
      await refuse(refusalOf(error, 'failed'), seen.disks)
    }
  }
}

/** A formatted disk is opened by the next step, like any other. */
async function tryToOpen(
  guest: Guest,
  afterMount: () => Promise<void>,
): Promise<'progress' | 'no-disk' | VolumeRefusal> {
  const readDisks = async (): Promise<Disk[]> =>
    (await guest.readUnusedDisks()).filter((disk) => !isInitdataDisk(disk))
  if ((await readDisks()).length === 0) return 'no-disk'
  const missing = guest.findMissingPrograms()
  if (missing.length > 0)
    return { code: 'missing-program', message: `the guest image lacks ${missing.join(' and ')}` }
  const access = await guest.requestAccess().catch((error) => refusalOf(error, 'no-key'))
  if ('code' in access) return access

  // The key can take long, and the disks may have been exchanged meanwhile.
  const disks = await readDisks()
  if (disks.length === 0) return 'no-disk'
  const choice = chooseDisk(disks, access.keys, access.config.create)
  if (choice.type === 'refuse') return choice
  const [active] = access.keys
  if (choice.type === 'open') await guest.open(choice, access.config, afterMount)
  else if (active !== undefined) await guest.format(choice.disk, ...active)
  return 'progress'
}
