/**
 * Tells the host why a peer pod's volume is not open. kata-agent ignores a hook that fails, and of a
 * missing CDI device it reports only a timeout.
 * @module
 */
import { readFileSync } from 'node:fs'
import { errorCode } from '../../sdk/error-code.ts'
import type { OciSpec } from './messages.ts'
import { VOLUME_FOLDER, VOLUME_REFUSAL_FILE } from './paths.ts'
import { Refusal } from './refusal.ts'

/** @throws Refusal if the container mounts a volume that is not open */
export function requireOpenVolume(
  { mounts }: Pick<OciSpec, 'mounts'>,
  refusalFile = VOLUME_REFUSAL_FILE,
): void {
  if (!mounts.some(({ source }) => source.startsWith(`${VOLUME_FOLDER}/`))) return
  let reason: string
  try {
    reason = readFileSync(refusalFile, 'utf8')
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return
    throw error
  }
  throw new Refusal(`its volume is not open ${reason}`)
}
