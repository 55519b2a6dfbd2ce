/**
 * policy_data of our own rule set (`eigenx/rules.rego`), read with the strictness that its rules rely
 * on.
 *
 * ```json
 * { "format": "eigenx-tee/policy/1",
 *   "containers": [{ "name", "stage": "init" | "sidecar" | "main", "image", "qualified_image", "image_digest", "args", "env", "open_env": ["POD_IP"], "cwd",
 *     "user": { "uid", "gid", "additional_gids" }, "capabilities", "no_new_privileges", "readonly_root",
 *     "boot_values": { "POD_IP": "ip" }, "env_shapes": { "POD_NAME": "domain" }, "overridden_env": ["PORT=80"], "exec": [["pg_isready"]],
 *     "mounts": [{ "destination", "kind": "scratch" | "persistent", "volume", "read_only", "medium": "Memory" } | { "destination", "kind": "files" | "file" | "image_volume", "read_only" }] }],
 *   "env_patterns": ["hostname", "kubernetes_links", "service_links"],
 *   "sysctls": { "net.core.somaxconn": "1024" }, "shared_scratch": true, "image_swap": true,
 *   "request_defaults": { "ReadStreamRequest": false } }
 * ```
 * @module
 */

import {
  createFindings,
  type FindingSink,
  finding,
  quote,
  quoteList,
  withSeverity,
} from '../findings.ts'
import { isSha256Digest, parseImageReference, qualifyImage } from '../image.ts'
import type { JsonObject, JsonValue } from '../json.ts'
import {
  createInsideTest,
  isUnmountable,
  MAX_PATH,
  POD_FILES,
  resolvePath,
  SERVICE_ACCOUNT,
} from '../mount-path.ts'
import type { Finding, PolicyContainer } from '../types.ts'
import { variableName } from '../variable.ts'
import {
  DATA_PATH,
  type DataReading,
  KEYS,
  MAX_CONTAINERS,
  malformed,
  othersMaySeal,
  readList,
  readObject,
  readString,
  readStrings,
  reportUnknownKeys,
} from './shape.ts'
import { readSysctls } from './sysctls.ts'

export const EIGENX_POLICY_FORMAT = 'eigenx-tee/policy/1'
export const ENV_PATTERNS = ['hostname', 'kubernetes_links', 'service_links'] as const

/** An init container runs before the main ones, a sidecar before and beside them. */
export const STAGES = ['init', 'sidecar', 'main'] as const

/** What the rules admit for `$(NAME)` where the cluster fills NAME. */
export const BOOT_SHAPES = ['ip', 'label', 'domain', 'number'] as const
export type BootShape = (typeof BOOT_SHAPES)[number]
/** What the rules admit for any variable that the cluster fills. */
const VARIABLE_SHAPES = [...BOOT_SHAPES, 'ips', 'label_value'] as const
export type VariableShape = (typeof VARIABLE_SHAPES)[number]

export function readEigenxData(data: JsonObject): DataReading {
  const findings = createFindings()
  reportUnknownKeys(data, KEYS.eigenx, DATA_PATH, findings)
  if (data.format !== EIGENX_POLICY_FORMAT)
    findings.push(malformed(`${DATA_PATH}.format`, `"${EIGENX_POLICY_FORMAT}"`))
  const listPath = `${DATA_PATH}.containers`
  const list = readList(data.containers, listPath, findings, MAX_CONTAINERS)
  const containers = list.flatMap((value, index) => {
    const container = readContainer(value, `${listPath}[${index}]`, findings)
    return container === undefined ? [] : [container]
  })
  readEnvPatterns(data.env_patterns, findings)
  readSysctls(data.sysctls, findings)
  if (data.image_swap === true) findings.push(finding('IMAGE_SWAP', `${DATA_PATH}.image_swap`))
  else if (data.image_swap !== undefined)
    findings.push(malformed(`${DATA_PATH}.image_swap`, 'true or absent'))
  if (data.shared_scratch === true)
    findings.push(othersMaySeal(`${DATA_PATH}.shared_scratch`, 'files of volumes'))
  else if (data.shared_scratch !== false)
    findings.push(malformed(`${DATA_PATH}.shared_scratch`, 'a boolean'))
  const logsReadable = readRequests(data.request_defaults, findings)
  return { containers, logsReadable, findings: findings.list() }
}

