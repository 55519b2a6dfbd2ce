/**
 * The helper as a container of the pod, for guests whose image cannot be changed.
 *
 * It reads the document from the pod's own annotation, which Kubernetes shows it as a file. The
 * host writes that file, so the agent policy pins the hash of eigenx.toml in the helper's
 * environment. Every container of the pod gets the socket: in such a guest each of them can request
 * evidence, and so has the app's keys anyway.
 * @module
 */
import { createHash } from 'node:crypto'
import { HELPER_SOCKET } from '../../sdk/client/endpoint.ts'
import { finding } from '../findings.ts'
import { INITDATA_ANNOTATION } from '../initdata/parse.ts'
import type { Finding } from '../types.ts'
import type { Pod, PodContainer } from './pod-spec.ts'

export const HELPER_CONTAINER = 'eigenx-helper'
export const INITDATA_FOLDER = '/run/peerpod'
const DOCUMENT = 'eigenx-initdata'
const SOCKET_FOLDER = HELPER_SOCKET.replace(/\/[^/]+$/, '')
/** The user `nobody` of distroless images. */
const USER = 65_532

/**
 * Adds a sidecar as Kubernetes knows them since 1.29: it starts before the init containers of the
 * app, and a Job ends without it.
 * @param image - With its digest; it is made from `helper/deploy/Dockerfile`.
 * @param config - The text of eigenx.toml.
 */
export function addHelper(pod: Pod, image: string, config: string): Pod {
  const withSocket = (container: PodContainer): PodContainer => ({
    ...container,
    volumeMounts: [
      ...(container.volumeMounts ?? []),
      { name: HELPER_CONTAINER, mountPath: SOCKET_FOLDER, readOnly: true },
    ],
  })
  const helper: PodContainer = {
    name: HELPER_CONTAINER,
    image,
    restartPolicy: 'Always',
    // The mount controls access to the socket, whatever user an app runs as.
    command: ['node', '/usr/local/lib/eigenx-tee/helper.mjs', 'serve', '--socket-mode', '666'],
    // A variable instead of the flag, which the helper images of earlier versions reject.
    env: [
      { name: 'EIGENX_CONFIG_SHA256', value: createHash('sha256').update(config).digest('hex') },
    ],
    workingDir: '/',
    // Everything that the Pod Security Standard "restricted" requires.
    securityContext: {
      runAsNonRoot: true,
      runAsUser: USER,
      runAsGroup: USER,
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
      seccompProfile: { type: 'RuntimeDefault' },
    },
    volumeMounts: [
      { name: HELPER_CONTAINER, mountPath: SOCKET_FOLDER },
      // The helper's first search path, also in a guest image.
      { name: DOCUMENT, mountPath: INITDATA_FOLDER, readOnly: true },
    ],
  }
  const fieldRef = { fieldPath: `metadata.annotations['${INITDATA_ANNOTATION}']` }
  return {
    ...pod,
    initContainers: [helper, ...(pod.initContainers ?? []).map(withSocket)],
    containers: pod.containers.map(withSocket),
    volumes: [
      ...(pod.volumes ?? []),
      { name: HELPER_CONTAINER, emptyDir: { medium: 'Memory' } },
      { name: DOCUMENT, downwardAPI: { items: [{ path: 'initdata', fieldRef }] } },
    ],
  }
}

/** The requirements of such a pod that its manifest cannot express. */
export const HELPER_NEEDS: readonly Finding[] = [
  finding('GUEST_ROUTE_NEEDED', `pod.yaml#${HELPER_CONTAINER}`),
  finding('GUEST_IMAGE_WEAK', `pod.yaml#${HELPER_CONTAINER}`),
]
