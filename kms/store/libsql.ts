/**
 * The file store: SQLite through libsql, in WAL mode with synchronous=FULL, so a completed commit
 * survives power loss.
 *
 * - The database is locked exclusively while it is open, so only one process can use it.
 * - A commit waits for the disk on another thread, so key requests are served meanwhile.
 * - Another program's database is refused before anything is changed.
 * - The WAL is wiped (`wipe-wal.ts`) on opening, after a commit that erases key material, and before
 *   closing.
 * @module
 */
import Database from 'libsql/promise'
import type { Connection, Statement } from './libsql-connection.ts'
import { createSealer, type StoreOwner } from './seal.ts'
import {
  claim,
  column,
  corrupt,
  createQueue,
  type Engine,
  guard,
  type Queue,
  SCHEMA,
  STATEMENTS,
  type StatementName,
  storeOver,
} from './sql.ts'
import { IS_KEY_MATERIAL, type Store, type Write } from './store.ts'
import { prepareWalWipe } from './wipe-wal.ts'

const WIPE_RETRY_MS = 60_000

export type LibsqlStoreInput = StoreOwner & {
  /** The database file. Its folder must exist, and also gets the `-wal` file. */
  path: string
  /** Erased key material may still be in the files. The wipe is repeated while the store is open. */
  onWipeFailure?: ((error: unknown) => void) | undefined
}

/** @throws STORE_UNAVAILABLE, STORE_CORRUPT */
export async function openLibsqlStore(input: LibsqlStoreInput): Promise<Store> {
  const sealer = createSealer(input)
  const connection = await guard(() => connect(input.path))
  const inOrder = createQueue()

  let engine: Engine | undefined
  try {
    const wipeWal = await guard(() => prepareWalWipe(connection))
    const plainEngine = await guard(() => createEngine(connection))
    engine = await withWipes(plainEngine, wipeWal, inOrder, input.onWipeFailure)
    await inOrder(() => claim(plainEngine, input, sealer))
    return storeOver(engine, sealer, inOrder)
  } catch (error) {
    await (engine?.close() ?? close(connection)).catch(() => undefined)
    throw error
  }
}

async function connect(path: string): Promise<Connection> {
  const connection: Connection = new Database(path, {})
  try {
    await connection.exec('PRAGMA locking_mode = EXCLUSIVE')
    await rejectForeignDatabase(connection)
    await connection.exec('PRAGMA journal_mode = WAL')
    await connection.exec('PRAGMA synchronous = FULL')
    // Erased secrets must not remain in free pages.
    await connection.exec('PRAGMA secure_delete = ON')
    // Takes the lock now, not at the first write.
    await connection.exec('BEGIN IMMEDIATE')
    await connection.exec(SCHEMA)
    await connection.exec('COMMIT')
    const check = (await connection.prepare('PRAGMA quick_check')).get()
    if (column(check, 'quick_check') !== 'ok') throw corrupt('database')
    return connection
  } catch (error) {
    connection.close()
    throw error
  }
}

/** A database that has tables but no `owner` table belongs to another program. */
async function rejectForeignDatabase(connection: Connection): Promise<void> {
  const select = await connection.prepare("SELECT name FROM sqlite_master WHERE type = 'table'")
  const tables = (await select.all([])).map((row) => column(row, 'name'))
  if (tables.length > 0 && !tables.includes('owner'))
    throw corrupt('owner', 'This file is the database of another program.')
}

/**
 * Checkpoints the WAL and releases the lock. `close` alone does neither: libsql keeps the
 * connection open until its prepared statements are garbage collected.
 */
function close(connection: Connection): Promise<void> {
  return guard(async () => {
    await connection.exec('PRAGMA journal_mode = DELETE')
    await connection.exec('PRAGMA locking_mode = NORMAL')
    await connection.exec('SELECT count(*) FROM owner')
    connection.close()
  })
}

/**
 * Statements are prepared once. Preparing yields to the event loop, which would make commits slow
 * on a busy node.
 */
async function createEngine(connection: Connection): Promise<Engine> {
  const prepared = new Map<StatementName, Statement>()
  for (const name of Object.keys(STATEMENTS) as StatementName[])
    prepared.set(name, await connection.prepare(STATEMENTS[name]))
  const begin = await connection.prepare('BEGIN IMMEDIATE')
  return {
    begin: () => begin.run([]),
    commit: () => connection.exec('COMMIT'),
    rollback: () => connection.exec('ROLLBACK'),
    run: (name, parameters) => prepared.get(name)?.run(parameters),
    all: async (name, parameters) => (await prepared.get(name)?.all(parameters)) ?? [],
    close: () => close(connection),
  }
}

/** A failed wipe fails no operation, because the commit before it is durable. */
async function withWipes(
  engine: Engine,
  wipeWal: () => Promise<void>,
  inOrder: Queue,
  onFailure: LibsqlStoreInput['onWipeFailure'],
): Promise<Engine> {
  let isErasing = false
  let isClosed = false
  let retry: NodeJS.Timeout | undefined

  const wipe = async (): Promise<void> => {
    if (isClosed) return
    clearTimeout(retry)
    await guard(wipeWal).catch((error: unknown) => {
      retry = setTimeout(() => inOrder(wipe), WIPE_RETRY_MS).unref()
      onFailure?.(error)
    })
  }

  // The last process may have crashed before its wipe, or have been a version without wipes.
  await wipe()

  return {
    ...engine,
    begin: async (writes) => {
      isErasing = await erasesKeyMaterial(engine, writes)
      await engine.begin(writes)
    },
    commit: async () => {
      await engine.commit()
      if (isErasing) await wipe()
    },
    close: async () => {
      // Closing deletes the WAL, whose copies of live shares could then never be overwritten.
      await wipe()
      isClosed = true
      await engine.close()
    },
  }
}

/** A put also erases, if it replaces a stored record. */
async function erasesKeyMaterial(engine: Engine, writes: readonly Write[]): Promise<boolean> {
  for (const write of writes) {
    if (!('name' in write && IS_KEY_MATERIAL[write.name.kind])) continue
    if (write.type === 'eraseSecret') return true

    const { kind, epoch, id } = write.name
    const stored = await engine.all('secret', [kind, epoch, id])
    if (stored.length > 0) return true
  }
  return false
}
