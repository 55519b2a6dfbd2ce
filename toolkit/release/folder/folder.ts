/**
 * Reads the folder that `release prepare` and `secrets` write, and validates it as operators and
 * pods will: a release whose pods cannot start costs gas and downtime.
 * @module
 */

import { dirname, join } from 'node:path'
import * as z from 'zod'
import {
  type EigenxConfig,
  parseEigenxToml,
  parseStoredEigenxToml,
} from '../../../helper/config/eigenx-toml.ts'
import { parseImageReference, repositoryOf } from '../../../policy/image.ts'
import { MAX_INITDATA_ENCODED, parseInitdata } from '../../../policy/initdata/parse.ts'
import { brokerPort } from '../../../policy/judge/guest-settings.ts'
import { judgePolicy } from '../../../policy/judge/judge.ts'
import { releaseDemand } from '../../../policy/judge/release.ts'
import type { Initdata, PolicyVerdict } from '../../../policy/types.ts'
import { MAX_YAML_CHARACTERS } from '../../../policy/yaml/pod-yaml.ts'
import { bytesToHex, tryJson } from '../../../sdk/bytes.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { EMPTY_POLICY } from '../../../sdk/chain/release-event.ts'
import { readJsonDocument } from '../../../sdk/node/documents.ts'
import { type AppLabel, parseAppLabel } from '../../app-label.ts'
import { FIRST_STRICT } from '../../chain/confirmations.ts'
import { listPinnedHashes } from '../../chain/disclosed-files.ts'
import { checkGenerationsPin } from '../../chain/generations.ts'
import { homeOf } from '../../chain/release-info.ts'
import { type Io, readIfThere, readInput, UsageError } from '../../io.ts'
import { checkUsable, hasEntry, opensReference } from '../../secrets/listing.ts'
import { findReferences } from '../../secrets/references.ts'
import { readSecrets, type StoredSecrets } from '../../secrets/store.ts'
import { decodeGenerated, refuseConflict } from './conflicts.ts'
import { refuseMisfits } from './filled-values.ts'
import { type HostAccess, listHostAccess } from './host-access.ts'
import { listPermissions, type Permission } from './host-consent.ts'
import { ManifestFacts } from './manifest-facts.ts'
import { findMissingSecrets } from './secret-use.ts'
import { readSources, type Sources } from './sources.ts'

export const POD_FILE = { field: 'the release’s pod.yaml', maxBytes: 2 * MAX_YAML_CHARACTERS }
export const RELEASE_FILE = { field: 'a file of the release', maxBytes: MAX_INITDATA_ENCODED }

const ReleaseJson = z.strictObject({
  imageDigest: z.string(),
  registry: z.string(),
  publicEnv: z.record(z.string(), z.string()),
  /** The names in publicEnv that came from the release settings; others were added by hand. */
  fromSettings: z.array(z.string()).optional(),
  /** For an app_id with capitals: SHA-384 of earlier initdata that spelled it the same. */
  sameAppIdAs: z.array(z.string()).optional(),
  /** Publishing discloses the initdata. */
  disclose: z.boolean().optional(),
  /** Whether eigenx.release.toml sets `strict`. Its version is in sources.json, since 0.6.0 refuses one here. */
  strict: z.boolean().optional(),
  /** `Kind/name` */
  workload: z.string().optional(),
  /** Codes of the host permissions that an option of `release prepare` granted. */
  allowHost: z.array(z.string()).optional(),
  baseline: ManifestFacts.optional(),
})
export type ReleaseJson = z.infer<typeof ReleaseJson>

/** As commit 6951a60 wrote it. Its containerPolicy repeats what the initdata pin covers. */
const FirstReleaseJson = ReleaseJson.pick({ imageDigest: true, publicEnv: true })
  .extend({ containerPolicy: z.strictObject({ args: z.unknown(), env: z.unknown() }) })
  .transform(
    ({ imageDigest, publicEnv }): ReleaseJson => ({ imageDigest, registry: '', publicEnv }),
  )

