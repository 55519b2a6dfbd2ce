/**
 * `EIGENX_RELEASE_INFO`: what `publish` records in publicEnv so that any later checkout can detect
 * what an upgrade would lose. The chain otherwise holds only a hash and a ciphertext.
 *
 * It is the publisher's own statement; neither operators nor pods act on it. Its name avoids the
 * prefix `EIGENX_TEE_`, under which operators refuse unknown keys.
 * @module
 */
import { createHash } from 'node:crypto'
import { basename, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import * as z from 'zod'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { OpenPorts } from '../../policy/open-ports.ts'
import { tryJson } from '../../sdk/bytes.ts'
import type { ReleaseContent } from '../../sdk/chain/app-releases.ts'
import { PREVIOUS_RELEASE } from '../../sdk/chain/previous-release.ts'

export const RELEASE_INFO = 'EIGENX_RELEASE_INFO'
/** The value of the pod's initdata annotation, if the release discloses it. */
export const DISCLOSURE = 'EIGENX_RELEASE_INITDATA'
/** Beside it, the contents of the pinned files: see `disclosed-files.ts`. */
export const DISCLOSED_FILES = 'EIGENX_RELEASE_FILES'

/** How many earlier releases a record or a base lists. */
export const MAX_SUPERSEDED = 32

export const SecretsSummary = z.object({
  /** Fingerprint of the ciphertext that this describes. */
  revision: z.string(),
  /** Unix milliseconds. */
  updatedAt: z.number(),
  /** For each entry, a version that changes with its value. */
  entries: z.record(z.string(), z.string()),
  /** Fingerprint of an imported mnemonic. */
  mnemonic: z.string().optional(),
  /** By name, the version with which a secret was removed. */
  removed: z.record(z.string(), z.string()).optional(),
  /** `removed` is complete from this time on. */
  since: z.number().optional(),
  /** Revision of the vault without an index from which this one was made. */
  base: z.string().optional(),
})
export type SecretsSummary = z.infer<typeof SecretsSummary>

const VolumeRecord = z.object({
  name: z.string(),
  /** `uid:gid` */
  owner: z.string(),
  /** Fingerprint of the mount paths. */
  paths: z.string(),
  /** The key generations under which one of its disks may have been formatted. */
  generations: z.array(z.number()),
  /** Fingerprint of the claim's namespace and name. */
  claim: z.string().optional(),
  /** Otherwise kubectl's context chooses the namespace, although `claim` has `default`. */
  hasNamespace: z.boolean().optional(),
  /** Fingerprint of a peer pod's disk server. */
  server: z.string().optional(),
  /** Fingerprints of the folders that pods write, if a mount has a `subPath`. */
  folders: z.array(z.string()).optional(),
  /** By container, the folder at each path. All three are fingerprints. */
  mounts: z.record(z.string(), z.record(z.string(), z.string())).optional(),
})
export type VolumeRecord = z.infer<typeof VolumeRecord>

const ReleaseInfo = z.object({
  /** What the app key depends on. */
  key: z.object({ appId: z.string(), operators: z.string(), masterKey: z.string().optional() }),
  /** Of the eigenx.toml that `init` wrote for this app. */
  origin: z.string().optional(),
  /** `homeOf` the folder that held the release folder. */
  home: z.string().optional(),
  /** Ids of what the agent policy lets the host do. */
  host: z.array(z.string()).optional(),
  /** Ids of the permissions that the manifest grants. */
  permissions: z.array(z.string()).optional(),
  /** The release requires the container guard. */
  guard: z.boolean().optional(),
  /** The open ports, if the release closes the others. */
  ports: OpenPorts.optional(),
  /** Fingerprints of the containers' names in `helper_access`. */
  helperAccess: z.array(z.string()).optional(),
  /** Fingerprint of the workload's kind and name. */
  workload: z.string().optional(),
  /** Digests of all containers' images. */
  images: z.array(z.string()),
  secrets: SecretsSummary.optional(),
  volume: VolumeRecord.optional(),
  /** `workloadId` of releases that were replaced on the way to this one, oldest first. */
  superseded: z.array(z.string()),
})
export type ReleaseInfo = z.infer<typeof ReleaseInfo>
export type KeySource = ReleaseInfo['key']

/** 64 bits, which is enough against accidents. */
export const fingerprint = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 16)

