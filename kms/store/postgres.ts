/**
 * The PostgreSQL store, for an operator with several replicas. One replica at a time, the leader,
 * runs the epoch protocol; all serve key requests.
 *
 * - The leader holds a lease, and each new lease has a higher number, its *term*.
 * - The term is a fencing token. Every commit of the leader first writes its term into the lease
 *   row, and a constraint requires it to be the lease's term. So the database rejects a former
 *   leader in the same transaction. Lease expiry uses only the database's clock.
 * - A failover to a lagging standby rolls back commits, and possibly terms. So each commit is also
 *   a compare-and-swap on the lease's counter, which starts at a random value in each term. A
 *   leader that finds another value must begin a new term and reload its state.
 * - Each operator and operator set has its own schema, and a NOTIFY channel of the same name that
 *   announces commits. A lost notification only causes a delay, because replicas also poll.
 * - Followers forward peer messages to the leader through the table `mail`.
 * @module
 */
import { randomInt, randomUUID } from 'node:crypto'
import { toHex } from '../../sdk/bytes.ts'
import { domainSeparator } from '../../sdk/protocol/digest.ts'
import { type Connection, createConnection, TIMEOUT_MS } from './postgres-connection.ts'
import { createSealer, type StoreOwner } from './seal.ts'
import {
  claim,
  column,
  createQueue,
  type Engine,
  guard,
  type Queue,
  SCHEMA,
  STATEMENTS,
  storeOver,
} from './sql.ts'
import { type Lease, requiresLeader, type SharedStore } from './store.ts'

export type PostgresStoreInput = StoreOwner & {
  /** `postgres://…` with the options of `pg`, without a password. */
  url: string
  /** Absent: taken from PGPASSFILE or ~/.pgpass. */
  password?: string | undefined
  /** This replica's name, which status reports show as the leader. */
  name: string
}

/** The lease's expiry. Its duration is how long a crashed leader blocks the others. */
const LEASE = "clock_timestamp() + interval '10 seconds'"

const SHARED_SCHEMA = `
  CREATE TABLE IF NOT EXISTS lease (
    id INTEGER PRIMARY KEY CHECK (id = 1), leader TEXT NOT NULL, ends TIMESTAMPTZ NOT NULL,
    changes INTEGER NOT NULL, term INTEGER NOT NULL, writer INTEGER NOT NULL,
    CONSTRAINT writer_leads CHECK (writer = term)
  );
  INSERT INTO lease VALUES (1, '', '-infinity', 0, 1, 1) ON CONFLICT DO NOTHING;
  CREATE UNLOGGED TABLE IF NOT EXISTS mail (id UUID PRIMARY KEY, bytes BYTEA NOT NULL);
`
const IS_RENEWAL = 'term = $1 AND changes = $3'
/**
 * Renews this process's lease or takes an expired one, and returns the lease, whoever has it.
 * $1: its term. $2: its name. $3: the counter as it left it. $4: the highest term it has seen.
 * $5: a new counter.
 */
const LEAD = `
  WITH ours AS (
    UPDATE lease SET leader = $2, ends = ${LEASE},
      term = CASE WHEN ${IS_RENEWAL} THEN term ELSE GREATEST(term, $4) + 1 END,
      writer = CASE WHEN ${IS_RENEWAL} THEN term ELSE GREATEST(term, $4) + 1 END,
      changes = CASE WHEN ${IS_RENEWAL} THEN changes ELSE $5 END
    WHERE (term = $1 AND leader = $2) OR ends < clock_timestamp()
    RETURNING term, leader, changes, TRUE AS ours
  )
  SELECT * FROM ours
  UNION ALL SELECT term, leader, changes, FALSE FROM lease WHERE NOT EXISTS (SELECT FROM ours)`