export type ReleaseFolder = {
  config: EigenxConfig
  label: AppLabel
  /** `homeOf` its parent. */
  home: string
  content: ReleaseContent
  initdata: Initdata
  secrets: StoredSecrets
  /** Digests of all containers' images. */
  images: readonly string[]
  /** Each image's repository name, without its registry. */
  imageNames: readonly string[]
  tags?: Sources['tags'] | undefined
  /** Absent if a version before 0.7 prepared the folder. */
  settings?: Sources['settings']
  overridden?: Sources['overridden']
  /** `Kind/name`, unless an earlier version prepared the folder. */
  workload: string | undefined
  portCauses?: ManifestFacts['portCauses']
  claim?: ManifestFacts['claim']
  hostAccess: readonly HostAccess[]
  permissions: readonly Permission[] | undefined
  allowHost: readonly string[]
  /** The version of the setting `strict`. */
  strict: string | undefined
  /** SHA-384 of every initdata that is known to spell app_id as `config` does. */
  sameAppIdAs: readonly string[]
  disclose?: boolean | undefined
  /** The prepared manifest, if the folder has one. */
  podYaml?: string | undefined
}

/** @returns `undefined` if the folder has none. @throws UsageError */
export async function readReleaseJson(io: Io, folder: string): Promise<ReleaseJson | undefined> {
  const path = join(folder, 'release.json')
  const text = await readIfThere(io, path, RELEASE_FILE, decodeGenerated)
  if (text === undefined) return undefined
  const { data, problem } = readJsonDocument(ReleaseJson, text)
  if (data !== undefined) return data

  const inFirstFormat = FirstReleaseJson.safeParse(tryJson(text)).data
  if (inFirstFormat !== undefined) return inFirstFormat
  throw new UsageError(
    `${path} is not as it was written: ${problem}; repair it, since it may hold pins`,
  )
}

const strictOf = (json?: ReleaseJson, sources?: Sources): string | undefined =>
  json?.strict === true ? (sources?.strict ?? FIRST_STRICT) : undefined

/** @returns The version of the setting `strict`. @throws UsageError */
export const readStrict = async (
  io: Io,
  folder: string,
  initdata: Initdata,
): Promise<string | undefined> =>
  strictOf(await readReleaseJson(io, folder), await readSources(io, folder, initdata))

/** For commands that only need to know the app. */
export async function readFolderConfig(
  io: Io,
  folder: string,
): Promise<Pick<ReleaseFolder, 'config' | 'initdata'>> {
  const path = join(folder, 'initdata.toml')
  const initdata = parseInitdata(refuseConflict(await readInput(io, path, RELEASE_FILE), path))
  const toml = initdata.data['eigenx.toml']
  if (toml === undefined)
    throw new UsageError(`${folder} has no eigenx.toml: give it to "release prepare" with --config`)
  return { initdata, config: parseStoredEigenxToml(toml) }
}

/** @throws UsageError; EigenxError of the files' parsers */
export async function readReleaseFolder(io: Io, folder: string): Promise<ReleaseFolder> {
  const { config, initdata } = await readFolderConfig(io, folder)
  const json = await readReleaseJson(io, folder)
  if (json === undefined)
    throw new UsageError(`${folder} has no release.json: run "release prepare"`)

  const secrets = await readSecrets(io, folder)
  const { imageDigest, registry, publicEnv, sameAppIdAs = [] } = json
  const { encryptedEnv } = secrets
  const content = { imageDigest, registry, publicEnv, encryptedEnv, containerPolicy: EMPTY_POLICY }

  // Judge the folder's pod against its own release, as the operators will before they give it a key.
  const demand = releaseDemand({ app: config.appId, ...content })
  const verdict = judgePolicy({ initdata, demand, allowDigestOnly: false })
  await refuseKeylessRelease(io, folder, verdict, json)

  const sources = await readSources(io, folder, initdata)
  const images = verdict.analysis?.containers.map(({ image }) => image) ?? []
  return {
    config,
    label: parseAppLabel(initdata.data['eigenx.toml'] ?? ''),
    home: homeOf(dirname(folder)),
    content,
    initdata,
    secrets,
    images: [...new Set(images.flatMap((image) => image?.digest ?? []))],
    imageNames: images.flatMap((image) => imageNameOf(image?.reference ?? '') ?? []),
    tags: sources?.tags,
    settings: sources?.settings,
    overridden: sources?.overridden,
    workload: json.workload,
    portCauses: json.baseline?.portCauses,
    claim: json.baseline?.claim,
    hostAccess: listHostAccess(verdict),
    permissions: listPermissions(initdata),
    allowHost: json.allowHost ?? [],
    strict: strictOf(json, sources),
    sameAppIdAs: [...sameAppIdAs, bytesToHex(initdata.sha384)],
    disclose: json.disclose,
    podYaml: await readPodYaml(io, folder, initdata),
  }
}

