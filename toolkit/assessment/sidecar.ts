/** Recognises the HTTPS sidecar's program, which a release pins but does not disclose. Pure. @module */
import {
  type GuardedContainer,
  listFilledFiles,
  type PinnedFile,
  pathInContainer,
  readGuardTable,
} from '../../policy/guard-table.ts'
import { isWithin } from '../../policy/mount-path.ts'
import type { Initdata } from '../../policy/types.ts'
import { findSidecarVersion, SIDECAR_PATH } from '../built/https-sidecar.ts'
import type { Line } from './labels.ts'
import type { Container } from './policy-data.ts'
import type { Verdict } from './verdict.ts'

/**
 * Says only what one file is. Whether the container runs that file, and on which image, is for the
 * review to show.
 * @returns The pinned file that the container reads at SIDECAR_PATH, and the version that shipped it, if one is known.
 */
export function findSidecar(
  container: Container,
  entry: GuardedContainer,
): { file: PinnedFile; version: string | undefined } | undefined {
  const holdsProgram = ({ destination }: { destination: string }): boolean =>
    isWithin([destination])(SIDECAR_PATH)
  const [mount, ...others] = entry.mounts.filter(holdsProgram)
  // A second mount could cover the file.
  if (!mount || others.length > 0 || container.mounts.filter(holdsProgram).length > 1)
    return undefined
  // The guard would write the owner's secrets into the program.
  if (listFilledFiles(entry).length > 0) return undefined
  const file = mount.files.find((one) => pathInContainer(mount, one) === SIDECAR_PATH)
  return file && 'sha256' in file ? { file, version: findSidecarVersion(file.sha256) } : undefined
}

export const describeSidecar = (version: string): Line => [
  'known file',
  `${SIDECAR_PATH} (the HTTPS sidecar of eigenx-tee ${version})`,
]

/** The container as a newer version would see it, if that version knew the program. */
export function assumeKnownSidecar(container: Container): Container {
  const { guarded } = container
  if (!guarded?.mayHaveSidecar) return container
  const hiddenFiles = guarded.hiddenFiles.filter((path) => path !== SIDECAR_PATH)
  return { ...container, guarded: { ...guarded, hiddenFiles } }
}

/** The hashes of the files at SIDECAR_PATH. A version that knows such a file does not disclose it. */
export function listSidecarHashes(data: Initdata['data']): string[] {
  const mounts = [...(readGuardTable(data)?.values() ?? [])].flatMap((entry) => entry.mounts)
  return mounts.flatMap((mount) =>
    mount.files.flatMap((file) =>
      'sha256' in file && pathInContainer(mount, file) === SIDECAR_PATH ? file.sha256 : [],
    ),
  )
}

/** Any owner can put any program at that path, so the release still fails. */
export const UNKNOWN_SIDECAR: Verdict = {
  result: 'failed',
  reason: `has the program ${SIDECAR_PATH}, which the release does not disclose. A newer eigenx-tee may know that file as its HTTPS sidecar: update, and trust the app only if it passes then`,
  needsNewerVersion: true,
}
