/** Reads what `decideRelease` needs from the chain, the folder and git. @module */
import { randomBytes } from 'node:crypto'
import { type AppReleases, readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { readRelease } from '../../../sdk/chain/release.ts'
import { readRecordAt } from '../../../sdk/chain/release-record.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import { refusalAsNothing } from '../../../sdk/errors.ts'
import type { AppChain } from '../../chain/app-chain.ts'
import { activeOf } from '../../chain/generations.ts'
import { type Io, UsageError } from '../../io.ts'
import { type Base, openRecord } from '../folder/base.ts'
import type { ReleaseFolder } from '../folder/folder.ts'
import { checkNeighbours } from '../folder/neighbours.ts'
import { listSourcePaths } from '../folder/sources.ts'
import type { Facts, Publication } from '../plan/decide.ts'
import { containsCommit, precedesCommit, readCleanCommit } from './git.ts'
import { readPredecessors } from './predecessors.ts'

export async function readLiveApp(chain: AppChain): Promise<AppReleases> {
  const releases = await readAppReleases(chain.reader, chain, chain.app)
  if (releases.status === 'TERMINATED') throw new UsageError(`the app ${chain.app} is terminated`)
  return releases
}

export async function readFacts(chain: AppChain, base: Base | undefined): Promise<Facts> {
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

export async function readSurroundings(
  io: Io,
  chain: AppChain,
  { releases: { current, pending }, base }: Facts,
  { path, folder, isOutdated }: { path: string; folder: ReleaseFolder; isOutdated: boolean },
  { isDeploy, commit, mayBeNew = false }: FolderOptions,
): Promise<Pick<Publication, 'git' | 'predecessors' | 'neighbour'>> {
  const head = pending ?? current
  const recorded = openRecord(head, base)?.commit
  const paths = isOutdated ? undefined : await listSourcePaths(io, path, folder.initdata)
  const isRotation = current !== undefined && activeOf(current) !== activeOf(folder.content)
  return {
    git: {
      commit: isDeploy ? commit : await readCleanCommit(io, paths ?? [path]),
      hasCommit: recorded !== undefined && (await containsCommit(io, recorded)),
      isOlder: recorded !== undefined && (await precedesCommit(io, recorded)),
    },
    predecessors: isRotation ? await readPredecessors(chain, current) : [],
    neighbour: head ? await checkNeighbours(io, path, { app: chain.app, head, mayBeNew }) : [],
  }
}
