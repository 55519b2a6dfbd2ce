/**
 * An initdata document as one tree of settings, and the differences between two such trees. The tree
 * gathers under each container's name what the agent policy, the guard's table and `[volume]` say about
 * that container. A field that this file does not know stays in the tree, and so is compared too. Pure.
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { GUARD_TABLE, markerOf } from '../../../policy/container-guard.ts'
import { qualifyImage } from '../../../policy/image.ts'
import { readHelperConfig } from '../../../policy/judge/helper-config.ts'
import { splitPolicyOf } from '../../../policy/read/rego.ts'
import type { Initdata } from '../../../policy/types.ts'
import { variableName } from '../../../policy/variable.ts'
import { CDI_VARIABLE, volumeCdiDevice } from '../../../policy/volume-device.ts'
import type { SettingPath } from '../../chain/changes.ts'

type Table = Readonly<Record<string, unknown>>

/** A side is `undefined` if it lacks the setting. */
export type Difference = { path: SettingPath; old: unknown; next: unknown }

/** @param shown - The settings to leave out, each with everything below it. */
export function listDifferences(
  before: Initdata,
  after: Initdata,
  shown: readonly SettingPath[],
): Difference[] {
  const skipped = new Set(shown.map((path) => JSON.stringify(path)))
  const compare = (path: SettingPath, old: unknown, next: unknown): Difference[] => {
    if (skipped.has(JSON.stringify(path)) || isDeepStrictEqual(old, next)) return []
    if (![old, next].every((one) => one === undefined || isTable(one))) return [{ path, old, next }]
    const [from, to] = [
      new Map(Object.entries(tableOf(old))),
      new Map(Object.entries(tableOf(next))),
    ]
    const keys = new Set([...to.keys(), ...from.keys()])
    if (keys.size === 0 && path[0] === 'config') return [{ path, old, next }]
    return [...keys].flatMap((key) => compare([...path, key], from.get(key), to.get(key)))
  }
  return compare([], readTree(before), readTree(after)).filter(
    (difference) => !keepsOrder(difference),
  )
}

/** A new or removed container has its own line, and does not reorder the others. */
function keepsOrder({ path, old, next }: Difference): boolean {
  if (path[0] !== 'order' || !Array.isArray(old) || !Array.isArray(next)) return false
  const isKept = (name: unknown): boolean => old.includes(name) && next.includes(name)
  return isDeepStrictEqual(old.filter(isKept), next.filter(isKept))
}

