/**
 * The disk server of a peer pod's persistent volume. Our podVM takes no attached disk, so an
 * ordinary pod mounts the claim, and serves one encrypted file of it to the guest. That pod is not
 * trusted, and is no part of the release.
 * @module
 */

import { createHash } from 'node:crypto'
import { DISK_SERVER_PORT } from '../volume-device.ts'
import type { Separation } from './claims.ts'
import { DISK_SERVER_LABEL, type Manifest } from './pod.ts'
import { asRecord } from './resources.ts'
import {
  autoscalersOf,
  countServers,
  readDisruptionBudget,
  readEvictionAnnotations,
  spreadServers,
} from './server-placement.ts'

/** The image that helper/deploy/Dockerfile pins. */
export const DISK_SERVER_IMAGE =
  'docker.io/library/node:26.13.1-slim@sha256:abe7e5a82b61a8ef67b315b85497c9e65173387ccf2f4a029248184b8e020be5'

/** Leaves room in a label for the suffix that a StatefulSet adds. */
const MAX_NAME = 52
const USER = 65_532
const DEFAULT_GRACE_SECONDS = 30
/** The guest flushes the volume after the app's last container has ended. */
const EXTRA_GRACE_SECONDS = 45
const PROGRAM = 'server.cjs'
/** A ResourceQuota can require limits. The server has one busy thread, and needs under 70 MiB. */
const RESOURCES = {
  requests: { cpu: '100m', memory: '128Mi' },
  limits: { cpu: '1', memory: '256Mi' },
}
/** The guest is in no mesh, and a proxy that detects protocols waits for the client, as the guest waits for the server. */
const NO_MESH = {
  labels: {
    'sidecar.istio.io/inject': 'false',
    'istio.io/dataplane-mode': 'none',
    'kuma.io/sidecar-injection': 'disabled',
  },
  annotations: { 'linkerd.io/inject': 'disabled', 'consul.hashicorp.com/connect-inject': 'false' },
}

export type DiskServer = {
  /** One file for Node.js. */
  program: string
  /** Has `node`, `flock` and `fallocate` in its PATH. */
  image: string
}

type Fields = Readonly<Record<string, unknown>>

type ServedDisk = {
  /** The claim's request. Without it, the server sizes the disk by the claim's free space. */
  bytes: number | undefined
  /** Either the name of one claim, or the entry of `volumeClaimTemplates`. */
  source: { claimName: string } | { template: Fields }
  /** Keeps two pods that mount the claim off one node. */
  separation: Separation | undefined
}

/** Names a StatefulSet and a Service, so it begins with a letter and has no dot. */
export function nameDiskServer(workload: string): string {
  const name = `${workload}-disk`
  if (name.length <= MAX_NAME && /^[a-z][-a-z0-9]*$/.test(name)) return name
  const hash = createHash('sha256').update(workload).digest('hex').slice(0, 8)
  const words = `disk-${workload}`.slice(0, MAX_NAME - hash.length - 1).match(/[a-z0-9]+/g) ?? []
  return [...words, hash].join('-')
}

/** @returns A PodDisruptionBudget if the app has one, a ConfigMap with the program, a headless Service and a StatefulSet. */
export function makeDiskServer(manifest: Manifest, server: DiskServer, disk: ServedDisk): Fields[] {
  const name = nameDiskServer(manifest.name)
  const labels = { [DISK_SERVER_LABEL]: name }
  // A null becomes `undefined`, so that the field is left out.
  const namespace = asRecord(manifest.workload.value.metadata).namespace ?? undefined
  const metadata = { name, namespace, labels }

  // Another program gets another name, so that the StatefulSet replaces its pods.
  const programHash = createHash('sha256').update(server.program).digest('hex').slice(0, 10)
  const configMapName = `${name}-${programHash}`

  const podLabels = { ...labels, ...disk.separation?.labels, ...NO_MESH.labels }
  const annotations = { ...NO_MESH.annotations, ...readEvictionAnnotations(manifest) }
  const budget = readDisruptionBudget(manifest, podLabels)
  const replication = planReplicas(manifest, disk)
  const template = {
    metadata: { labels: podLabels, annotations },
    spec: makeServerPod(manifest, { image: server.image, configMapName, labels }, disk),
  }

  const objects = [
    makeConfigMap({ ...metadata, name: configMapName }, server.program),
    makeService(metadata),
    makeStatefulSet(metadata, replication, template),
  ]
  return budget === undefined ? objects : [makeBudget(metadata, budget), ...objects]
}

type Metadata = { name: string; namespace: unknown; labels: Fields }

function makeBudget(metadata: Metadata, limits: Fields): Fields {
  return {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata,
    spec: { ...limits, selector: { matchLabels: metadata.labels } },
  }
}

function makeConfigMap(metadata: Metadata, program: string): Fields {
  return {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata,
    immutable: true,
    // In base64, no tool that substitutes variables or line ends can change the program.
    binaryData: { [PROGRAM]: Buffer.from(program).toString('base64') },
  }
}

