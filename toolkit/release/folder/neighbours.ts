/** Other apps of the same repository: the eigenx.toml files near a folder. @module */

import { dirname, join, resolve } from 'node:path'
import { parseStoredEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { type Change, otherApp } from '../../chain/changes.ts'
import { homeOf, parseReleaseInfo, workloadId } from '../../chain/release-info.ts'
import { readEigenxToml } from '../../eigenx-toml.ts'
import type { Io } from '../../io.ts'
import { readReleaseJson } from './folder.ts'

const MAX_NEIGHBOURS = 256
const SIMULATOR_ENTRIES = ['developer-key.hex', 'operator-1']
const ANCESTORS = ['..', '../..', '../../..']

type Neighbour = { folder: string; appId: string }

/** Searches the working directory and the folders beside `folder`, and skips what it cannot read. */
export async function findNeighbours(io: Io, folder: string): Promise<Neighbour[]> {
  const parent = await findParent(io, folder)
  if (parent === undefined) return []
  const beside = (await list(io, parent)).slice(0, MAX_NEIGHBOURS).map((name) => join(parent, name))
  const found: Neighbour[] = []
  for (const other of new Set(['.', parent, ...beside])) {
    const appId = resolve(other) !== resolve(folder) && (await readAppId(io, other))
    if (appId) found.push({ folder: other, appId })
  }
  return found
}

/**
 * For configurations that have no origin, or a copied one: whether the release on chain came from
 * a nearby folder whose eigenx.toml names the same app.
 * @param options.mayBeNew - Also suspect a neighbour whose release folder holds that release. It is
 *   the only evidence if the release does not record its folder, but may be a backup.
 */
export async function checkNeighbours(
  io: Io,
  path: string,
  { app, head, mayBeNew }: { app: string; head: ReleaseContent; mayBeNew: boolean },
): Promise<Change[]> {
  const sources = dirname(path)
  const home = parseReleaseInfo(head)?.home
  if (home === homeOf(sources) || (await readAppId(io, sources)) !== app) return []
  for (const { folder, appId } of await findNeighbours(io, sources)) {
    if (appId !== app || (await isSimulatorState(io, folder))) continue
    const json =
      mayBeNew && (await readReleaseJson(io, join(folder, 'release')).catch(() => undefined))
    if (home === homeOf(folder) || (json && workloadId(json) === workloadId(head)))
      return [
        otherApp(
          `the release on chain came from ${join(folder, 'eigenx.toml')}, which has the same app_id`,
        ),
      ]
  }
  return []
}

/** The simulator's folder is no second app: users copy its release to upgrade the simulated one. */
export async function isSimulatorState(io: Io, folder: string): Promise<boolean> {
  const entries = await list(io, folder)
  return SIMULATOR_ENTRIES.every((name) => entries.includes(name))
}

/** Leaves the working directory only within a git repository. Other clones are no neighbours. */
async function findParent(io: Io, folder: string): Promise<string | undefined> {
  const isRoot = async (path: string): Promise<boolean> => (await list(io, path)).includes('.git')
  const isWorkingDirectory = resolve(folder) === resolve('.')
  if (await isRoot(folder)) return isWorkingDirectory ? folder : undefined
  if (!isWorkingDirectory) return dirname(folder)
  const areRoots = await Promise.all(ANCESTORS.map(isRoot))
  return areRoots.includes(true) ? '..' : folder
}

const list = async (io: Io, path: string): Promise<readonly string[]> =>
  (await io.listFolder(path).catch(() => undefined)) ?? []

/** In lower case. */
const readAppId = (io: Io, folder: string): Promise<string | undefined> =>
  readEigenxToml(io, join(folder, 'eigenx.toml'))
    .then((text) => parseStoredEigenxToml(text).appId.toLowerCase())
    .catch(() => undefined)
