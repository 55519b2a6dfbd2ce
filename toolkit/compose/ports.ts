/** The ports that the services publish, and those on which two of them would listen. @module */
import { MAX_OPEN_PORTS } from '../../policy/open-ports.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { findSharedPorts, listImagePorts } from '../../policy/prepare/shared-ports.ts'
import { isIsolated } from './hosts.ts'
import type { Reader } from './reader.ts'
import type { Service } from './services.ts'
import type { Node } from './yaml.ts'

export type Published = { service: Service; port: number; target: number; protocol: string }
type Mapping = { address: string; published: string; target: string; protocol: string }

/** IPv6 has several spellings of `::1`, and two of an IPv4 address. */
const LOOPBACK = /^\[?(?:127\.|[0:]+ffff:(?:127\.|7f\w\w:)|[0:]+1\]?$|localhost$)/i
const ANY_ADDRESS = /^(?:|0\.0\.0\.0|\[?::\]?)$/
const PORT_KEYS = [
  'target',
  'published',
  'host_ip',
  'protocol',
  'mode',
  'name',
  'app_protocol',
] as const

export function convertPorts(
  root: Reader,
  services: readonly Service[],
  networks: Node | undefined,
  imageOf: (service: Service) => ImageConfig | undefined,
): Published[] {
  const open: Published[] = []
  const listeners = services.map((service) => {
    const { reader, fields } = service
    const [program] = reader.list(fields.entrypoint)[0]?.text?.match(/[^\s'"]+/) ?? []
    const ports = [...listImagePorts(imageOf(service), program)]
    for (const node of reader.list(fields.expose)) {
      const { target, protocol } = splitMapping(reader.forDecision(node))
      // A port that comes from .env is named in no message.
      if (reader.secrets.listIn(reader.template(node)).length === 0)
        ports.push(...(expand(target) ?? []).map((port) => `${port}/${protocol}`))
    }
    const isReachable = !isIsolated(service, networks)
    for (const node of reader.list(fields.ports))
      for (const { isOpen, ...one } of readPorts(reader, node, isReachable)) {
        ports.push(`${one.target}/${one.protocol}`)
        if (isOpen) publish(open, { service, ...one }, node)
      }
    return { name: reader.service, ports: service.role === 'init' ? [] : ports }
  })
  for (const { port, names } of findSharedPorts(listeners))
    root.reportDifference('shared-port', `${port} (${names.join(', ')})`)
  const exposed = open.filter((one) => !isBehindSidecar(root, one))
  for (const { service, port, target, protocol } of exposed)
    root.reportDifference(
      'open',
      `${port}${protocol === 'tcp' ? '' : '/udp'} to ${service.reader.service}:${target}`,
    )
  for (const { port, protocol } of open)
    if (protocol === 'udp') root.reportDifference('udp', String(port))
  if (open.length === 0) root.reportDifference('closed')
  return open
}

export const isBehindSidecar = ({ project }: Reader, { target, protocol }: Published): boolean =>
  protocol === 'tcp' && target === project.httpsPort

function publish(open: Published[], one: Published, node: Node): void {
  const { service, port, target, protocol } = one
  const alike = open.filter((other) => other.protocol === protocol)
  const rival =
    alike.find(
      (other) => other.port === port && (other.service !== service || other.target !== target),
    ) ?? alike.find((other) => other.target === target && other.service !== service)
  if (rival !== undefined) {
    const { service: name } = rival.service.reader
    service.reader.refuse(
      node,
      rival.port === port
        ? `${name} publishes port ${port} too. Publish another one.`
        : `${name} publishes its port ${target} too, and the containers of a pod share one address. Let one of them listen on another port.`,
    )
  } else if (open.length === MAX_OPEN_PORTS)
    service.reader.refuse(node, `A pod can open ${MAX_OPEN_PORTS} ports. Publish fewer.`)
  else if (!alike.some((other) => other.port === port)) open.push(one)
}

function readPorts(
  reader: Reader,
  node: Node,
  isReachable: boolean,
): (Omit<Published, 'service'> & { isOpen: boolean })[] {
  const { address, published, target, protocol } = readMapping(reader, node)
  const [targets, ports] = [expand(target), expand(/^0?$/.test(published) ? target : published)]
  if (!targets || !ports || (targets.length > 1 && targets.length !== ports.length))
    return reader.refuse(node, 'A port must be a number or a range, as in "8080:80".') ?? []
  if (protocol !== 'tcp' && protocol !== 'udp')
    return reader.refuse(node, 'A pod opens only TCP and UDP ports.') ?? []
  const isOpen = isReachable && !LOOPBACK.test(address)
  if (!isReachable) reader.reportDifference('isolated', `${reader.service}:${target}`)
  else if (!isOpen) reader.reportDifference('loopback', `${reader.service}:${target}`)
  else if (!ANY_ADDRESS.test(address))
    reader.reportDifference('any-address', `${reader.service}:${target}`)
  return targets.map((one, at) => ({ port: ports[at] ?? one, target: one, protocol, isOpen }))
}

function readMapping(reader: Reader, node: Node): Mapping {
  if (node.entries === undefined) return splitMapping(reader.forManifest(node))
  const { target, published, host_ip, protocol, ...others } = reader.fields(node, PORT_KEYS)
  // `docker compose config` gives every port the default mode.
  for (const one of Object.values(others))
    if (one.key !== 'mode' || reader.forDecision(one) !== 'ingress')
      reader.reportDifference('ignored', reader.place(`ports.${one.key}`))
  const textOf = (one: Node | undefined): string =>
    one ? reader.forManifest({ ...one, key: node.key }) : ''
  return {
    address: reader.forDecision(host_ip),
    published: textOf(published),
    target: textOf(target),
    protocol: textOf(protocol).toLowerCase() || 'tcp',
  }
}

/** `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]` */
function splitMapping(text: string): Mapping {
  const [ports = '', protocol = 'tcp'] = text.trim().toLowerCase().split('/')
  const [target = '', published = '', ...address] = ports.split(':').reverse()
  return { address: address.reverse().join(':'), published, target, protocol }
}

/** A range is cut where it exceeds what a pod can open. */
function expand(range: string): number[] | undefined {
  const [, first, last = first] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(range) ?? []
  const [low, high] = [Number(first), Number(last)]
  if (!(low > 0 && low <= high && high <= 65_535)) return undefined
  return Array.from({ length: Math.min(high - low, MAX_OPEN_PORTS) + 1 }, (_, at) => low + at)
}
