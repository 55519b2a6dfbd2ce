/**
 * Hashes of the values that secrets had before, so that an old `.env` cannot bring one back. A hash
 * lets its reader test guesses, so the hashes exist only in the encrypted part of `secrets.jwe`. Pure.
 * @module
 */
import { createHmac } from 'node:crypto'
import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import { UsageError } from '../io.ts'
import { entryOf } from './entries.ts'
import { byTime } from './lineage.ts'

const MAX_PER_SECRET = 256

/** By name: `VERSION HASH` of each replaced or removed value, oldest first. */
export type Replaced = ReadonlyMap<string, readonly string[]>
type Values = Readonly<Record<string, string>>

const Stored = z.array(z.tuple([z.string(), z.array(z.string())]))

export class ReplacedValueError extends UsageError {}

/** @param source - The file that has the values. */
export const oldValueError = (source: string, names: readonly string[]): Error =>
  new ReplacedValueError(
    `${source} has an old value of ${names.join(', ')}, which has since been replaced or removed. No secret was changed. Update or delete the line in ${source}. To go back to the old value on purpose, run "secrets set ${names[0]}".`,
  )

/**
 * Versions up to 0.6.0 refuse an unknown member of the plaintext, but take any text as its seed.
 * So the hashes follow the seed, and those versions drop them when they write the file.
 */
export const appendToSeed = (seed: string, replaced: Replaced = new Map()): string =>
  `${seed.split(' ', 1)[0]} ${JSON.stringify([...replaced])}`

export const readFromSeed = (seed: string): Replaced =>
  new Map(Stored.safeParse(tryJson(seed.slice(seed.indexOf(' ') + 1))).data)

/** A variable's value, however it is delivered, without the white space that the guard removes. */
export function textOf(values: Values, name: string): string | undefined {
  const encoded = entryOf(name, 'kbs')
  if (Object.hasOwn(values, name)) return values[name]?.trim()
  if (!Object.hasOwn(values, encoded)) return undefined
  return Buffer.from(values[encoded] ?? '', 'base64')
    .toString()
    .trim()
}

const recordOf = (version: string, text: string): string =>
  `${version} ${createHmac('sha256', version).update(text).digest('base64url').slice(0, 22)}`

const versionOf = (record: string): string => record.split(' ', 1)[0] ?? ''

/**
 * One record for each version that ended, even if its value repeats: the file's size then shows
 * only what the public versions show.
 * @param before - The versions are by name.
 * @param after - The versions that count from now on.
 */
export function listEnded(
  before: { values: Values; versions: ReadonlyMap<string, string> },
  after: ReadonlyMap<string, string>,
): Replaced {
  return new Map(
    [...before.versions].flatMap(([name, version]) => {
      const text = textOf(before.values, name)
      const isEnded = text !== undefined && after.get(name) !== version
      return isEnded ? [[name, [recordOf(version, text)]]] : []
    }),
  )
}

export function joinReplaced(...parts: readonly (Replaced | undefined)[]): Replaced {
  const joined = new Map<string, string[]>()
  for (const [name, records] of parts.flatMap((part) => [...(part ?? [])]))
    joined.set(name, [...new Set([...(joined.get(name) ?? []), ...records])])
  for (const records of joined.values())
    records
      .sort((a, b) => byTime(versionOf(a), versionOf(b)))
      .splice(0, records.length - MAX_PER_SECRET)
  return joined
}

export const hasRecordOf = (replaced: Replaced, name: string, version: string): boolean =>
  (replaced.get(name) ?? []).some((record) => versionOf(record) === version)

export const wasReplaced = (replaced: Replaced, name: string, text: string): boolean =>
  (replaced.get(name) ?? []).some((record) => record === recordOf(versionOf(record), text))
