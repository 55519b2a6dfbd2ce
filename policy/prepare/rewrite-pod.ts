/**
 * Adds the persistent volume, the request for the guard, and the helper to a pod. Then resolves each
 * container: works out the command, variables and user with which it will run.
 *
 * The guard is a program of the guest that checks each container before it starts.
 * `refuse` records a problem and returns, so that one error can list them all.
 * @module
 */

import { checkPod } from './check-pod.ts'
import { type ImageConfig, makeContainer, type PreparedContainer } from './container.ts'
import { describeGuard, requestGuardDevice } from './container-guard.ts'
import { type GuardedStart, planGuardedStart } from './guarded-start.ts'
import { namedPlatform } from './guest-config.ts'
import { addHelper } from './helper.ts'
import { checkHostAliases } from './hosts.ts'
import type { ToolkitInput } from './input.ts'
import { refuseMarked } from './marker.ts'
import {
  type PersistentVolume,
  planPersistentVolume,
  refuseCdiVariable,
} from './persistent-volume.ts'
import type { Manifest } from './pod.ts'
import { allContainers, type Pod, type PodContainer } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'

/**
 * How the containers request the guard: by a CDI (Container Device Interface) device that only the
 * guard publishes, or by a marker before each command, which is called guarded start.
 */
type GuardRequest = 'none' | 'device' | 'marker'

export type RewrittenPod = {
  /** The pod before guarded start. `markerPlan.pod` is the pod after it. */
  unmarkedPod: Pod
  configOf: (container: PodContainer) => ImageConfig | undefined
  volume: PersistentVolume | undefined
  /** `toml` begins the guard's table in eigenx.toml; it is empty without the guard. */
  guard: { request: GuardRequest; toml: string }
  markerPlan: GuardedStart | undefined
  unmarkedContainers: readonly PreparedContainer[]
  /** As they will run: with their markers, if any. */
  containers: readonly PreparedContainer[]
  app: PreparedContainer | undefined
  /** The helper runs as a container of the pod. */
  hasSidecar: boolean
}

type Context = Pick<RewrittenPod, 'configOf' | 'hasSidecar'> & {
  input: ToolkitInput
  refuse: Refuse
}

/**
 * Rewrites a pod to use the persistent volume, the helper sidecar and the guard, and works out how
 * each container will run.
 *
 * The guard is a program in the guest VM that checks each container before it starts. A container
 * requests that check either with a device or with a marker, which is a prefix to its command.
 * @returns `unmarkedPod` and `unmarkedContainers` are from before the rewrite for markers, and
 * `markerPlan.pod` and `containers` are from after it. The deployed pod is built from
 * `markerPlan.pod`, or from `unmarkedPod` if no markers are used.
 */
export function rewritePod(parsed: Manifest, input: ToolkitInput, refuse: Refuse): RewrittenPod {
  const hasSidecar = input.helperImage !== undefined
  const configOf = ({ image }: PodContainer) => ownValue(input.imageConfigs, image)
  const context = { input, configOf, hasSidecar, refuse }

  const manifest = editAndCheck(parsed, context)
  const volume = planVolume(manifest, context)
  const guard = planGuard(context)

  const usesGuardDevice = guard.request === 'device'
  const unmarkedPod = assemblePod(manifest, volume, usesGuardDevice, context)
  const unmarkedManifest = { ...manifest, pod: unmarkedPod }
  const unmarkedContainers = resolveUnmarkedContainers(unmarkedManifest, context)

  const usesMarkers = guard.request === 'marker'
  const { markerPlan, containers } = usesMarkers
    ? addMarkers(unmarkedManifest, unmarkedContainers, context)
    : { markerPlan: undefined, containers: unmarkedContainers }

  const app = findAppContainer(containers, context)
  return {
    unmarkedPod,
    unmarkedContainers,
    markerPlan,
    containers,
    app,
    configOf,
    volume,
    guard,
    hasSidecar,
  }
}

/** Applies the caller's `editPod`, if any, and checks the resulting pod. */
function editAndCheck(parsed: Manifest, { input, refuse }: Context): Manifest {
  const manifest = { ...parsed, pod: input.editPod?.(parsed.pod) ?? parsed.pod }
  checkPod(manifest.pod, refuse, input.allowExecProbes === true)
  checkHostAliases(manifest.pod, refuse, input.guardedStart === true && input.pinHosts === true)
  return manifest
}

