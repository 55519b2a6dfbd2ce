/** The pod's one host name. Programs such as RabbitMQ name their data folder after it. @module */
import { CLAIM_VOLUME } from './mounts.ts'
import type { Reader } from './reader.ts'
import type { Service } from './services.ts'
import type { Storage } from './volumes.ts'

const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/

/** @returns The pod's `hostname`. Without one, each pod has another name. */
export function convertHostname(
  root: Reader,
  services: readonly Service[],
  storage: Storage,
): string | undefined {
  const wishes = services.flatMap((service) => {
    const { reader, fields } = service
    const name = fields.hostname && reader.forManifest(fields.hostname).toLowerCase()
    return name ? { reader, name, rank: rankOf(service, storage) } : []
  })
  const { hostname: earlier, ownHostname } = root.project.earlier?.pod ?? {}
  const wanted = choose(wishes, ownHostname ?? earlier)
  const isStrict = root.enforces('compose-data')
  const chosen = isStrict || wanted === earlier ? wanted : undefined
  const actual = ownHostname ?? chosen
  for (const { reader, name, rank } of wishes.filter((one) => one.name !== actual))
    if (name === wanted) reader.reportDifference('hostname-not-strict')
    else
      reader.reportDifference(actual === undefined && rank > 0 ? 'hostname-lost' : 'hostname-unfit')
  if (chosen !== undefined) root.reportDifference('hostname', chosen)
  if (earlier !== undefined && ownHostname === undefined && chosen !== earlier)
    if (storage.hasClaim) root.reportDifference('hostname-changed', earlier)
  return chosen
}

/** A volume in the Compose file counts for more than an image's VOLUME. */
function rankOf(service: Service, { volumeMounts, imageVolumes }: Storage): number {
  const ranks = (volumeMounts.get(service) ?? [])
    .filter(({ name }) => name === CLAIM_VOLUME)
    .map(({ mountPath }) => (imageVolumes.includes(`${service.container}:${mountPath}`) ? 1 : 2))
  return Math.max(0, ...ranks)
}

/** @param current - Stays while a service has it, so that a further service moves no data. */
function choose(
  wishes: readonly { name: string; rank: number }[],
  current: string | undefined,
): string | undefined {
  if (wishes.some(({ name }) => name === current)) return current
  const highest = Math.max(...wishes.map(({ rank }) => rank))
  const [name = '', other] = new Set(
    wishes.flatMap((one) => (one.rank === highest ? one.name : [])),
  )
  return other === undefined && DNS_LABEL.test(name) ? name : undefined
}
