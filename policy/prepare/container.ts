/**
 * One container of a manifest as an entry of our policy_data: what kubelet and containerd will make
 * of it, apart from its mounts (`volumes.ts`). Sources: Kubernetes "Define a Command and
 * Arguments"; containerd's CRI plugin for defaults (capabilities, HOSTNAME).
 * @module
 */

import { finding, quote } from '../findings.ts'
import { isSha256Digest, parseImageReference, qualifyImage, repositoryOf } from '../image.ts'
import type { JsonObject } from '../json.ts'
import type { STAGES } from '../read/eigenx-data.ts'
import type { Finding } from '../types.ts'
import { planCapabilities } from './capabilities.ts'
import { type Command, type Environment, makeEnvironment } from './environment.ts'
import { expandReferences } from './expansion.ts'
import { MAX_POLICY_LINE } from './limits.ts'
import type { Manifest } from './pod.ts'
import { HOOKS, type Pod, type PodContainer, PROBES } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'
import { reportRestated } from './service-links.ts'
import { isStopSignal, STOP_SIGNALS } from './stop-signal.ts'
import { type ContainerUser, type ImageUsers, resolveUser } from './user.ts'

/**
 * The fields of an image's `config` object (OCI image specification) that decide what runs, and
 * facts from its layers if they were read.
 */
export type ImageConfig = ImageUsers & {
  entrypoint?: readonly string[]
  cmd?: readonly string[]
  env?: readonly string[]
  workingDir?: string
  stopSignal?: string
  /** Such as `5432/tcp`. */
  exposedPorts?: readonly string[]
  volumes?: readonly string[]
  /** The `volumes` that contain files in the image; absent if the layers were not read. */
  filledVolumes?: readonly string[]
  /** The targets of the image's symbolic links, by absolute path; absent if they were not read. */
  links?: Readonly<Record<string, string>>
  /** The image's folders at which the pod mounts its volume, by absolute path; absent if they were not read. */
  folders?: Readonly<Record<string, ImageFolder>>
  /** The registry refuses a pull without a login. */
  isPrivate?: boolean
  /** Has encrypted layers, for which the CDH needs a key. */
  isEncrypted?: boolean
  /** A path with an empty PAX value, in one of the layers that were read. Newer guests cannot unpack that layer. */
  emptyPaxPath?: string
}

export type ImageFolder = { uid: number; hasFiles: boolean }

export type PreparedContainer = {
  name: string
  imageDigest: string
  /** The image's repository: `ghcr.io/org/app`. */
  registry: string
  env: Readonly<Record<string, string>>
  user: ContainerUser
  /** The container's command, then those of exec probes and hooks. */
  commands: readonly (readonly string[])[]
  data: JsonObject
  /** The fields that the deployed manifest must have instead of the written ones. */
  deployed: Pick<PodContainer, 'image' | 'securityContext' | 'env'>
  findings: readonly Finding[]
}

export type ContainerContext = {
  /** Of the container's image, where it is known. */
  config: ImageConfig | undefined
  /** The digest that the image's tag has now, where it is known. */
  tagDigest: string | undefined
  /** The container must not be able to open the guest's TPM. */
  guardsTpm: boolean
  /** Records a problem and returns, so that one error can list them all. */
  refuse: Refuse
}

/** A refused image has an empty digest, and gets no second refusal for an unknown command or user. */
type ResolvedImage = { reference: string; digest: string; isRefused: boolean }

/**
 * Works out how a container will run, as its entry in the policy (`data`) and as the fields to
 * replace in its manifest (`deployed`). `refuse` records a problem and returns.
 */
