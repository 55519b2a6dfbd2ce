/** After a rollback: the commands that put the earlier release into the cluster. The chain has no manifest, but git has. @module */
import { basename, dirname, join, relative, resolve } from 'node:path'
import { repositoryOf } from '../../../policy/image.ts'
import type { Initdata } from '../../../policy/types.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { shellWord } from '../../../sdk/node/shell.ts'
import { toWorkload } from '../../assessment/workload.ts'
import type { SignerOptions } from '../../chain/app-chain.ts'
import { workloadId } from '../../chain/release-info.ts'
import type { Io } from '../../io.ts'
import { readSecrets } from '../../secrets/store.ts'
import { type MergeBase, openRecord, type SettingsRecord } from '../folder/base.ts'
import { isDisclosed } from '../folder/disclosure.ts'
import { readFolderConfig, readReleaseJson } from '../folder/folder.ts'
import { imageSetting } from '../folder/list-settings.ts'
import { checkSources, listSourcePaths, SOURCES_FILE } from '../folder/sources.ts'
import { imagesOf } from '../plan/plan.ts'
import { listUnpinned } from './facts.ts'
import { atCommit } from './git.ts'

const MAX_COMMITS = 64

type RestoreTarget = { path: string; initdata: Initdata; base: MergeBase | undefined }
type Options = SignerOptions & { isFinal: boolean }

export async function describeRestore(
  io: Io,
  place: RestoreTarget,
  release: Release,
  options: Options,
): Promise<string[]> {
  const name = `release ${release.rmsReleaseId}`
  const commands = await findCommands(io, place, release, options)
  const when = options.isFinal
    ? 'The pods have not changed.'
    : 'Wait until the rollback is in effect.'
  return [
    ...(commands
      ? [`${when} To put ${name} into the cluster:`, ...commands.map((line) => `  ${line}`)]
      : [
          `${when} No commit of this branch has the manifest of ${name}. Run "git pull" and this command again, or apply your own copy of that release’s pod.yaml with kubectl.`,
        ]),
    `Then correct your manifest and secrets, and commit them with ${join(place.path, SOURCES_FILE)}.`,
  ]
}

async function findCommands(
  io: Io,
  { path, initdata, base }: RestoreTarget,
  release: Release,
  options: Options,
): Promise<string[] | undefined> {
  const manifest = join(relative('.', path), 'pod.yaml')
  const own = await compareFolder(io, path, release)
  // `deploy` sends nothing for a release that the chain has, and checks that the pods get their key.
  const mayDeploy = basename(resolve(path)) === 'release'
  const deploy = ['eigenx-tee deploy', ...signerWords(options)].join(' ')
  if (own === 'sources' && mayDeploy && relative('.', path) === 'release') return [deploy]
  if (own === 'sources' || own === 'release') return [`kubectl apply -f ${shellWord(manifest)}`]
  const prefix = (await io.git?.(['rev-parse', '--show-prefix']))?.trim()
  if (prefix === undefined) return undefined
  const inWorktree = (commit: string, flags: readonly string[] = []): string[] => [
    `old=$(mktemp -d) && git worktree add --detach "$old" ${commit}`,
    `(cd "$old"/${shellWord(join(prefix, dirname(relative('.', path))))} && ${[deploy, ...flags].join(' ')})`,
    'git worktree remove --force "$old"',
  ]
  const apply = (commit: string): string[] => [
    `git show ${commit}:${shellWord(`./${manifest}`)} | kubectl apply -f -`,
  ]
  // Another branch may be anybody's, and the commands would run its sources with the owner's key.
  const log = await io.git?.(['log', `-${MAX_COMMITS}`, '--format=%H', '--', path])
  let samePod: string | undefined
  for (const commit of log?.match(/^[0-9a-f]+$/gm) ?? []) {
    const found = await compareFolder(atCommit(io, commit), path, release)
    if (found === 'sources' && mayDeploy) return inWorktree(commit)
    if (found === 'sources' || found === 'release') return apply(commit)
    if (found === 'pod') samePod ??= commit
  }
  // A job commits no release folder, but the release's record names the job's commit and flags.
  const record = base && openRecord(release, base)
  if (record?.commit && mayDeploy) {
    const old = atCommit(io, record.commit)
    const { workload } = (await readReleaseJson(io, path).catch(() => undefined)) ?? {}
    // `deploy` would resolve a tag again, perhaps to the image that was just withdrawn.
    const unpinned = await listUnpinned(old, [join(dirname(path), 'pod.yaml')], workload)
    const requested = [...new Set([...record.requested, ...unpinned])]
    const images = findImageFlags({ ...record, requested }, release, initdata)
    const secrets = await readSecrets(old, path).catch(() => undefined)
    if (images && secrets?.encryptedEnv === release.encryptedEnv)
      return inWorktree(record.commit, images)
  }
  if (own === 'pod') return [`kubectl apply -f ${shellWord(manifest)}`]
  return samePod === undefined ? undefined : apply(samePod)
}

/** How much of the release a folder holds: its pod, also its secrets, or also its sources. */
async function compareFolder(
  io: Io,
  path: string,
  release: Release,
): Promise<'pod' | 'release' | 'sources' | undefined> {
  const json = await readReleaseJson(io, path).catch(() => undefined)
  if (json === undefined || workloadId(json) !== workloadId(release)) return undefined
  const secrets = await readSecrets(io, path).catch(() => undefined)
  if (secrets?.encryptedEnv !== release.encryptedEnv) return 'pod'
  const { initdata } = (await readFolderConfig(io, path).catch(() => undefined)) ?? {}
  // `deploy` would publish other sources, and begin a disclosure.
  const isPrepared =
    initdata !== undefined &&
    (json.disclose !== true || isDisclosed(release)) &&
    (await listSourcePaths(io, path, initdata).catch(() => undefined)) !== undefined &&
    (await checkSources(io, path, { secrets, initdata })).warning === undefined
  return isPrepared ? 'sources' : 'release'
}

/** The record has only a fingerprint of each container's image. @returns `undefined` if one matches no known repository. */
function findImageFlags(
  { requested, settings }: SettingsRecord,
  release: Release,
  initdata: Initdata,
): string[] | undefined {
  const repositories = [release.registry, ...toWorkload(initdata).images.map(repositoryOf)]
  const known = repositories.flatMap((name) => imagesOf(release).map((one) => `${name}@${one}`))
  const flags = requested.flatMap((container) => {
    const image = known.find((one) => imageSetting(one) === settings[`${container}.image`])
    return image === undefined ? [] : `--image ${shellWord(`${container}=${image}`)}`
  })
  return flags.length === requested.length ? flags : undefined
}

/** A URL may hold an API key, so the user repeats `--web3signer` and `--rpc-url`. */
const signerWords = ({ keyFile, from }: SignerOptions): string[] => [
  ...(keyFile === undefined ? [] : ['--key-file', shellWord(resolve(keyFile))]),
  ...(from === undefined ? [] : ['--from', shellWord(from)]),
]
