/**
 * The disk server of a peer pod's persistent volume. No disk can be attached to a podVM, so an
 * ordinary pod mounts the claim, and serves one encrypted file of it to the guest. That pod is not
 * trusted, and is no part of the release.
 * @module
 */

import { createHash } from 'node:crypto'
import { DISK_SERVER_PORT } from '../volume-device.ts'
import type { Separation } from './claims.ts'
import { DISK_SERVER_LABEL, type Manifest } from './pod.ts'
import type { Pod } from './pod-spec.ts'
import { asRecord } from './resources.ts'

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

/** @returns A ConfigMap with the program, a headless Service and a StatefulSet. */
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
  return [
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
        ports: [{ name: 'disk', port: DISK_SERVER_PORT }],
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
              replicas: replicas ?? undefined,
              ordinals: ordinals ?? undefined,
              volumeClaimTemplates: [disk.source.template],
            }
          : { replicas: replicas === 0 ? 0 : 1 }),
        // With the default policy, a pod that never becomes ready blocks its own correction.
        podManagementPolicy: 'Parallel',
        selector: { matchLabels: labels },
        template: {
          metadata: { labels: { ...labels, ...disk.apart?.labels } },
          spec: makeServerPod(manifest.pod, { image: server.image, program }, disk),
        },
      },
    },
  ]
}

function makeServerPod(
  app: Pod,
  { image, program }: { image: string; program: string },
  { bytes, source, apart }: ServedDisk,
): Fields {
  const claim = 'template' in source ? String(asRecord(source.template.metadata).name) : 'claim'
  const programVolume = claim === 'program' ? 'server' : 'program'
  const affinity = {
    nodeAffinity: asRecord(app.affinity).nodeAffinity,
    podAntiAffinity: apart && { requiredDuringSchedulingIgnoredDuringExecution: [apart.term] },
  }
  const field = (name: string, fieldPath: string): Fields => ({
    name,
    valueFrom: { fieldRef: { fieldPath } },
  })
  return {
    // Every request of the disk crosses the app's node, so the server keeps to the same nodes.
    nodeSelector: app.nodeSelector,
    affinity: Object.values(affinity).some(Boolean) ? affinity : undefined,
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
        resources: { requests: { cpu: '100m', memory: '128Mi' } },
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
