/**
 * The plan's lines for the differences of the initdata that no other line shows. The tables here only
 * choose words: a setting that they lack appears under its own name. Pure.
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { planCapabilities } from '../../../policy/prepare/capabilities.ts'
import type { SettingPath, ShowValue } from '../../chain/changes.ts'
import { holdsCredential } from '../../secrets/detector.ts'
import { mayHoldApiKey } from '../folder/disclosure.ts'
import type { Difference } from './pod-settings.ts'

/** By a setting's path in its mount, its container or the pod; or by the first step of that path. */
const LABELS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    args: 'command',
    exec: 'probe or hook',
    env: 'variable',
    overridden_env: 'the image’s variable',
    open_env: 'variables from the host',
    env_shapes: 'form of the host’s variable',
    sealed: 'sealed variable',
    filled: 'secrets inside',
    cwd: 'working directory',
    'user.uid': 'user',
    'user.gid': 'group',
    'user.additional_gids': 'groups',
    kind: 'from',
    sub_path: 'folder',
    uid: 'owner',
    files: 'file',
    order: 'order of the containers',
    rules: 'the rule set of the agent policy',
    config: 'eigenx.toml:',
    comments: 'eigenx.toml: a comment',
    unused: 'eigenx.toml: an entry of no container',
    'volume.uid': 'owner of the volume',
    'volume.gid': 'group of the volume',
    'volume.create': 'volume_create',
    'guard.hosts': 'host aliases',
    'guard.logs_to': 'logs_to',
    'policy.image_swap': 'allow_image_swap',
    'policy.env_patterns': 'variables from the cluster',
    'policy.request_defaults.ReadStreamRequest': 'allow_logs',
  }),
)
/** What a setting says when it becomes false, and when it becomes true. */
const SWITCHES: ReadonlyMap<string, readonly [string, string]> = new Map([
  ['read_only', ['becomes writable', 'becomes read-only']],
  ['readonly_root', ['root file system becomes writable', 'root file system becomes read-only']],
  ['no_new_privileges', ['may gain privileges', 'may not gain privileges']],
  ['isGuarded', ['the container guard is no longer required', 'the container guard is required']],
  [
    'policy.shared_scratch',
    [
      'no emptyDir lies where the guest unseals files',
      'an emptyDir may lie where the guest unseals files',
    ],
  ],
  ['isMarked', ['loses guarded start', 'gets guarded start']],
])
const SOURCES: ReadonlyMap<unknown, string> = new Map([
  ['persistent', 'the persistent volume'],
  ['scratch', 'an emptyDir'],
  ['image_volume', 'the image’s VOLUME'],
  ['file', 'a file of the host'],
  ['files', 'files of the host'],
])
/** What a new container, mount or file has if the manifest says nothing, by the setting's last step. */
const DEFAULTS: ReadonlyMap<unknown, unknown> = new Map(
  Object.entries({
    stage: 'main',
    cwd: '/',
    isMarked: true,
    no_new_privileges: false,
    readonly_root: false,
    group: 0,
    mode: 0o644,
  }),
)
const DEFAULT_CAPABILITIES = planCapabilities({ name: '', image: '' }, false, () => {}).granted
/** The plan lists no text of a file or a comment. */
const UNLISTED: readonly unknown[] = ['comments', 'files']

/** @returns Lines such as `db: /data becomes writable`. */
export function describeDifferences(differences: readonly Difference[], show: ShowValue): string[] {
  const { groups, others } = groupBelow('containers', withoutDefaults(differences))
  return [
    ...[...groups].flatMap(([name, own]) =>
      describeContainer(own, show).map((text) => `${name}: ${text}`),
    ),
    ...others.map((setting) => describe(setting, show)),
  ]
}

function describeContainer(differences: readonly Difference[], show: ShowValue): string[] {
  const { groups, others } = groupBelow('mounts', differences)
  const name = others.find(({ path }) => path[0] === 'name')
  if (name && name.next === undefined) return ['the container is removed']
  const mounts = [...groups].flatMap(([path, own]) => describeMount(path, own, show))
  if (name) return [`new container (${listNew(others, name, show)})`, ...mounts]
  return [...others.map((setting) => describe(setting, show)), ...mounts]
}

function describeMount(at: string, differences: readonly Difference[], show: ShowValue): string[] {
  const destination = differences.find(({ path }) => path[0] === 'destination')
  if (!destination) return differences.map((setting) => `${at} ${describe(setting, show)}`)
  if (destination.next === undefined) return [`${at} is no longer mounted`]
  return [`${at} is mounted (${listNew(differences, destination, show)})`]
}

/** Groups the differences below `key` by their next step, and takes both steps from their paths. */
function groupBelow(
  key: string,
  differences: readonly Difference[],
): { groups: Map<string, Difference[]>; others: Difference[] } {
  const groups = new Map<string, Difference[]>()
  const others: Difference[] = []
  for (const one of differences) {
    const [first, name, ...path] = one.path
    if (first !== key || name === undefined) others.push(one)
    else groups.set(name, [...(groups.get(name) ?? []), { ...one, path }])
  }
  return { groups, others }
}

/**
 * Leaves out the defaults of a container, mount or file that is added or removed as a whole. A new part
 * may be a removed one under another name, so a default stays if any removed part had another value.
 */