export function makeContainer(
  manifest: Manifest,
  container: PodContainer,
  { config, tagDigest, guardsTpm, refuse }: ContainerContext,
): PreparedContainer {
  const { pod } = manifest
  const { name } = container
  const image = resolveImage(container, tagDigest, refuse)
  checkImageVariables(name, config, refuse)

  const environment = makeEnvironment(manifest, container, config?.env ?? [], refuse)
  const command = makeCommand(container, environment.expand, config)
  const { args } = command
  if (args.length === 0 && !image.isRefused) refuse('no-command', `${name}.command`)
  environment.checkCommand(command)
  const exec = listExecCommands(
    { ...container, env: listDeployedEnv(container, environment) },
    refuse,
  )
  refuseNonText(name, [...args, ...exec.flat()], environment.fixed, refuse)

  const user = findUser(pod, container, image, { config, refuse })
  const capabilities = planCapabilities(container, guardsTpm, refuse)
  const deployedSecurity = completeSecurityContext(container, user, capabilities)
  const securityContext = deployedSecurity ?? container.securityContext

  const qualified = qualifyImage(image.reference)
  const data: JsonObject = {
    name,
    stage: findStage(pod, container),
    image: image.reference,
    ...(qualified !== image.reference && { qualified_image: qualified }),
    image_digest: image.digest,
    args,
    ...describeVariables(environment),
    ...(exec.length > 0 && { exec }),
    cwd: container.workingDir ?? (config?.workingDir || '/'),
    user: { uid: user.uid, gid: user.gid, additional_gids: [...user.groups] },
    capabilities: [...capabilities.granted],
    no_new_privileges: securityContext?.allowPrivilegeEscalation === false,
    readonly_root: securityContext?.readOnlyRootFilesystem === true,
  }

  return {
    name,
    imageDigest: image.digest,
    registry: repositoryOf(image.reference),
    env: Object.fromEntries(environment.fixed),
    user,
    commands: [args, ...exec],
    data,
    deployed: describeDeployed(container, image, deployedSecurity, environment),
    findings: reportContainer(manifest, container, { config, user, environment }),
  }
}

/**
 * kubelet sets variables such as `SHOP_PORT` for each Service (service links). They replace the
 * image's variables of the same names, unless the manifest restates those.
 */
function listDeployedEnv(
  { env }: PodContainer,
  { restated }: Environment,
): NonNullable<PodContainer['env']> {
  return [...(env ?? []), ...restated]
}

/**
 * Spells out the user and the capabilities, so that the node sends what the policy expects.
 * @returns `undefined` if there is nothing to add.
 */
function completeSecurityContext(
  container: PodContainer,
  user: ContainerUser,
  capabilities: ReturnType<typeof planCapabilities>,
): PodContainer['securityContext'] {
  const added = {
    ...user.implied,
    ...(capabilities.deployed && { capabilities: capabilities.deployed }),
  }
  return Object.keys(added).length > 0 ? { ...container.securityContext, ...added } : undefined
}

function describeDeployed(
  container: PodContainer,
  image: ResolvedImage,
  securityContext: PodContainer['securityContext'],
  environment: Environment,
): PreparedContainer['deployed'] {
  return {
    image: image.reference,
    ...(securityContext && { securityContext }),
    ...(environment.restated.length > 0 && { env: listDeployedEnv(container, environment) }),
  }
}

/** Refuses a variable without a name, and PATH without a value. */
function checkImageVariables(
  container: string,
  config: ImageConfig | undefined,
  refuse: Refuse,
): void {
  const isMalformed = (variable: string) => variable.startsWith('=') || variable === 'PATH'
  if (config?.env?.some(isMalformed)) refuse('image-variable', `${container}.image`)
}

function findUser(
  pod: Pod,
  container: PodContainer,
  image: ResolvedImage,
  { config, refuse }: Pick<ContainerContext, 'config' | 'refuse'>,
): ContainerUser {
  if (config !== undefined) return resolveUser(pod, container, config, refuse)
  return resolveUser(pod, container, {}, image.isRefused ? () => {} : refuse)
}

/** The fields of policy_data about variables. */
function describeVariables(environment: Environment): JsonObject {
  const { fixed, open, overridden } = environment
  const { referenced, unreferenced } = environment.describeBootValues()
  return {
    env: [...fixed].map(([variable, value]) => `${variable}=${value}`),
    open_env: open,
    ...(Object.keys(referenced).length > 0 && { boot_values: referenced }),
    ...(Object.keys(unreferenced).length > 0 && { env_shapes: unreferenced }),
    ...(overridden.length > 0 && { overridden_env: [...overridden] }),
  }
}

const NON_TEXT = /[\0\p{Surrogate}]/u

function refuseNonText(
  container: string,
  words: readonly string[],
  variables: Environment['fixed'],
  refuse: Refuse,
): void {
  for (const word of words) if (NON_TEXT.test(word)) refuse('no-text', `${container}.args`)
  for (const [name, value] of variables)
    if (NON_TEXT.test(value)) refuse('no-text', `${container}.env.${name}`)
}

type Resolved = {
  config: ImageConfig | undefined
  user: ContainerUser
  environment: Environment
}

