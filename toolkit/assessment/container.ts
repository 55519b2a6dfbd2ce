/** What one container runs, and whether anybody can make it run other code than its image's. Pure. @module */
import { repositoryOf } from '../../policy/image.ts'
import { isWithin, MAX_PATH, resolvePath, resolveSteps } from '../../policy/mount-path.ts'
import { type ImageConfig, ownCommand } from '../../policy/prepare/container.ts'
import { DEFAULT_PATH } from '../../policy/prepare/environment.ts'
import {
  ALWAYS_OF_HOST,
  findHostCode,
  listPrograms,
  pathsIn,
  splitWords,
} from '../../policy/prepare/host-scripts.ts'
import { listWalletVariables, variablesOf } from './guarded.ts'
import type { Line } from './labels.ts'
import type { Container } from './policy-data.ts'
import { isCommit, isNameOfData, parseVariable, powerOf, type Variable } from './variables.ts'
import { type Detail, type Review, reviewOf, uniqueLines } from './verdict.ts'

/** A volume here would hide or replace programs, libraries or their settings. */
const SYSTEM_FOLDERS = ['/bin', '/sbin', '/lib', '/lib64', '/etc', '/usr']
/** What containerd grants if the manifest is silent. */
export const DEFAULT_CAPABILITIES: readonly string[] = [
  'AUDIT_WRITE',
  'CHOWN',
  'DAC_OVERRIDE',
  'FOWNER',
  'FSETID',
  'KILL',
  'MKNOD',
  'NET_BIND_SERVICE',
  'NET_RAW',
  'SETFCAP',
  'SETGID',
  'SETPCAP',
  'SETUID',
  'SYS_CHROOT',
].map((name) => `CAP_${name}`)
/** With three that servers often add. The agent also takes other spellings. */
const PLAIN_CAPABILITIES = [
  ...DEFAULT_CAPABILITIES,
  'CAP_IPC_LOCK',
  'CAP_SYS_NICE',
  'CAP_SYS_RESOURCE',
]
const MOUNT_LABELS = {
  scratch: 'empty volume',
  image_volume: 'empty volume',
  persistent: 'persistent volume',
  files: 'files of the host',
  file: 'file of the host',
} as const

export type PodContext = {
  /** The rule set holds the variables of `env_shapes` to their shapes. */
  enforcesShapes: boolean
  /** Where eigenx.toml mounts the persistent volume, whatever the policy lists. */
  volumePaths: readonly string[]
  /** The paths of each volume that the pod mounts at several paths. */
  sharedPaths?: readonly (readonly string[])[]
  /** No secret of the owner can replace the app's mnemonic. */
  isWalletDerived?: boolean
}

export const lineOf = ({ name, value, isSealed, isFilled }: Variable): Line =>
  isSealed
    ? ['sealed', name]
    : [isFilled ? 'variable with secrets' : 'variable', `${name}=${value}`]
export const hostMounts = ({ mounts }: Container): Container['mounts'] =>
  mounts.filter(({ kind }) => kind === 'files' || kind === 'file')
const hostPaths = (container: Container): string[] => [
  ...ALWAYS_OF_HOST,
  ...hostMounts(container).map(({ destination }) => destination),
]

/**
 * The rules identify a file that the host copies only by its last path segment. So the host can
 * also fill an image's volume that has the same last segment.
 */
export function markFillable(containers: readonly Container[]): Container[] {
  const nameOf = (path: string): string | undefined => resolveSteps(path).at(-1)
  const copied = new Set(containers.flatMap(hostPaths).map(nameOf))
  return containers.map((container) => ({
    ...container,
    mounts: container.mounts.map((mount) =>
      mount.kind === 'image_volume' && copied.has(nameOf(mount.destination))
        ? { ...mount, kind: 'files' }
        : mount,
    ),
  }))
}

/**
 * A file that is written at one of a volume's paths also appears at the others.
 * @param folders - The paths of each folder of the persistent volume.
 */
export function listSharedPaths(
  containers: readonly Container[],
  folders: readonly (readonly string[])[],
): string[][] {
  const volumes = new Map<string, Set<string>>()
  for (const { volume, destination } of containers.flatMap(({ mounts }) => mounts))
    if (volume !== undefined)
      volumes.set(volume, (volumes.get(volume) ?? new Set<string>()).add(resolvePath(destination)))
  return [...volumes.values(), ...folders.map((paths) => new Set(paths.map(resolvePath)))]
    .filter(({ size }) => size > 1)
    .map((paths) => [...paths].sort())
}

export function describeMount(mount: Container['mounts'][number]): Line {
  const { kind, destination, volume, medium, read_only: isReadOnly } = mount
  const notes = [volume, medium && 'in memory', isReadOnly && 'read-only']
    .filter(Boolean)
    .join(', ')
  return [MOUNT_LABELS[kind], notes === '' ? destination : `${destination} (${notes})`]
}

export function shapeOf(container: Container, name: string, pod: PodContext): string | undefined {
  const shapes = { ...(pod.enforcesShapes && container.env_shapes), ...container.boot_values }
  return Object.hasOwn(shapes, name) ? shapes[name] : undefined
}

