/** Reads what a service mounts: `volumes`, `volumes_from`, `tmpfs`, `configs` and `secrets`. @module */
import { posix } from 'node:path'
import { isUnmountable } from '../../policy/mount-path.ts'
import type { Location } from './local-file.ts'
import { type Fields, type Reader, show } from './reader.ts'
import { MARK } from './secrets.ts'
import type { Service } from './services.ts'
import type { Node } from './yaml.ts'

export type Source =
  /** A folder of the persistent volume. */
  | { kind: 'volume'; folder: string }
  /** A file or folder of the project. `folder` is its name in the volume, if it holds data. */
  | (Location & { kind: 'local'; written: string; folder: string })
  | { kind: 'memory'; name: string; size: string | undefined }
  | { kind: 'config' | 'secret'; definition: Node; mode: number }

export type Mount = {
  node: Node
  target: string
  isReadOnly: boolean
  source: Source
  /** An image's VOLUME, which the Compose file does not name. */
  isOfImage?: true
}
export type Definitions = Fields<'volumes' | 'configs' | 'secrets'>

export const CLAIM_VOLUME = 'data'
const MAX_MOUNTS = 256
const PATH = /^[./~]/
const DSTACK_SOCKET = /\/(?:dstack|tappd)\.sock$|^\/(?:var\/)?run\/dstack$/
const ROFL_SOCKET = /\/rofl-appd\.sock$/
const TIME_ZONE = /^\/(?:etc\/(?:localtime|timezone|TZ)$|usr\/share\/zoneinfo(?:\/|$))/
const MOUNT_KEYS = [
  'type',
  'source',
  'target',
  'read_only',
  'consistency',
  'bind',
  'volume',
  'tmpfs',
  'image',
] as const
const VOLUME_KEYS = ['name', 'driver', 'driver_opts', 'external', 'labels'] as const
/** These concern only Docker's host, or are what a pod does anyway. */
const PLAIN_OPTION = /^(?:|r[ow]|[zZ]|nocopy|cached|delegated|consistent|r?private)$/

export const anonymousFolder = ({ container }: Service, target: string): string =>
  `@anonymous/${container}${posix.resolve('/', target)}`

/** @param earlier - The mounts of the services that this one depends on. */
export function readMounts(
  service: Service,
  definitions: Definitions,
  earlier: ReadonlyMap<string, readonly Mount[]>,
): Mount[] {
  const { reader, fields } = service
  const inherited = reader.list(fields.volumes_from).flatMap((node) => {
    const [name = '', mode] = reader.forDecision(node).split(':')
    if (name === 'container') reader.refuse(node, 'volumes_from must name a service of this file.')
    return (earlier.get(name) ?? [])
      .filter((mount) => mount.node.key === 'volumes')
      .map((mount) => ({ ...mount, isReadOnly: mount.isReadOnly || mode === 'ro' }))
  })
  const all = [
    ...inherited,
    ...reader.list(fields.volumes).flatMap((node) => readVolume(service, node, definitions) ?? []),
    ...reader.list(fields.tmpfs).map((node) => readTmpfs(service, node)),
    ...reader
      .list(fields.configs)
      .flatMap((node) => readGrant(reader, node, definitions.configs) ?? []),
    ...reader
      .list(fields.secrets)
      .flatMap((node) => readGrant(reader, node, definitions.secrets) ?? []),
  ]
  if (all.length > MAX_MOUNTS)
    return reader.refuse(service.node, `A container has at most ${MAX_MOUNTS} mounts.`) ?? []
  const valid = all.flatMap((mount) => {
    const target = posix.resolve('/', mount.target)
    if (!mount.target.startsWith('/') || /\p{Cc}/u.test(target))
      return reader.refuse(mount.node, 'The path in the container must begin with /.') ?? []
    if (isUnmountable(target) || /^\/(?:|dev|sys|proc.*)$/.test(target))
      return reader.refuse(mount.node, `A pod can mount nothing at ${show(target)}.`) ?? []
    if (mount.source.kind === 'memory' && mount.source.size)
      reader.reportDifference('ignored', `the size of ${reader.service}:${show(target)}`)
    return { ...mount, target }
  })
  // As in Compose, the later of two mounts at one path applies.
  return [...new Map(valid.map((mount) => [mount.target, mount])).values()]
}

/** `source` and `target` are templates. */
type Spec = { type: string; source: string; target: string; isReadOnly: boolean }