/** Identifies a folder by its name, which is the same in every checkout. */
export const homeOf = (folder: string): string => fingerprint(basename(resolve(folder))).slice(0, 8)

/** The record's fields, unchecked. Each is valid alone, because a rollback adds some to a release without a record. */
export const fieldsOf = (release?: Pick<ReleaseContent, 'publicEnv'>): Record<string, unknown> =>
  Object(tryJson(release?.publicEnv[RELEASE_INFO] ?? ''))

export function withFields(content: ReleaseContent, fields: object): ReleaseContent {
  const text = JSON.stringify({ ...fieldsOf(content), ...fields })
  return { ...content, publicEnv: { ...content.publicEnv, [RELEASE_INFO]: text } }
}

/** @returns `undefined` if the release has no valid record. */
export function parseReleaseInfo({
  publicEnv,
  encryptedEnv,
}: Pick<ReleaseContent, 'publicEnv' | 'encryptedEnv'>): ReleaseInfo | undefined {
  const { data } = ReleaseInfo.safeParse(fieldsOf({ publicEnv }))
  // Another tool may have copied publicEnv beside other secrets.
  const isCurrent = data?.secrets?.revision === fingerprint(encryptedEnv)
  return data && (isCurrent ? data : { ...data, secrets: undefined })
}

export function keySourceOf({ appId, operators }: EigenxConfig): KeySource {
  const { avs, operatorSetId, masterPublicKey } = operators
  return { appId, operators: `${avs}/${operatorSetId}`, masterKey: masterPublicKey?.slice(0, 32) }
}

/** Why pods of `after` would get another app key than those of `before`, if they would. */
export function describeKeyChange(before: KeySource, after: KeySource): string | undefined {
  if (before.appId !== after.appId)
    return `app_id changes from ${before.appId} to ${after.appId}, and keys depend on its exact spelling`
  if (before.masterKey !== undefined && after.masterKey !== undefined)
    return before.masterKey === after.masterKey ? undefined : 'the master public key changes'
  return before.operators === after.operators ? undefined : 'the operator set changes'
}

/** publicEnv without the entries that publishing adds. */
export function declaredEnv({
  publicEnv,
}: Pick<ReleaseContent, 'publicEnv'>): Record<string, string> {
  const {
    [PREVIOUS_RELEASE]: _window,
    [RELEASE_INFO]: _info,
    [DISCLOSURE]: _initdata,
    [DISCLOSED_FILES]: _files,
    ...declared
  } = publicEnv
  return declared
}

/** Identifies a release apart from its secrets and its disclosure. A rollback repeats an id. */
export const workloadId = (release: Pick<ReleaseContent, 'imageDigest' | 'publicEnv'>): string =>
  fingerprint(JSON.stringify([release.imageDigest, Object.entries(declaredEnv(release)).sort()]))

/** Whether pods cannot tell the releases apart. */
export function isSame(a: ReleaseContent | undefined, b: ReleaseContent | undefined): boolean {
  const essence = (release: ReleaseContent): unknown[] => {
    const { imageDigest, registry, encryptedEnv, containerPolicy } = release
    return [imageDigest, registry, encryptedEnv, containerPolicy, declaredEnv(release)]
  }
  if (a === undefined || b === undefined || !isDeepStrictEqual(essence(a), essence(b))) return false
  // The initdata does not name the claim, so only the record tells that the pod's files change.
  return !isOtherClaim(parseReleaseInfo(a)?.volume, parseReleaseInfo(b)?.volume)
}

export const isOtherClaim = (a?: VolumeRecord, b?: VolumeRecord): boolean =>
  (['claim', 'hasNamespace'] as const).some(
    (key) => a?.[key] !== undefined && b?.[key] !== undefined && a[key] !== b[key],
  )