function reportContainer(
  manifest: Manifest,
  { name, lifecycle }: PodContainer,
  { config, user, environment }: Resolved,
): Finding[] {
  const path = `pod.yaml#${name}`
  const findings: Finding[] = []

  // The manifest alone cannot show that the image adds no variables, volumes or groups.
  if (config === undefined) findings.push(finding('IMAGE_CONFIG_UNKNOWN', path))
  // CRI-O generates entries for an unlisted user: `utils/utils.go` (GeneratePasswd, GenerateGroup).
  if (!user.listed) findings.push(finding('USER_NOT_IN_IMAGE', path))
  if (user.uid !== 0 && user.groupsOfImage.length > 0)
    findings.push(finding('GROUPS_NOT_IN_MANIFEST', path, user.groupsOfImage.join(', ')))

  for (const variable of environment.restated)
    findings.push(reportRestated(manifest, name, variable.name))
  findings.push(...reportStopSignal(lifecycle?.stopSignal ?? config?.stopSignal, path))
  return findings
}

function reportStopSignal(signal: string | undefined, path: string): Finding[] {
  if (!signal || isStopSignal(signal)) return []
  return [finding('STOP_SIGNAL_DENIED', path, quote(signal), STOP_SIGNALS)]
}

function findStage(pod: Pod, container: PodContainer): (typeof STAGES)[number] {
  if (pod.initContainers?.includes(container) !== true) return 'main'
  return container.restartPolicy === 'Always' ? 'sidecar' : 'init'
}

function resolveImage(
  { name, image }: PodContainer,
  tagDigest: string | undefined,
  refuse: Refuse,
): ResolvedImage {
  const path = `${name}.image`
  const { digest = '' } = parseImageReference(image) ?? {}
  // The tag is dropped: containerd passes the reference to the guest as written, and the rules
  // admit no tag beside a digest.
  if (isSha256Digest(digest))
    return { reference: `${repositoryOf(image)}@${digest}`, digest, isRefused: false }
  if (repositoryOf(image) === '') refuse('image-malformed', path, quote(image))
  else if (tagDigest === undefined) refuse('image-without-digest', path, quote(image))
  else refuse('image-mutable', path, `${image}@${tagDigest}`)
  return { reference: image, digest: '', isRefused: true }
}

/**
 * A command in the manifest replaces both of the image's; arguments alone replace only its Cmd.
 * kubelet expands `$(NAME)` only in the manifest's command and arguments, never in the image's.
 * @returns Empty `args` if the command is unknown.
 */
function makeCommand(
  container: PodContainer,
  expand: Environment['expand'],
  config: ImageConfig | undefined,
): Command {
  const command = (container.command ?? []).map((word, at) => expand(word, `command[${at}]`))
  const written = (container.args ?? []).map((word, at) => expand(word, `args[${at}]`))
  const words = [...command, ...written]
  const args = words.map(({ text }) => text)
  const bootReferences = words.reduce((sum, word) => sum + word.bootReferences, 0)

  if (command.length > 0) return { args, bootReferences }
  if (config === undefined) return { args: [], bootReferences }
  return { args: ownCommand(args.length > 0 ? { ...config, cmd: args } : config), bootReferences }
}

/** What an image runs if the manifest has neither `command` nor `args`. */
export function ownCommand({ entrypoint = [], cmd = [] }: ImageConfig): string[] {
  // `ENTRYPOINT [""]` clears the entrypoint of a base image.
  const isCleared = entrypoint.length === 1 && entrypoint[0] === ''
  return [...(isCleared ? [] : entrypoint), ...cmd]
}

/**
 * The commands of exec probes and hooks. kubelet expands only probes, and uses the unexpanded
 * values (`pkg/kubelet/container/helpers.go`, ExpandContainerCommandOnlyStatic).
 */
function listExecCommands(container: PodContainer, refuse: Refuse): string[][] {
  const written = new Map(container.env?.map(({ name, value = '' }) => [name, value]))
  const probes = PROBES.map((key) => {
    let room = MAX_POLICY_LINE
    return container[key]?.exec?.command?.map((word) => {
      const text = expandReferences(word, (name) => written.get(name), room)
      if (text === undefined) refuse('line-too-long', `${container.name}.${key}`, MAX_POLICY_LINE)
      room -= text?.length ?? 0
      return text ?? ''
    })
  })
  const hooks = HOOKS.map((key) => container.lifecycle?.[key]?.exec?.command)
  const commands = [...probes, ...hooks].filter((command) => command !== undefined)
  // Each distinct command once.
  return [...new Map(commands.map((command) => [JSON.stringify(command), command])).values()]
}