/** Violates `writer_leads` unless $1 is the lease's term and $2 its counter. Renews the lease. */
const fenceStatement = (schema: string): string =>
  `UPDATE lease SET writer = CASE changes WHEN $2 THEN $1 ELSE 0 END,
    changes = changes + 1, ends = ${LEASE} RETURNING pg_notify('${schema}', '')`
/** Bounded: anyone can send peer messages, and without a leader they would fill the disk. */
const SEND = `
  WITH sent AS (
    INSERT INTO mail SELECT $1::uuid, $2::bytea WHERE (SELECT count(*) FROM mail) < 256 RETURNING id
  )
  SELECT pg_notify($3, 'mail') FROM sent`

/**
 * Opens the store that an operator's replicas share, and creates its tables if they are missing.
 *
 * One replica, the leader, holds a lease, and the others are followers. Each new lease has a higher
 * number, its term. Some writes require the leader, and succeed only in the current term.
 * @throws STORE_UNAVAILABLE, STORE_CORRUPT
 */
export async function openPostgresStore(input: PostgresStoreInput): Promise<SharedStore> {
  const sealer = createSealer(input)
  const inOrder = createQueue()
  const setId = toHex(domainSeparator(input.domain)).slice(2, 10)
  const schema = `eigenx_tee_${input.operator.slice(2).toLowerCase()}_${setId}`

  // Replicas signal each other with PostgreSQL's NOTIFY. `notices` routes the incoming signals.
  const notices = createNotices()
  const connection = createConnection(input, schema, notices.dispatch)
  const { query, begin, end, close } = connection
  // The shared statements have SQLite's placeholders: `?1` becomes `$1`.
  const run: Engine['all'] = (statement, parameters) =>
    query(STATEMENTS[statement].replaceAll('?', '$'), parameters)

  const leadership = createLeadership(connection, inOrder, schema, input.name)
  // `begin` sets this flag, and `commit` reads it. The engines of all terms can share the flag,
  // because `inOrder` runs one transaction at a time.
  let transactionRequiresLeader = false
  const engineForTerm = (term: number): Engine => ({
    begin: async (writes) => {
      await begin()
      transactionRequiresLeader = writes.some(requiresLeader)
      if (transactionRequiresLeader) await leadership.requireStillLeader(term)
    },
    commit: async () => {
      await end('COMMIT')
      // The database counts these commits too. If the counts differ, a failover may have lost some.
      if (transactionRequiresLeader) leadership.countCommit()
    },
    rollback: () => end('ROLLBACK'),
    run,
    all: run,
    close,
  })
  const storeForTerm = (term: number) => storeOver(engineForTerm(term), sealer, inOrder)

  try {
    await guard(async () => {
      await begin()
      await createTables(query, schema)
      // `claim` refuses the store of another operator, set or sealing key.
      await claim({ run, all: run }, input, sealer)
      await end('COMMIT')
    })
  } catch (error) {
    await close().catch(() => undefined)
    throw error
  }

  // No lease has term 0, so this store rejects every write that requires the leader.
  const followerStore = storeForTerm(0)
  return {
    ...followerStore,
    // The leader calls `in(term)` to get a store that accepts its writes during that term.
    in: storeForTerm,
    lead: leadership.lead,
    resign: leadership.resign,
    close: async () => {
      // A leader tries to resign, so that the followers need not wait for its lease to expire.
      const term = leadership.ownTerm()
      if (term > 0) await leadership.resign(term).catch(() => undefined)
      await inOrder(close)
    },
    // Followers forward messages to the leader through a table. Each response returns as a notice.
    ...createForwardingMethods(connection, inOrder, schema, notices.responseHandlers),
    watch: notices.watch,
  }
}

