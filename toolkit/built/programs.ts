/**
 * The bundled programs in the installed package. This module runs two folders below dist/, both as
 * compiled and as bundled.
 * @module
 */
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'

const inDist = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url))

/** The `eigenx-tee` program, which a devnet starts once for each operator and pod. */
export async function locateCli(): Promise<string> {
  return inDist('helper/cli/main.js')
}

/** The helper for guest images. */
export async function locateGuestBundle(): Promise<string> {
  return inDist('helper/deploy/rootfs/usr/local/lib/eigenx-tee/helper.mjs')
}

/** The text of a peer pod's disk server, for its ConfigMap. */
export function readDiskServer(): Promise<string> {
  return readFile(inDist('helper/cli/disk-server.cjs'), 'utf8')
}

/** The text of the HTTPS sidecar, for its ConfigMap. */
export function readHttpsSidecar(): Promise<string> {
  return readFile(inDist('helper/cli/https-sidecar.cjs'), 'utf8')
}
