/**
 * A three-way merge of Kubernetes objects. `base` is the last conversion, `ours` is `pod.yaml` with
 * the user's edits, and `theirs` is the new conversion. List items are matched by name. Pure.
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { parseImageReference, qualifyImage } from '../../policy/image.ts'
import { PLACEHOLDER_REGISTRY } from '../oci/placeholder.ts'

export type Fields = Readonly<Record<string, unknown>>
export type Versions<T = unknown> = { base: T; ours: T; theirs: T }
export type Conflict = { path: string; ours: unknown; theirs: unknown }

export type MergeReport = {
  conflicts: Conflict[]
  /** The paths that only `ours` has. */
  kept: string[]
  /** The paths that only `theirs` has. */
  added: string[]
  /** The images of `ours` that gave way to a changed or removed service of the Compose file. */
  replacedImages: Conflict[]
}

/** `field` is the last two keys, such as `containers.env`, and tells what kind of value this is. */
type Site = { path: string; field: string; report: MergeReport }

export const isMap = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const by =
  (key: string) =>
  (item: unknown): string =>
    String(Object(item)[key])
const byPort =
  (key: string) =>
  (item: unknown): string =>
    `${Object(item)[key]}/${Object(item).protocol ?? 'TCP'}`

/** How an item is identified in each list that a conversion writes. Any other list is one value. */
const ITEM_KEYS: ReadonlyMap<string, (item: unknown) => string> = new Map(
  Object.entries({
    'spec.containers': by('name'),
    'spec.volumes': by('name'),
    'spec.hostAliases': by('ip'),
    'spec.ports': byPort('port'),
    'containers.env': by('name'),
    'containers.volumeMounts': by('mountPath'),
    'containers.ports': byPort('containerPort'),
    'configMap.items': by('path'),
    'securityContext.sysctls': by('name'),
    'securityContext.supplementalGroups': String,
    'hostAliases.hostnames': String,
    'capabilities.add': String,
    'capabilities.drop': String,
  }),
)

export const mapVersions = <T, U>(all: Versions<T>, map: (one: T) => U): Versions<U> => ({
  base: map(all.base),
  ours: map(all.ours),
  theirs: map(all.theirs),
})

/** An item of a list, or an object of the manifest. It is added or removed only as a whole. */
export function mergeItem(versions: Versions, site: Site): unknown {
  const { base, ours, theirs } = versions
  const isRemoved = base !== undefined && (ours === undefined || theirs === undefined)
  if (!isRemoved) return mergeValue(versions, site)
  const remaining = ours ?? theirs
  // `deploy` pins every image, so another image is no edit that is worth keeping.
  const withoutImage = (item: unknown): unknown =>
    site.field === 'spec.containers' ? { ...Object(item), image: '' } : item
  if (remaining !== undefined && !isDeepStrictEqual(withoutImage(base), withoutImage(remaining)))
    return conflict(versions, site)
  const [before, own] = [Object(base).image, Object(ours).image]
  if (theirs === undefined && own !== undefined && tagOf(own) !== tagOf(before))
    site.report.replacedImages.push({ path: site.path, ours: own, theirs })
  return undefined
}

function mergeValue(versions: Versions, site: Site): unknown {
  // Kubernetes treats a null field as absent.
  const all = mapVersions(versions, (one) => one ?? undefined)
  const { base, ours, theirs } = all
  if (isDeepStrictEqual(ours, theirs)) return versions.ours
  if (isDeepStrictEqual(base, theirs)) {
    if (base === undefined) site.report.kept.push(site.path)
    return versions.ours
  }
  if (base === undefined && ours === undefined) site.report.added.push(site.path)
  if (isDeepStrictEqual(base, ours)) return theirs
  if (site.field === 'containers.image') return mergeImage(all, site)
  const present = [base, ours, theirs].filter((one) => one !== undefined)
  if (present.every(isMap)) return mergeMap(mapVersions(all, Object), site)
  const keyOf = ITEM_KEYS.get(site.field)
  if (keyOf === undefined || !present.every(Array.isArray)) return conflict(all, site)
  const lists = mapVersions(all, (list) => indexItems(Array.isArray(list) ? list : [], keyOf))
  const merged = [...mergeItems(lists, site).values()]
  return merged.length > 0 ? merged : undefined
}

const tagOf = (image: unknown): string =>
  qualifyImage(
    String(image)
      .replace(/@.*/, '')
      .replace(/:latest$/, ''),
  )

function conflict({ ours, theirs }: Versions, { path, report }: Site): unknown {
  report.conflicts.push({ path, ours, theirs })
  return ours
}

function mergeImage(versions: Versions, site: Site): unknown {
  const { base, ours, theirs } = versions
  // `app@sha256:…` may be the image of any tag.
  const isPinned =
    base === undefined
      ? tagOf(ours) === tagOf(theirs) && !String(theirs).includes('@')
      : String(ours).startsWith(`${theirs}@`) &&
        parseImageReference(String(theirs))?.tag !== undefined
  // The user builds this image, and has named it with `deploy --image`.
  const isBuilt = String(theirs).startsWith(`${PLACEHOLDER_REGISTRY}/`) && base === undefined
  if (isPinned || isBuilt) return ours
  if (base === undefined) return conflict(versions, site)
  if (tagOf(ours) !== tagOf(base))
    site.report.replacedImages.push({ path: site.path, ours, theirs })
  return theirs
}

function mergeMap(maps: Versions<Fields>, { path, field, report }: Site): Fields | undefined {
  const keys = new Set([...Object.keys(maps.ours), ...Object.keys(maps.theirs)])
  const parent = field.slice(field.indexOf('.') + 1)
  const entries = [...keys].flatMap((key) => {
    const values = mapVersions(maps, (map) => (Object.hasOwn(map, key) ? map[key] : undefined))
    const value = mergeValue(values, { path: `${path}.${key}`, field: `${parent}.${key}`, report })
    return value === undefined ? [] : [[key, value] as const]
  })
  return entries.length > 0 ? Object.fromEntries(entries) : undefined
}

/** Of two variables with one name, the later one applies. So the last item gets the plain key. */
export function indexItems<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T> {
  const last = new Map(items.map((item, at) => [keyOf(item), at]))
  return new Map(
    items.map((item, at) => {
      const key = keyOf(item)
      return [last.get(key) === at ? key : `${key} (item ${at + 1})`, item]
    }),
  )
}

function mergeItems(
  lists: Versions<ReadonlyMap<string, unknown>>,
  { path, field, report }: Site,
): Map<string, unknown> {
  return new Map(
    interleave([...lists.ours.keys()], [...lists.theirs.keys()]).flatMap((key) => {
      const items = mapVersions(lists, (list) => list.get(key))
      const item = mergeItem(items, { path: `${path}[${key}]`, field, report })
      return item === undefined ? [] : [[key, item] as const]
    }),
  )
}

/** Keeps the order of `first`, and puts each key that only `second` has after its predecessor there. */
export function interleave(first: readonly string[], second: readonly string[]): string[] {
  const known = new Set(first)
  const followers = new Map<string | undefined, string[]>([[undefined, []]])
  let anchor: string | undefined
  for (const key of second)
    if (known.has(key)) {
      anchor = key
      followers.set(key, [])
    } else followers.get(anchor)?.push(key)
  return [undefined, ...first].flatMap((key) => [key ?? [], followers.get(key) ?? []].flat())
}
