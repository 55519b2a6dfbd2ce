/**
 * Compares one container of a manifest with its entry in the agent policy, as `rules.rego` will.
 * No message quotes a variable's value or an argument, which may be secret. Pure.
 * @module
 */

import { isDeepStrictEqual } from 'node:util'
import { quote } from '../../../policy/findings.ts'
import { SERVICE_ACCOUNT } from '../../../policy/mount-path.ts'
import { type ImageConfig, makeContainer } from '../../../policy/prepare/container.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import type { Pod, PodContainer } from '../../../policy/prepare/pod-spec.ts'
import type { Refuse } from '../../../policy/prepare/refusals.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import { isServiceLink } from '../../../policy/prepare/service-links.ts'
import { isFiles, isInMemory, isScratch } from '../../../policy/prepare/volumes.ts'
import { variableName } from '../../../policy/variable.ts'
import { VOLUME_DEVICE_PATH } from '../../../policy/volume-device.ts'
import type { Container } from '../../assessment/policy-data.ts'
import { listFields } from '../folder/manifest-facts.ts'

/** A field, and a sentence on how the field differs from the release. */
export type Difference = readonly [path: string, message: string]

/** What a container's entry lacks if the list or table would be empty. */
const EMPTY = { exec: [], env_shapes: {}, boot_values: {}, mounts: [] }
/** The rules admit these variables in every container. */
export const SET_BY_NODES = [
  /^TERM=xterm$/,
  /^GOMAXPROCS=[0-9]{1,4}$/,
  /^(?!HOSTNAME=sealed\.)HOSTNAME=[A-Za-z0-9_.-]{0,253}$/,
]
/** What follows the name of a Service in the variables that the rules admit. */
export const SERVICE_LINKS = [
  /_SERVICE_HOST=[0-9a-f.:]{2,45}$/,
  /_SERVICE_PORT(_[A-Z0-9_]{1,160})?=[0-9]{1,5}$/,
  /_PORT(_[0-9]{1,5}_(TCP|UDP|SCTP))?=(tcp|udp|sctp):\/\/[0-9a-f.:[\]]{2,53}$/,
  /_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_PROTO=(tcp|udp|sctp)$/,
  /_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_PORT=[0-9]{1,5}$/,
  /_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_ADDR=[0-9a-f.:]{2,45}$/,
]

const without = <T>(items: readonly T[], others: readonly T[]): T[] => {
  const excluded = new Set(others)
  return items.filter((item) => !excluded.has(item))
}

/** @param fields - Those that the prepared manifest sets for this container. */
export function* compareContainer(
  manifest: Manifest,
  container: PodContainer,
  { released, fields }: { released: Container; fields: readonly string[] },
  refuse: Refuse,
): Generator<Difference> {
  const context = {
    config: inferImage(released, fields),
    tagDigest: undefined,
    guardsTpm: false,
    refuse,
  }
  const actual = {
    ...EMPTY,
    ...makeContainer(manifest, container, context).data,
  } as unknown as Container
  if (![released.image, released.qualified_image].includes(container.image))
    yield ['image', `The image is ${container.image}, but the release has ${released.image}.`]
  if (!isDeepStrictEqual(actual.args, released.args))
    yield ['command', 'The command or its arguments are not those of the release.']
  const execs = ({ exec }: Container): string[] => exec.map((words) => JSON.stringify(words))
  if (without(execs(actual), execs(released)).length > 0)
    yield ['exec', 'An exec probe or lifecycle hook runs a command that the release lacks.']
  for (const field of without(fields, listFields(manifest, container)))
    if (!/^(?:command|args|env\.(?!PATH$))/.test(field))
      yield [field, 'The release sets this field, but the container does not.']
  if ((container.securityContext?.procMount ?? 'Default') !== 'Default')
    yield ['securityContext.procMount', 'The release needs the default masks of /proc.']
  yield* compareProcess(actual, released)
  yield* compareVariables(manifest, actual, released)
  yield* compareMounts(manifest.pod, container, released)
}

/** The image's defaults: the values of the policy that the prepared manifest does not set. */
function inferImage(released: Container, fields: readonly string[]): ImageConfig {
  const { args, env, overridden_env = [], cwd, user } = released
  const written = new Set(fields)
  const ownArgs = fields.filter((field) => field.startsWith('args[')).length
  return {
    entrypoint: written.has('command') ? [] : args.slice(0, args.length - ownArgs),
    env: [...overridden_env, ...env.filter((one) => !written.has(`env.${variableName(one)}`))],
    workingDir: cwd,
    user: String(user.uid),
    passwd: `user:x:${user.uid}:${user.gid}`,
  }
}

