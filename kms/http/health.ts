/**
 * `GET /health/ready`: 200 when this operator can serve keys, 503 with the reasons when it cannot.
 * Peers have no influence on it. With `?brief` it returns only what their probes read.
 * @module
 */
import { briefOf } from '../peer/probe.ts'
import type { StatusReport } from '../telemetry/report.ts'
import type { RouteHandler } from './guard.ts'
import { json } from './responses.ts'

export function healthHandler(deps: { status: (isBrief: boolean) => StatusReport }): RouteHandler {
  return async (c) => {
    const isBrief = c.req.query('brief') !== undefined
    const report = deps.status(isBrief)
    const nonce = c.req.query('nonce')?.slice(0, 64)
    const body = isBrief ? { ...briefOf(report), nonce } : report
    return json(c, JSON.stringify(body), report.status === 'ready' ? 200 : 503)
  }
}
