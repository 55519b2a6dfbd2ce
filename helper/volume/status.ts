/** What `helper volume` reports on the console and, through a file, on the helper's `/health`. @module */
import { readFileSync } from 'node:fs'

/** Not a RuntimeDirectory= of systemd, which would delete the mounted data when the unit stops. */
export const VOLUME_FOLDER = '/run/eigenx-volume'
export const STATUS_FILE = `${VOLUME_FOLDER}/status.json`

/** The remedy for each reason to refuse. Codes keep their meaning. */
export const VOLUME_REMEDIES = {
  'no-key': 'See why the helper has no app key.',
  'not-blank':
    'Use a new claim. If this disk holds nothing that you need, zero its first MiB to have it formatted.',
  'wrong-key':
    'Deploy the app and the volume name that the disk was formatted for, or restore a backup.',
  'unlisted-generation': 'List that generation in key_generations, and publish that release.',
  'newer-format': 'Boot a guest image with a newer helper.',
  'superblock-changed': 'Restore the disk from a snapshot, or the data from a backup.',
  'short-disk': 'Restore the disk to a claim that is at least as large as the original.',
  'too-small': 'Request more storage in the claim.',
  'read-only': 'Attach the claim for writing. A container can still mount it read-only.',
  'several-disks': 'Attach only the pod’s claim.',
  'create-disabled': 'Attach the disk that holds the data, or release with --volume-create=true.',
  'missing-program': 'Add it to the guest image: see docs/how-to/custom-guests.md.',
  failed: 'See the kernel’s messages on the guest’s console.',
} as const

export type VolumeRefusal = { code: keyof typeof VOLUME_REMEDIES; message: string }

/** A refusal stands until a disk opens: the runtime unplugs a disk whose container did not start. */
export type VolumeStatus =
  { state: 'waiting' | 'open' | 'closing' } | ({ state: 'refused'; hint: string } & VolumeRefusal)

export function readVolumeStatus(path = STATUS_FILE): VolumeStatus {
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch {
    return { state: 'waiting' }
  }
}
