/** The container and the Kubernetes objects of the HTTPS sidecar. Pure. @module */
import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import type { PodContainer } from '../../../policy/prepare/pod-spec.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import { SIDECAR_PATH, SIDECAR_PORTS } from '../../built/https-sidecar.ts'
import { MAX_SERVICE_NAME, makeLoadBalancers } from '../../load-balancers.ts'

export const SIDECAR = 'https'
export const PROGRAM_VOLUME = 'eigenx-https'
/** The sidecar's folder in the volume. */
export const CERTIFICATE_FOLDER = '.eigenx-https'
/** V8 then collects garbage sooner, which lowers the peak memory by a fifth or more. */
export const NODE_FLAGS: readonly string[] = ['--max-semi-space-size=1', '--optimize-for-size']

const STORE_PATH = '/certificate'
const USER = 65_532

type Fields = Readonly<Record<string, unknown>>

export type Sidecar = {
  image: string
  domain: string
  appPort: number
  acmeDirectory: string | undefined
  /** The pod's persistent volume. */
  volume: string
  /** Another container may take over the sidecar's folder, as the entry point of a database does. */
  needsRoot: boolean
}

export function makeContainer(sidecar: Sidecar): PodContainer {
  const { image, domain, appPort, acmeDirectory, volume, needsRoot } = sidecar
  // A Service of the cluster that is named `app`, `http` or `https` could otherwise set these ports.
  const env = {
    DOMAIN: domain,
    APP_PORT: appPort,
    HTTPS_PORT: SIDECAR_PORTS.https,
    HTTP_PORT: SIDECAR_PORTS.http,
    ...(acmeDirectory && { ACME_DIRECTORY: acmeDirectory }),
  }
  const user = needsRoot ? 0 : USER
  // It has no probe: the CA must reach the pod through the Service before HTTPS works.
  return {
    name: SIDECAR,
    image,
    command: ['node', ...NODE_FLAGS, SIDECAR_PATH, STORE_PATH],
    env: Object.entries(env).map(([name, value]) => ({ name, value: String(value) })),
    ports: Object.values(SIDECAR_PORTS).map((containerPort) => ({ containerPort })),
    securityContext: {
      runAsUser: user,
      runAsGroup: user,
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'], ...(needsRoot && { add: ['DAC_OVERRIDE'] }) },
    },
    volumeMounts: [
      { name: PROGRAM_VOLUME, mountPath: posix.dirname(SIDECAR_PATH), readOnly: true },
      { name: volume, mountPath: STORE_PATH, subPath: CERTIFICATE_FOLDER },
    ],
  }
}

const shortHash = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 10)

/** A Service's name begins with a letter and has no dot. */
export function nameService(workload: string): string {
  const name = `${workload}-https`
  return name.length <= MAX_SERVICE_NAME && /^[a-z][-a-z0-9]*$/.test(name)
    ? name
    : `https-${shortHash(workload)}`
}

/** Another program gets another name, so that a running pod can still restart its container. */
export const nameProgram = (workload: string, program: string): string =>
  `${nameService(workload)}-${shortHash(program)}`

const metadataOf = (
  { workload }: Manifest,
  name: string,
): { name: string; namespace: unknown } => ({
  name,
  namespace: asRecord(workload.value.metadata).namespace ?? undefined,
})

export const makeProgram = (manifest: Manifest, program: string): Fields => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: {
    ...metadataOf(manifest, nameProgram(manifest.name, program)),
    // Client-side apply copies an object into an annotation, which holds 256 KiB.
    annotations: { 'argocd.argoproj.io/sync-options': 'ServerSideApply=true' },
  },
  immutable: true,
  // In base64, no tool that substitutes variables or line ends can change the program.
  binaryData: { [posix.basename(SIDECAR_PATH)]: Buffer.from(program).toString('base64') },
})

export function selectorOf({ workload, template }: Manifest): Fields {
  const { matchLabels } = asRecord(asRecord(workload.value.spec).selector)
  return asRecord(matchLabels ?? asRecord(template.value.metadata).labels)
}

export const makeServices = (manifest: Manifest, isPublic: boolean): Fields[] =>
  makeLoadBalancers({
    ...metadataOf(manifest, nameService(manifest.name)),
    selector: selectorOf(manifest),
    ports: [
      { name: 'https', port: 443, targetPort: SIDECAR_PORTS.https },
      { name: 'http', port: 80, targetPort: SIDECAR_PORTS.http },
    ],
    pod: manifest.pod,
    isPublic,
  })

export const makeClaim = (manifest: Manifest, isBlock: boolean): Fields => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: metadataOf(manifest, nameService(manifest.name)),
  spec: {
    accessModes: ['ReadWriteOnce'],
    volumeMode: isBlock ? 'Block' : undefined,
    resources: { requests: { storage: '1Gi' } },
  },
})
