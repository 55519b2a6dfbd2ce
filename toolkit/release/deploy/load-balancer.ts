/** The HTTPS sidecar's Service in the cluster. The host chooses every value. Pure. @module */
import { isIP } from 'node:net'
import * as z from 'zod'
import { tryJson } from '../../../sdk/bytes.ts'
import { AWS_SCHEME, PUBLIC_SCHEME } from '../../load-balancers.ts'
import { isHttpsDomain } from '../../settings/prepare-options.ts'

const MAX_ADDRESSES = 8
const Ingress = z.object({ ip: z.string().optional(), hostname: z.string().optional() })
const Service = z.object({
  metadata: z.object({ annotations: z.record(z.string(), z.string()).optional() }).optional(),
  spec: z.object({ type: z.literal('LoadBalancer').optional() }).optional(),
  status: z.object({ loadBalancer: z.object({ ingress: z.array(Ingress).default([]) }) }),
})

/** `type` is that of the DNS record for `host`. */
export type Address = { type: 'A' | 'AAAA' | 'ALIAS'; host: string; url: URL }
export type LoadBalancer = { addresses: Address[]; mayBeInternal: boolean }

/** @returns `undefined` unless kubectl's output is a Service with a load balancer. */
export function parseLoadBalancer(json: string): LoadBalancer | undefined {
  const service = Service.safeParse(tryJson(json)).data
  if (service === undefined) return undefined
  const addresses = service.status.loadBalancer.ingress.slice(0, MAX_ADDRESSES).flatMap(toAddress)
  const isAws = addresses.some(({ host }) => host.endsWith('.amazonaws.com'))
  const isPublic = service.metadata?.annotations?.[AWS_SCHEME] === PUBLIC_SCHEME
  return { addresses, mayBeInternal: isAws && !isPublic }
}

function toAddress({ ip = '', hostname = '' }: z.infer<typeof Ingress>): Address[] {
  const version = isIP(ip)
  if (version === 0 && !isHttpsDomain(hostname)) return []
  const host = version === 0 ? hostname : ip
  const type = version === 0 ? 'ALIAS' : version === 4 ? 'A' : 'AAAA'
  const url = `https://${version === 6 ? `[${host}]` : host}`
  // No URL has an IPv6 zone, or malformed Punycode.
  return URL.canParse(url) ? [{ type, host, url: new URL(url) }] : []
}
