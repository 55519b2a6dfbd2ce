/**
 * The file store: SQLite through libsql, in WAL mode with synchronous=FULL, so a completed commit
 * survives power loss.
 *
 * - The database is locked exclusively while it is open, so only one process can use it.
 * - A commit waits for the disk on another thread, so key requests are served meanwhile.
 * - Another program's database is refused before anything is changed.
 * @module
 */
import Database from 'libsql/promise'
import { createSealer, type StoreOwner } from './seal.ts'
import {
  claim,
  column,
  corrupt,
  createQueue,
  type Engine,
  guard,
  SCHEMA,
  STATEMENTS,
  type StatementName,
  storeOver,
} from './sql.ts'
import type { Store } from './store.ts'

export type LibsqlStoreInput = StoreOwner & {
  /** The database file. Its folder must exist, and also gets the `-wal` file. */
  path: string
}

/**
 * The part of libsql that the store uses; libsql declares no types. Only `exec`, `prepare` and
 * `all` are asynchronous.
 */
type Connection = {
  exec(sql: string): Promise<void>
  prepare(sql: string): Promise<Statement>
  close(): void
}
/** Parameters go in an array: a single object, even bytes, would be read as named parameters. */
type Statement = {
  run(parameters: readonly unknown[]): void
  get(): unknown
  all(parameters: readonly unknown[]): Promise<readonly unknown[]>
}

/** @throws STORE_UNAVAILABLE, STORE_CORRUPT */
export async function openLibsqlStore(input: LibsqlStoreInput): Promise<Store> {
  const sealer = createSealer(input)
  const connection = await guard(() => connect(input.path))
  try {
    const engine = await guard(() => createEngine(connection))
    await guard(() => claim(engine, input, sealer))
    return storeOver(engine, sealer, createQueue())
  } catch (error) {
    await close(connection).catch(() => undefined)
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
