/**
 * Stores the recent removals of each winner. They are a record beside the head, written in the same
 * commit, so that an earlier version still opens the store. It is sealed because an attacker who could
 * change it could lift the removal limit.
 * @module
 */
import * as z from 'zod'
import { equalBytes, tryJson } from '../../../sdk/bytes.ts'
import { storeCorrupt } from '../../../sdk/errors.ts'
import type { LogState } from '../../../sdk/protocol/log.ts'
import type { SecretName, Store, Write } from '../../store/store.ts'
import { KEEP_STORE_HINT } from '../../store/versions.ts'
import { count, hash, writeJson } from './json-fields.ts'

const NAME: SecretName = { kind: 'removals', epoch: 0, id: '' }

const Stored = z.array(z.strictObject({ hash, times: z.array(count), unknownUntil: count }))

function encode({ winners }: LogState): Uint8Array {
  return writeJson(winners.flatMap(({ hash, removals }) => (removals ? { hash, ...removals } : [])))
}

export function removalWrites(before: LogState, after: LogState): Write[] {
  if (before === after) return []
  const value = encode(after)
  return equalBytes(value, encode(before)) ? [] : [{ type: 'putSecret', name: NAME, value }]
}

/**
 * A store of an earlier version has no such record: the limit then counts from the upgrade.
 * @param log - As the head has it.
 * @throws STORE_CORRUPT, STORE_UNAVAILABLE
 */
export async function loadRemovals(store: Store, log: LogState): Promise<LogState> {
  const bytes = await store.secret(NAME)
  if (bytes === undefined) return log
  const stored = Stored.safeParse(tryJson(bytes)).data
  if (stored === undefined)
    throw storeCorrupt(NAME.kind, 'The stored record of removed members cannot be read.', {
      hint: KEEP_STORE_HINT,
    })
  const byWinner = new Map(stored.map(({ hash, ...removals }) => [hash, removals]))
  const winners = log.winners.map((winner) => {
    const removals = byWinner.get(winner.hash)
    return removals === undefined ? winner : { ...winner, removals }
  })
  return { ...log, winners }
}
