/** The limit on the path of a Unix socket, and temporary folders that respect the limit. @module */
import { mkdtemp } from 'node:fs/promises'
import os from 'node:os'
import { join, resolve } from 'node:path'

/** Below its folder, no socket of the simulator has a longer path than the containers' socket. */
export const LONGEST_SOCKET = 'pod/eigenx.sock'
export const SHORT_TMP = '/tmp'

/** `sun_path` has 108 bytes on Linux and 104 on macOS, with the final zero. */
export const fitsSocket = (path: string): boolean =>
  Buffer.byteLength(path) <= (os.platform() === 'linux' ? 107 : 103)

/** A new folder that only the user can enter: in TMPDIR, or in /tmp if TMPDIR is too long. */
export function makeTemporarySocketFolder(prefix: string): Promise<string> {
  const preferred = resolve(os.tmpdir(), prefix)
  const fits = fitsSocket(join(`${preferred}XXXXXX`, LONGEST_SOCKET))
  return mkdtemp(fits ? preferred : join(SHORT_TMP, prefix))
}
