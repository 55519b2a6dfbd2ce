/** Decides from the start of each unused disk which one to open or format. Pure. @module */
import { equalBytes, isZero, utf8ToBytes } from '../../sdk/bytes.ts'
import {
  type Label,
  type LabelVerdict,
  MIB,
  SECTOR_BYTES,
  type VolumeKeys,
  verifyLabels,
} from './label.ts'
import type { VolumeRefusal } from './status.ts'
import { MIN_DISK_MIB } from './tables.ts'

/** Kata passes the initdata on a disk of its own, which starts with these bytes. */
const INITDATA_MAGIC = utf8ToBytes('initdata')

export type Disk = {
  /** As in /sys/block. */
  name: string
  sectors: number
  isReadOnly: boolean
  /** The first `HEAD_BYTES`, or all of a smaller disk. */
  head: Uint8Array
}

export type Choice =
  | { type: 'open'; disk: Disk; label: Label; dataKey: Uint8Array }
  | { type: 'format'; disk: Disk }
  | ({ type: 'refuse' } & VolumeRefusal)

export function isInitdataDisk({ head }: Disk): boolean {
  return equalBytes(head.subarray(0, INITDATA_MAGIC.length), INITDATA_MAGIC)
}

/** @param disks - At least one. */
export function chooseDisk(disks: readonly Disk[], keys: VolumeKeys, create: boolean): Choice {
  const examined = disks.map((disk) => ({ disk, verdict: verifyLabels(disk.head, keys) }))
  const valid = examined.filter(({ verdict }) => verdict.type === 'valid')
  if (valid.length > 1)
    return refuse('several-disks', `${namesOf(valid)} each hold a volume of this name and app`)
  // A volume that does not open must not be replaced by an empty one on another disk.
  const labelled = valid[0] ?? examined.find(({ verdict }) => verdict.type !== 'absent')
  if (labelled !== undefined) return chooseLabelled(labelled.disk, labelled.verdict)

  const blank = examined.filter(({ disk }) => isZero(disk.head.subarray(0, MIB)))
  if (blank.length > 1) return refuse('several-disks', `${namesOf(blank)} are all blank`)
  const disk = blank[0]?.disk
  if (disk === undefined) return refuseForeign(namesOf(examined))
  if (!create) return refuse('create-disabled', `${disk.name} is blank, and volume.create is false`)
  if (disk.sectors * SECTOR_BYTES < MIN_DISK_MIB * MIB)
    return refuse('too-small', `${disk.name} is smaller than ${MIN_DISK_MIB} MiB`)
  return disk.isReadOnly ? refuseReadOnly(disk) : { type: 'format', disk }
}

function chooseLabelled(disk: Disk, verdict: LabelVerdict): Choice {
  const { name, sectors } = disk
  switch (verdict.type) {
    case 'valid': {
      const { label, dataKey } = verdict
      if (sectors < label.diskSectors)
        return refuse(
          'short-disk',
          `${name} has ${sectors} sectors, but its volume needs ${label.diskSectors}`,
        )
      return disk.isReadOnly ? refuseReadOnly(disk) : { type: 'open', disk, label, dataKey }
    }
    case 'unlisted-generation':
      return refuse(
        verdict.type,
        `${name} needs key generation ${verdict.generation}, which this pod does not hold`,
      )
    case 'wrong-key':
      return refuse(
        verdict.type,
        `${name} belongs to another app or volume name, or both of its labels are damaged`,
      )
    case 'superblock-changed':
      return refuse(verdict.type, `the dm-integrity superblock of ${name} differs from its label`)
    case 'newer-format':
      return refuse(verdict.type, `${name} has a disk format that this helper does not know`)
    case 'absent':
      return refuseForeign(name)
  }
}

const refuse = (code: VolumeRefusal['code'], message: string): Choice => ({
  type: 'refuse',
  code,
  message,
})

const refuseForeign = (names: string): Choice =>
  refuse('not-blank', `found no volume label on ${names}, but other data, which is never formatted`)

const refuseReadOnly = ({ name }: Disk): Choice =>
  refuse('read-only', `${name} is attached read-only`)

const namesOf = (list: readonly { disk: Disk }[]): string =>
  list.map(({ disk }) => disk.name).join(', ')
