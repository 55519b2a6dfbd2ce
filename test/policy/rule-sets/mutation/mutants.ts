/** Makes the mutants of a request, and says how a mutant differs from its request. */
import { isDeepStrictEqual } from 'node:util'
import type { Fields, Json } from '../agent-requests.ts'
import { blank, type Field, fieldsOf, isMessage, zeroOf } from './protocol.ts'
import { HOSTILE, variantsOf } from './values.ts'

/** Mutants of different requests have the same `id` if they make the same change. */
export type Mutant = { id: string; make: () => Fields }

/** Tells the items of a list of messages apart, such as mounts by their destination. */
export type Label = (type: string, item: Fields) => string

/** The values that the recordings have, by `MESSAGE.FIELD`, and their messages, by `MESSAGE`. */
export type Pool = Map<string, Map<string, Json>>

/** Of each field. More would only repeat the names of files and Services. */
const MAX_POOL = 12

/** Lists whose items the rules treat alike, so that the variants of the first stand for all. */
const ALIKE = new Set(['Bounding', 'Effective', 'Permitted', 'MaskedPaths', 'Args', 'dns'])

/** Without ids, addresses and dates, in which the recordings differ. */
const shapeOf = (value: Json): string =>
  JSON.stringify(value).replace(/[0-9a-f_-]{16,}|\d[\d._]{6,}/g, '#')

/** The name of a variable or annotation, with all Services as one; else the shape of the item. */
const keyOf = (item: Json): string =>
  /^[\w./-]+=/.exec(String(item))?.[0].replace(/^\w+?_(?=SERVICE_|PORT)|\d+/g, '') ?? shapeOf(item)

/** A map as a list of `key=value`, and any other single value as a list of one. */
function itemsOf({ type }: Field, value: Json): Json[] {
  if (type === 'map') return Object.entries(Object(value)).map((entry) => entry.join('='))
  return Array.isArray(value) ? value : value === null ? [] : [value]
}

const toMap = (items: Json[]): Fields =>
  Object.fromEntries(items.map((item) => `${item}=`.split(/=(.*?)=?$/s, 2)))

/** @throws If the request has a field that `protocol.ts` lacks. */
export function collect(pool: Pool, type: string, message: Fields, label: Label): void {
  const add = (key: string, shape: string, value: Json) => {
    const values = pool.get(key) ?? new Map()
    if ((isMessage(key) || values.size < MAX_POOL) && !values.has(shape))
      pool.set(key, values.set(shape, value))
  }
  add(type, label(type, message), message)
  for (const [name, value] of Object.entries(message)) {
    const field = fieldsOf(type).find((one) => one.name === name)
    if (field === undefined) throw new Error(`the protocol has no field ${type}.${name}`)
    for (const item of itemsOf(field, value))
      if (isMessage(field.type)) collect(pool, field.type, Object(item), label)
      else add(`${type}.${name}`, name === 'options' ? shapeOf(item) : keyOf(item), item)
  }
}

export function* mutantsOf(
  kind: string,
  request: Fields,
  pool: Pool,
  label: Label,
): Generator<Mutant> {
  const pooled = (key: string): Json[] => [...(pool.get(key)?.values() ?? [])]
  /** What another request says of its own id, it says of this one's. */
  const own = (value: Json): Json =>
    JSON.parse(
      JSON.stringify(value).replace(/(?<=\/)(ID|[0-9a-f]{64})\b/g, `${request.container_id}`),
    )

  /** @param put Returns the whole request, with the message replaced. */
  function* ofMessage(
    type: string,
    message: Fields,
    at: string,
    put: (message: Fields) => Fields,
  ): Generator<Mutant> {
    for (const field of fieldsOf(type)) {
      const { name } = field
      // The agent shows the target of a link in one of two forms, never in both.
      if (type === 'CopyFileRequest' && !(name in message)) continue
      const value = message[name] ?? zeroOf(field)
      const path = `${at}.${name}`
      const set = (next: Json) => put({ ...message, [name]: next })
      const known = [...(HOSTILE[name] ?? []), ...pooled(`${type}.${name}`)]
      if (field.type === 'map')
        yield* ofList(field, itemsOf(field, value), known, path, (items) => set(toMap(items)))
      else if (field.isList) yield* ofList(field, itemsOf(field, value), known, path, set)
      else if (isMessage(field.type)) {
        yield { id: `${path} = null`, make: () => set(null) }
        yield* ofMessage(field.type, Object(value ?? blank(field.type)), path, set)
      } else {
        for (const [count, next] of variantsOf(value).entries())
          if (next !== value) yield { id: `${path} variant ${count}`, make: () => set(next) }
        for (const next of known)
          if (typeof next === typeof (value ?? '') && next !== value)
            yield { id: `${path} = ${shapeOf(next)}`, make: () => set(own(next)) }
      }
    }
  }

  function* ofList(
    { name, type }: Field,
    items: Json[],
    known: Json[],
    path: string,
    set: (items: Json[]) => Fields,
  ): Generator<Mutant> {
    const nameOf = (item: Json) => (isMessage(type) ? label(type, Object(item)) : shapeOf(item))
    yield { id: `${path} = []`, make: () => set([]) }
    yield { id: `${path} reversed`, make: () => set([...items].reverse()) }
    const others = isMessage(type) ? pooled(type) : [type === 'int' ? 1 : 'x']
    for (const item of [...known, ...others])
      yield { id: `${path} + ${nameOf(item)}`, make: () => set([...items, own(item)]) }
    if (isMessage(type))
      yield* ofMessage(type, blank(type), `${path}[new]`, (item) => set([...items, item]))
    for (const [index, item] of items.entries()) {
      const key = isMessage(type) || name === 'options' ? nameOf(item) : keyOf(item)
      const at = `${path}[${ALIKE.has(name) ? index : key}]`
      const replace = (...next: Json[]) =>
        set([...items.slice(0, index), ...next, ...items.slice(index + 1)])
      yield { id: `${at} removed`, make: () => replace() }
      yield { id: `${at} repeated`, make: () => replace(item, item) }
      if (isMessage(type)) {
        const rest = items.filter((one) => one !== item)
        yield { id: `${at} last`, make: () => set([...rest, item]) }
        for (const other of known)
          yield { id: `${at} = ${nameOf(other)}`, make: () => replace(own(other)) }
        yield* ofMessage(type, Object(item), at, replace)
      } else if (index === 0 || !ALIKE.has(name))
        for (const [count, next] of variantsOf(item).entries())
          yield { id: `${at} variant ${count}`, make: () => replace(next) }
    }
  }

  yield* ofMessage(kind, request, '', (next) => next)
  yield* consistentMutants(request)
  if (request.OCI !== undefined) yield* volumeMutants(request, pooled('Storage').map(Object), label)
}