export function describeContainer(container: Container, pod: PodContext): Detail[] {
  const { name, stage, image, args, cwd, user, capabilities, mounts } = container
  const variables = variablesOf(container)
  const derived = new Set(pod.isWalletDerived ? listWalletVariables(container) : [])
  const sealed = variables.flatMap((one) =>
    one.isSealed && !derived.has(one.name) ? one.name : [],
  )
  const limits = [
    `${user.uid}:${[...new Set([user.gid, ...user.additional_gids])].join()}`,
    container.readonly_root && 'read-only root',
    container.no_new_privileges && 'no new privileges',
  ]
  return [
    ['container', stage === 'main' ? name : `${name} (${stage})`],
    ['image', image],
    ['command', JSON.stringify(args)],
    ['directory', cwd],
    ...container.exec.map((command): Line => ['host may run', JSON.stringify(command)]),
    ...variables.filter(({ isSealed }) => !isSealed).map(lineOf),
    ...(sealed.length === 0
      ? []
      : [['sealed', `${sealed.join(', ')} (the owner chooses these values)`] as const]),
    ...container.open_env.map(
      (one): Line => ['host sets', `${one} (${shapeOf(container, one, pod) ?? 'any word'})`],
    ),
    ...mounts.map(describeMount),
    ...(container.guarded?.lines ?? []),
    ['user', limits.filter(Boolean).join(', ')],
    ['capabilities', capabilities.map((one) => one.replace(/^CAP_/, '')).join(' ') || 'none'],
  ]
}

/** @returns How the owner or the host can run code that nobody else can read, if they can. */
export function findHiddenCode(container: Container): string | undefined {
  const { args, exec, cwd, open_env: open } = container
  const variables = variablesOf(container)
  const loaders = variables.filter(({ name }) => powerOf(name) === 'loads')
  const sealed = loaders.find(({ isSealed }) => isSealed)
  if (sealed) return `seals ${sealed.name}, through which the owner can load any code`
  const filled = loaders.find(({ isFilled }) => isFilled)
  if (filled)
    return `fills a secret into ${filled.name}, through which the owner can load other code`
  const chosen = open.find((name) => powerOf(name) === 'loads')
  if (chosen) return `lets the host set ${chosen}, through which it can load code`
  if (usesBootValue(container, args[0] ?? '')) return 'lets the host choose the program'
  const path = variables.find(({ name }) => name === 'PATH')?.value
  const ofHost = hostPaths(container)
  const program = { commands: [args, ...exec], cwd, path }
  const hidden = findHostCode(program, container.guarded?.hiddenFiles ?? [])?.path
  if (hidden) return `runs code from ${hidden}, which the release does not disclose`
  const template = findHostCode(program, container.guarded?.filledFiles ?? [])?.path
  if (template) return `runs code from ${template}, into which the owner fills secrets`
  const script = findHostCode(program, ofHost)?.path
  return script && `runs code from ${script}, which the host writes`
}

export function reviewAccess(container: Container, pod: PodContext): Review | undefined {
  const lines = listAccess(container, pod)
  const question =
    'Can the host or the owner use these settings to run other code, or to get the key?'
  return lines.length === 0 ? undefined : reviewWith(container, question, lines)
}

/** The settings that need a review whatever the image holds. */
export function listAccess(container: Container, pod: PodContext): Line[] {
  const { args, exec, cwd, mounts, capabilities } = container
  const variables = variablesOf(container)
  const isOfHost = isWithin(hostPaths(container))
  const namesHostFile = (text: string): boolean =>
    pathsIn(text, cwd).some((path) => path.length >= MAX_PATH || isOfHost(path))
  const volumes = [
    ...mounts.flatMap((one) => (one.volume === undefined ? [] : one.destination)),
    ...pod.volumePaths,
  ]
  const isDefault = (destination: string): boolean => ALWAYS_OF_HOST.includes(destination)
  const mounted = new Set(volumes.map(resolvePath))
  return [
    ...exec.map((command): Line => ['host may run', JSON.stringify(command)]),
    ...hostMounts(container)
      .filter(({ destination }) => !isDefault(destination))
      .map(({ kind, destination }): Line => [MOUNT_LABELS[kind], destination]),
    ...args.filter(namesHostFile).map((word): Line => ['names a file of the host', word]),
    ...variables
      .filter(
        ({ name, value, isSealed, isFilled }) =>
          ((isSealed || isFilled) && !isNameOfData(name)) || (!isSealed && namesHostFile(value)),
      )
      .map(lineOf),
    ...container.open_env
      .filter((name) => powerOf(name) !== 'none' || shapeOf(container, name, pod) === undefined)
      .map((name): Line => ['host sets', name]),
    ...[...new Set(volumes)]
      .filter(coversCode(container))
      .map((path): Line => ['volume over code', path]),
    ...(pod.sharedPaths ?? [])
      .filter((paths) => paths.some((path) => mounted.has(path)))
      .map((paths): Line => ['one volume at', JSON.stringify(paths)]),
    ...capabilities
      .filter((name) => !PLAIN_CAPABILITIES.includes(name))
      .map((name): Line => ['capability', name]),
    ...(container.guarded?.lines ?? []),
  ]
}

