/**
 * Beside a store of version 5, used attestation tokens had a database of their own. They move into
 * the store, so that none can be replayed across the upgrade.
 * @module
 */
import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import * as z from 'zod'
import { corrupt, guard } from '../store/sql.ts'
import type { Write } from '../store/store.ts'

const Rows = z.array(z.object({ id: z.string(), expires: z.int() }))

/** @throws STORE_CORRUPT, STORE_UNAVAILABLE */
export async function usedTokenWrites(storePath: string): Promise<Write[]> {
  const path = join(dirname(storePath), `${basename(storePath, '.db')}.tokens.db`)
  if (!existsSync(path)) return []
  const { default: Database } = await import('libsql')
  const found = await guard(() => {
    const database = new Database(path)
    try {
      return database.prepare('SELECT lower(hex(id)) AS id, expires FROM uses').all()
    } finally {
      database.close()
    }
  })
  const rows = Rows.safeParse(found).data
  if (rows === undefined) throw corrupt('tokens')
  return rows.map(({ id, expires }) => ({
    type: 'putSecret',
    name: { kind: 'used-token', epoch: expires, id },
    value: new Uint8Array(),
  }))
}