/** @throws UsageError if the operators would refuse every pod of the release */
async function refuseKeylessRelease(
  io: Io,
  folder: string,
  { findings, analysis }: PolicyVerdict,
  { imageDigest, registry }: ReleaseJson,
): Promise<void> {
  const refusal = findings.find(({ severity }) => severity === 'refuse')
  if (refusal !== undefined) {
    const cause = (await explainLineEnds(io, folder)) ?? refusal.message
    throw new UsageError(`${folder}: no pod of it would get a key. ${cause}`)
  }

  // As `enforceRegistry` of the operators. Despite its name, `registry` is a repository, such as
  // ghcr.io/org/app. A release or an image that names no repository ('') passes.
  const hasOtherRepository = analysis?.containers.some(({ image }) => {
    if (image?.digest !== imageDigest) return false
    const repository = repositoryOf(image.reference)
    return repository !== '' && repository !== registry
  })
  if (registry !== '' && hasOtherRepository)
    throw new UsageError(
      `${folder}: no pod of it would get a key. "registry" in release.json is not the repository of the pod’s image: run "release prepare" again.`,
    )
}

function readPodYaml(io: Io, folder: string, initdata: Initdata): Promise<string | undefined> {
  return readIfThere(io, join(folder, 'pod.yaml'), POD_FILE).catch((error) => {
    // A release without pinned files can be published without its manifest.
    if (listPinnedHashes(initdata.data).length > 0) throw error
    return undefined
  })
}

/** Initdata is hashed byte for byte, and Git on Windows converts line ends at checkout. */
export async function explainLineEnds(io: Io, folder: string): Promise<string | undefined> {
  const bytes = await readInput(io, join(folder, 'initdata.toml'), RELEASE_FILE)
  if (!Buffer.from(bytes).includes('\r\n')) return undefined
  return 'initdata.toml has CRLF line ends, which change its hash. Add "initdata.toml -text" to .gitattributes, and run "release prepare" again.'
}

/** Also refuses a folder whose pods would get their key but not their secrets. */
export async function readPublishableFolder(io: Io, folder: string): Promise<ReleaseFolder> {
  const release = await readReleaseFolder(io, folder)
  const { secrets, initdata } = release
  checkUsable(folder, secrets, parseEigenxToml(initdata.data['eigenx.toml'] ?? ''))
  checkGenerationsPin(release.config, release.content)
  const isPublic = (entry: string): boolean => Object.hasOwn(release.content.publicEnv, entry)
  const lacking = (what: string): Error =>
    new UsageError(
      `${folder}: the pod needs ${what}, which its secrets lack; set the secret, or run "release prepare" again`,
    )
  for (const { name, isCertain } of findMissingSecrets(initdata.data, secrets))
    if (isCertain) throw lacking(name)
  await refuseMisfits(io, folder, release)
  if (brokerPort(initdata.data) === undefined) return release
  for (const reference of findReferences(initdata.data['policy.rego'] ?? ''))
    if ((await opensReference(secrets, reference)) === false) throw lacking('a sealed value')
  const uris = (initdata.data['cdh.toml'] ?? '').matchAll(
    /(?<=^|\n)[^#\n]*["']kbs:\/\/\/([\w./-]+)["']/g,
  )
  for (const [, entry = ''] of uris)
    if (hasEntry(secrets, entry) === false && !isPublic(entry)) throw lacking(entry)
  return release
}

/** The last part of the repository, which a move to another registry or organisation keeps. */
export const imageNameOf = (reference: string): string | undefined =>
  parseImageReference(reference)?.path.split('/').at(-1)