function readContainer(
  value: JsonValue,
  path: string,
  findings: FindingSink,
): PolicyContainer | undefined {
  const object = readObject(value, path, findings)
  if (object === undefined) return undefined
  reportUnknownKeys(object, KEYS.eigenxContainer, path, findings)
  readString(object.name, `${path}.name`, findings)
  const image = readImage(object, path, findings)
  reportWorkingDirectory(readString(object.cwd, `${path}.cwd`, findings), `${path}.cwd`, findings)
  readUser(object.user, `${path}.user`, findings)
  const capabilities = readStrings(object.capabilities, `${path}.capabilities`, findings)
  reportCapabilities(capabilities, `${path}.capabilities`, findings)
  for (const key of ['no_new_privileges', 'readonly_root'])
    if (typeof object[key] !== 'boolean') findings.push(malformed(`${path}.${key}`, 'a boolean'))
  readMounts(object.mounts, `${path}.mounts`, findings)
  readOpenVariables(object.open_env, `${path}.open_env`, findings)
  readShapes(object.env_shapes, VARIABLE_SHAPES, `${path}.env_shapes`, findings)
  readOverriddenVariables(object.overridden_env, `${path}.overridden_env`, findings)
  if (object.stage !== undefined && !STAGES.some((stage) => stage === object.stage))
    findings.push(malformed(`${path}.stage`, `one of ${STAGES.join(', ')}`))
  const args = readStrings(object.args, `${path}.args`, findings)
  return {
    path,
    isSandbox: false,
    ...(image === undefined ? {} : { image }),
    layerRoots: [],
    args,
    argsExact: readBootValues(object.boot_values, args, `${path}.boot_values`, findings),
    env: readVariables(object.env, `${path}.env`, findings),
    execCommands: readExec(object.exec, `${path}.exec`, findings),
  }
}

/** kata-agent trims a variable's name after the rules have compared it, as Rust's `trim` does. */
export const isPaddedName = (name: string): boolean =>
  /^\p{White_Space}|\p{White_Space}$/u.test(name)

/** A list of `NAME=value`, or of names. */
function readVariables(
  value: JsonValue | undefined,
  path: string,
  findings: FindingSink,
): readonly string[] {
  const items = readStrings(value, path, findings)
  const padded = items.map(variableName).find(isPaddedName)
  if (padded !== undefined) findings.push(finding('ENV_NAME_PADDED', path, quote(padded)))
  return items
}

/** @returns Whether the command uses no boot values. */
function readBootValues(
  value: JsonValue | undefined,
  args: readonly string[],
  path: string,
  findings: FindingSink,
): boolean {
  const shapes = readShapes(value, BOOT_SHAPES, path, findings)
  if (shapes.length === 0) return true
  const names = quote(shapes.map(([name, shape]) => `${name} (${shape})`).join(', '))
  // Allowed only in pinned initdata: a ContainerPolicy compares literal text, which boot values
  // change.
  findings.push(finding('BOOT_VALUES', path, names))
  return !args.some((arg) => arg.includes('$('))
}

function readShapes(
  value: JsonValue | undefined,
  known: readonly string[],
  path: string,
  findings: FindingSink,
): [string, JsonValue][] {
  if (value === undefined) return []
  const shapes = Object.entries(readObject(value, path, findings) ?? {})
  if (!shapes.every(([, shape]) => typeof shape === 'string' && known.includes(shape)))
    findings.push(malformed(path, `one of ${known.join(', ')} for each name`))
  return shapes
}

/** No process sees these values, but the guest would unseal them before it replaces them. */
function readOverriddenVariables(
  value: JsonValue | undefined,
  path: string,
  findings: FindingSink,
): void {
  const items = value === undefined ? [] : readVariables(value, path, findings)
  if (!items.every((item) => /^[^=]+=(?!sealed\.)/.test(item)))
    findings.push(malformed(path, 'a list of NAME=value without sealed values'))
}

function readExec(value: JsonValue | undefined, path: string, findings: FindingSink): string[] {
  if (value === undefined) return []
  const commands = readList(value, path, findings).map((command, index) =>
    quoteList(readStrings(command, `${path}[${index}]`, findings)),
  )
  if (commands.length > 0) findings.push(finding('EXEC_ALLOWED', path, commands.length))
  return commands
}

