/**
 * This folder reads what earlier versions stored (docs/how-to/upgrade.md). This file runs the store
 * migrations, in order of version.
 *
 * A migration only computes writes. Readers see them at once, but they reach the database in one
 * transaction with the first commit. So a killed process leaves the old store or the new one, and a
 * command that only reads leaves a store that the earlier version still opens.
 * @module
 */
import type { Address } from '../../sdk/chain/types.ts'
import type { SecretName, Store, Write } from '../store/store.ts'
import { readStoreVersion } from '../store/versions.ts'
import { migrateStoreV5 } from './store-v5.ts'

/** Writes the next version's head, and may put and erase secrets. */
type Migration = (store: Store, operator: Address, path?: string) => Promise<readonly Write[]>

/** By the version that each one reads. */
const MIGRATIONS: ReadonlyMap<number, Migration> = new Map([[5, migrateStoreV5]])

/**
 * @param path - Of the database file, where the store is one.
 * @returns The store in the current format. After a failure it is closed.
 * @throws STORE_TOO_NEW, STORE_CORRUPT, STORE_UNAVAILABLE
 */
export async function migrated(store: Store, operator: Address, path?: string): Promise<Store> {
  try {
    for (let view = store; ; ) {
      const head = await view.head()
      const migration = head && MIGRATIONS.get(readStoreVersion(head) ?? 0)
      if (migration === undefined) return view
      view = withStaged(view, await migration(view, operator, path))
    }
  } catch (error) {
    await store.close().catch(() => undefined)
    throw error
  }
}

function withStaged(store: Store, writes: readonly Write[]): Store {
  const keyOf = ({ kind, epoch, id }: SecretName): string => `${kind}/${epoch}/${id}`
  const secrets = new Map<string, { name: SecretName; value?: Uint8Array }>(
    writes.flatMap((write) => ('name' in write ? [[keyOf(write.name), write]] : [])),
  )
  let staged = writes
  let last: Promise<unknown> = Promise.resolve()
  return {
    ...store,
    // One at a time: a concurrent commit must not apply the staged writes a second time.
    commit: (more) => {
      const done = last.then(async () => {
        if (more.length === 0) return
        await store.commit([...staged, ...more])
        staged = []
        secrets.clear()
      })
      last = done.catch(() => undefined)
      return done
    },
    head: async () => {
      await last
      return staged.findLast((write) => write.type === 'setHead')?.head ?? store.head()
    },
    secret: async (name) => {
      await last
      return secrets.has(keyOf(name)) ? secrets.get(keyOf(name))?.value : store.secret(name)
    },
    secretNames: async (kind, before) => {
      await last
      const stored = await store.secretNames(kind, before)
      const added = [...secrets.values()].flatMap(({ name, value }) => (value ? [name] : []))
      return [
        ...stored.filter((name) => !secrets.has(keyOf(name))),
        ...added.filter((name) => name.kind === kind && name.epoch < (before ?? Infinity)),
      ]
    },
    close: () => last.then(() => store.close()),
  }
}
