/**
 * The store over a database that speaks SQL. `libsql.ts` and `postgres.ts` bring the connection;
 * tables, statements and sealing are the same.
 *
 * - Head and secrets are sealed (`seal.ts`); blobs are public bodies under their hash.
 * - There is one connection, and a read on it would see what is not durable yet: everything else
 *   waits until a commit is through.
 * - A store belongs to one operator, one operator set and one key. Any other is refused at opening,
 *   before a record is read or written.
 * @module
 */
import { equalBytes, parseHex, toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Hash32 } from '../../sdk/chain/types.ts'
import { EigenxError, isEigenxError, storeCorrupt } from '../../sdk/errors.ts'
import { blobHash } from '../../sdk/protocol/dealing.ts'
import { domainSeparator } from '../../sdk/protocol/digest.ts'
import type { Sealer, StoreOwner } from './seal.ts'
import { MAX_LISTED, type SecretName, type Store, type Write } from './store.ts'
import { KEEP_STORE_HINT } from './versions.ts'

export const SCHEMA = `
  CREATE TABLE IF NOT EXISTS owner (id INTEGER PRIMARY KEY CHECK (id = 1), label TEXT NOT NULL, proof BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS head (id INTEGER PRIMARY KEY CHECK (id = 1), sealed BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS secrets (
    kind TEXT NOT NULL, epoch INTEGER NOT NULL, id TEXT NOT NULL, sealed BLOB NOT NULL,
    PRIMARY KEY (kind, epoch, id)
  );
  CREATE TABLE IF NOT EXISTS blobs (hash BLOB PRIMARY KEY, bytes BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS lists (place INTEGER PRIMARY KEY, list TEXT NOT NULL, bytes BLOB NOT NULL);
  CREATE INDEX IF NOT EXISTS places ON lists (list, place);
`

export const STATEMENTS = {
  owner: 'SELECT label, proof FROM owner WHERE id = 1',
  claim: 'INSERT INTO owner (id, label, proof) VALUES (1, ?1, ?2)',
  setHead: `INSERT INTO head (id, sealed) VALUES (1, ?1)
    ON CONFLICT (id) DO UPDATE SET sealed = excluded.sealed`,
  putSecret: `INSERT INTO secrets (kind, epoch, id, sealed) VALUES (?1, ?2, ?3, ?4)
    ON CONFLICT (kind, epoch, id) DO UPDATE SET sealed = excluded.sealed`,
  eraseSecret: 'DELETE FROM secrets WHERE kind = ?1 AND epoch = ?2 AND id = ?3',
  putBlob: `INSERT INTO blobs (hash, bytes) VALUES (?1, ?2)
    ON CONFLICT (hash) DO UPDATE SET bytes = excluded.bytes`,
  deleteBlob: 'DELETE FROM blobs WHERE hash = ?1',
  head: 'SELECT sealed FROM head WHERE id = 1',
  secret: 'SELECT sealed FROM secrets WHERE kind = ?1 AND epoch = ?2 AND id = ?3',
  secretNames: 'SELECT epoch, id FROM secrets WHERE kind = ?1 AND epoch < ?2 ORDER BY epoch, id',
  blob: 'SELECT bytes FROM blobs WHERE hash = ?1',
  blobHashes: 'SELECT hash FROM blobs ORDER BY hash',
  append: 'INSERT INTO lists (list, bytes) VALUES (?1, ?2)',
  shorten: `DELETE FROM lists WHERE list = ?1 AND place <=
    (SELECT place FROM lists WHERE list = ?1 ORDER BY place DESC LIMIT 1 OFFSET ${MAX_LISTED})`,
  listed: 'SELECT bytes FROM lists WHERE list = ?1 ORDER BY place',
} as const

export type StatementName = keyof typeof STATEMENTS

/** A connection, asked for one thing at a time. */
export type Engine = {
  /** Begins what `commit` ends, for these writes. */
  begin(writes: readonly Write[]): unknown
  /** Returns when everything since `begin` is durable. */
  commit(): Promise<unknown>
  rollback(): Promise<unknown>
  run(statement: StatementName, parameters: readonly unknown[]): unknown
  all(statement: StatementName, parameters: readonly unknown[]): Promise<readonly unknown[]>
  close(): Promise<void>
}

/** Whose store this is; a new one becomes ours. @throws STORE_CORRUPT */
export async function claim(
  engine: Pick<Engine, 'run' | 'all'>,
  { operator, domain }: StoreOwner,
  sealer: Sealer,
): Promise<void> {
  const label = `${operator.toLowerCase()} ${toHex(domainSeparator(domain))}`
  const [row] = await engine.all('owner', [])
  if (row === undefined) {
    await engine.run('claim', [label, sealer.seal(['owner'], utf8ToBytes(label))])
    return
  }
  if (column(row, 'label') !== label)
    throw corrupt('owner', 'This store belongs to another operator or operator set.')
  const proven = sealer.open(['owner'], bytesColumn(row, 'proof'))
  if (proven === undefined) throw corrupt('owner', 'This store was sealed with another key.')
  // The label is clear text: a thief of the store can change it.
  if (!equalBytes(proven, utf8ToBytes(label)))
    throw corrupt('owner', 'This store belongs to another operator or operator set.')
}

export type Queue = <T>(work: () => T | Promise<T>) => Promise<T>

/** One piece of work at a time, in the order of the calls. */
export function createQueue(): Queue {
  let last: Promise<unknown> = Promise.resolve()
  return (work) => {
    const done = last.then(() => guard(work))
    last = done.catch(() => undefined)
    return done
  }
}

