/**
 * The store on top of a SQL database. `libsql.ts` and `postgres.ts` provide the connection; tables,
 * statements and sealing are shared.
 *
 * - The head and secrets are sealed (`seal.ts`). Blobs are public and content-addressed.
 * - Operations are serialized: there is one connection, and a read during a commit would see data
 *   that is not durable yet.
 * - A store is bound to one operator, one operator set and one key. A mismatch is refused on
 *   opening, before any record is read or written.
 * @module
 */

import { equalBytes, parseHex, toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Hash32 } from '../../sdk/chain/types.ts'
import { errorCode } from '../../sdk/error-code.ts'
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

/** A connection that runs one operation at a time. */
export type Engine = {
  /** Begins a transaction for these writes. */
  begin(writes: readonly Write[]): unknown
  /** Returns when everything since `begin` is durable. */
  commit(): Promise<unknown>
  rollback(): Promise<unknown>
  run(statement: StatementName, parameters: readonly unknown[]): unknown
  all(statement: StatementName, parameters: readonly unknown[]): Promise<readonly unknown[]>
  close(): Promise<void>
}

/** Verifies the store's owner, or records it in a new store. @throws STORE_CORRUPT */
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
  // The label is plaintext, so an attacker with the store could have changed it.
  if (!equalBytes(proven, utf8ToBytes(label)))
    throw corrupt('owner', 'This store belongs to another operator or operator set.')
}

export type Queue = <T>(work: () => T | Promise<T>) => Promise<T>

/** Runs work sequentially, in the order of the calls. */
export function createQueue(): Queue {
  let last: Promise<unknown> = Promise.resolve()
  return (work) => {
    const done = last.then(() => guard(work))
    last = done.catch(() => undefined)
    return done
  }
}

export function storeOver(engine: Engine, sealer: Sealer, inOrder: Queue): Store {
  let isClosed = false
  const transact = async (writes: readonly Write[]): Promise<void> => {
    // A closed engine would still begin a transaction that never ends, and keep the file locked.
    if (isClosed) throw new Error('closed')
    try {
      await engine.begin(writes)
      for (const write of writes) await applyWrite(engine, sealer, write)
      // Each list that grew keeps only its newest `MAX_LISTED` items.
      const lists = writes.flatMap((write) => (write.type === 'append' ? [write.list] : []))
      for (const list of new Set(lists)) await engine.run('shorten', [list])
      await engine.commit()
    } catch (error) {
      // The rollback fails if the engine has already rolled back. The original error is what
      // matters.
      await engine.rollback().catch(() => undefined)
      throw error
    }
  }

  const readRows = <T>(
    statement: StatementName,
    parameters: readonly unknown[],
    read: (row: unknown) => T,
  ): Promise<readonly T[]> =>
    inOrder(async () => (await engine.all(statement, parameters)).map(read))

  return {
    commit: async (writes) => {
      if (writes.length > 0) await inOrder(() => transact(writes))
    },
    head: async () => (await readRows('head', [], (row) => unseal(sealer, ['head'], row)))[0],
    secret: async (name) => {
      const { kind, epoch, id } = name
      const [value] = await readRows('secret', [kind, epoch, id], (row) =>
        unseal(sealer, sealedName(name), row),
      )
      return value
    },
    // By default, of all epochs: the bound is the largest PostgreSQL INTEGER.
    secretNames: (kind, before = 2 ** 31 - 1) =>
      readRows('secretNames', [kind, before], (row) => nameOf(kind, row)),
    blob: async (hash) => {
      const [bytes] = await readRows('blob', [hashKey(hash)], (row) => bytesColumn(row, 'bytes'))
      if (bytes !== undefined && blobHash(bytes) !== hash) throw corrupt('blob')
      return bytes
    },
    blobHashes: () => readRows('blobHashes', [], (row) => toHex(bytesColumn(row, 'hash'))),
    listed: (list) => readRows('listed', [list], (row) => bytesColumn(row, 'bytes')),
    close: () =>
      inOrder(() => {
        isClosed = true
        return engine.close()
      }),
  }
}

async function applyWrite(engine: Engine, sealer: Sealer, write: Write): Promise<void> {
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
  // `name` is ['secret', kind, …] or ['head']. The error names the kind, or the head.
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
  // Engines return Buffers or ArrayBuffers; callers get their own Uint8Array.
  if (value instanceof Uint8Array || value instanceof ArrayBuffer) return new Uint8Array(value)
  throw corrupt(name)
}

/** Maps an engine's errors: damaged data to STORE_CORRUPT, all others to STORE_UNAVAILABLE. */
export async function guard<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    if (isEigenxError(cause)) throw cause
    if (cause instanceof RangeError || cause instanceof TypeError) throw cause
    const reason = errorCode(cause) ?? 'unknown'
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
  message = 'A stored record is damaged or cannot be decrypted.',
  cause?: unknown,
): EigenxError<'STORE_CORRUPT'> {
  return storeCorrupt(record, message, {
    hint: KEEP_STORE_HINT,
    cause,
  })
}