/** The variables that a container of this image has if the manifest sets none. */
export function ownVariables(image?: ImageConfig): Map<string, string> {
  const own = new Map([['PATH', DEFAULT_PATH]])
  for (const { name, value } of (image?.env ?? []).map(parseVariable)) own.set(name, value)
  return own
}

export const hasOwnCommand = (container: Container, image?: ImageConfig): boolean =>
  image !== undefined &&
  JSON.stringify(container.args) === JSON.stringify(ownCommand(image)) &&
  !container.args.some((word) => usesBootValue(container, word))

export const hasOwnDirectory = ({ cwd }: Container, image?: ImageConfig): boolean =>
  image !== undefined && resolvePath(cwd) === resolvePath(image.workingDir ?? '')

/**
 * Provenance covers the command, directory and variables that are built into the image.
 * @param image - `undefined` if it could not be read: nothing counts as the image's own then.
 * @param commit - Of the image's provenance. A variable such as GIT_SHA may repeat it.
 */
export function reviewOverrides(
  container: Container,
  image?: ImageConfig,
  commit?: string,
): Review | undefined {
  const { open_env: open } = container
  const own = ownVariables(image)
  const variables = variablesOf(container)
  const changed = variables.filter(
    ({ name, value, isSealed }) =>
      !isSealed &&
      powerOf(name) !== 'none' &&
      !(powerOf(name) === 'prefix' && isCommit(value, commit)) &&
      (own.get(name) !== value || usesBootValue(container, value)),
  )
  const present = new Set([...variables.map(({ name }) => name), ...open])
  const removed = [...own.keys()].filter((name) => !present.has(name) && powerOf(name) !== 'none')
  const isOwnCommand = hasOwnCommand(container, image) && hasOwnDirectory(container, image)
  const declared = image?.volumes?.map(resolvePath) ?? []
  const emptied = container.mounts.filter(
    ({ kind, destination }) =>
      kind === 'image_volume' && !declared.includes(resolvePath(destination)),
  )
  if (isOwnCommand && changed.length + removed.length + emptied.length === 0) return undefined
  const question =
    image === undefined
      ? 'The image’s own command could not be read. Do these settings run only code that you trust?'
      : 'These settings differ from the image’s own. Do they run only code that you trust?'
  return reviewWith(container, question, [
    ...changed.map(lineOf),
    ...removed.map((name): Line => ['variable removed', name]),
    ...emptied.map(({ destination }): Line => ['empty volume', destination]),
    ...Object.keys(container.boot_values).map((name): Line => ['host fills in', `$(${name})`]),
  ])
}

/**
 * Adds the command, and every variable that a line names, since its value decides what that line does.
 * It omits the digest: a review holds for every image that the named source builds under that name.
 */
function reviewWith(container: Container, question: string, own: readonly Line[]): Review {
  const { image, args, cwd, exec, open_env: open } = container
  const texts = [...args, ...exec.flat(), ...own.map(([, value]) => value)]
  const words = new Set(texts.flatMap((text) => text.match(/\w+/g) ?? []))
  const lines: Line[] = [
    ['image', repositoryOf(image)],
    ['command', JSON.stringify(args)],
    ['directory', cwd],
    ...own,
    ...variablesOf(container)
      .filter(({ name }) => words.has(name))
      .map(lineOf),
    ...open.filter((name) => words.has(name)).map((name): Line => ['host sets', name]),
  ]
  return reviewOf(question, uniqueLines(lines))
}

export const usesBootValue = ({ boot_values: values }: Container, text: string): boolean =>
  Object.keys(values).some((name) => text.includes(`$(${name})`))

/** Another container, or an earlier release, may have written what the container then loads. */
function coversCode(container: Container): (volume: string) => boolean {
  const { args, cwd } = container
  const loaded = variablesOf(container)
    .filter(
      ({ name }) => ['loads', 'prefix'].includes(powerOf(name)) && !/^(?:HOME$|XDG_)/.test(name),
    )
    .flatMap(({ value }) => splitWords(value.replaceAll(':', ' ')))
    .filter((path) => path.startsWith('/'))
  const programs = listPrograms(args, cwd)
  const code = [...new Set([cwd, ...loaded, ...programs])].map(resolvePath)
  // A program loads modules from the folders beside it. Every volume is below `/`, which says nothing.
  const folders = [...code, ...programs.map((path) => resolvePath(`${path}/..`))]
  const isInCode = isWithin([...SYSTEM_FOLDERS, ...folders.filter((path) => path !== '/')])
  return (volume) => {
    const folder = resolvePath(volume)
    const holdsLibraries = /\/(?:node_modules|site-packages)\//.test(folder)
    return isInCode(volume) || holdsLibraries || code.some((path) => path.startsWith(folder))
  }
}
