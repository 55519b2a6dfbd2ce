/** A reconnecting PostgreSQL session, direct or through a pooler in session mode. @module */
import pg from 'pg'
import { EigenxError } from '../../sdk/errors.ts'
import { trustedContext } from '../../sdk/http/trust.ts'

/** A network partition reports no error. */
export const TIMEOUT_MS = 5_000
const MAX_MESSAGE_CHARS = 300
/** SQLSTATE: connection errors, a server that shuts down, a primary that was demoted. */
const NEEDS_RECONNECT = /^(08|57P|25006)/

export type Connection = {
  query(text: string, values?: readonly unknown[]): Promise<readonly unknown[]>
  begin(): Promise<void>
  end(how: 'COMMIT' | 'ROLLBACK'): Promise<void>
  close(): Promise<void>
}

/** One connection, reopened after it is lost. A transaction never continues on a new connection. */
export function createConnection(
  { url, password }: { url: string; password?: string | undefined },
  schema: string,
  onNotice: (payload: string) => void,
): Connection {
  let current: pg.Client | undefined
  let transaction: pg.Client | undefined
  let isClosed = false

  const connect = async (): Promise<pg.Client> => {
    if (isClosed) throw new Error('closed')
    const client = createClient(url)
    if (password !== undefined) client.password = password
    client.on('error', () => discard(client))
    client.on('notification', ({ payload = '' }) => onNotice(payload))
    try {
      await client.connect()
      // The timeout stops a frozen process from holding the lease's row lock. It is set here because
      // PgBouncer rejects it as a startup parameter.
      await client.query(`SET idle_in_transaction_session_timeout = ${TIMEOUT_MS};
        SET search_path TO ${schema}; LISTEN ${schema}`)
      return client
    } catch (error) {
      discard(client)
      throw explain(error)
    }
  }

  const connected = async (): Promise<pg.Client> => {
    current ??= await connect()
    return current
  }

  const discard = (client: pg.Client) => {
    if (client === current) current = undefined
    // Not awaited: the server may be unreachable.
    client.end().catch(() => undefined)
  }

  const query = async (text: string, values?: readonly unknown[]): Promise<readonly unknown[]> => {
    const client = transaction ?? (await connected())
    try {
      return (await client.query(text, values && [...values])).rows
    } catch (error) {
      // A statement that the server rejected is finished. After any other error it may still be
      // running.
      if (!(error instanceof pg.DatabaseError) || NEEDS_RECONNECT.test(error.code ?? ''))
        discard(client)
      throw explain(error)
    }
  }

  return {
    query,
    begin: async () => {
      transaction = await connected()
      await query('BEGIN')
    },
    end: async (how: 'COMMIT' | 'ROLLBACK') => {
      try {
        await query(how)
      } finally {
        transaction = undefined
      }
    },
    close: async () => {
      isClosed = true
      await current?.end()
    },
  }
}

function createClient(url: string): pg.Client {
  try {
    const client = new pg.Client({
      connectionString: url,
      application_name: 'eigenx-tee',
      keepAlive: true,
      connectionTimeoutMillis: TIMEOUT_MS,
      query_timeout: TIMEOUT_MS,
    })
    useTrustStore(client)
    return client
  } catch (error) {
    // It reads the certificate files that the URL names.
    throw explain(error)
  }
}

function hintFor(reason: string): string {
  if (reason === '23514')
    return 'Another replica holds the leader lease, or the database failed over.'
  if (/CERT|SIGNATURE|^ENOENT$/.test(reason))
    return 'The server’s certificate must be valid for the host in store.url. For a private CA, add sslrootcert=/path/to/ca.pem to the URL.'
  return 'Check the database, store.url and the password. A pooler must run in session mode.'
}

/** The driver lets the URL's TLS settings replace those in its options, so they are amended afterwards. */
function useTrustStore(client: pg.Client): void {
  if (!client.ssl) return
  // The driver hides `key` from enumeration.
  const options = { ...Object(client.ssl), key: Object(client.ssl).key }
  Object.assign(client.connection, { ssl: { ...options, secureContext: trustedContext(options) } })
}

/** Quotes the server's or the driver's message, which contains no password or row. */
function explain(cause: unknown): unknown {
  if (!(cause instanceof Error)) return cause
  const reason = 'code' in cause && cause.code ? String(cause.code) : 'no response'
  // Data corruption has an error code of its own.
  if (/^XX00[12]$/.test(reason)) return cause
  const message = cause.message.replace(/\p{C}/gu, ' ').slice(0, MAX_MESSAGE_CHARS) || reason
  const hint = hintFor(reason)
  return new EigenxError('STORE_UNAVAILABLE', `PostgreSQL: ${message}`, { reason }, { hint, cause })
}
