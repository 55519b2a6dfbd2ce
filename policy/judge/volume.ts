/** What the `[volume]` table of a pod's eigenx.toml lets the host do. @module */
import { finding, makeFinding, originOf, quote } from '../findings.ts'
import type { Finding, Initdata, PolicyAnalysis } from '../types.ts'
import { CDI_VARIABLE, volumeCdiDevice } from '../volume-device.ts'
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

/** The policy's findings. A served disk's placeholders are `scratch` mounts, but their folders are not empty. */
export function nameVolumeMounts(
  data: Initdata['data'],
  { findings, containers }: PolicyAnalysis,
): readonly Finding[] {
  const { mounts } = Object(readHelperConfig(data).volume)
  if (!Array.isArray(mounts)) return findings
  return findings.map((found) => {
    const { kind, values: [destination] = [] } = originOf(found) ?? {}
    if (kind !== 'SCRATCH_MOUNT') return found
    const { env = [] } = containers.find(({ path }) => found.path.startsWith(`${path}.`)) ?? {}
    const variable = env.find((one) => one.startsWith(`${CDI_VARIABLE}=`)) ?? ''
    const devices = new Set(variable.slice(CDI_VARIABLE.length + 1).split(':'))
    const isVolume = mounts.some(
      ({ container, path }) =>
        typeof container === 'number' &&
        typeof path === 'string' &&
        devices.has(volumeCdiDevice(container)) &&
        quote(path) === destination,
    )
    const message = `The guest mounts the persistent volume at ${destination}.`
    return isVolume ? makeFinding(found.severity, found.code, found.path, message) : found
  })
}
