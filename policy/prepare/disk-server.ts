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
  apart: Separation | undefined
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
  const { metadata, spec } = manifest.workload.value
  const named = (own: string): Fields => ({
    name: own,
    namespace: asRecord(metadata).namespace ?? undefined,
    labels,
  })
  // Another program gets another name, so that the StatefulSet replaces its pods.
  const program = `${name}-${createHash('sha256').update(server.program).digest('hex').slice(0, 10)}`
  const { replicas, ordinals } = asRecord(spec)
  const podLabels = { ...labels, ...disk.apart?.labels, ...NO_MESH.labels }
  const annotations = { ...NO_MESH.annotations, ...readEvictionAnnotations(manifest) }
  const budgets = [readDisruptionBudget(manifest, podLabels) ?? []].flat().map((limits) => ({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: named(name),
    spec: { ...limits, selector: { matchLabels: labels } },
  }))
  return [
    ...budgets,
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: named(program),
      immutable: true,
      // In base64, no tool that substitutes variables or line ends can change the program.
      binaryData: { [PROGRAM]: Buffer.from(server.program).toString('base64') },
    },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: named(name),
      spec: {
        clusterIP: 'None',
        // A terminating server still has to take the guest's last writes.
        publishNotReadyAddresses: true,
        selector: labels,
        ports: [{ name: 'disk', port: DISK_SERVER_PORT, appProtocol: 'tcp' }],
      },
    },
    {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: named(name),
      spec: {
        serviceName: name,
        // The app's persistentVolumeClaimRetentionPolicy is not copied, so every claim is kept.
        ...('template' in disk.source
          ? {
              replicas: countServers(replicas, autoscalersOf(manifest)),
              ordinals: ordinals ?? undefined,
              volumeClaimTemplates: [disk.source.template],
            }
          : { replicas: replicas === 0 ? 0 : 1 }),
        // With the default policy, a pod that never becomes ready blocks its own correction.
        podManagementPolicy: 'Parallel',
        selector: { matchLabels: labels },
        template: {
          metadata: { labels: podLabels, annotations },
          spec: makeServerPod(manifest, { image: server.image, program, labels }, disk),
        },
      },
    },
  ]
}

const unlessEmpty = <T extends object>(value: T): T | undefined =>
  Object.values(value).some(Boolean) ? value : undefined

function makeServerPod(
  manifest: Manifest,
  { image, program, labels }: { image: string; program: string; labels: Fields },
  { bytes, source, apart }: ServedDisk,
): Fields {
  const claim = 'template' in source ? String(asRecord(source.template.metadata).name) : 'claim'
  const programVolume = claim === 'program' ? 'server' : 'program'
  const app = manifest.pod
  const { preferred, constraints } = spreadServers(manifest, labels)
  const affinity = {
    nodeAffinity: asRecord(app.affinity).nodeAffinity,
    podAntiAffinity: unlessEmpty({
      requiredDuringSchedulingIgnoredDuringExecution: apart && [apart.term],
      preferredDuringSchedulingIgnoredDuringExecution: unlessEmpty(preferred),
    }),
  }
  const field = (name: string, fieldPath: string): Fields => ({
    name,
    valueFrom: { fieldRef: { fieldPath } },
  })
  return {
    // Every request of the disk crosses the app's node, so the server keeps to the same nodes.
    nodeSelector: app.nodeSelector,
    affinity: unlessEmpty(affinity),
    topologySpreadConstraints: unlessEmpty(constraints),
    tolerations: app.tolerations,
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
    containers: [
      {
        name: 'disk',
        image,
        command: ['node', '--max-semi-space-size=1', `/program/${PROGRAM}`],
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
        volumeMounts: [
          { name: programVolume, mountPath: '/program', readOnly: true },
          { name: claim, mountPath: '/claim' },
        ],
      },
    ],
    volumes: [
      { name: programVolume, configMap: { name: program } },
      ...('template' in source ? [] : [{ name: claim, persistentVolumeClaim: source }]),
    ],
  }
}
