/** Moves a peer pod's claim to its disk server. @module */

import { posix } from 'node:path'
import { finding, quote } from '../findings.ts'
import {
  type Claim,
  type ClaimContext,
  type ClaimPlan,
  planOneWriter,
  quoteClaimName,
  recordClaim,
  separate,
  specOf,
} from './claims.ts'
import { type DiskServer, makeDiskServer, nameDiskServer } from './disk-server.ts'
import type { Manifest, ManifestEdit } from './pod.ts'
import { allContainers, type PodContainer } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'
import { asRecord } from './resources.ts'
import { autoscalersOf, countServers } from './server-placement.ts'
import { pathOf } from './volumes.ts'

/** The disk server refuses a smaller claim. */
const MIN_CLAIM_MIB = 64
/** With these, the pod's resolv.conf does not name the cluster's DNS. */
const OTHER_DNS: readonly unknown[] = ['Default', 'None']

type VolumeMount = NonNullable<PodContainer['volumeMounts']>[number]

export type ServedClaim = ClaimPlan & {
  server: { name: string; isPerReplica: boolean; objects: readonly object[] }
}

export function planServedClaim(
  manifest: Manifest,
  claim: Claim,
  { path, refuse, diskServer }: ClaimContext & { diskServer: DiskServer | undefined },
): ServedClaim {
  const name = nameDiskServer(manifest.name)
  const { claimName, object } = claim
  const { bytes } = recordClaim(manifest, claim, name)
  if (diskServer === undefined) refuse('claim-no-server', path)
  if (specOf(claim).volumeMode === 'Block') refuse('claim-block', path, quoteClaimName(claim))
  else if (object !== undefined && (bytes ?? 0) < MIN_CLAIM_MIB * 2 ** 20)
    refuse('claim-size', path, quoteClaimName(claim), MIN_CLAIM_MIB)
  if (OTHER_DNS.includes(manifest.pod.dnsPolicy)) refuse('claim-dns', 'spec.dnsPolicy')
  refuseHostFiles(manifest, claim, refuse)
  for (const { value } of manifest.neighbours)
    if (
      ['Service', 'StatefulSet'].includes(String(value.kind)) &&
      asRecord(value.metadata).name === name
    )
      refuse('claim-server-name', path, `${value.kind} ${quote(name)}`)

  const plan = planOneWriter(manifest, claim, { path, refuse, server: name })
  const source = claimName === undefined ? { template: asRecord(object?.value) } : { claimName }
  const disk = { bytes, source, separation: separate(claim) }
  const probed = allContainers(plan.pod).filter(
    ({ livenessProbe, volumeMounts }) =>
      livenessProbe !== undefined && volumeMounts?.some((mount) => mount.name === claim.volume),
  )
  const { replicas } = asRecord(manifest.workload.value.spec)
  const servers = countServers(replicas, claimName === undefined ? autoscalersOf(manifest) : [])
  const hasSpares = servers !== undefined && servers > Number(replicas ?? 1)
  return {
    pod: { ...plan.pod, volumes: plan.pod.volumes?.filter((one) => one.name !== claim.volume) },
    edits: [
      ...plan.edits,
      claimName === undefined ? dropTemplate(manifest, claim) : noteClaim(manifest, claimName),
    ],
    findings: [
      finding('DISK_SERVER', `pod.yaml#${path}`, name),
      ...(hasSpares ? [finding('DISK_SERVER:autoscaled', `pod.yaml#${path}`, servers)] : []),
      ...(object
        ? []
        : [finding('CLAIM_NOT_CHECKED:served', `pod.yaml#${path}`, quoteClaimName(claim))]),
      ...plan.findings,
      ...probed.map((one) => finding('VOLUME_LIVENESS', `pod.yaml#${one.name}.livenessProbe`)),
    ],
    server: {
      name,
      isPerReplica: claimName === undefined,
      objects: diskServer ? makeDiskServer(manifest, diskServer, disk) : [],
    },
  }
}

/** Kata names its copy of a file after the last step of the mount's path, and the guest picks a copy by that name. */
function refuseHostFiles(manifest: Manifest, claim: Claim, refuse: Refuse): void {
  const namespace = asRecord(manifest.workload.value.metadata).namespace
  for (const container of allContainers(manifest.pod))
    for (const mount of container.volumeMounts ?? []) {
      const file = posix.basename(mount.mountPath)
      const hidesServer =
        file === 'hostname'
          ? claim.claimName === undefined
          : file === 'resolv.conf' && !usesClusterDns(readFile(manifest, mount), namespace)
      if (hidesServer && mount.subPath && mount.name !== claim.volume)
        refuse('claim-host-file', pathOf(container, mount), file)
    }
}

/** @returns Nothing unless the manifest's ConfigMap has the file. */
function readFile({ pod, configMaps }: Manifest, { name, subPath }: VolumeMount): string {
  const source = asRecord(asRecord(pod.volumes?.find((one) => one.name === name)).configMap)
  const item = [source.items].flat().find((one) => asRecord(one).path === subPath)
  return configMaps.get(String(source.name))?.[String(asRecord(item).key ?? subPath)] ?? ''
}

/** The guest takes its namespace from the first search domain (helper/volume/network/locate.ts). */
function usesClusterDns(resolvConf: string, namespace: unknown): boolean {
  const lines = String(resolvConf)
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
  const first = (key: string): string => lines.find(([one]) => one === key)?.[1] ?? ''
  const [own, svc] = first('search').split('.')
  return svc === 'svc' && own === (namespace ?? own) && first('nameserver') !== ''
}

function dropTemplate({ workload }: Manifest, { object }: Claim): ManifestEdit {
  const templates = [asRecord(workload.value.spec).volumeClaimTemplates].flat()
  const others = templates.filter((one) => one !== object?.value)
  const path = [...workload.path, 'spec', 'volumeClaimTemplates']
  return { ...workload, path, value: others.length > 0 ? others : undefined }
}

/** Another claim must replace the app's pod too, because a running guest never accepts another disk. */
const noteClaim = ({ template }: Manifest, claimName: string): ManifestEdit => ({
  ...template,
  path: [...template.path, 'metadata', 'annotations', 'eigenx.dev/claim'],
  value: claimName,
})
