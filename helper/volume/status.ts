/** What `helper volume` reports on the console and, through a file, on the helper's `/health`. @module */
import { readFileSync } from 'node:fs'
import { isEigenxError } from '../../sdk/errors.ts'
import { VOLUME_FOLDER } from '../containers/paths.ts'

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
  'short-disk':
    'Restore the disk to a claim that is at least as large as the claim that it came from.',
  'too-small': 'Request more storage in the claim.',
  'read-only': 'Attach the claim for writing. A container can still mount it read-only.',
  'several-disks': 'Attach only the pod’s claim.',
  'create-disabled': 'Attach the disk that holds the data, or release with --volume-create=true.',
  'missing-program': 'Add it to the guest image: see docs/how-to/custom-guests.md.',
  'missing-module': 'Add it to the guest image: see docs/how-to/custom-guests.md.',
  'bad-folder': 'Mount the whole claim and move that entry away, or choose another subPath.',
  'no-server': 'Give the pod a runtime class whose name starts with kata-remote, and deploy again.',
  unreachable:
    'Check the disk server’s pod, its claim, the cluster’s DNS for podVMs, and any NetworkPolicy for port 10809.',
  'in-use': 'Stop the other pod. This one gets the disk 30 seconds later.',
  opening: 'The container starts at a later attempt.',
  superseded: 'Delete this pod. Its successor opens the disk if no other pod uses it.',
  'disk-replaced': 'Delete this pod. Its successor opens the disk as it is now.',
  failed: 'See the kernel’s messages on the guest’s console.',
} as const

export type VolumeRefusal = { code: keyof typeof VOLUME_REMEDIES; message: string }

export class VolumeError extends Error {
  readonly code: VolumeRefusal['code']

  constructor(code: VolumeRefusal['code'], message: string) {
    super(message)
    this.code = code
  }
}

export function refusalOf(error: unknown, otherwise: VolumeRefusal['code']): VolumeRefusal {
  if (error instanceof VolumeError) return { code: error.code, message: error.message }
  if (isEigenxError(error)) return { code: otherwise, message: error.shortMessage }
  return { code: otherwise, message: error instanceof Error ? error.message : String(error) }
}

export const statusOf = ({
  code,
  message,
}: VolumeRefusal): VolumeStatus & { state: 'refused' } => ({
  state: 'refused',
  code,
  message,
  hint: VOLUME_REMEDIES[code],
})

/** The host must not learn the figures or the warning. */
export type OpenStatus = {
  state: 'open'
  usedBytes?: number
  totalBytes?: number
  warning?: string
}

/** A refusal stands until a disk opens: the runtime unplugs a disk whose container did not start. */
export type VolumeStatus =
  | OpenStatus
  | { state: 'waiting' | 'closing' }
  | ({ state: 'refused'; hint: string } & VolumeRefusal)

export function readVolumeStatus(path = STATUS_FILE): VolumeStatus {
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch {
    return { state: 'waiting' }
  }
}
