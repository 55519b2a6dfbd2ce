/** The pod's one host name. Programs such as RabbitMQ name their data folder after it. @module */
import type { Reader } from './reader.ts'
import type { Service } from './services.ts'

const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/

/** @returns The pod's `hostname`. Without one, each pod has another name. */
export function convertHostname(
  root: Reader,
  services: readonly Service[],
  hasVolume: (service: Service) => boolean,
): string | undefined {
  const wishes = services.flatMap((service) => {
    const { reader, fields } = service
    const name = fields.hostname && reader.forManifest(fields.hostname).toLowerCase()
    return name ? { reader, name, hasVolume: hasVolume(service) } : []
  })
  const { hostname: earlier, ownHostname } = root.project.earlier?.pod ?? {}
  const wanted = choose(wishes, ownHostname ?? earlier)
  const isStrict = root.enforces('compose-data')
  const chosen = isStrict || wanted === earlier ? wanted : undefined
  const actual = ownHostname ?? chosen
  for (const { reader, name } of wishes)
    if (name !== actual) reader.differ(name === wanted ? 'hostname-not-strict' : 'hostname-unfit')
  if (chosen !== undefined) root.differ('hostname', chosen)
  if (earlier !== undefined && ownHostname === undefined && chosen !== earlier)
    if (services.some(hasVolume)) root.differ('hostname-changed', earlier)
  return chosen
}

/** @param current - Stays while a service has it, so that a further service moves no data. */
function choose(
  wishes: readonly { name: string; hasVolume: boolean }[],
  current: string | undefined,
): string | undefined {
  if (wishes.some(({ name }) => name === current)) return current
  const withVolume = wishes.filter(({ hasVolume }) => hasVolume)
  const [name = '', other] = new Set(
    (withVolume.length > 0 ? withVolume : wishes).map((one) => one.name),
  )
  return other === undefined && DNS_LABEL.test(name) ? name : undefined
}
