/** The sealed record that `kms recover` leaves in the store for the operator to act on. @module */
import * as z from 'zod'
import { tryJson } from '../../../sdk/bytes.ts'
import { storeCorrupt } from '../../../sdk/errors.ts'
import type { SecretName, Store, Write } from '../../store/store.ts'
import { bytes, count, writeJson } from '../memory/json-fields.ts'
import {
  encodeShareTable,
  parseShareTable,
  type ShareTable,
  type TableRef,
  tableRefOf,
} from './messages.ts'

/** `share` is secret. */
export type OfferedShare = { table: ShareTable; share: Uint8Array }

export type RecoveryRequest = {
  /** The latest epoch in the log when the request was made. Any later one ends the request. */
  latestEpoch: number
  shares: readonly (OfferedShare & { ref: TableRef })[]
}

const NAME: SecretName = { kind: 'recovery', epoch: 0, id: '' }
export const ERASE_REQUEST: Write = { type: 'eraseSecret', name: NAME }

const Stored = z.object({
  latestEpoch: count,
  shares: z.array(z.object({ table: bytes(), share: bytes(32) })),
})

export function requestWrite(latestEpoch: number, offered: readonly OfferedShare[]): Write {
  const shares = offered.map(({ table, share }) => ({ table: encodeShareTable(table), share }))
  return { type: 'putSecret', name: NAME, value: writeJson({ latestEpoch, shares }) }
}

/** @throws STORE_CORRUPT, STORE_UNAVAILABLE */
export async function readRequest(store: Store): Promise<RecoveryRequest | undefined> {
  const stored = await store.secret(NAME)
  if (stored === undefined) return undefined
  const parsed = Stored.safeParse(tryJson(stored)).data
  if (parsed === undefined)
    throw storeCorrupt('recovery', 'The stored recovery request cannot be read.', {
      hint: 'Run `eigenx-tee kms recover` again.',
    })
  const shares = parsed.shares.map(({ table: encoded, share }) => {
    const table = parseShareTable(encoded)
    return { table, share, ref: tableRefOf(table) }
  })
  return { latestEpoch: parsed.latestEpoch, shares }
}