function readVolume(service: Service, node: Node, definitions: Definitions): Mount | undefined {
  const { reader } = service
  const long = node.entries ? reader.fields(node, MOUNT_KEYS) : undefined
  const templateOf = (one: Node | undefined): string => (one ? reader.template(one) : '')
  const spec = long
    ? {
        type: reader.forDecision(long.type),
        isReadOnly: reader.flag(long.read_only),
        source: templateOf(long.source),
        target: templateOf(long.target),
      }
    : splitVolume(reader, node)
  const bind = reader.fields(long?.bind, [
    'create_host_path',
    'propagation',
    'selinux',
    'recursive',
  ])
  const { subpath, labels } = reader.fields(long?.volume, ['nocopy', 'subpath', 'labels'])
  const { size, mode } = reader.fields(long?.tmpfs, ['size', 'mode'])
  reader.ignore(bind.propagation, bind.recursive, labels, mode)
  const target = reader.forManifest(node, spec.target)
  const own = `${service.container}${posix.resolve('/', target)}`
  let source: Source | undefined
  // `config --no-interpolate` calls every source that begins with a variable a volume.
  const isPath = spec.type === 'volume' && PATH.test(reader.secrets.forDecision(spec.source))
  if (spec.type === 'bind' || isPath) source = findLocal(reader, node, spec.source)
  else if (spec.type === 'tmpfs')
    source = { kind: 'memory', name: own, size: size && reader.size(size) }
  else if (spec.type !== 'volume')
    reader.refuse(node, 'A mount’s type must be volume, bind or tmpfs.')
  else if (spec.source === '') source = { kind: 'volume', folder: anonymousFolder(service, target) }
  else source = findVolume(reader, node, reader.forManifest(node, spec.source), definitions)
  if (source?.kind === 'volume' && subpath)
    source.folder += posix.resolve('/', reader.forManifest(subpath)).replace(/\/$/, '')
  return source && { node, target, isReadOnly: spec.isReadOnly, source }
}

/** `[SOURCE:]TARGET[:OPTIONS]` */
function splitVolume(reader: Reader, node: Node): Spec {
  const template = reader.template(node)
  const revealed = reader.secrets.forDecision(template)
  const isSplitBySecret = template.split(':').length !== revealed.split(':').length
  const parts = (isSplitBySecret ? reader.forManifest(node, template) : template).split(':')
  const [source = '', target = '', options = ''] = parts.length === 1 ? ['', ...parts] : parts
  // A drive of Windows.
  if (/^[a-z]:(?:\\|\/[^:]*:\/)/i.test(revealed))
    return { type: 'bind', source: '~', target: options, isReadOnly: false }
  const flags = reader.secrets.forDecision(options).split(',')
  if (parts.length > 3 || (parts.length > 1 && source === ''))
    reader.refuse(node, 'A mount must be written as SOURCE:TARGET or SOURCE:TARGET:ro.')
  if (!flags.every((flag) => PLAIN_OPTION.test(flag)))
    reader.reportDifference(
      'ignored',
      `the options of ${reader.service}:${show(reader.forManifest(node, target))}`,
    )
  const type = PATH.test(reader.secrets.forDecision(source)) ? 'bind' : 'volume'
  return { type, source, target, isReadOnly: flags.includes('ro') }
}

function findVolume(
  reader: Reader,
  node: Node,
  name: string,
  { volumes }: Definitions,
): Source | undefined {
  const definition = volumes?.entries?.get(name)
  if (definition === undefined || !/^\w[\w.-]{0,200}$/.test(name))
    return reader.refuse(node, `The volume ${show(name)} is not defined under volumes.`)
  const { driver, driver_opts, external, labels } = reader.fields(definition, VOLUME_KEYS)
  const option = (key: string): Node | undefined => driver_opts?.entries?.get(key)
  const device = option('device')
  if (labels) reader.reportDifference('ignored', `volumes.${name}.labels`)
  if (external?.entries || reader.flag(external)) reader.reportDifference('external', name)
  if (reader.forDecision(option('type')) === 'tmpfs')
    return {
      kind: 'memory',
      name,
      size: sizeIn(reader, node, option('o') ? reader.forManifest(option('o') ?? node) : ''),
    }
  if (device && reader.forDecision(option('o')).split(',').includes('bind'))
    return findLocal(reader, { ...node, text: device.text ?? '' }, reader.template(device))
  if (driver_opts?.entries?.size || !['', 'local'].includes(reader.forDecision(driver)))
    return reader.refuse(
      node,
      `The volume ${name} has a driver or driver_opts, and a pod mounts no storage of the host. Remove them.`,
    )
  return { kind: 'volume', folder: name }
}