/** @returns `undefined` without a persistent volume. The plan's `pod` has the volume's mounts. */
function planVolume(
  manifest: Manifest,
  { input, configOf, hasSidecar, refuse }: Context,
): PersistentVolume | undefined {
  const { diskServer, isSimulated = false } = input
  const convert = input.convertVolumes === true
  return planPersistentVolume(manifest, {
    configOf,
    convert,
    hasSidecar,
    diskServer,
    isSimulated,
    refuse,
  })
}

function planGuard({ input, refuse }: Context): RewrittenPod['guard'] {
  const toml = describeGuard(input, refuse)
  if (toml === '') return { request: 'none', toml }
  return { request: input.guardedStart === true ? 'marker' : 'device', toml }
}

/** Builds the pod with the volume, the guard's device and the helper sidecar, each if asked for. */
function assemblePod(
  manifest: Manifest,
  volume: PersistentVolume | undefined,
  usesGuardDevice: boolean,
  context: Context,
): Pod {
  const { helperImage, files } = context.input
  let pod = volume?.pod ?? manifest.pod

  if (usesGuardDevice) {
    // Containers request the device through VISIBLE_CDI_DEVICES, so the user may not set it.
    // `planVolume` has already checked this for a pod with a volume.
    if (volume === undefined) refuseCdiVariable(manifest, context)
    pod = requestGuardDevice(pod)
  }
  if (helperImage !== undefined) pod = addHelper(pod, helperImage, files['eigenx.toml'] ?? '')

  const names = allContainers(pod).map(({ name }) => name)
  if (new Set(names).size !== names.length) context.refuse('names-twice', 'spec.containers')
  return pod
}

function resolveUnmarkedContainers(
  manifest: Manifest,
  { input, refuse }: Context,
): PreparedContainer[] {
  const containers = resolveContainers(manifest, input, refuse)
  // A marker at this point means that the manifest was already prepared.
  for (const container of containers) refuseMarked(container, refuse)
  return containers
}

/** Rewrites the pod for guarded start, which puts a marker before each container's command. */
function addMarkers(
  manifest: Manifest,
  unmarked: readonly PreparedContainer[],
  { input, configOf, refuse }: Context,
): Pick<RewrittenPod, 'markerPlan' | 'containers'> {
  const { secretOf, isTemplate } = input
  const markerPlan = planGuardedStart(manifest, unmarked, configOf, refuse, secretOf, isTemplate)
  // Markers change the commands, so resolve again. The first pass has recorded the refusals.
  const containers = resolveContainers({ ...manifest, pod: markerPlan.pod }, input, () => {})
  return { markerPlan, containers }
}

function findAppContainer(
  containers: readonly PreparedContainer[],
  { input, refuse }: Context,
): PreparedContainer | undefined {
  const appName = input.appContainer ?? containers[0]?.name
  const app = containers.find(({ name }) => name === appName)
  if (app === undefined)
    refuse('no-such-container', 'spec.containers', JSON.stringify(input.appContainer))
  return app
}

function resolveContainers(
  manifest: Manifest,
  input: ToolkitInput,
  refuse: Refuse,
): PreparedContainer[] {
  // Containers must not reach a cloud's TPM. Nor, if `helperAccess` lists who may use the helper, a
  // report device: an unlisted container could attest, and so get the app key by itself.
  const mustNotReachTpm =
    namedPlatform(input.files)?.cloudTpm !== undefined || input.helperAccess !== undefined

  return allContainers(manifest.pod).map((container) =>
    makeContainer(manifest, container, {
      config: ownValue(input.imageConfigs, container.image),
      tagDigest: ownValue(input.tagDigests, container.image),
      guardsTpm: mustNotReachTpm,
      refuse,
    }),
  )
}

const ownValue = <T>(
  record: Readonly<Record<string, T>> | undefined,
  key: string,
): T | undefined => (record !== undefined && Object.hasOwn(record, key) ? record[key] : undefined)