/** The rules compare `image_digest` and, from rule set 5, the two names. All must agree. */
function readImage(
  object: JsonObject,
  path: string,
  findings: FindingSink,
): { reference: string; digest?: string } | undefined {
  const reference = readString(object.image, `${path}.image`, findings)
  const digest = readString(object.image_digest, `${path}.image_digest`, findings)
  if (reference === undefined || digest === undefined) return undefined
  if (!isSha256Digest(digest)) {
    findings.push(malformed(`${path}.image_digest`, 'sha256: and 64 lower-case hex digits'))
    return { reference }
  }
  if (parseImageReference(reference)?.digest !== digest) {
    findings.push(finding('IMAGE_CONTRADICTS', `${path}.image`, quote(reference)))
  }
  if (object.qualified_image !== undefined && object.qualified_image !== qualifyImage(reference))
    findings.push(malformed(`${path}.qualified_image`, 'the full name of the image, or absent'))
  return { reference, digest }
}

function readUser(value: JsonValue | undefined, path: string, findings: FindingSink): void {
  const user = readObject(value, path, findings)
  if (user === undefined) return
  reportUnknownKeys(user, ['uid', 'gid', 'additional_gids'], path, findings)
  const gids = readList(user.additional_gids, `${path}.additional_gids`, findings)
  for (const id of [user.uid, user.gid, ...gids])
    if (!Number.isInteger(id) || Number(id) < 0)
      findings.push(malformed(path, 'numeric uid, gid and additional_gids'))
}

/** Capabilities that let a container escape into the guest and reach its agents. */
export const STRONG_CAPABILITIES: readonly string[] = [
  'CAP_SYS_ADMIN',
  'CAP_SYS_MODULE',
  'CAP_SYS_PTRACE',
  'CAP_SYS_RAWIO',
  'CAP_SYS_BOOT',
  'CAP_DAC_READ_SEARCH',
  'CAP_BPF',
  'CAP_PERFMON',
  'CAP_MAC_ADMIN',
  '$(privileged_caps)',
]

/** kata-agent also reads a name without `CAP_`, or as a JSON string, whose escapes can spell any name. */
const mayBeStrong = (name: string): boolean =>
  name.includes('"') || STRONG_CAPABILITIES.includes(name.replace(/^(?:CAP_){0,2}/, 'CAP_'))

/** Shared with genpolicy's format, in which the list has the same meaning. */
export function reportCapabilities(
  capabilities: readonly string[],
  path: string,
  findings: FindingSink,
): void {
  const strong = capabilities.filter((name) => STRONG_CAPABILITIES.includes(name))
  const others = capabilities.filter((name) => !STRONG_CAPABILITIES.includes(name))
  const respelled = others.filter(mayBeStrong)
  if (respelled.length > 0) strong.push(quoteList(respelled))
  if (strong.length > 0) findings.push(finding('CONTAINER_PRIVILEGED', path, strong.join(', ')))
}

type Mount = { path: string; destination: string; kind: JsonValue | undefined }

const isVolumeKind = (kind: Mount['kind']): boolean => kind === 'scratch' || kind === 'persistent'

/** Reports each mount, then each volume that may lie inside a folder that the host fills. */
function readMounts(value: JsonValue | undefined, path: string, findings: FindingSink): void {
  const mounts = readList(value, path, findings).flatMap(
    (item, index) => readMount(item, `${path}[${index}]`, findings) ?? [],
  )
  const hostFolders = mounts
    .filter(({ kind }) => kind === 'files')
    .map(({ destination }) => destination)
  const volumes = mounts.filter(({ kind }) => isVolumeKind(kind))

  // The host can replace an entry of its folder, and Linux then detaches what was mounted there.
  for (const volume of findVolumesInHostFolders(volumes, hostFolders))
    findings.push(finding('VOLUME_IN_HOST_FOLDER', volume.path, quote(volume.destination)))
}

/** Finds the volumes that may lie inside one of the declared folders, or below one of `POD_FILES`. */
function findVolumesInHostFolders(
  volumes: readonly Mount[],
  declaredFolders: readonly string[],
): readonly Mount[] {
  // Every volume counts as inside a declared folder if any path has `..` or is too long to compare.
  // A container that declares no folder gets only the ordinary test below.
  if (declaredFolders.length > 0) {
    const paths = [...declaredFolders, ...volumes.map(({ destination }) => destination)]
    const hasInvalidPath = paths.some(isUnmountable)
    if (hasInvalidPath) return volumes
  }

  // The host can also mount a folder in place of one of `POD_FILES`, such as /etc/hosts.
  const isInHostFolder = createInsideTest([...declaredFolders, ...POD_FILES])
  return volumes.filter(({ destination }) => isInHostFolder(destination))
}

