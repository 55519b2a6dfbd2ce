/**
 * The helper's socket for the containers of `helper_access`. They mount its folder, because a mounted
 * socket would die when the helper restarts. For the same reason, nothing ever deletes the folder.
 * @module
 */
import { chmodSync, mkdirSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { HELPER_SOCKET } from '../../sdk/client/endpoint.ts'
import { configInvalid } from '../../sdk/errors.ts'

/** @param socketPath - The helper's own socket. Its folder also holds the volume key's socket. */
export const podSocketOf = (socketPath: string): string =>
  join(dirname(socketPath), 'pod', basename(HELPER_SOCKET))

/**
 * Every user may enter the folder, and only a mount leads past its private parent. The guard calls
 * this too, because a container without secrets can start before the helper.
 * @returns The folder. @throws EigenxError CONFIG_INVALID
 */
export function makePodFolder(socketPath: string): string {
  const parent = dirname(socketPath)
  mkdirSync(parent, { recursive: true, mode: 0o700 })
  if ((statSync(parent).mode & 0o077) !== 0)
    throw configInvalid(
      'socket',
      `with helper_access, the socket’s folder ${parent} needs mode 700`,
    )
  const folder = dirname(podSocketOf(socketPath))
  mkdirSync(folder, { recursive: true })
  chmodSync(folder, 0o755)
  return folder
}