function* compareProcess(actual: Container, released: Container): Generator<Difference> {
  const valuesOf = (one: Container): Record<string, unknown> => ({
    stage: one.stage,
    workingDir: one.cwd,
    'securityContext.runAsUser': one.user.uid,
    'securityContext.runAsGroup': one.user.gid,
    'securityContext.allowPrivilegeEscalation': !one.no_new_privileges,
    'securityContext.readOnlyRootFilesystem': one.readonly_root,
  })
  const expected = valuesOf(released)
  for (const [path, value] of Object.entries(valuesOf(actual)))
    if (value !== expected[path])
      yield [path, `The value is ${value}, but the release has ${expected[path]}.`]
  const capabilities = without(actual.capabilities, released.capabilities)
  if (capabilities.length > 0)
    yield ['securityContext.capabilities', `The release does not grant ${capabilities.join(', ')}.`]
  const groups = without(actual.user.additional_gids, [
    ...released.user.additional_gids,
    actual.user.gid,
  ])
  if (released.user.uid !== 0 && groups.length > 0)
    yield [
      'groups',
      `fsGroup or supplementalGroups adds ${groups.join(', ')} to the released groups.`,
    ]
}

function* compareVariables(
  manifest: Manifest,
  actual: Container,
  released: Container,
): Generator<Difference> {
  const shapesOf = (one: Container): Map<string, string> =>
    new Map(Object.entries({ ...one.env_shapes, ...one.boot_values }))
  // `NAME=value`, or only the name if the cluster fills in the value.
  const variablesOf = ({ env, open_env }: Container): Map<string, string> =>
    new Map([...env, ...open_env].map((one) => [variableName(one), one]))
  const [found, expected] = [variablesOf(actual), variablesOf(released)]
  const [shapes, expectedShapes] = [shapesOf(actual), shapesOf(released)]
  for (const [name, variable] of expected)
    if (!found.has(name)) yield [`env.${name}`, 'The container lacks this variable of the release.']
    else if (
      found.get(name) !== variable ||
      (expectedShapes.has(name) && expectedShapes.get(name) !== shapes.get(name))
    )
      yield [`env.${name}`, 'The variable has another value than in the release.']
  for (const [name, variable] of found) {
    const sample = shapes.get(name) === 'number' ? `${name}=1` : variable
    const isLink = isServiceLink(manifest, name) && sample.lastIndexOf('=') === name.length
    const isAdmitted = (isLink ? SERVICE_LINKS : SET_BY_NODES).some((form) => form.test(sample))
    if (!expected.has(name) && !isAdmitted)
      yield [`env.${name}`, 'The release has no such variable.']
  }
  // containerd sends the image's value too, and the rules deny a repeated name.
  for (const variable of without(actual.overridden_env ?? [], released.overridden_env ?? []))
    if (
      found.get(variableName(variable)) === variable &&
      !isServiceLink(manifest, variableName(variable))
    )
      yield [`env.${variableName(variable)}`, 'In the release, only the image sets this variable.']
}

function* compareMounts(
  pod: Pod,
  { volumeMounts = [], volumeDevices = [] }: PodContainer,
  { mounts }: Container,
): Generator<Difference> {
  const listedAt = (path: string) => mounts.find(({ destination }) => destination === path)
  const isMounted = (path: string): boolean => volumeMounts.some((one) => one.mountPath === path)
  for (const mount of volumeMounts) {
    const [path, listed] = [`volumeMounts.${mount.name}`, listedAt(mount.mountPath)]
    if (listed === undefined) yield [path, `The release has no mount at ${quote(mount.mountPath)}.`]
    else if (!isSameMount(pod, mount, listed))
      yield [
        path,
        `The mount at ${quote(mount.mountPath)} differs from the release in its volume, readOnly or subPath.`,
      ]
  }
  for (const { destination, kind } of mounts)
    if (kind !== 'image_volume' && destination !== SERVICE_ACCOUNT && !isMounted(destination))
      yield ['volumeMounts', `The container lacks the release’s mount at ${quote(destination)}.`]
  if (
    pod.automountServiceAccountToken !== false &&
    !listedAt(SERVICE_ACCOUNT) &&
    !isMounted(SERVICE_ACCOUNT)
  )
    yield ['volumeMounts', 'The release needs automountServiceAccountToken: false.']
  const devices = mounts.some(({ kind }) => kind === 'persistent') ? [VOLUME_DEVICE_PATH] : []
  if (
    !isDeepStrictEqual(
      volumeDevices.map((one) => asRecord(one).devicePath),
      devices,
    )
  )
    yield ['volumeDevices', `The release has ${devices[0] ?? 'no device'} here.`]
}

function isSameMount(
  { volumes = [] }: Pod,
  { name, readOnly = false, subPath }: NonNullable<PodContainer['volumeMounts']>[number],
  listed: Container['mounts'][number],
): boolean {
  const volume = volumes.find((one) => one.name === name)
  if (volume === undefined) return false
  if (isFiles(volume))
    return listed.kind === 'files' || (listed.kind === 'file' && subPath !== undefined)
  return (
    isScratch(volume) &&
    name === listed.volume &&
    readOnly === listed.read_only &&
    subPath === undefined &&
    (listed.medium === undefined || isInMemory(volume))
  )
}