function readMount(value: JsonValue, path: string, findings: FindingSink): Mount | undefined {
  const object = readObject(value, path, findings)
  if (object === undefined) return undefined

  const isVolume = isVolumeKind(object.kind)
  const keys = ['destination', 'kind', 'read_only', ...(isVolume ? ['volume', 'medium'] : [])]
  reportUnknownKeys(object, keys, path, findings)
  const destination = readString(object.destination, `${path}.destination`, findings) ?? ''
  if (typeof object.read_only !== 'boolean')
    findings.push(malformed(`${path}.read_only`, 'a boolean'))

  const mount = { path, destination, kind: object.kind }
  findings.push(reportMountKind(mount))

  if (isVolume) {
    if (typeof object.volume !== 'string' || !VOLUME_NAME.test(object.volume))
      findings.push(malformed(`${path}.volume`, 'the name of a volume'))
    if (object.medium !== undefined && object.medium !== 'Memory')
      findings.push(malformed(`${path}.medium`, '"Memory" or absent'))
  }
  return mount
}

function reportMountKind({ path, destination, kind }: Mount): Finding {
  if (kind === 'files') return hostFiles(path, destination)
  if (kind === 'file') return finding('HOST_FILE', path, quote(destination))
  if (kind === 'scratch' || kind === 'image_volume') return scratch(path, destination)
  if (kind === 'persistent') return finding('VOLUME_DEVICE', path, quote(destination))
  return malformed(`${path}.kind`, '"scratch", "persistent", "files", "file" or "image_volume"')
}

/** A DNS label: the rules compare it with the last part of the storage's path. */
const VOLUME_NAME = /^[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?$/

export function hostFiles(path: string, destination: string): Finding {
  const found = finding('HOST_FILES', path, quote(destination))
  return destination === SERVICE_ACCOUNT ? withSeverity(found, 'info') : found
}

export function scratch(path: string, destination: string): Finding {
  return finding('SCRATCH_MOUNT', path, quote(destination))
}

/**
 * Paths where the runtime mounts the host's files, or that can lead there through /proc, /sys or
 * /dev.
 */
const NOT_OF_THE_IMAGE = /^\/(?:proc|sys|dev|run|var\/run)(?:\/|$)/

/**
 * A command may name its code relative to the working directory, so a directory that the host fills
 * would make its files the program. Shared with genpolicy's format.
 */
export function reportWorkingDirectory(
  cwd: string | undefined,
  path: string,
  findings: FindingSink,
): void {
  if (cwd === undefined) return
  // Where `..` leads depends on the image's links. Other spellings, such as `/root/`, do not.
  const isPlain = cwd.startsWith('/') && cwd.length < MAX_PATH && !cwd.split('/').includes('..')
  if (isPlain && resolvePath(cwd) === '/') return
  const isOfImage = isPlain && !NOT_OF_THE_IMAGE.test(resolvePath(cwd))
  findings.push(
    isOfImage
      ? finding('WORKING_DIRECTORY', path, quote(cwd))
      : finding('WORKING_DIRECTORY:of-others', path, quote(cwd)),
  )
}

function readEnvPatterns(value: JsonValue | undefined, findings: FindingSink): void {
  const path = `${DATA_PATH}.env_patterns`
  for (const name of readStrings(value, path, findings)) {
    if (!ENV_PATTERNS.some((known) => known === name))
      findings.push(malformed(path, `a list of ${ENV_PATTERNS.join(', ')}`))
    else findings.push(finding('ENV_PATTERN', path, name))
  }
}

/** Any of them could be LD_PRELOAD. */
function readOpenVariables(
  value: JsonValue | undefined,
  path: string,
  findings: FindingSink,
): void {
  const names = value === undefined ? [] : readVariables(value, path, findings)
  if (names.length === 0) return
  findings.push(finding('ENV_OPEN', path, quote(names.join(', '))))
}

function readRequests(value: JsonValue | undefined, findings: FindingSink): boolean {
  const path = `${DATA_PATH}.request_defaults`
  const requests = readObject(value, path, findings)
  if (requests === undefined) return true
  reportUnknownKeys(requests, ['ReadStreamRequest'], path, findings)
  const logs = requests.ReadStreamRequest
  if (typeof logs !== 'boolean') findings.push(malformed(`${path}.ReadStreamRequest`, 'a boolean'))
  return logs !== false
}
