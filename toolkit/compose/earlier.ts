/** What a conversion keeps of the earlier ones: names, folders, and which files are sealed. Pure. @module */
import { listMounts, listSealedFiles } from './earlier-mounts.ts'
import { readEarlierPod } from './earlier-pod.ts'
import { sealedDotenv } from './edits.ts'
import { type Lock, manifestOf } from './lock.ts'
import type { Earlier } from './project.ts'
import { isBelow, pathOfId, type Source } from './sources.ts'

const PROJECT = /^@local(?:\/@up)*$/

type App = Pick<Earlier, 'mayPublish'> & {
  lock: Lock | undefined
  /** The absolute path at which the lock file's sources begin. */
  folder: string
  /** The text of pod.yaml, and without a lock file the secrets that it names. */
  manifest: string
  used: ReadonlySet<string>
  /** By name, the values that are sealed. */
  sealed: ReadonlyMap<string, string>
}

/** Without a lock file, pod.yaml is the only record. */
export function earlierOf({ lock, folder, manifest, used, sealed, mayPublish }: App): Earlier {
  const own = listMounts(manifest)
  if (lock === undefined)
    return {
      locked: [],
      sealed,
      adopted: used,
      sealedFiles: listSealedFiles(own),
      mounts: own,
      pod: readEarlierPod(lock, manifest, own),
      dataFolderOf: (_, usual) => own.find(({ subPath }) => subPath === usual)?.subPath,
      mayPublish: false,
    }
  const mounts = listMounts(manifestOf(lock))
  const converted = listSealedFiles(mounts)
  const byUser = listSealedFiles(own).filter((id) => !converted.includes(id))
  const variables = sealedDotenv(lock, sealed)
  const folders = lock.dataFolders.map(([id, name]) => ({
    id,
    name,
    path: pathOfId(folder, id, variables),
  }))
  const pinned = new Map(
    lock.sources
      .filter(({ kind }) => kind === 'public' || kind === 'folder')
      .map(({ id }) => [id, pathOfId(folder, id, variables)]),
  )
  return {
    locked: lock.secrets,
    sealed,
    sealedFiles: [...lock.sealedFiles, ...byUser],
    sealedPaths: lock.sealedFiles.flatMap((id) => pathOfId(folder, id, variables) ?? []),
    mounts,
    pod: readEarlierPod(
      lock,
      manifest,
      own.filter(({ id }) => !mounts.some((one) => one.id === id)),
    ),
    pinned,
    publicFiles: listPublicFiles(lock, folder, sealed),
    dataPaths: folders
      .filter(({ id, name }) => !pinned.has(id) || mounts.some(({ subPath }) => subPath === name))
      .flatMap(({ path }) => path ?? []),
    dataFolderOf: ({ id, path }) => {
      if (pinned.has(id)) return undefined
      const own = folders.find((one) => one.id === id) ?? folders.find((one) => one.path === path)
      // A mount of the whole project says nothing about its subfolders.
      const above = folders.find(
        (one) => path.startsWith(`${one.path}/`) && !PROJECT.test(one.name),
      )
      return own?.name ?? (above && above.name + path.slice(above.path?.length))
    },
    mayPublish,
  }
}

function listPublicFiles(
  lock: Lock,
  folder: string,
  sealed: App['sealed'],
): NonNullable<Earlier['publicFiles']> {
  // After `secrets set`, a path's variable may name another file than the one that is public.
  const secrets = lock.secrets.filter(({ isSetByName }) => !isSetByName)
  const variables = sealedDotenv({ ...lock, secrets }, sealed)
  const mounted = lock.sources
    .filter(({ kind }) => kind === 'public')
    .map((one) => ({ ...one, path: pathOfId(folder, one.id, variables) }))
  return [...mounted, ...(lock.unmountedFiles ?? [])]
}

/** @param sources - Of the new conversion. A file that has left a mounted folder loses its answer. */
export function listUnmounted(lock: Lock, sources: readonly Source[]): Lock['unmountedFiles'] {
  const isRead = ({ id }: Source): boolean =>
    sources.some((one) => one.id === id || (one.kind === 'folder' && isBelow(id, one.id)))
  const files = [...(lock.unmountedFiles ?? []), ...lock.sources].filter(
    (one) => one.kind === 'public' && !isRead(one),
  )
  return files.length > 0 ? files : undefined
}
