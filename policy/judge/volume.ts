/** What the `[volume]` table of a pod's eigenx.toml lets the host do. @module */
import { finding, quote } from '../findings.ts'
import type { Finding, Initdata } from '../types.ts'
import { readHelperConfig } from './helper-config.ts'

const PATH = 'eigenx.toml#volume'

/**
 * The guest mounts the volume wherever this table says, even if policy_data lists no such mount.
 * So the table is reported by itself, and `judge.ts` refuses it in initdata that is not pinned.
 */
export function checkVolume(data: Initdata['data']): Finding[] {
  const { volume } = readHelperConfig(data)
  if (volume === undefined) return []
  const { name, create, server } = Object(volume)
  const variant = server === undefined ? '' : ':served'
  return [
    finding(`PERSISTENT_VOLUME${variant}`, PATH, quote(typeof name === 'string' ? name : '')),
    ...(create === false ? [] : [finding(`BLANK_VOLUME${variant}`, `${PATH}.create`)]),
  ]
}
