/**
 * Some Node.js servers, such as Next.js's, listen on `$HOSTNAME`. That name has the pod's address, but
 * the HTTPS sidecar and the names of Compose's services lead to 127.0.0.1. Other images keep the
 * variable, because some build a login or a node's name from it. Pure.
 * @module
 */
import { makeFinding } from '../../../policy/findings.ts'
import { type ImageConfig, ownCommand } from '../../../policy/prepare/container.ts'
import { makeEnvironment } from '../../../policy/prepare/environment.ts'
import { listHostAliases } from '../../../policy/prepare/hosts.ts'
import { mapContainers, type Pod, type PodContainer } from '../../../policy/prepare/pod-spec.ts'
import type { Finding } from '../../../policy/types.ts'
import { isEnforced } from '../../chain/confirmations.ts'
import { SIDECAR } from './https-objects.ts'
import type { PodImages } from './images.ts'

const ANY_ADDRESS = { name: 'HOSTNAME', value: '0.0.0.0' }
const NODE_PROGRAM = /(?:^|[\s/;&])(?:node|nodejs|npm|npx|pnpm|yarn|bun|pm2-runtime)(?:\s|$)/

type ListenPlan = { editPod: (pod: Pod) => Pod; findings: readonly Finding[] }

export function planListenAddress(
  images: Omit<PodImages, 'tagDigests'>,
  { hasHttps, strict }: { hasHttps: boolean; strict: string | undefined },
): ListenPlan {
  const { pod } = images.manifest
  const usesLoopback = hasHttps || listHostAliases(pod).some((line) => line.startsWith('127.'))
  const sidecars = (pod.initContainers ?? []).filter((one) => one.restartPolicy === 'Always')
  const names = (usesLoopback ? [...pod.containers, ...sidecars] : [])
    .filter((one) => !(hasHttps && one.name === SIDECAR) && mayListenOnHostname(one, images))
    .map(({ name }) => name)
  if (!isEnforced('listen-address', { strict, optIns: [] }))
    return { editPod: (written) => written, findings: names.map(reportUnset) }
  const setVariable = (one: PodContainer): PodContainer =>
    names.includes(one.name) ? { ...one, env: [...(one.env ?? []), { ...ANY_ADDRESS }] } : one
  return {
    editPod: (written) => mapContainers(written, setVariable),
    findings: names.map(reportSet),
  }
}

function mayListenOnHostname(
  container: PodContainer,
  { manifest, imageConfigs, resolved }: Omit<PodImages, 'tagDigests'>,
): boolean {
  const image: ImageConfig = imageConfigs[resolved.get(container.image) ?? container.image] ?? {}
  const { fixed, open } = makeEnvironment(manifest, container, image.env ?? [], () => {})
  if (fixed.has(ANY_ADDRESS.name) || open.includes(ANY_ADDRESS.name)) return false
  const words = [...(container.command ?? ownCommand(image)), ...(container.args ?? [])]
  return fixed.has('NODE_VERSION') || words.some((word) => NODE_PROGRAM.test(word))
}

const reportSet = (container: string): Finding =>
  makeFinding(
    'info',
    'LISTEN_ADDRESS',
    `pod.yaml#${container}.env`,
    'Gets HOSTNAME=0.0.0.0, so that the other containers reach a Node.js server that listens on $HOSTNAME. For another value, set the variable yourself.',
  )

const reportUnset = (container: string): Finding =>
  makeFinding(
    'warn',
    'LISTEN_ADDRESS',
    `pod.yaml#${container}.env`,
    'If this Node.js server listens on $HOSTNAME, as Next.js does, the other containers cannot reach it. Set HOSTNAME to 0.0.0.0, or write strict = "0.9" in eigenx.release.toml.',
  )
