/** What the conversion of a Compose file is given. The caller does all I/O. @module */
import type { ImageConfig } from '../../policy/prepare/container.ts'
import type { EarlierMount } from './earlier-mounts.ts'
import type { EarlierPod } from './earlier-pod.ts'
import type { Answer } from './local-file.ts'
import type { EarlierSecrets } from './secret-names.ts'
import type { Source } from './sources.ts'

export type Entry =
  | { kind: 'missing' }
  | { kind: 'file'; bytes: Uint8Array }
  | { kind: 'folder'; names: readonly string[] }
  | { kind: 'unreadable'; reason: string; isFolder: boolean }

/** What earlier conversions leave to this one. */
export type Earlier = EarlierSecrets & {
  /** As in the lock file. */
  sealedFiles: readonly string[]
  /** The absolute paths of the local ones, which a mount may now spell differently. */
  sealedPaths?: readonly string[]
  mounts: readonly EarlierMount[]
  pod?: EarlierPod
  /**
   * @param usual - The folder in the volume that a first conversion chooses.
   * @returns The folder in the volume, if the path or a folder above it has ever been one, and is not pinned.
   */
  dataFolderOf: (local: { id: string; path: string }, usual: string) => string | undefined
  /** By id, the paths that the last conversion pinned, which may depend on `.env`. Unknown without a lock file. */
  pinned?: ReadonlyMap<string, string | undefined>
  /** Unknown without a lock file. If an entry has no `path`, only its text is known to be public. */
  publicFiles?: readonly (Pick<Source, 'id' | 'fingerprint'> & { path?: string | undefined })[]
  /** The local paths of all folders of the volume, also of former ones that are not pinned. */
  dataPaths?: readonly string[]
  /** The command is `init`, whose output the user reads before anything is published. */
  mayPublish: boolean
}

export type Project = {
  /** The Compose file's name, for messages. */
  file: string
  text: string
  /** The absolute path at which relative paths start. */
  folder: string
  /** Absolute paths. Whatever lies outside these folders is a path of the host. */
  roots: readonly string[]
  /** @param path - Absolute. */
  entry: (path: string) => Entry
  /** This command's answer for a new mounted file. */
  answerOf: (path: string) => Answer | undefined
  /** @returns `undefined` if the image cannot be read. */
  image: (name: string, withUsers: boolean) => ImageConfig | undefined
  earlier?: Earlier
  /** The app's setting, as a version. Test it with `Reader.enforces`. */
  strict: string | undefined
  /** This is the first conversion in a folder that has no manifest yet. */
  isNew: boolean
  /** Unless the file has a `name`. Default: the folder's name. */
  projectName?: string | undefined
  hasHttps?: boolean
  /** The HTTPS sidecar serves this port, so no Service publishes it. */
  httpsPort?: number | undefined
  /** Whether the value controls the app's releases or secrets, so that no pod may get it. */
  controlsApp: (name: string, value: string) => boolean
  /** The Deployment's name, a DNS label. */
  nameOf: (composeName: string) => string
  /** The guests run on the nodes, so the volume is a block device that one container mounts. */
  isOwnHosts: boolean
  /** The pod may run on AWS, whose user data is small. */
  isAws: boolean
}
