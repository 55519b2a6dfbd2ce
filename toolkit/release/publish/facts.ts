/** Reads what `decideRelease` needs from the chain, the folder and git. @module */
import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { parseImageReference } from '../../../policy/image.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import { type AppReleases, readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { readRelease } from '../../../sdk/chain/release.ts'
import { readRecordAt } from '../../../sdk/chain/release-record.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { refusalAsNothing, unlessRefused } from '../../../sdk/errors.ts'
import type { AppChain } from '../../chain/app-chain.ts'
import { activeOf } from '../../chain/generations.ts'
import { type Io, readIfThere, UsageError } from '../../io.ts'
import type { MergeBase } from '../folder/base.ts'
import { POD_FILE, type ReleaseFolder } from '../folder/folder.ts'
import { checkNeighbours } from '../folder/neighbours.ts'
import { listSourcePaths, readBase } from '../folder/sources.ts'
import { type Facts, newestRecord, type Publication } from '../plan/decide.ts'
import { atCommit, containsCommit, precedesCommit, readCleanCommit } from './git.ts'
import { readPredecessors } from './predecessors.ts'

export async function readLiveApp(chain: AppChain): Promise<AppReleases> {
  const releases = await readAppReleases(chain.reader, chain, chain.app)
  if (releases.status === 'TERMINATED') throw new UsageError(`the app ${chain.app} is terminated`)
  return releases
}

export async function readFacts(chain: AppChain, base: MergeBase | undefined): Promise<Facts> {
  const { app } = chain
  const releases = await readLiveApp(chain)
  return {
    releases,
    cancelled: await readCancelled(chain, releases).catch(refusalAsNothing()),
    base: base?.app === app ? base : { app, recordKey: randomBytes(32).toString('hex') },
  }
}

async function readCancelled(
  chain: AppChain,
  { hasCancelled, latest }: AppReleases,
): Promise<Release | undefined> {
  const context = { reader: chain.reader, contracts: chain, app: chain.app, block: latest, latest }
  const newest = hasCancelled ? await readRecordAt(context, latest.number) : undefined
  return newest && readRelease(context, newest.publishedBlock)
}

export type FolderOptions = {
  /** Whether the command is `deploy`, which opts in to some confirmations. */
  isDeploy?: boolean
  /** For `deploy`: the git commit that held all sources before the command edited them. */
  commit?: string | undefined
  /** `publish`, not `upgrade`: the user may believe that the app does not exist yet. */
  mayBeNew?: boolean
}

export async function readCheckout(
  io: Io,
  chain: AppChain,
  facts: Facts,
  { path, folder, isOutdated }: { path: string; folder: ReleaseFolder; isOutdated: boolean },
  { isDeploy, commit: given, mayBeNew = false }: FolderOptions,
): Promise<Pick<Publication, 'git' | 'predecessors' | 'neighbour'>> {
  const { current, pending } = facts.releases
  const [head, record] = [pending ?? current, newestRecord(facts)]
  const named = [record, ...Object.values(record?.changes ?? {})].flatMap(
    (one) => one?.commit ?? [],
  )
  const contained: string[] = []
  for (const one of new Set(named)) if (await containsCommit(io, one)) contained.push(one)
  const paths = isOutdated ? undefined : await listSourcePaths(io, path, folder.initdata)
  const isRotation = current !== undefined && activeOf(current) !== activeOf(folder.content)
  const commit = isDeploy ? given : await readCleanCommit(io, paths ?? [path])
  const committed = commit && (await readBase(atCommit(io, commit), path).catch(() => undefined))
  const isOlder = record?.commit !== undefined && (await precedesCommit(io, record.commit))
  const unpinned = commit && !isDeploy ? await listUnpinned(io, paths, folder.workload) : []
  const hasBase = isDeepStrictEqual(committed, facts.base)
  return {
    git: { commit, hasBase, contained, isOlder, unpinned },
    predecessors: isRotation ? await readPredecessors(chain, current) : [],
    neighbour: head ? await checkNeighbours(io, path, { app: chain.app, head, mayBeNew }) : [],
  }
}

export async function listUnpinned(
  io: Io,
  sources: readonly string[] | undefined,
  workload: string | undefined,
): Promise<string[]> {
  const path = sources?.find((one) => !one.endsWith('.toml'))
  const text = path && (await readIfThere(io, path, POD_FILE).catch(() => undefined))
  const manifest = text ? unlessRefused(() => parsePod(text, workload, () => {})) : undefined
  const containers = manifest ? allContainers(manifest.pod) : []
  return containers.flatMap(({ name, image }) => (parseImageReference(image)?.digest ? [] : name))
}