function readTree({ algorithm, data }: Initdata): Table {
  const { 'policy.rego': rego, 'eigenx.toml': toml = '', ...files } = data
  const parts = splitPolicyOf(data)
  const { containers: listed, ...policy } = tableOf(parts?.data.ok && parts.data.value)
  const parsed = readHelperConfig(data)
  const { [GUARD_TABLE]: guard, volume, ...config } = parsed
  const containers = indexBy(listed, (one) => tableOf(one).name)
  // The containers of another tool's policy have no names.
  if (!isTable(containers) || Object.keys(parsed).length === 0) return { algorithm, files: data }
  const { containers: guarded, ...ofGuard } = tableOf(guard)
  const { mounts, ...ofVolume } = tableOf(volume)
  const all = listOf(listed).map(tableOf)
  const folders = listOf(mounts).map(tableOf)
  const entries = new Map(Object.entries(tableOf(guarded)))
  const gathered = all.map((one) => [
    one.name,
    readContainer(
      one,
      tableOf(entries.get(String(one.name))),
      folders.filter((folder) => getsFolder(one, folder)),
    ),
  ])
  return {
    containers: Object.fromEntries(gathered),
    order: all.map(({ name }) => name),
    volume: ofVolume,
    isGuarded: guard !== undefined,
    guard: ofGuard,
    policy,
    rules: parts?.rulesSha256 ?? rego,
    config,
    // Disclosure publishes these too.
    comments: toml.match(/#.*/g),
    unused: [
      ...folders.filter((folder) => !all.some((one) => getsFolder(one, folder))),
      ...[...entries].filter(([name]) => !Object.hasOwn(containers, name)),
    ],
    files,
    algorithm,
  }
}

/** `[volume]` knows a container only by the number in this variable. */
function getsFolder({ env }: Table, { container }: Table): boolean {
  const variable = listOf(env)
    .map(String)
    .find((one) => variableName(one) === CDI_VARIABLE)
  const devices = variable?.slice(CDI_VARIABLE.length + 1).split(':') ?? []
  return devices.includes(volumeCdiDevice(Number(container)))
}

function readContainer(container: Table, guarded: Table, folders: readonly Table[]): Table {
  const { variables, mounts: pinned, filled, ...guard } = guarded
  const image = String(container.image)
  const nameOf = (variable: unknown): string => variableName(String(variable))
  const isMarked = (words: unknown): boolean =>
    listOf(words)[0] === markerOf(String(container.name))
  const unmark = (words: unknown): unknown => (isMarked(words) ? listOf(words).slice(1) : words)
  return {
    ...container,
    isMarked: [container.args, ...listOf(container.exec)].every(isMarked) || undefined,
    args: unmark(container.args),
    image_digest: unlessEqual(container.image_digest, image.split('@')[1]),
    qualified_image: unlessEqual(container.qualified_image, qualifyImage(image)),
    env: indexBy(container.env, nameOf),
    overridden_env: indexBy(container.overridden_env, nameOf),
    exec: { ...listOf(container.exec).map(unmark) },
    mounts: readMounts(listOf(container.mounts).map(tableOf), listOf(pinned).map(tableOf), folders),
    sealed: indexBy(variables, (one) => tableOf(one).name),
    filled: indexBy(
      filled,
      (one) => tableOf(one).variable ?? tableOf(one).file,
      (one) => tableOf(one).secrets,
    ),
    guard,
  }
}

/** By path in the container. A folder of the volume takes the place of its read-only placeholder. */
function readMounts(
  mounts: readonly Table[],
  pinned: readonly Table[],
  folders: readonly Table[],
): unknown {
  const isPlaceholder = ({ destination, read_only, volume }: Table): boolean =>
    read_only === true && volume !== undefined && folders.some(({ path }) => path === destination)
  const withFiles = (mount: Table): Table => {
    const entry = pinned.find(({ destination }) => destination === mount.destination)
    if (entry === undefined) return mount
    const files = indexBy(
      entry.files,
      (one) => tableOf(one).path,
      (one) => ({ ...tableOf(one), path: undefined }),
    )
    return { ...mount, ...entry, kind: `pinned ${mount.kind}`, files }
  }
  const all = [
    ...mounts.filter((one) => !isPlaceholder(one)).map(withFiles),
    ...pinned.filter((one) => !mounts.some(({ destination }) => destination === one.destination)),
    ...folders.map(({ container: _, path, ...rest }) => ({
      destination: path,
      kind: 'persistent',
      ...rest,
    })),
  ]
  return indexBy(all, (one) => tableOf(one).destination)
}

/** A list whose items have no distinct names stays as it is, and is compared as a whole. */
function indexBy(
  list: unknown,
  nameOf: (item: unknown) => unknown,
  settingOf: (item: unknown) => unknown = (item) => item,
): unknown {
  if (!Array.isArray(list)) return list
  const names = new Set(list.map(nameOf).filter((name) => typeof name === 'string'))
  if (names.size < list.length) return list
  return Object.fromEntries(list.map((item) => [nameOf(item), settingOf(item)]))
}

const isTable = (value: unknown): value is Table =>
  Object.prototype.toString.call(value) === '[object Object]'
const tableOf = (value: unknown): Table => (isTable(value) ? value : {})
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])
const unlessEqual = (value: unknown, implied: unknown): unknown =>
  value === implied ? undefined : value
