/**
 * Deprecated request forms, rewritten to the current one: GET with a query, and POST without the
 * `eigenx-request` header. They are served on the Unix socket only. On the TCP port any SSRF bug in
 * the app could send them.
 * @module
 */
import type { Context, Hono } from 'hono'
import { tryJson } from '../../sdk/bytes.ts'
import { REQUEST_HEADER } from '../../sdk/client/endpoint.ts'
import { isRecord } from '../../sdk/client/problem.ts'
import { requestInvalid } from '../../sdk/errors.ts'
import type { Endpoint } from './schemas.ts'

export const GET_ENDPOINTS: readonly Endpoint[] = [
  'GetMnemonic',
  'GetAddresses',
  'GetKey',
  'GetTlsKey',
  'GetStorageKey',
  'GetSecret',
  'Info',
  'Version',
]
/** A query carries these as decimal text. */
const NUMERIC_FIELDS: readonly string[] = ['words', 'count', 'start', 'version', 'generation']

/** Call it before the current routes are added. */
export function addDeprecatedRoutes(app: Hono): void {
  for (const name of GET_ENDPOINTS)
    app.on(['GET', 'POST'], `/${name}`, async (c, next) => {
      const isPost = c.req.method === 'POST'
      if (isPost && c.req.header(REQUEST_HEADER) !== undefined) return await next()
      const text = isPost ? await c.req.text() : JSON.stringify(readQuery(c))
      const headers = { [REQUEST_HEADER]: 'true' }
      return await app.request(`/${name}`, { method: 'POST', headers, body: withNumbers(text) })
    })
}

function readQuery(c: Context): Record<string, string> {
  for (const [name, values] of Object.entries(c.req.queries()))
    if (values.length > 1) throw requestInvalid(name.slice(0, 64), 'a parameter is given twice')
  return c.req.query()
}

function withNumbers(text: string): string {
  const fields = tryJson(text)
  if (!isRecord(fields)) return text
  for (const name of NUMERIC_FIELDS) {
    const value = fields[name]
    if (typeof value === 'string' && /^(0|[1-9]\d{0,9})$/.test(value)) fields[name] = Number(value)
  }
  return JSON.stringify(fields)
}