export function storeOver(engine: Engine, sealer: Sealer, inOrder: Queue): Store {
  const apply = async (write: Write): Promise<void> => {
    switch (write.type) {
      case 'setHead':
        await engine.run('setHead', [sealer.seal(['head'], write.head)])
        return
      case 'putSecret': {
        const { kind, epoch, id } = write.name
        const sealed = sealer.seal(sealedName(write.name), write.value)
        await engine.run('putSecret', [kind, epoch, id, sealed])
        return
      }
      case 'eraseSecret': {
        const { kind, epoch, id } = write.name
        await engine.run('eraseSecret', [kind, epoch, id])
        return
      }
      case 'putBlob':
        await engine.run('putBlob', [hashKey(blobHash(write.bytes)), write.bytes])
        return
      case 'deleteBlob':
        await engine.run('deleteBlob', [hashKey(write.hash)])
        return
      case 'append':
        await engine.run('append', [write.list, write.bytes])
        return
    }
  }
  let isClosed = false
  const commit = async (writes: readonly Write[]): Promise<void> => {
    // A closed engine still begins, and nothing could end it: a file would stay locked.
    if (isClosed) throw new Error('closed')
    try {
      await engine.begin(writes)
      for (const write of writes) await apply(write)
      const lists = writes.flatMap((write) => (write.type === 'append' ? [write.list] : []))
      for (const list of new Set(lists)) await engine.run('shorten', [list])
      // Before this the changes are in memory; here the disk is waited for.
      await engine.commit()
    } catch (error) {
      // After some failures the engine has rolled back already, and refuses; what counts is why.
      await engine.rollback().catch(() => undefined)
      throw error
    }
  }
  const all = <T>(
    statement: StatementName,
    parameters: readonly unknown[],
    read: (row: unknown) => T,
  ): Promise<readonly T[]> =>
    inOrder(async () => (await engine.all(statement, parameters)).map(read))
  return {
    commit: async (writes) => {
      if (writes.length > 0) await inOrder(() => commit(writes))
    },
    head: async () => (await all('head', [], (row) => unseal(sealer, ['head'], row)))[0],
    secret: async (name) => {
      const { kind, epoch, id } = name
      return (
        await all('secret', [kind, epoch, id], (row) => unseal(sealer, sealedName(name), row))
      )[0]
    },
    // PostgreSQL's INTEGER ends there.
    secretNames: (kind, before = 2 ** 31 - 1) =>
      all('secretNames', [kind, before], (row) => nameOf(kind, row)),
    blob: async (hash) => {
      const [bytes] = await all('blob', [hashKey(hash)], (row) => bytesColumn(row, 'bytes'))
      if (bytes !== undefined && blobHash(bytes) !== hash) throw corrupt('blob')
      return bytes
    },
    blobHashes: () => all('blobHashes', [], (row) => toHex(bytesColumn(row, 'hash'))),
    listed: (list) => all('listed', [list], (row) => bytesColumn(row, 'bytes')),
    close: () =>
      inOrder(() => {
        isClosed = true
        return engine.close()
      }),
  }
}

function sealedName({ kind, epoch, id }: SecretName): readonly string[] {
  return ['secret', kind, String(epoch), id]
}

function hashKey(hash: Hash32): Uint8Array {
  const bytes = parseHex(hash, 32)
  if (bytes === undefined) throw new RangeError('a blob is named by 32 bytes of hex')
  return bytes
}

function unseal(sealer: Sealer, name: readonly string[], row: unknown): Uint8Array {
  const value = sealer.open(name, bytesColumn(row, 'sealed'))
  if (value === undefined) throw corrupt(name[1] ?? name[0] ?? 'record')
  return value
}

function nameOf(kind: SecretName['kind'], row: unknown): SecretName {
  const epoch = column(row, 'epoch')
  const id = column(row, 'id')
  if (typeof epoch !== 'number' || typeof id !== 'string') throw corrupt('secrets')
  return { kind, epoch, id }
}

export function column(row: unknown, name: string): unknown {
  return typeof row === 'object' && row !== null && name in row ? Reflect.get(row, name) : undefined
}

function bytesColumn(row: unknown, name: string): Uint8Array {
  const value = column(row, name)
  // Engines hand out Buffers and ArrayBuffers; callers get plain bytes of their own.
  if (value instanceof Uint8Array || value instanceof ArrayBuffer) return new Uint8Array(value)
  throw corrupt(name)
}

/**
 * Turns an engine's errors into ours; damaged data is corruption, everything else unavailability.
 */
export async function guard<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    if (isEigenxError(cause)) throw cause
    if (cause instanceof RangeError || cause instanceof TypeError) throw cause
    const reason = cause instanceof Error && 'code' in cause ? String(cause.code) : 'unknown'
    // Codes of SQLite, and class XX of PostgreSQL.
    if (/CORRUPT|NOTADB|^XX00[12]$/.test(reason)) throw corrupt('database', undefined, cause)
    throw new EigenxError(
      'STORE_UNAVAILABLE',
      'The store cannot be read or written.',
      { reason },
      { hint: 'Is the disk full, read-only, or another process of this operator running?', cause },
    )
  }
}

export function corrupt(
  record: string,
  message = 'A stored record does not open.',
  cause?: unknown,
): EigenxError<'STORE_CORRUPT'> {
  return storeCorrupt(record, message, {
    hint: KEEP_STORE_HINT,
    cause,
  })
}
