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

export type DiffLine = { sign: '-' | '+'; path: string; value: string }

/** Of initdata files or release folders. Between two folders, pins and secrets count too. */
export async function diffReleases(io: Io, before: string, after: string): Promise<DiffLine[]> {
  const sides = [await readSide(io, before), await readSide(io, after)]
  const areFolders = sides.every(({ release }) => release !== undefined)
  const [old, next] = sides.map(
    ({ initdata, release = [] }) => new Set([...initdata, ...(areFolders ? release : [])]),
  )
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

function compare(old?: Set<string>, next?: Set<string>): DiffLine[] {
  const only = (
    sign: DiffLine['sign'],
    own = new Set<string>(),
    other = new Set<string>(),
  ): DiffLine[] =>
    [...own]
      .filter((line) => !other.has(line))
      .map((line) => {
        const end = line.indexOf('  ')
        return { sign, path: line.slice(0, end), value: line.slice(end + 2) }
      })
  // The sort is stable, so the old value stays before the new one.
  return [...only('-', old, next), ...only('+', next, old)].sort((a, b) =>
    a.path < b.path ? -1 : a.path > b.path ? 1 : 0,
  )
}

async function readSide(
  io: Io,
  path: string,
): Promise<{ initdata: ReadonlySet<string>; release?: string[] }> {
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
    ...env.map(([name, value]) => `publicEnv.${name}  ${value}`),
    ...Object.entries(listing?.summary.entries ?? {}).map(
      ([entry, version]) => `secrets.${entry}  version ${version}`,
    ),
    ...(encryptedEnv === '' ? [] : [`secrets  ciphertext ${fingerprint(encryptedEnv)}`]),
  ]
  return { initdata, release }
}

/** Each begins with its place in the document, and two spaces. */
function linesOf(initdata: Uint8Array): Set<string> {
  const { data } = parseAnnotation(initdata)
  return new Set(
    Object.entries(data).flatMap(([name, text]) => {
      const policy = name === 'policy.rego' ? splitPolicy(text) : undefined
      if (policy?.data.ok !== true)
        return text.split('\n').flatMap((line) => (line.trim() === '' ? [] : [`${name}  ${line}`]))
      const rules = findRuleSet(policy.rulesSha256)
      const known = rules === undefined ? 'unknown' : `${rules.name} ${rules.version}`
      return [`rules  ${known} (${policy.rulesSha256})`, ...flatten(policy.data.value, 'policy')]
    }),
  )
}

/** Order matters in a command. The items of other lists are compared one by one. */
function flatten(value: JsonValue, path: string): string[] {
  if (isJsonObject(value))
    return Object.entries(value).flatMap(([key, item]) => flatten(item, `${path}.${key}`))
  if (!isJsonArray(value) || value.length === 0 || /\.args$/i.test(path))
    return [`${path}  ${JSON.stringify(value)}`]
  return value.flatMap((item, index) => {
    if (!isJsonObject(item)) return flatten(item, `${path}[]`)
    return flatten(item, `${path}[${typeof item.name === 'string' ? item.name : index}]`)
  })
}
