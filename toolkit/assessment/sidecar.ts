/** Recognises the HTTPS sidecar's program, which a release pins but does not disclose. Pure. @module */
import {
  type GuardedContainer,
  listFilledFiles,
  type PinnedFile,
  pathInContainer,
} from '../../policy/guard-table.ts'
import { isWithin } from '../../policy/mount-path.ts'
import { findSidecarVersion, SIDECAR_PATH } from '../built/https-sidecar.ts'
import type { Line } from './labels.ts'
import type { Container } from './policy-data.ts'

/**
 * The line says what one file is. Whether the container runs that file, and on which image, is for the
 * review to show.
 * @returns `undefined` unless the container reads exactly a shipped program at SIDECAR_PATH.
 */
export function describeSidecar(
  container: Container,
  entry: GuardedContainer,
): { file: PinnedFile; line: Line } | undefined {
  const holdsProgram = ({ destination }: { destination: string }): boolean =>
    isWithin([destination])(SIDECAR_PATH)
  const [mount, ...others] = entry.mounts.filter(holdsProgram)
  // A second mount could cover the file.
  if (!mount || others.length > 0 || container.mounts.filter(holdsProgram).length > 1)
    return undefined
  // The guard would write the owner's secrets into the program.
  if (listFilledFiles(entry).length > 0) return undefined
  const file = mount.files.find((one) => pathInContainer(mount, one) === SIDECAR_PATH)
  const version = file && 'sha256' in file ? findSidecarVersion(file.sha256) : undefined
  if (file === undefined || version === undefined) return undefined
  return {
    file,
    line: ['known file', `${SIDECAR_PATH} (the HTTPS sidecar of eigenx-tee ${version})`],
  }
}
