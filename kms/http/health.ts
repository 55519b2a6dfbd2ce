/**
 * `GET /health/ready`: 200 when this operator can serve keys, 503 with the reasons when it cannot.
 * Peers have no influence on it. With `?brief` it returns only what their probes read.
 * @module
 */
import type { KmsConfig } from '../config/operator-toml.ts'
import { briefOf } from '../peer/probe.ts'
import { assessProxy, type ProxyFault } from '../telemetry/dependencies.ts'
import type { StatusReport } from '../telemetry/report.ts'
import type { RouteHandler } from './guard.ts'
import { followHops, isTrusted, type Proxies } from './limits.ts'
import { json } from './responses.ts'

export type HealthDeps = {
  status: (isBrief: boolean) => StatusReport
  listen: Pick<KmsConfig['listen'], 'port' | 'publicUrl'>
  proxies: Proxies
}

export function healthHandler(deps: HealthDeps): RouteHandler {
  return async (c) => {
    const isBrief = c.req.query('brief') !== undefined
    const report = deps.status(isBrief)
    const nonce = c.req.query('nonce')?.slice(0, 64)
    const remote = c.env?.incoming?.socket.remoteAddress
    const fault = findProxyFault(deps, remote, c.req.header('x-forwarded-for'))
    const body = isBrief
      ? { ...briefOf(report), nonce }
      : { ...report, proxy: fault && assessProxy(fault) }
    return json(c, JSON.stringify(body), report.status === 'ready' ? 200 : 503)
  }
}

/**
 * Why this request counted against a proxy's rate limit, if its client sent it to the public URL and
 * wrote no X-Forwarded-For itself.
 */
function findProxyFault(
  { listen: { port, publicUrl }, proxies }: HealthDeps,
  remote: string | undefined,
  forwarded: string | undefined,
): ProxyFault | undefined {
  const { caller, unread } = followHops(remote, forwarded, proxies)
  if (unread.length > 0) return isTrusted(caller, proxies) ? 'no-address' : 'unlisted'
  if (forwarded !== undefined || publicUrl === undefined) return undefined
  const url = new URL(publicUrl)
  // The operator has no TLS of its own.
  if (url.protocol === 'https:') return isTrusted(caller, proxies) ? 'no-address' : 'unknown'
  return isTrusted(caller, proxies) && Number(url.port || 80) !== port ? 'no-address' : undefined
}