/** Fields that must agree, such as the three names of the image, change together. */
function* consistentMutants(request: Fields): Generator<Mutant> {
  const text = JSON.stringify(request)
  const strings = [...text.matchAll(/"([^"]+)":("[^"\\]{3,}")/g)]
  for (const [index, [, key, quoted = '']] of strings.entries()) {
    if (!strings.some((other, at) => at > index && other[2] === quoted)) continue
    const value: string = JSON.parse(quoted)
    const isId = value === request.container_id
    for (const [count, next] of variantsOf(value).entries()) {
      const escaped = JSON.stringify(next)
      const [from, to] = isId ? [value, escaped.slice(1, -1)] : [quoted, escaped]
      yield {
        id: `${key} ${key === 'source' ? shapeOf(value) : ''} variant ${count} everywhere`,
        make: () => JSON.parse(text.replaceAll(from, to)),
      }
    }
  }
}

/** Each mount gets each kind of storage, under the name of its volume. */
function* volumeMutants(request: Fields, kinds: Fields[], label: Label): Generator<Mutant> {
  const OCI: Fields = Object(request.OCI)
  const mounts: Fields[] = Object(OCI.Mounts)
  const storages: Fields[] = Object(request.storages)
  for (const mount of mounts)
    for (const kind of kinds) {
      const name = String(mount.source).split('/').at(-1) ?? ''
      const mount_point = String(kind.mount_point).replace(/[^/]*$/, name)
      // Its own address, so that a disk does not collide with one that the pod has.
      const storage = { ...kind, mount_point, source: String(kind.source).replace(/^0:\d$/, '0:9') }
      const kept = storages.filter((one) => one.mount_point !== mount.source)
      const Mounts = mounts.map((one) => (one === mount ? { ...one, source: mount_point } : one))
      yield {
        id: `${label('Mount', mount)} on ${label('Storage', kind)}`,
        make: () => ({ ...request, storages: [...kept, storage], OCI: { ...OCI, Mounts } }),
      }
    }
}

export type Change = {
  /** Such as `OCI.Mounts[/dev].options`. */
  field: string
  /** `=VALUE` for a single value; `+ITEM`, `-ITEM` or `reordered` for a list or a map. */
  change: string
}

/** A message that is absent counts as one without values. An added item counts by its label, and a second copy of one as `repeated`. */
export function changesOf(type: string, before: Fields, after: Fields, label: Label): Change[] {
  return fieldsOf(type).flatMap((field): Change[] => {
    const { name } = field
    const [old = null, now = null] = [before, after].map((one) => one[name] ?? zeroOf(field))
    if (isDeepStrictEqual(old, now)) return []
    const within = (at: string, a: Json, b: Json): Change[] =>
      changesOf(field.type, Object(a), Object(b), label).map((one) => ({
        ...one,
        field: `${at}.${one.field}`,
      }))
    if (!field.isList && field.type !== 'map')
      return isMessage(field.type) ? within(name, old, now) : [{ field: name, change: `=${now}` }]
    const nameOf = (item: Json) =>
      isMessage(field.type) ? label(field.type, Object(item)) : String(item)
    const removed = [...itemsOf(field, old)]
    const take = (matches: (item: Json) => boolean): Json | undefined => {
      const index = removed.findIndex(matches)
      return index < 0 ? undefined : removed.splice(index, 1)[0]
    }
    const changes = itemsOf(field, now)
      .filter((item) => take((one) => isDeepStrictEqual(one, item)) === undefined)
      .flatMap((item) => {
        const was = take((one) => nameOf(one) === nameOf(item))
        if (was !== undefined) return within(`${name}[${nameOf(item)}]`, was, item)
        const isRepeat = itemsOf(field, old).some((one) => isDeepStrictEqual(one, item))
        return [{ field: name, change: isRepeat ? 'repeated' : `+${nameOf(item)}` }]
      })
    changes.push(...removed.map((item) => ({ field: name, change: `-${nameOf(item)}` })))
    return changes.length > 0 ? changes : [{ field: name, change: 'reordered' }]
  })
}
