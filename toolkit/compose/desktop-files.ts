/** The files that a desktop drops into a mounted folder, which a release leaves out. Pure. @module */
import { posix } from 'node:path'
import type { Earlier } from './project.ts'
import { toId } from './sources.ts'

const DESKTOP_FILES = [
  // macOS. `._NAME` holds the attributes of NAME on a file system that has none.
  /^(?:\.DS_Store|\.localized|\.AppleDouble|__MACOSX|Icon\r|\._.+)$/,
  /^\.(?:Spotlight-V100|Trashes|fseventsd|TemporaryItems)$/,
  // Windows. In WSL, the mark of a downloaded file becomes a file of its own.
  /^(?:Thumbs\.db|ehthumbs\.db|desktop\.ini|\$RECYCLE\.BIN)$/i,
  /[:\uf03a]Zone\.Identifier$/,
  // KDE and GNOME.
  /^\.(?:directory|Trash-\d+)$/,
]

/** @param path - Absolute. A file that the last conversion mounted stays, because the app may read it. */
export function isStrayDesktopFile(path: string, earlier: Earlier | undefined): boolean {
  const name = posix.basename(path)
  if (!DESKTOP_FILES.some((pattern) => pattern.test(name))) return false
  return earlier === undefined || !wasMounted(path, earlier)
}

function wasMounted(path: string, { pinned, sealedPaths = [], mounts }: Earlier): boolean {
  const name = posix.basename(path)
  const isInManifest = mounts.some(({ files }) =>
    files.some(({ id }) => id.split('/').includes(name)),
  )
  // Without a lock file, pod.yaml is the only record, and has no local paths.
  if (!isInManifest || pinned === undefined) return isInManifest

  // A pinned path is unknown if it depends on a variable whose value is not sealed.
  const isPinned = [...pinned].some(([id, pinnedPath]) =>
    pinnedPath === undefined ? posix.basename(id) === toId(name) : pinnedPath === path,
  )
  return isPinned || sealedPaths.includes(path)
}
