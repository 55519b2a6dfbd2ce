/** Containers in which a file that the host has forged on the volume could cost the app's keys. Pure. @module */
import { makeFinding } from '../../../policy/findings.ts'
import { isMnemonicName, listSecretsOf, readGuardTable } from '../../../policy/guard-table.ts'
import { readHelperAccess } from '../../../policy/helper-access.ts'
import { listClaims } from '../../../policy/prepare/claims.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers, type PodContainer } from '../../../policy/prepare/pod-spec.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { SIDECAR } from './https-objects.ts'

/** A read-only mount counts too: any container's writes give the host the blocks for a forgery. */
export function listVolumeUsers(manifest: Manifest): PodContainer[] {
  const claims = listClaims(manifest)
  return allContainers(manifest.pod).filter(({ volumeMounts = [] }) =>
    volumeMounts.some(({ name }) => claims.has(name)),
  )
}

/** @param hasHttps - The pod has our HTTPS sidecar, which authenticates the files that it reads. */
export function checkVolumeKeys(
  manifest: Manifest,
  data: Initdata['data'],
  hasHttps: boolean,
): Finding[] {
  const users = listVolumeUsers(manifest).filter(({ name }) => !(hasHttps && name === SIDECAR))
  if (users.length === 0) return []
  const [table, listed] = [readGuardTable(data), readHelperAccess(data)]
  return users.flatMap(({ name }) => {
    const entry = table?.get(name)
    const hasMnemonic = entry !== undefined && listSecretsOf(entry).some(isMnemonicName)
    const message = describeVolumeKeys(name, hasMnemonic, listed)
    return message ? [makeFinding('warn', 'VOLUME_WITH_KEYS', 'pod.yaml', message)] : []
  })
}

/** @param listed - `helper_access`. Without that setting, every container has access. */
export function describeVolumeKeys(
  name: string,
  hasMnemonic: boolean,
  listed: readonly string[] | undefined,
): string | undefined {
  const ways: { has: string; remedy: string }[] = []
  if (hasMnemonic) ways.push({ has: 'MNEMONIC', remedy: 'remove MNEMONIC' })
  if (listed?.includes(name) ?? true)
    ways.push({ has: 'access to the helper', remedy: `set helper_access without ${name}` })
  if (ways.length === 0) return undefined
  const join = (part: 'has' | 'remedy'): string => ways.map((way) => way[part]).join(' and ')
  return `The container ${name} mounts the volume and has ${join('has')}, so a file that the host forges could cost the app’s keys. Either ${join('remedy')}, or use the volume only through the SDK’s storage (docs/how-to/use-a-persistent-volume.md#keep-the-keys-away-from-the-volume).`
}
