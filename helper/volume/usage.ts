/** What the app's team is told about an open volume. Pure. @module */
import type { GrowthOutcome } from './grow.ts'
import type { OpenStatus } from './status.ts'

const WARNING_SHARE = 0.9
const GUIDE = 'docs/how-to/use-a-persistent-volume.md#grow-a-volume'
const GROW = 'Request more storage in the claim, and deploy.'
const MOVE = `Restore a dump into a new, larger claim: see ${GUIDE}.`

/** As from statfs(2). */
export type Space = Record<'bsize' | 'blocks' | 'bfree' | 'bavail' | 'files' | 'ffree', number>

export type Condition = {
  growth: GrowthOutcome | { failure: string } | undefined
  /** After a recent error of the file system. */
  recovery: 'reopened' | 'abandoned' | undefined
}

export function describeOpenVolume(space: Space | undefined, condition: Condition): OpenStatus {
  const usage = space && usageOf(space)
  const fullness = space && describeFullness(space)
  const warning = [
    fullness,
    describeGrowth(condition.growth, fullness !== undefined),
    describeRecovery(condition.recovery),
  ]
    .filter((sentences) => sentences !== undefined)
    .join(' ')
  return { state: 'open', ...usage, ...(warning !== '' && { warning }) }
}

/** The total leaves out ext4's own reserve, so that writes fail at 100%. */
function usageOf({ bsize, blocks, bfree, bavail }: Space): {
  usedBytes: number
  totalBytes: number
} {
  return { usedBytes: (blocks - bfree) * bsize, totalBytes: (blocks - bfree + bavail) * bsize }
}

function describeFullness(space: Space): string | undefined {
  const { usedBytes, totalBytes } = usageOf(space)
  if (usedBytes >= WARNING_SHARE * totalBytes) return 'The volume is at least 90% full.'
  if (space.files - space.ffree >= WARNING_SHARE * space.files)
    return 'The volume has used at least 90% of its inodes, which limit the number of files.'
  return undefined
}

function describeGrowth(growth: Condition['growth'], isFull: boolean): string | undefined {
  if (typeof growth === 'object')
    return `The volume has not grown to the size of its disk: ${growth.failure}. The guest tries again. If that fails too: ${MOVE}`
  if (growth === 'outgrown' || (growth === 'old' && isFull))
    return `The volume cannot grow, because a guest before version 0.8.0 formatted it. ${MOVE}`
  if (!isFull) return undefined
  return growth === 'grew' ? 'The volume is growing.' : GROW
}

function describeRecovery(recovery: Condition['recovery']): string | undefined {
  if (recovery === 'reopened')
    return 'An error made the file system read-only, so the guest stopped its containers and opened the volume again.'
  if (recovery === 'abandoned')
    return 'Repeated errors have made the file system read-only. Delete the pod. If the errors return, restore a snapshot or a dump.'
  return undefined
}
