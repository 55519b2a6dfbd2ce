/**
 * What a conversion keeps of the earlier ones: names, folders, and which files are sealed. Pure.
 *
 * The *lock* file records the last conversion. A *source* is a local file or folder that it read, and
 * the source's *id* is its path as the Compose file spells it. A mount's id is `CONTAINER:PATH`.
 * @module
 */
import { type EarlierMount, listMounts, listSealedFiles } from './earlier-mounts.ts'
import { readEarlierPod } from './earlier-pod.ts'
import { sealedDotenv } from './edits.ts'
import { type Lock, manifestOf } from './lock.ts'
import type { Earlier } from './project.ts'
import { isBelow, pathOfId, type Source } from './sources.ts'

/** The volume's name for the project's folder, or for a folder above it. */
const WHOLE_PROJECT = /^@local(?:\/@up)*$/

type App = Pick<Earlier, 'mayPublish'> & {
  lock: Lock | undefined
  /** The absolute path at which the lock file's sources begin. */
  folder: string
  /** The text of pod.yaml. */
  manifest: string
  /** The secrets that pod.yaml names. Read only if there is no lock file. */
  used: ReadonlySet<string>
  /** The plaintext of the app's sealed secrets, by name. */
  sealed: ReadonlyMap<string, string>
}

/** A local folder that has been a folder of the volume, where it is called `name`. */
type DataFolder = { id: string; name: string; path: string | undefined }
/** A source's absolute path, unless it depends on a variable whose value is unknown. */
type PathOf = (id: string) => string | undefined

/**
 * Collects what a new conversion of a Compose file to pod.yaml must keep from the earlier ones.
 * @param app.sealed - The plaintext of the app's sealed secrets, by name.
 */
export function earlierOf(app: App): Earlier {
  const { lock, folder, manifest, sealed, mayPublish } = app
  if (lock === undefined) return adoptManifest(app)

  // pod.yaml has the user's edits. The lock file has the manifest as it was converted.
  const currentMounts = listMounts(manifest)
  const convertedMounts = listMounts(manifestOf(lock))
  const mountedByUser = currentMounts.filter(
    (current) => !convertedMounts.some((converted) => converted.id === current.id),
  )

  const pathOf = createPathResolver(lock, folder, sealed)
  const { sealedFiles, sealedPaths } = locateSealedFiles(
    lock,
    convertedMounts,
    currentMounts,
    pathOf,
  )
  const { pinned, dataPaths, dataFolderOf } = locateData(lock, convertedMounts, pathOf)

  return {
    // Secrets keep their names, and their current values show which ones have changed.
    locked: lock.secrets,
    sealed,

    // Files stay sealed or public.
    sealedFiles,
    sealedPaths,
    publicFiles: listPublicFiles(lock, folder, sealed),
    mayPublish,

    // Data keeps its place in the volume.
    mounts: convertedMounts,
    pod: readEarlierPod(lock, manifest, mountedByUser),
    pinned,
    dataPaths,
    dataFolderOf,
  }
}

/** A source's id may contain variables of `.env`, as in `${STAGE}.conf`. The secrets have their values. */
function createPathResolver(lock: Lock, folder: string, sealed: App['sealed']): PathOf {
  const variables = sealedDotenv(lock, sealed)
  return (sourceId) => pathOfId(folder, sourceId, variables)
}

/** Without a lock file, pod.yaml is the only record. */
function adoptManifest({ manifest, used, sealed }: App): Earlier {
  const mounts = listMounts(manifest)
  return {
    locked: [],
    sealed,
    adopted: used,
    sealedFiles: listSealedFiles(mounts),
    mounts,
    pod: readEarlierPod(undefined, manifest, mounts),
    dataFolderOf: (_, defaultFolder) =>
      mounts.some(({ subPath }) => subPath === defaultFolder) ? defaultFolder : undefined,
    mayPublish: false,
  }
}

/** Lists the files that the lock file records as sealed, and those that the user sealed in pod.yaml. */
function locateSealedFiles(
  lock: Lock,
  convertedMounts: readonly EarlierMount[],
  currentMounts: readonly EarlierMount[],
  pathOf: PathOf,
): Required<Pick<Earlier, 'sealedFiles' | 'sealedPaths'>> {
  const sealedBeforeEdits = listSealedFiles(convertedMounts)
  const sealedByUser = listSealedFiles(currentMounts).filter(
    (file) => !sealedBeforeEdits.includes(file),
  )
  return {
    sealedFiles: [...lock.sealedFiles, ...sealedByUser],
    // A file that the user sealed is known only as `CONTAINER:PATH`, so it has no local path.
    sealedPaths: lock.sealedFiles.flatMap((file) => pathOf(file) ?? []),
  }
}

/** Which local paths were pinned (their files are in the manifest), and which were folders of the volume. */
function locateData(
  lock: Lock,
  mounts: readonly EarlierMount[],
  pathOf: PathOf,
): Required<Pick<Earlier, 'pinned' | 'dataPaths' | 'dataFolderOf'>> {
  const folders = lock.dataFolders.map(([id, name]) => ({ id, name, path: pathOf(id) }))
  const pinnedSources = lock.sources.filter(({ kind }) => kind === 'public' || kind === 'folder')
  const pinned = new Map(pinnedSources.map(({ id }) => [id, pathOf(id)]))

  // The lock file lists every folder that has ever been data, even if it has been pinned since.
  const isStillData = ({ id, name }: DataFolder): boolean =>
    !pinned.has(id) || mounts.some(({ subPath }) => subPath === name)
  return {
    pinned,
    dataPaths: folders.filter(isStillData).flatMap(({ path }) => path ?? []),
    dataFolderOf: ({ id, path }) =>
      pinned.has(id) ? undefined : findVolumeFolder(folders, id, path),
  }
}

/** If `./data` is `@local/data` in the volume, then `./data/logs` is `@local/data/logs`. */
function findVolumeFolder(
  folders: readonly DataFolder[],
  id: string,
  path: string,
): string | undefined {
  const same =
    folders.find((folder) => folder.id === id) ?? folders.find((folder) => folder.path === path)
  if (same !== undefined) return same.name

  // A mount of the whole project says nothing about its subfolders.
  const above = folders.find(
    (folder) => path.startsWith(`${folder.path}/`) && !WHOLE_PROJECT.test(folder.name),
  )
  return above && above.name + path.slice(above.path?.length)
}

function listPublicFiles(
  lock: Lock,
  folder: string,
  sealed: App['sealed'],
): NonNullable<Earlier['publicFiles']> {
  // After `secrets set`, a path's variable may name another file than the one that is public.
  // Such a variable (`isSetByName`) is left out, so the path counts as unknown.
  const secrets = lock.secrets.filter(({ isSetByName }) => !isSetByName)
  const variables = sealedDotenv({ ...lock, secrets }, sealed)
  const mounted = lock.sources
    .filter(({ kind }) => kind === 'public')
    .map((source) => ({ ...source, path: pathOfId(folder, source.id, variables) }))
  return [...mounted, ...(lock.unmountedFiles ?? [])]
}

/** @param sources - Of the new conversion. A file that has left a mounted folder loses its answer. */
export function listUnmounted(lock: Lock, sources: readonly Source[]): Lock['unmountedFiles'] {
  const isRead = ({ id }: Source): boolean =>
    sources.some(
      (source) => source.id === id || (source.kind === 'folder' && isBelow(id, source.id)),
    )
  const files = [...(lock.unmountedFiles ?? []), ...lock.sources].filter(
    (source) => source.kind === 'public' && !isRead(source),
  )
  return files.length > 0 ? files : undefined
}
