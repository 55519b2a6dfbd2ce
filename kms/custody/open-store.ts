/**
 * Opens the configured store: a SQLite file, or a PostgreSQL database that replicas share.
 * @module
 */
import { hostname } from 'node:os'
import { randomBytes } from '@noble/hashes/utils.js'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { StoreOwner } from '../store/seal.ts'
import type { SharedStore, Store } from '../store/store.ts'
import { migrated } from '../upgrade/migrate.ts'
import { readSecretFile } from './key-file.ts'
import { readStoreKey } from './store-key.ts'

const PASSWORD = { what: "the database's password", field: 'store.password_file', maxBytes: 1024 }

export const WIPE_FAILED = 'old key material could not be overwritten in the store’s files'

export type OpenStore = { store: Store; shared?: SharedStore }

/**
 * Opens the store of one threshold key. Each tenant's key has its own, next to the master key's.
 * @throws EigenxError CONFIG_INVALID, STORE_CORRUPT, STORE_TOO_NEW, STORE_UNAVAILABLE
 */
export async function openStore(
  { store: { path, url = '', passwordFile, keyFile } }: Pick<KmsConfig, 'store'>,
  identity: Pick<StoreOwner, 'operator' | 'domain'>,
  onWipeFailure?: (error: unknown) => void,
): Promise<OpenStore> {
  const owner = { ...identity, key: await readStoreKey(keyFile), rng: randomBytes }
  if (path !== undefined) {
    const { openLibsqlStore } = await import('../store/libsql.ts')
    const own = storeFileOf(path, identity.domain)
    const store = await openLibsqlStore({ ...owner, path: own, onWipeFailure })
    return { store: await migrated(store, identity.operator, own) }
  }
  const password = passwordFile && (await readSecretFile(passwordFile, PASSWORD)).trim()
  const { openPostgresStore } = await import('../store/postgres.ts')
  const shared = await openPostgresStore({ ...owner, url, password, name: hostname() })
  return { store: await migrated(shared, identity.operator), shared }
}

/** @param path - `store.path` */
export function storeFileOf(path: string, { delegation }: StoreOwner['domain']): string {
  return delegation === undefined ? path : `${path}.${delegation.chainId}-${delegation.contract}`
}