/** Whether the pod may get this path's content. */
export const isInProject = ({ project }: Reader, path: string): boolean =>
  project.roots.some((root) => `${path}/`.startsWith(`${root}/`))

function findLocal(reader: Reader, node: Node, template: string): Source | undefined {
  const { secrets, project } = reader
  const revealed = secrets.forDecision(template)
  const { path, id } = reader.locate(template)
  // A value of .env stays out of messages and of the folder's name.
  const spelled = secrets.render(template, ({ name }) => `$${name}`)
  const written = show(revealed === '~' && node.text ? node.text : spelled)
  if (DSTACK_SOCKET.test(path)) return void reader.reportDifference('dstack')
  if (ROFL_SOCKET.test(path)) return void reader.reportDifference('rofl')
  if (TIME_ZONE.test(path)) return void reader.reportDifference('time-zone')
  if (/\/(?:docker|podman|containerd)\.sock$/.test(path))
    return reader.refuse(node, `${written} is Docker’s socket, and a pod has no Docker.`)
  if (revealed.startsWith('~') || !isInProject(reader, path)) {
    const remedy = /\.sock(?:et)?$/.test(path)
      ? 'Remove the mount, and reach that program over the network.'
      : 'Use a named volume for data, or a path inside the project for files.'
    return reader.refuse(
      node,
      `${written} is a path of the host, which a pod cannot trust. ${remedy}`,
    )
  }
  const name = template.includes(MARK)
    ? spelled.replaceAll('$', '')
    : posix.relative(project.folder, path)
  const steps = name.split('/').filter((step) => step !== '' && step !== '.')
  const folder = ['@local', ...steps.map((step) => (step === '..' ? '@up' : step))].join('/')
  return { kind: 'local', path, id, written, folder }
}

function readTmpfs({ reader, container }: Service, node: Node): Mount {
  const [target = '', options = ''] = reader.forManifest(node).split(':')
  if (options.split(',').some((one) => !/^(?:|rw|size=.*)$/.test(one)))
    reader.reportDifference('ignored', `the options of ${reader.service}:${show(target)}`)
  const size = sizeIn(reader, node, options)
  return {
    node,
    target,
    isReadOnly: false,
    source: { kind: 'memory', name: container + target, size },
  }
}

function sizeIn(reader: Reader, node: Node, options: string): string | undefined {
  const size = options.split(',').find((one) => /^size=[^%]*$/.test(one))
  return size && reader.size(node, size.slice('size='.length))
}

/** An entry of a service's `configs` or `secrets`. */
function readGrant(reader: Reader, node: Node, definitions: Node | undefined): Mount | undefined {
  const kind = node.key === 'secrets' ? 'secret' : 'config'
  const {
    source = node,
    target,
    uid,
    gid,
    mode,
  } = node.entries ? reader.fields(node, ['source', 'target', 'uid', 'gid', 'mode']) : {}
  const name = reader.forManifest(source)
  const definition = definitions?.entries?.get(name)
  if (definition === undefined)
    return reader.refuse(node, `The ${kind} ${show(name)} is not defined under ${node.key}.`)
  const path = posix.resolve(
    kind === 'secret' ? '/run/secrets' : '/',
    target ? reader.forManifest(target) : name,
  )
  // A number counts as YAML reads it, and a text is octal.
  const digits = mode ? reader.forManifest(mode).replace(/^0o/, '') : '444'
  const isNumber =
    mode?.source !== undefined &&
    /^(?:0o?[0-7]+|[1-9]\d*)$/.test(mode.source) &&
    mode.text !== mode.source
  const bits = /^\d{1,4}$/.test(digits)
    ? Number.parseInt(digits, isNumber || /[89]/.test(digits) ? 10 : 8)
    : undefined
  if (mode && bits === undefined) reader.refuse(mode, 'mode must be octal, such as 0440.')
  if (uid || gid)
    reader.reportDifference(
      'ignored',
      `the owner of ${reader.service}:${show(path)}, which all can read`,
    )
  const permissions = ((bits ?? 0) & 0o777) | (uid || gid ? 0o444 : 0)
  return { node, target: path, isReadOnly: true, source: { kind, definition, mode: permissions } }
}
