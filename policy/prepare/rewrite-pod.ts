/** Adds the volume, the guard and the helper to a pod, and resolves its containers. @module */

import { checkPod } from './check-pod.ts'
import { type ImageConfig, makeContainer, type PreparedContainer } from './container.ts'
import { describeGuard, requestGuardDevice } from './container-guard.ts'
import { planGuardedStart } from './guarded-start.ts'
import { namedPlatform } from './guest-config.ts'
import { addHelper } from './helper.ts'
import { checkHostAliases } from './hosts.ts'
import type { ToolkitInput } from './input.ts'
import { refuseMarked } from './marker.ts'
import { planPersistentVolume, refuseCdiVariable } from './persistent-volume.ts'
import type { Manifest } from './pod.ts'
import { allContainers, type Pod, type PodContainer } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'

export type RewrittenPod = {
  /** Before guarded start marks its containers. */
  pod: Pod
  configOf: (container: PodContainer) => ImageConfig | undefined
  volume: ReturnType<typeof planPersistentVolume>
  /** The head of the guard's table in eigenx.toml; empty without the guard. */
  guardTable: string
  start: ReturnType<typeof planGuardedStart> | undefined
  unmarked: readonly PreparedContainer[]
  containers: readonly PreparedContainer[]
  app: PreparedContainer | undefined
  /** The helper runs as a container of the pod. */
  hasSidecar: boolean
  /** The containers request the guard by its CDI device. */
  usesGuardDevice: boolean
  /** The containers request the guard by the marker of guarded start. */
  hasGuardedStart: boolean
}

export function rewritePod(parsed: Manifest, input: ToolkitInput, refuse: Refuse): RewrittenPod {
  const { helperImage, appContainer, diskServer, isSimulated = false } = input
  const hasSidecar = helperImage !== undefined
  const configOf = ({ image }: PodContainer) => ownValue(input.imageConfigs, image)

  const edited = input.editPod?.(parsed.pod) ?? parsed.pod
  checkPod(edited, refuse, input.allowExecProbes === true)
  checkHostAliases(edited, refuse, input.guardedStart === true && input.pinHosts === true)

  const convert = input.convertVolumes === true
  const volume = planPersistentVolume(
    { ...parsed, pod: edited },
    { configOf, convert, hasSidecar, diskServer, isSimulated, refuse },
  )
  const withVolume = volume?.pod ?? edited

  const guardTable = describeGuard(input, refuse)
  const requiresGuard = guardTable !== ''
  const hasGuardedStart = input.guardedStart === true
  // Containers request the guard by a CDI device or, with guarded start, by a marker in the command.
  const usesGuardDevice = requiresGuard && !hasGuardedStart
  // With a volume, `planPersistentVolume` has already made this check.
  if (usesGuardDevice && !volume)
    refuseCdiVariable({ ...parsed, pod: edited }, { configOf, refuse })
  const withGuard = usesGuardDevice ? requestGuardDevice(withVolume) : withVolume

  const eigenxToml = input.files['eigenx.toml'] ?? ''
  const pod = hasSidecar ? addHelper(withGuard, helperImage, eigenxToml) : withGuard
  const names = allContainers(pod).map(({ name }) => name)
  if (new Set(names).size !== names.length) refuse('names-twice', 'spec.containers')

  const manifest = { ...parsed, pod }
  const unmarked = resolveContainers(manifest, input, refuse)
  // A marker at this point means that the manifest was already prepared.
  for (const container of unmarked) refuseMarked(container, refuse)

  // Guarded start puts a marker before each command, so the containers are resolved again.
  const start = hasGuardedStart
    ? planGuardedStart(manifest, unmarked, configOf, refuse, input.secretOf, input.isTemplate)
    : undefined
  // The second pass ignores refusals: the first has reported those of the manifest as written.
  const containers = start
    ? resolveContainers({ ...parsed, pod: start.pod }, input, () => {})
    : unmarked

  const appName = appContainer ?? containers[0]?.name
  const app = containers.find(({ name }) => name === appName)
  if (app === undefined)
    refuse('no-such-container', 'spec.containers', JSON.stringify(appContainer))

  return {
    pod,
    configOf,
    volume,
    guardTable,
    start,
    unmarked,
    containers,
    app,
    hasSidecar,
    usesGuardDevice,
    hasGuardedStart,
  }
}

function resolveContainers(
  manifest: Manifest,
  input: ToolkitInput,
  refuse: Refuse,
): PreparedContainer[] {
  // Containers must not reach a cloud's TPM. Nor, if `helperAccess` lists who may use the helper, a
  // report device: an unlisted container could attest, and so get the app key by itself.
  const guardsTpm =
    namedPlatform(input.files)?.cloudTpm !== undefined || input.helperAccess !== undefined

  return allContainers(manifest.pod).map((container) =>
    makeContainer(manifest, container, {
      config: ownValue(input.imageConfigs, container.image),
      tagDigest: ownValue(input.tagDigests, container.image),
      guardsTpm,
      refuse,
    }),
  )
}

const ownValue = <T>(
  record: Readonly<Record<string, T>> | undefined,
  key: string,
): T | undefined => (record !== undefined && Object.hasOwn(record, key) ? record[key] : undefined)
