/**
 * Deprecated request forms, rewritten to the current one: GET with a query, and POST without the
 * `eigenx-request` header. They are served on the Unix socket only. On the TCP port any SSRF bug in
 * the app could send them.
 * @module
 */
import { isRecord, tryJson } from '../../sdk/bytes.ts'
import { REQUEST_HEADER } from '../../sdk/client/endpoint.ts'
import { requestInvalid } from '../../sdk/errors.ts'
import type { AppRequest } from '../http.ts'
import type { Endpoint } from '../schemas.ts'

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

/** @returns The request in its current form. Any other than a deprecated one is unchanged. */
export function rewriteDeprecated(request: AppRequest): AppRequest {
  const { method, path, query, header, body } = request
  const isDeprecated =
    method === 'GET' || (method === 'POST' && header(REQUEST_HEADER) === undefined)
  if (!isDeprecated || !GET_ENDPOINTS.some((name) => path === `/${name}`)) return request
  const text = method === 'POST' ? body : JSON.stringify(readQuery(query))
  return {
    ...request,
    method: 'POST',
    header: (name) => (name === REQUEST_HEADER ? 'true' : header(name)),
    body: text && withNumbers(text),
  }
}

function readQuery(query: URLSearchParams): Record<string, string> {
  const fields = new Map<string, string>()
  for (const [name, value] of query) {
    if (fields.has(name)) throw requestInvalid(name.slice(0, 64), 'a parameter is given twice')
    fields.set(name, value)
  }
  return Object.fromEntries(fields)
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
