/**
 * `release diff`: how an upgrade changes what the pod may do. Every value of the two initdata
 * documents is compared, not only those that `policy explain` summarises, so no change is omitted.
 * @module
 */
import { basename, dirname, join } from 'node:path'
import { MAX_INITDATA_ENCODED } from '../../../policy/initdata/parse.ts'
import { parseAnnotation } from '../../../policy/initdata/short-form.ts'
import { isJsonArray, isJsonObject, type JsonValue } from '../../../policy/json.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { splitPolicy } from '../../../policy/read/rego.ts'
import { findRuleSet } from '../../../policy/rule-sets/known.ts'
import { pinItems } from '../../chain/pins.ts'
import { fingerprint } from '../../chain/release-info.ts'
import { type Io, listInput, readInput } from '../../io.ts'
import { readSecrets } from '../../secrets/store.ts'
import { readReleaseJson } from '../folder/folder.ts'

const DOCUMENT = { field: 'an initdata document', maxBytes: MAX_INITDATA_ENCODED }
const TABLE_HEADER = /^\s*(\[\[?[\w."' -]+\]\]?)\s*(?:#.*)?$/

export type DiffLine = { sign: '-' | '+'; path: string; value: string }

type Line = {
  path: string
  value: string
  /** Names the sequence that the line belongs to, if the line's position matters. */
  place?: string | undefined
}

/** Of initdata files or release folders. Between two folders, pins and secrets count too. */
export async function diffReleases(io: Io, before: string, after: string): Promise<DiffLine[]> {
  const sides = [await readSide(io, before), await readSide(io, after)]
  const areFolders = sides.every(({ release }) => release !== undefined)
  const [old = [], next = []] = sides.map(({ initdata, release = [] }) => [
    ...initdata,
    ...(areFolders ? release : []),
  ])
  return compare(old, next)
}

/** Between a folder's initdata and another. @returns `undefined` if they are the same bytes. */
export async function diffInitdata(
  io: Io,
  folder: string,
  toml: string,
): Promise<DiffLine[] | undefined> {
  const [old, next] = [
    await readInput(io, join(folder, 'initdata.toml'), DOCUMENT),
    Buffer.from(toml),
  ]
  return next.equals(old) ? undefined : compare(linesOf(old), linesOf(next))
}

function compare(old: readonly Line[], next: readonly Line[]): DiffLine[] {
  const [from, to] = [splitLines(old, next), splitLines(next, old)]
  const signed = (sign: DiffLine['sign'], lines: readonly Line[]): DiffLine[] =>
    lines.map(({ path, value }) => ({ sign, path, value }))
  // The sort is stable, so the old value stays before the new one.
  return [
    ...signed('-', [...from.own, ...listMoved(from.shared, to.shared)]),
    ...signed('+', [...to.own, ...listMoved(to.shared, from.shared)]),
  ].sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0))
}

/** The values of a side's lines that the other side has too, by place. */
type Sequences = ReadonlyMap<string, readonly string[]>

/** `own` has each line that the other side lacks, once. */
function splitLines(
  lines: readonly Line[],
  other: readonly Line[],
): { own: Line[]; shared: Sequences } {
  const idOf = ({ path, value }: Line): string => JSON.stringify([path, value])
  const others = new Set(other.map(idOf))
  const own = new Map<string, Line>()
  const shared = new Map<string, string[]>()
  for (const line of lines) {
    const { place, value } = line
    if (!others.has(idOf(line))) own.set(idOf(line), line)
    else if (place !== undefined) {
      const values = shared.get(place) ?? []
      values.push(value)
      shared.set(place, values)
    }
  }
  return { own: [...own.values()], shared }
}

/** The lines that the other side has only in another place or order, as after a swap between containers. */
function listMoved(own: Sequences, other: Sequences): Line[] {
  return [...own].flatMap(([path, values]) => {
    const its = other.get(path) ?? []
    const length = Math.min(values.length, its.length)
    let [start, end] = [0, 0]
    while (start < length && values[start] === its[start]) start++
    while (start + end < length && values.at(-1 - end) === its.at(-1 - end)) end++
    return values.slice(start, values.length - end).map((value) => ({ path, value }))
  })
}

async function readSide(io: Io, path: string): Promise<{ initdata: Line[]; release?: Line[] }> {
  const isFolder = path !== '-' && (await listInput(io, path)) !== undefined
  const file = isFolder ? join(path, 'initdata.toml') : path
  const initdata = linesOf(await readInput(io, file, DOCUMENT))
  const json = basename(file) === 'initdata.toml' && (await readReleaseJson(io, dirname(file)))
  if (!json) return { initdata }
  const { listing, encryptedEnv } = await readSecrets(io, dirname(file))
  // A single initdata hash says nothing that the other lines do not.
  const env = Object.entries(json.publicEnv).filter(
    ([name, value]) => name !== PIN_KEYS.initdata || pinItems(value).length > 1,
  )
  const release = [
    ...env.map(([name, value]) => ({ path: `publicEnv.${name}`, value })),
    ...Object.entries(listing?.summary.entries ?? {}).map(([entry, version]) => ({
      path: `secrets.${entry}`,
      value: `version ${version}`,
    })),
    ...(encryptedEnv === ''
      ? []
      : [{ path: 'secrets', value: `ciphertext ${fingerprint(encryptedEnv)}` }]),
  ]
  return { initdata, release }
}

function linesOf(initdata: Uint8Array): Line[] {
  const { data } = parseAnnotation(initdata)
  return Object.entries(data).flatMap(([name, text]): Line[] => {
    const policy = name === 'policy.rego' ? splitPolicy(text) : undefined
    if (policy?.data.ok !== true) return linesOfText(name, text)
    const rules = findRuleSet(policy.rulesSha256)
    const known = rules === undefined ? 'unknown' : `${rules.name} ${rules.version}`
    return [
      { path: 'rules', value: `${known} (${policy.rulesSha256})` },
      ...flatten(policy.data.value, 'policy'),
    ]
  })
}

/** The same line means something else below another table's header. */
function linesOfText(path: string, text: string): Line[] {
  let header = ''
  return text.split('\n').flatMap((value) => {
    header = TABLE_HEADER.exec(value)?.[1] ?? header
    return value.trim() === '' ? [] : { path, value, place: path + header }
  })
}

/** Order matters in a command, and among the containers. The items of other lists are compared one by one. */
function flatten(value: JsonValue, path: string): Line[] {
  if (isJsonObject(value))
    return Object.entries(value).flatMap(([key, item]) => flatten(item, `${path}.${key}`))
  if (!isJsonArray(value) || value.length === 0 || /\.args$/i.test(path)) {
    const place = /^policy\.containers\[[^\]]*\]\.name$/.test(path)
      ? 'policy.containers'
      : undefined
    return [{ path, value: JSON.stringify(value), place }]
  }
  return value.flatMap((item, index) => {
    // A list inside a list is the command of a probe or hook.
    if (isJsonArray(item))
      return flatten(item, `${path}[]`).map((word) => ({ ...word, place: `${path}[${index}]` }))
    if (!isJsonObject(item)) return flatten(item, `${path}[]`)
    return flatten(item, `${path}[${typeof item.name === 'string' ? item.name : index}]`)
  })
}
