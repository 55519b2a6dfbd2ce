/** The objects of the converted `pod.yaml`. @module */
import { makeLoadBalancers } from '../load-balancers.ts'
import { formatObjects } from './format.ts'
import type { Published } from './ports.ts'
import type { PodSettings } from './settings.ts'
import type { Storage } from './volumes.ts'

export type Parts = {
  name: string
  containers: readonly object[]
  initContainers: readonly object[]
  hostname: string | undefined
  hostAliases: readonly object[]
  settings: PodSettings
  storage: Storage
  ports: readonly Published[]
  isOwnHosts: boolean
  hasDotenv: boolean
}

const formatHeader = ({ hasDotenv }: Parts): string =>
  `# Edit this file or the Compose file, then run "eigenx-tee deploy${hasDotenv ? ' --env-file FILE' : ''}", which applies a prepared copy from release/.\n`
const COMMENTS = {
  strategy: 'Only one pod can have the volume.',
  automountServiceAccountToken:
    'Off, because the host could forge the token and the variables of Services.',
  hostAliases: 'The containers share one address, so every service’s name means this pod.',
  initContainers:
    'These start first, in this order. With restartPolicy: Always, one keeps running.',
  publishNotReadyAddresses: 'A crashed container does not close the ports of the others.',
  env: `sealed.NAME is the secret NAME, and \${sealed.NAME} stands for it inside a text.`,
}

export const ifAny = <T>(list: readonly T[]): readonly T[] | undefined =>
  list.length > 0 ? list : undefined

export const protocolOf = (protocol: string): { protocol?: string } =>
  protocol === 'tcp' ? {} : { protocol: protocol.toUpperCase() }

export function formatManifest(parts: Parts): string {
  const { name, storage, ports, isOwnHosts } = parts
  const claim = {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: `${name}-data` },
    spec: {
      accessModes: ['ReadWriteOnce'],
      ...(isOwnHosts && { volumeMode: 'Block' }),
      resources: { requests: { storage: '10Gi' } },
    },
  }
  const services = makeLoadBalancers({
    // Unlike a Deployment's name, a Service's begins with a letter.
    name: /^\d/.test(name) ? `app-${name}` : name,
    selector: { app: name },
    ports: ports.map(({ port, target, protocol }) => ({
      name: `${protocol}-${port}`,
      port,
      targetPort: target,
      ...protocolOf(protocol),
    })),
    pod: parts,
    isPublic: true,
  })
  const objects = [
    ...(storage.hasClaim ? [claim] : []),
    makeDeployment(parts),
    ...services,
    ...(storage.files.size > 0 ? [makeConfigMap(parts)] : []),
  ]
  return formatHeader(parts) + formatObjects(objects, COMMENTS)
}

function makeDeployment({ name, settings, storage, ...pod }: Parts): object {
  const sysctls = ifAny([...settings.sysctls].map(([name, value]) => ({ name, value })))
  const supplementalGroups = ifAny([...settings.groups])
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name },
    spec: {
      replicas: 1,
      ...(storage.hasClaim && { strategy: { type: 'Recreate' } }),
      selector: { matchLabels: { app: name } },
      template: {
        metadata: { labels: { app: name } },
        spec: {
          automountServiceAccountToken: false,
          enableServiceLinks: false,
          terminationGracePeriodSeconds: settings.graceSeconds,
          securityContext: (sysctls ?? supplementalGroups) && { sysctls, supplementalGroups },
          hostname: pod.hostname,
          hostAliases: ifAny(pod.hostAliases),
          volumes: ifAny(storage.volumes),
          initContainers: ifAny(pod.initContainers),
          containers: pod.containers,
        },
      },
    },
  }
}

/** The guard searches `data` for placeholders, and never `binaryData`. */
function makeConfigMap({ name, storage }: Parts): object {
  const section = (isLiteral: boolean): object | undefined => {
    const entries = [...storage.files]
      .filter(([, file]) => (file.isLiteral === true) === isLiteral)
      .map(([key, { text }]) => [key, isLiteral ? Buffer.from(text).toString('base64') : text])
    return ifAny(entries) && Object.fromEntries(entries)
  }
  return {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: `${name}-files` },
    data: section(false),
    binaryData: section(true),
  }
}