function withoutDefaults(differences: readonly Difference[]): Difference[] {
  const own = differences.filter(({ path }) => path[0] === 'containers')
  const wholeContainers = own.filter(({ path }) => path[2] === 'name').map(({ path }) => path[1])
  const removed = own.filter(({ next }) => next === undefined)
  const replacesOther = ({ path, next }: Difference): boolean =>
    next !== undefined &&
    removed.some((one) => one.path.at(-1) === path.at(-1) && !isDeepStrictEqual(one.old, next))
  const omitted = new Set(
    own
      .filter(({ path }) => path[2] === 'mounts' || wholeContainers.includes(path[1]))
      .filter((one) => isDefault(one) && !replacesOther(one)),
  )
  return differences.filter((one) => !omitted.has(one))
}

function isDefault({ path, old, next }: Difference): boolean {
  if (old !== undefined && next !== undefined) return false
  if (path.at(-1) === 'capabilities' && Array.isArray(next))
    return next.every((one) => DEFAULT_CAPABILITIES.includes(one))
  return isDeepStrictEqual(old ?? next, DEFAULTS.get(path.at(-1)) ?? [])
}

const listNew = (settings: readonly Difference[], name: Difference, show: ShowValue): string =>
  settings
    .filter((one) => one !== name)
    .map(
      ({ path, next }) =>
        describeSwitch(path, next)?.replace('becomes ', '') ??
        `${labelOf(path)} ${showSetting(path, next, show) ?? '…'}`,
    )
    .join('; ')

function describe({ path, old, next }: Difference, show: ShowValue): string {
  const switched = describeSwitch(path, next)
  if (switched !== undefined) return switched
  if (reordersServices({ path, old, next })) return 'only the order of the host aliases changes'
  const [from, to] = [old, next].map((value) => showSetting(path, value, show))
  if (from === undefined || to === undefined) return `${labelOf(path)} changes`
  const isWhole = from === format(path, old) && to === format(path, next)
  const looksUnchanged = isWhole && from === to && old !== undefined && next !== undefined
  if (looksUnchanged) return `${labelOf(path)} ${JSON.stringify(old)} -> ${JSON.stringify(next)}`
  return `${labelOf(path)} ${(isWhole && describeItems({ path, old, next })) || `${from} -> ${to}`}`
}

/** Each Compose service is an alias of localhost. Among several addresses, the order can decide which one a name gets. */
function reordersServices({ path, old, next }: Difference): boolean {
  if (path.join('.') !== 'guard.hosts' || !Array.isArray(old) || !Array.isArray(next)) return false
  const areLocal = next.every((alias) => textOf(alias).startsWith('127.0.0.1 '))
  return areLocal && isDeepStrictEqual(old.toSorted(), next.toSorted())
}

/** For a list that keeps some items in their order: only the others, as in `- CAP_KILL + CAP_LEASE`. */
function describeItems({ path, old, next }: Difference): string | undefined {
  if (!Array.isArray(old) || !Array.isArray(next) || path[0] === 'order') return undefined
  const kept = old.filter((one) => next.includes(one))
  const keptInNext = next.filter((item) => old.includes(item))
  if (kept.length === 0 || !isDeepStrictEqual(kept, keptInNext)) return undefined
  const others = (sign: string, list: readonly unknown[]): string[] =>
    list.flatMap((one) => (kept.includes(one) ? [] : `${sign} ${format(path, one)}`))
  return [...others('-', old), ...others('+', next)].join(' ')
}

const describeSwitch = (path: SettingPath, value: unknown): string | undefined =>
  SWITCHES.get(path.join('.'))?.[Number(value === true)]

function labelOf(path: SettingPath): string {
  const [first = '', ...rest] = path
  const below = rest.filter(Boolean).join(first === 'config' ? '.' : ' ')
  return LABELS.get(path.join('.')) ?? `${LABELS.get(first) ?? first} ${below}`.trimEnd()
}

/** @returns `undefined` for a value that the plan does not list. */
function showSetting(path: SettingPath, value: unknown, show: ShowValue): string | undefined {
  if (value === undefined || typeof value === 'number') return format(path, value)
  if (UNLISTED.includes(path[0])) return undefined
  const name = path[0] === 'config' ? (path.at(-1) ?? '') : ''
  const items = [value].flat().map(textOf)
  const isFlagged = [...items, items.join(' ')].some((text) => holdsCredential(name, text))
  const isPrivateRpcUrl = /^rpc_urls?$/.test(name) && items.some(mayHoldApiKey)
  return show(format(path, value), isFlagged || isPrivateRpcUrl)
}

const textOf = (item: unknown): string => (typeof item === 'string' ? item : JSON.stringify(item))

function format(path: SettingPath, value: unknown): string {
  if (value === undefined) return '(none)'
  if (typeof value === 'number') return value.toString(path.at(-1) === 'mode' ? 8 : 10)
  if (Array.isArray(value)) return value.map((item) => format(path, item)).join(', ') || '(none)'
  const source = path.at(-1) === 'kind' && SOURCES.get(value)
  return source || textOf(value).replace(/(?<=^|@sha256:)[0-9a-f]{56,256}([0-9a-f]{8})$/, '…$1')
}
