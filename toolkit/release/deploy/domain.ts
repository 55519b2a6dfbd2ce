/** The DNS records that an app with the setting `https` needs, for the end of `deploy`. @module */
import { isIPv4, isIPv6 } from 'node:net'
import * as z from 'zod'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import { isHttpsDomain } from '../../settings/prepare-options.ts'
import { nameService } from '../prepare/https-objects.ts'
import type { Preparation } from '../prepare/prepare.ts'
import type { Expected } from '../rollout/expected.ts'
import type { Kubectl } from '../rollout/kubectl.ts'

const MAX_ADDRESSES = 8
const Service = z.object({
  status: z.object({
    loadBalancer: z.object({
      ingress: z.array(z.object({ ip: z.string().optional(), hostname: z.string().optional() })),
    }),
  }),
})

type Cluster = Pick<Expected, 'name' | 'kubectl'> & { run: Kubectl['run'] }

/**
 * The host chooses the address, which is harmless: the host carries the traffic anyway. The CAA record
 * must not come from the cluster, so `inspect` reads it over a connection that ends in the app.
 * @param cluster - `undefined` for the simulator.
 */
export async function describeDomain(
  { options, prepared }: Pick<Preparation, 'options' | 'prepared'>,
  cluster?: Cluster,
): Promise<string[]> {
  const domain = options.https
  if (domain === undefined) return []
  const { data } = parseInitdata(utf8ToBytes(prepared.initdataToml))
  const app = parseEigenxToml(data['eigenx.toml'] ?? '').appId.toLowerCase()
  return [
    ...(cluster
      ? await describeAddress(domain, cluster)
      : [
          `In a cluster, ${domain} needs a DNS record for the load balancer. The simulator has none, and orders no certificate: docs/how-to/https.md#try-it-on-the-simulator`,
        ]),
    'Once HTTPS works, add the CAA record that this prints, so that the host cannot get a certificate:',
    `  eigenx-tee inspect https://${domain} --app ${app} --verbose | grep CAA`,
  ]
}

async function describeAddress(domain: string, { name, run, kubectl }: Cluster): Promise<string[]> {
  const service = `service/${nameService(name)}`
  const { out } = await run(['get', service, '-o', 'json'])
  const ingress = Service.safeParse(tryJson(out)).data?.status.loadBalancer.ingress ?? []
  const records = ingress.slice(0, MAX_ADDRESSES).flatMap(({ ip = '', hostname = '' }) => {
    if (isIPv4(ip)) return `A ${ip}`
    if (isIPv6(ip)) return `AAAA ${ip}`
    return isHttpsDomain(hostname) ? `CNAME ${hostname}.` : []
  })
  if (records.length === 0)
    return [
      `${domain} needs a DNS record for the load balancer, which has no address yet. This shows its EXTERNAL-IP:`,
      `  ${kubectl(`get ${service} --watch`)}`,
    ]
  const isAlias = records.some((record) => record.startsWith('CNAME'))
  return [
    'Create this DNS record, unless it exists. HTTPS works within two minutes after the record does.',
    ...records.map((record) => `  ${domain}. ${record}`),
    ...(isAlias
      ? ['A name with a CNAME cannot have a CAA record, so prefer your provider’s alias record.']
      : []),
  ]
}
