/** What a peer pod says about its volume, and when it lets kata-agent try a container. Pure. @module */
import { statusOf, type VolumeRefusal, type VolumeStatus } from '../status.ts'

/** Shorter than Kata's default limit of 60 seconds for creating a container. */
export const PATIENCE_MS = 40_000

/** These can end without the user, so a container waits for a while. */
const PASSING: readonly VolumeRefusal['code'][] = [
  'unreachable',
  'in-use',
  'no-key',
  'opening',
  'failed',
]

const OPENING: VolumeRefusal = { code: 'opening', message: 'the guest is still opening the disk' }

export type Announcement = {
  status: VolumeStatus
  /** For the container guard. `undefined` if containers may start. */
  refusal: string | undefined
  /** Whether kata-agent should stop waiting for the CDI devices. */
  isDecided: boolean
}

/** @param waitedMs - Since the host began to create the first container. */
export function announce(
  ofLink: VolumeRefusal | undefined,
  ofKeeper: VolumeStatus,
  waitedMs: number,
): Announcement {
  const status = ofLink === undefined ? ofKeeper : statusOf(ofLink)
  if (status.state === 'open') return { status, refusal: undefined, isDecided: true }
  const { code, message, hint } = status.state === 'refused' ? status : statusOf(OPENING)
  const isDecided = !PASSING.includes(code) || waitedMs >= PATIENCE_MS
  return { status, refusal: `(${code}): ${message}. ${hint}`, isDecided }
}
