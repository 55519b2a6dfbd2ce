/** What decides where an existing app has its data, beside the mounts of its last conversion. Pure. @module */
import { parseManifestFile } from '../../policy/prepare/pod.ts'
import { asRecord } from '../../policy/prepare/resources.ts'
import type { EarlierMount } from './earlier-mounts.ts'
import { type Lock, manifestOf } from './lock.ts'
import { listOf } from './objects.ts'

export type EarlierPod = {
  /** Of the last conversion. */
  hostname: string | undefined
  imageVolumes: readonly string[]
  /** What the user has written into pod.yaml. */
  ownHostname: string | undefined
  ownMounts: readonly EarlierMount[]
  /** The containers whose image the last conversion could read. Without a lock file, all. */
  containersWithKnownImage: readonly string[]
}

export function readEarlierPod(
  lock: Lock | undefined,
  manifest: string,
  ownMounts: readonly EarlierMount[],
): EarlierPod {
  const [converted, own] = [lock ? manifestOf(lock) : '', manifest].map((text) =>
    asRecord(parseManifestFile(text).workloads[0]?.template.spec),
  )
  const [hostname, written] = [converted, own].map((pod) =>
    typeof pod?.hostname === 'string' ? pod.hostname : undefined,
  )
  const pod = lock ? converted : own
  return {
    hostname,
    ownHostname: written === hostname ? undefined : written,
    ownMounts,
    imageVolumes: lock?.imageVolumes ?? [],
    containersWithKnownImage: [...listOf(pod?.containers), ...listOf(pod?.initContainers)]
      .filter(({ image }) => lock?.images.includes(String(image)) ?? true)
      .map(({ name }) => String(name)),
  }
}
