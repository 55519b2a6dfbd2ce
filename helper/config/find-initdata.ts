/**
 * Where the pod's initdata is in the guest.
 *
 * Peer pods keep the annotation's text in the file /run/peerpod/initdata. The agent of bare-metal
 * Kata writes the decoded document into the folder /run/confidential-containers/initdata.
 * @module
 */

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { MAX_INITDATA_DECODED } from '../../policy/types.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { configInvalid, type EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { readFileBounded } from '../../sdk/node/files.ts'

/** A document, or a folder with one in `initdata.toml`. */
export const INITDATA_PATHS: readonly string[] = [
  '/run/peerpod/initdata',
  '/run/confidential-containers/initdata',
]
const DOCUMENT_NAME = 'initdata.toml'
/** The CDH starts right after the initdata is written, and needs the broker at once. */
const POLL_MS = 25

export type FoundInitdata = { path: string; bytes: Uint8Array }

/**
 * Every document found at these paths, unparsed.
 * @throws EigenxError CONFIG_INVALID, INPUT_TOO_LARGE
 */
export async function findInitdata(
  paths: readonly string[] = INITDATA_PATHS,
): Promise<readonly FoundInitdata[]> {
  const found = await readAll(paths)
  if (found.length === 0) throw initdataUnusable(`there is no initdata at ${paths.join(' or ')}`)
  return found
}

/**
 * Waits without a time limit. On Kata the agent writes the initdata after the helper has started,
 * and not atomically: a document is accepted once two reads in a row agree.
 * @throws EigenxError CONFIG_INVALID, INPUT_TOO_LARGE
 */
export async function waitForInitdata(
  paths: readonly string[] = INITDATA_PATHS,
): Promise<readonly FoundInitdata[]> {
  let previous: readonly FoundInitdata[] = []
  for (;;) {
    const found = (await readAll(paths)).filter(({ bytes }) => bytes.length > 0)
    if (found.length > 0 && isDeepStrictEqual(found, previous)) return found
    previous = found
    await sleep(POLL_MS)
  }
}

async function readAll(paths: readonly string[]): Promise<FoundInitdata[]> {
  return (await Promise.all(paths.map(readIfThere))).filter((file) => file !== undefined)
}

/**
 * @returns The document and its path, or `undefined` where there is neither a document nor a folder
 *   with one.
 */
async function readIfThere(place: string): Promise<FoundInitdata | undefined> {
  for (const path of [place, join(place, DOCUMENT_NAME)]) {
    try {
      const limit = { field: 'initdata', maxBytes: MAX_INITDATA_DECODED }
      return { path, bytes: await readFileBounded(path, limit) }
    } catch (cause) {
      if (isEigenxError(cause)) throw cause
      const code = errorCode(cause)
      if (code === 'ENOENT') return undefined
      if (code !== 'EISDIR' || path !== place)
        throw initdataUnusable(`${path} cannot be read`, cause)
    }
  }
  return undefined
}

export function initdataUnusable(problem: string, cause?: unknown): EigenxError<'CONFIG_INVALID'> {
  return configInvalid('initdata', problem, {
    hint: 'The pod annotation io.katacontainers.config.hypervisor.cc_init_data carries it; "eigenx-tee release prepare" writes one.',
    cause,
  })
}