function makeService(metadata: Metadata): Fields {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata,
    spec: {
      clusterIP: 'None',
      // A terminating server still has to take the guest's last writes.
      publishNotReadyAddresses: true,
      selector: metadata.labels,
      ports: [{ name: 'disk', port: DISK_SERVER_PORT, appProtocol: 'tcp' }],
    },
  }
}

function makeStatefulSet(metadata: Metadata, replication: Fields, template: Fields): Fields {
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata,
    spec: {
      serviceName: metadata.name,
      ...replication,
      // With the default policy, a pod that never becomes ready blocks its own correction.
      podManagementPolicy: 'Parallel',
      selector: { matchLabels: metadata.labels },
      template,
    },
  }
}

/** One server for a single claim, or one for each of the app's replicas. */
function planReplicas(manifest: Manifest, { source }: ServedDisk): Fields {
  const { replicas, ordinals } = asRecord(manifest.workload.value.spec)
  // An app that is scaled to zero needs no server.
  if (!('template' in source)) return { replicas: replicas === 0 ? 0 : 1 }

  // The app's persistentVolumeClaimRetentionPolicy is not copied, so every claim is kept.
  return {
    replicas: countServers(replicas, autoscalersOf(manifest)),
    ordinals: ordinals ?? undefined,
    volumeClaimTemplates: [source.template],
  }
}

/** `undefined` for an empty list, or for an object with no field set. */
const unlessEmpty = <T extends object>(value: T): T | undefined =>
  Object.values(value).some(Boolean) ? value : undefined

function makeServerPod(
  manifest: Manifest,
  { image, configMapName, labels }: { image: string; configMapName: string; labels: Fields },
  { bytes, source, separation }: ServedDisk,
): Fields {
  const claimVolume =
    'template' in source ? String(asRecord(source.template.metadata).name) : 'claim'
  // The user names a claim template, so the program's volume must avoid that name.
  const programVolume = claimVolume === 'program' ? 'server' : 'program'
  const volumeMounts = [
    { name: programVolume, mountPath: '/program', readOnly: true },
    { name: claimVolume, mountPath: '/claim' },
  ]

  const volumes: Fields[] = [{ name: programVolume, configMap: { name: configMapName } }]
  // The StatefulSet itself adds the volume of a claim template.
  if (!('template' in source)) volumes.push({ name: claimVolume, persistentVolumeClaim: source })

  const app = manifest.pod
  return {
    ...placeServer(manifest, labels, separation),
    priorityClassName: app.priorityClassName,
    imagePullSecrets: app.imagePullSecrets,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds:
      Number(app.terminationGracePeriodSeconds ?? DEFAULT_GRACE_SECONDS) + EXTRA_GRACE_SECONDS,
    securityContext: {
      runAsNonRoot: true,
      runAsUser: USER,
      runAsGroup: USER,
      fsGroup: USER,
      fsGroupChangePolicy: 'OnRootMismatch',
      seccompProfile: { type: 'RuntimeDefault' },
    },
    containers: [makeServerContainer(image, bytes, volumeMounts)],
    volumes,
  }
}

/** All disk traffic passes through the app's node, so the server takes the app's node constraints. */
function placeServer(
  manifest: Manifest,
  labels: Fields,
  separation: Separation | undefined,
): Fields {
  const app = manifest.pod
  const { preferred, constraints } = spreadServers(manifest, labels)
  const affinity = {
    nodeAffinity: asRecord(app.affinity).nodeAffinity,
    podAntiAffinity: unlessEmpty({
      requiredDuringSchedulingIgnoredDuringExecution: separation && [separation.term],
      preferredDuringSchedulingIgnoredDuringExecution: unlessEmpty(preferred),
    }),
  }

  return {
    nodeSelector: app.nodeSelector,
    affinity: unlessEmpty(affinity),
    topologySpreadConstraints: unlessEmpty(constraints),
    tolerations: app.tolerations,
  }
}

function makeServerContainer(
  image: string,
  bytes: number | undefined,
  volumeMounts: Fields[],
): Fields {
  const field = (name: string, fieldPath: string): Fields => ({
    name,
    valueFrom: { fieldRef: { fieldPath } },
  })

  return {
    name: 'disk',
    image,
    command: ['node', '--max-semi-space-size=1', `/program/${PROGRAM}`],
    // kubelet fills in $(POD) and $(NAMESPACE) from `env`.
    args: ['/claim', '$(POD).$(NAMESPACE)', ...(bytes === undefined ? [] : [String(bytes)])],
    env: [
      field('POD', 'metadata.name'),
      field('NAMESPACE', 'metadata.namespace'),
      { name: 'UV_THREADPOOL_SIZE', value: '16' },
    ],
    ports: [{ name: 'disk', containerPort: DISK_SERVER_PORT }],
    readinessProbe: { tcpSocket: { port: 'disk' } },
    terminationMessagePolicy: 'FallbackToLogsOnError',
    resources: RESOURCES,
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    },
    volumeMounts,
  }
}