/** Routes the notices of the NOTIFY channel. */
function createNotices() {
  /** By the id of a forwarded message, who waits for the leader's response. */
  const responseHandlers = new Map<string, (response: string) => void>()
  let watcher: Parameters<SharedStore['watch']>[0] = () => undefined

  const watch: SharedStore['watch'] = (callback) => {
    watcher = callback
  }
  /** A notice is empty after a commit, `mail` for a forwarded message, or `<id> <response>`. */
  const dispatch = (notice: string): void => {
    const [subject = '', response] = notice.split(' ')
    if (response !== undefined) responseHandlers.get(subject)?.(response)
    else watcher(subject === 'mail' ? 'mail' : 'commit')
  }
  return { responseHandlers, watch, dispatch }
}

/** This replica's side of the lease. */
function createLeadership(
  { query }: Connection,
  inOrder: Queue,
  schema: string,
  replicaName: string,
) {
  /** The lease's commit counter as this process left it; -1 while it does not lead. */
  let commitCounter = -1
  /** The term in which this process leads; 0 while it does not. */
  let ownTerm = 0
  /** A new term must exceed this, even if a failover has rolled the lease back. */
  let highestTerm = 0

  const lead: SharedStore['lead'] = (term) =>
    inOrder(async () => {
      // Used only if a new term begins. Half of INTEGER's range is left to count commits.
      const newCounter = randomInt(2 ** 30)
      const [row] = await query(LEAD, [term, replicaName, commitCounter, highestTerm, newCounter])
      const lease = leaseOf(row)
      ownTerm = lease.isOurs ? lease.term : 0
      commitCounter = lease.isOurs ? lease.changes : -1
      highestTerm = Math.max(highestTerm, lease.term)
      return lease
    })

  const resign = (term: number): Promise<void> =>
    inOrder(async () => {
      await query(
        `UPDATE lease SET ends = '-infinity' WHERE term = $1 RETURNING pg_notify('${schema}', '')`,
        [term],
      )
    })

  return {
    lead,
    resign,
    ownTerm: () => ownTerm,
    /** Rejects if another replica has taken over, or a failover has lost commits. */
    requireStillLeader: (term: number) => query(fenceStatement(schema), [term, commitCounter]),
    countCommit: (): void => {
      commitCounter += 1
    },
  }
}

/** Followers `forward` peer messages, and the leader responds in `serveForwarded`. */
function createForwardingMethods(
  { query }: Connection,
  inOrder: Queue,
  schema: string,
  responseHandlers: Map<string, (response: string) => void>,
): Pick<SharedStore, 'forward' | 'serveForwarded'> {
  return {
    forward: async (message) => {
      const id = randomUUID()
      const response = new Promise<string | undefined>((resolve) => {
        responseHandlers.set(id, resolve)
        setTimeout(resolve, TIMEOUT_MS, undefined).unref()
      })
      try {
        const sent = await inOrder(() => query(SEND, [id, message, schema]))
        return sent.length === 0 ? undefined : await response
      } finally {
        responseHandlers.delete(id)
      }
    },
    serveForwarded: async (reply) => {
      for (const row of await inOrder(() => query('DELETE FROM mail RETURNING id, bytes'))) {
        const message = new Uint8Array(column(row, 'bytes') as Uint8Array)
        const response = `${column(row, 'id')} ${await reply(message)}`
        await inOrder(() => query('SELECT pg_notify($1, $2)', [schema, response]))
      }
    },
  }
}

async function createTables(query: Connection['query'], schema: string): Promise<void> {
  // Other replicas may be starting concurrently.
  await query("SELECT pg_advisory_xact_lock(hashtext('eigenx-tee'))")
  await query(`CREATE SCHEMA IF NOT EXISTS ${schema}`)
  const tables = SCHEMA.replaceAll('BLOB', 'BYTEA')
  await query(tables.replace('place INTEGER', 'place BIGINT GENERATED ALWAYS AS IDENTITY'))
  await query(SHARED_SCHEMA)
}

function leaseOf(row: unknown): Lease {
  return {
    term: Number(column(row, 'term')),
    leader: String(column(row, 'leader')),
    isOurs: column(row, 'ours') === true,
    changes: Number(column(row, 'changes')),
  }
}
