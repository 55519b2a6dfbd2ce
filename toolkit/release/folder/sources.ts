/** Records what a release folder was prepared from, and finds what has changed since. @module */

import { dirname, join, relative } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import * as z from 'zod'
import type { Initdata } from '../../../policy/types.ts'
import { bytesToHex, tryJson } from '../../../sdk/bytes.ts'
import { fingerprint } from '../../chain/release-info.ts'
import { type Io, readIfThere } from '../../io.ts'
import { type StoredSecrets, withFolderLock } from '../../secrets/store.ts'
import { MergeBase, Settings } from './base.ts'
import { decodeGenerated, skipConflict } from './conflicts.ts'

const SOURCE = { field: 'a source of the release', maxBytes: 8 * 1024 * 1024 }

/** Not part of release.json, which is the same for all sources that give the same release. */
export const SOURCES_FILE = 'sources.json'
const Sources = z.object({
  initdataSha384: z.string(),
  /** The digest of each `name:tag` in the manifest. The prepared manifest has no tags. */
  tags: z.record(z.string(), z.string()),
  /** A fingerprint of each source file, by its path from the folder. */
  files: z.record(z.string(), z.string()),
  /** `secretsVersionOf` the folder when it was prepared, if a new version replaces the pods. */
  secretsVersion: z.string().optional(),
  /** `teamOf` the folder when it was prepared, if the team reads the logs. */
  team: z.string().optional(),
  /** The setting `strict`, as a version. */
  strict: z.string().optional(),
  /** Of this release, to compare with the base and the chain. */
  settings: Settings.optional(),
  /** The settings that a flag of `release prepare` overrode. */
  overridden: z.array(z.string()).optional(),
})
export type Sources = z.infer<typeof Sources>

/** @returns `undefined` unless the record is of this initdata: an older tool may have prepared the folder since. */
export async function readSources(
  io: Io,
  folder: string,
  initdata: Initdata | undefined,
): Promise<Sources | undefined> {
  const text = await readIfThere(io, join(folder, SOURCES_FILE), SOURCE, decodeGenerated)
  const { data } = Sources.safeParse(tryJson(text ?? ''))
  return initdata && data?.initdataSha384 === bytesToHex(initdata.sha384) ? data : undefined
}

const readRecord = async (io: Io, folder: string): Promise<Record<string, unknown> | undefined> => {
  const text = await readIfThere(io, join(folder, SOURCES_FILE), SOURCE, decodeGenerated)
  return z.record(z.string(), z.unknown()).safeParse(tryJson(text ?? '')).data
}

/** `prepare` generates all of the file again but the base. @throws UsageError */
export const skipSourcesConflict = (io: Io, folder: string): Promise<Io> =>
  skipConflict(io, join(folder, SOURCES_FILE), SOURCE, {
    of: (text) => Object(tryJson(text)).base,
    advice: 'Both sides record a deployment: keep the side that was deployed last.',
  })

export const formatSources = (record: object): string => `${JSON.stringify(record, null, 2)}\n`

/** Publishing writes the base, and `prepare` keeps it. It is in this file so that git moves both together. */
export const readBase = async (io: Io, folder: string): Promise<MergeBase | undefined> =>
  MergeBase.safeParse((await readRecord(io, folder))?.base).data

/** @returns `false` if the folder cannot be written, as in a job that only publishes it. */
export async function writeBase(io: Io, folder: string, base: MergeBase): Promise<boolean> {
  const write = async (): Promise<boolean> => {
    const record = await readRecord(io, folder)
    if (record !== undefined && !isDeepStrictEqual(record.base, base))
      await io.rewriteFile(join(folder, SOURCES_FILE), formatSources({ ...record, base }))
    return true
  }
  return withFolderLock(io, folder, write).catch(() => false)
}

/** Changes the pod template whenever a secret changes, so that `kubectl apply` replaces the pods. */
export const SECRETS_ANNOTATION = 'eigenx-tee/secrets-version'
/** These replace their pods when the template changes. A Job's template is immutable. */
export const ROLLING_KINDS: readonly string[] = [
  'Deployment',
  'StatefulSet',
  'DaemonSet',
  'Rollout',
]

/** Derived from the secrets' public version ids, never from a value. Empty without secrets. */
export function secretsVersionOf({ index, encryptedEnv }: StoredSecrets): string {
  if (index === undefined) return encryptedEnv && fingerprint(encryptedEnv)
  const versions = Object.entries(index.summary.entries).sort()
  return versions.length === 0 ? '' : fingerprint(JSON.stringify(versions))
}

export const teamOf = ({ team }: StoredSecrets): string =>
  fingerprint((team?.members ?? []).toSorted().join())

/** A path outside the project differs between checkouts, or is a pipe such as /dev/stdin. */
const isInProject = (folder: string, path: string): boolean =>
  path !== '-' &&
  !/^(dev|proc)\//.test(relative('/', path)) &&
  ['.', dirname(folder)].some((root) => !relative(root, path).startsWith('../'))

async function readFingerprint(io: Io, folder: string, path: string): Promise<string | undefined> {
  if (!isInProject(folder, path)) return undefined
  const text = await readIfThere(io, path, SOURCE).catch(() => undefined)
  return text === undefined ? undefined : fingerprint(text.trimEnd())
}

/** @returns The record's `files`. A file that does not exist yet has an empty fingerprint. */
export async function fingerprintFiles(
  io: Io,
  folder: string,
  paths: readonly (string | undefined)[],
): Promise<Record<string, string>> {
  const sources: Record<string, string> = {}
  for (const path of paths)
    if (path !== undefined && isInProject(folder, path) && relative(folder, path) !== 'pod.yaml')
      sources[relative(folder, path)] = (await readFingerprint(io, folder, path)) ?? ''
  return sources
}

export type SourceCheck = {
  warning: string | undefined
  /** The folder's manifest names its current secrets, so applying it replaces pods that have others. */
  restartsPods: boolean
}

/** A missing source is no change: a CI job may get the folder alone. */
export async function checkSources(
  io: Io,
  folder: string,
  { secrets, initdata }: { secrets: StoredSecrets; initdata: Initdata },
): Promise<SourceCheck> {
  const { files = {}, secretsVersion, team } = (await readSources(io, folder, initdata)) ?? {}
  const changed: string[] = []
  for (const [name, recorded] of Object.entries(files)) {
    const path = join(folder, name)
    if (((await readFingerprint(io, folder, path)) ?? recorded) !== recorded) changed.push(path)
  }
  const restartsPods = secretsVersion === secretsVersionOf(secrets)
  if (secretsVersion !== undefined && !restartsPods) changed.push('the secrets')
  if (team !== undefined && team !== teamOf(secrets)) changed.push('the recipients')
  const warning = `The folder ${folder} is older than its sources: ${changed.join(', ')} changed since it was prepared. Run "release prepare" again.`
  return { warning: changed.length > 0 ? warning : undefined, restartsPods }
}

/** @returns The files from which the folder was prepared; `undefined` if its manifest came from a pipe. */
export async function listSourcePaths(
  io: Io,
  folder: string,
  initdata: Initdata,
): Promise<string[] | undefined> {
  const names = Object.keys((await readSources(io, folder, initdata))?.files ?? {})
  return names.every((name) => name.endsWith('.toml'))
    ? undefined
    : names.map((name) => join(folder, name))
}
