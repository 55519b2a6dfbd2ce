/** The format version of an operator's store, which its head record states. @module */
import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'

export const STORE_VERSION = 6

/** For any store that does not open. It may hold one of the last shares of the master key. */
export const KEEP_STORE_HINT =
  'Keep this store: it may hold a key share that the set needs. Check the path and the key file, or restore a backup to another path (docs/how-to/back-up-and-restore.md).'

const Versioned = z.object({ version: z.int() })

/**
 * @returns `undefined` where the head states no version.
 * @throws STORE_TOO_NEW
 */
export function readStoreVersion(head: Uint8Array): number | undefined {
  const version = Versioned.safeParse(tryJson(head)).data?.version
  if (version === undefined || version <= STORE_VERSION) return version
  throw new EigenxError(
    'STORE_TOO_NEW',
    `The store has format version ${version}; this eigenx-tee reads versions up to ${STORE_VERSION}.`,
    { version, supported: STORE_VERSION },
    { hint: 'Run the newer version of eigenx-tee that wrote it. No record was changed.' },
  )
}
