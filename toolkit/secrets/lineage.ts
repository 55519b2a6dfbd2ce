/**
 * Versions of single secrets. They distinguish a later change from a stale copy when a vault is
 * compared with the one on chain or that of another branch. Pure but for randomness.
 * @module
 */
import { randomBytes } from 'node:crypto'
import * as z from 'zod'
import type { SecretsSummary } from '../chain/release-info.ts'
import { nameOfEntry } from './entries.ts'

/** Of entries that predate the index. */
export const FIRST_VERSION = '0'
/** Versioned like a secret. No secret can have this name. */
export const TARGET = '@target'

const MAX_EARLIER = 32
const MAX_REMOVED = 128

export const Lineage = z.object({
  /** By name, the versions that its current one replaced, oldest first. */
  earlier: z.record(z.string(), z.array(z.string())),
  /** The current version of `TARGET`. */
  settings: z.record(z.string(), z.string()),
  /** The version of MNEMONIC that `secrets set` or `secrets rm` made by name. */
  wallet: z.string().optional(),
  /** Secrets that two merged branches changed differently. */
  conflicts: z.array(z.string()),
})
export type Lineage = z.infer<typeof Lineage>

export const NO_LINEAGE: Lineage = { earlier: {}, settings: {}, conflicts: [] }

/**
 * A time and a random part: a hash would let anybody test guesses of the value. The time is later
 * than that of the replaced version, whatever the clock says.
 */
export function newVersion(now: number, replaced = ''): string {
  const time = Math.max(now, (timeOf(replaced) ?? 0) + 1)
  return `${time.toString(36)}-${randomBytes(4).toString('hex')}`
}

/** Unix milliseconds; `undefined` if an earlier version of this tool wrote it. */
export function timeOf(version: string): number | undefined {
  const digits = /^([0-9a-z]{1,10})-/.exec(version)?.[1]
  return digits === undefined ? undefined : Number.parseInt(digits, 36)
}

/** Of secrets that exist, and of removals. */
export const versionsByName = ({ entries, removed = {} }: SecretsSummary): Map<string, string> =>
  new Map([
    ...Object.entries(removed),
    ...Object.entries(entries).map(([entry, version]) => [nameOfEntry(entry), version] as const),
  ])

export const earlierVersions = ({ earlier }: Lineage = NO_LINEAGE, name = ''): string[] =>
  Object.hasOwn(earlier, name) ? (earlier[name] ?? []) : []

/** The most recent of these versions, oldest first. */
export const latestVersions = (versions: readonly string[]): string[] =>
  [...new Set(versions)].sort(byTime).slice(-MAX_EARLIER)

export const byTime = (a: string, b: string): number =>
  (timeOf(a) ?? 0) - (timeOf(b) ?? 0) || (a < b ? -1 : Number(a > b))

/** Drops the oldest removals, and moves `since` past them. */
export function limitRemovals(
  removed: ReadonlyMap<string, string>,
  since: number,
): Pick<SecretsSummary, 'removed' | 'since'> {
  const sorted = [...removed].sort(([, a], [, b]) => byTime(a, b))
  const forgotten = sorted.splice(0, Math.max(0, sorted.length - MAX_REMOVED))
  return {
    ...(sorted.length > 0 && { removed: Object.fromEntries(sorted) }),
    since: Math.max(since, ...forgotten.map(([, version]) => timeOf(version) ?? 0)),
  }
}

/** Records a new version of `TARGET`. */
export function changeSetting(lineage: Lineage, name: string, now: number): Lineage {
  const replaced = lineage.settings[name] ?? FIRST_VERSION
  const earlier = latestVersions([...earlierVersions(lineage, name), replaced])
  return {
    ...lineage,
    earlier: { ...lineage.earlier, [name]: earlier },
    settings: { ...lineage.settings, [name]: newVersion(now, replaced) },
  }
}

/**
 * New versions for the changed names.
 * @param change.entries - All entries that exist afterwards.
 */
export function assignSecretVersions(
  before: { summary: SecretsSummary | undefined; lineage: Lineage },
  change: { entries: readonly string[]; changed: ReadonlySet<string>; now: number },
): { versions: Pick<SecretsSummary, 'entries' | 'removed' | 'since'>; lineage: Lineage } {
  const { summary, lineage } = before
  const { changed, now } = change
  const versions = summary ? versionsByName(summary) : new Map<string, string>()
  const earlier = new Map(Object.entries(lineage.earlier))
  for (const name of changed) {
    const replaced = versions.get(name)
    if (replaced !== undefined)
      earlier.set(name, latestVersions([...earlierVersions(lineage, name), replaced]))
    versions.set(name, newVersion(now, replaced))
  }
  const entries = change.entries.map((entry) => [
    entry,
    versions.get(nameOfEntry(entry)) ?? FIRST_VERSION,
  ])
  for (const entry of change.entries) versions.delete(nameOfEntry(entry))
  return {
    versions: {
      entries: Object.fromEntries(entries),
      ...limitRemovals(versions, summary?.since ?? summary?.updatedAt ?? now),
    },
    lineage: {
      ...lineage,
      earlier: Object.fromEntries(earlier),
      conflicts: lineage.conflicts.filter((name) => !changed.has(name)),
    },
  }
}
