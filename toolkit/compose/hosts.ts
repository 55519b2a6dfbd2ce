/** Compose's networks, as the names that resolve inside the pod. @module */
import { isHostsLine, MAX_HOST_ALIASES } from '../../policy/hosts.ts'
import { isNull, type Reader, show } from './reader.ts'
import type { Service } from './services.ts'
import type { Node } from './yaml.ts'

const LOOPBACK = '127.0.0.1'
const NETWORK_KEYS = [
  'name',
  'driver',
  'driver_opts',
  'ipam',
  'external',
  'internal',
  'enable_ipv4',
  'enable_ipv6',
  'attachable',
  'labels',
] as const
const ATTACHMENT_KEYS = [
  'aliases',
  'ipv4_address',
  'ipv6_address',
  'link_local_ips',
  'mac_address',
  'driver_opts',
  'priority',
  'gw_priority',
  'interface_name',
] as const

/** @returns The pod's `hostAliases`. */
export function convertHosts(
  root: Reader,
  services: readonly Service[],
  networks: Node | undefined,
): { ip: string; hostnames: string[] }[] {
  for (const network of root.entries(networks)) {
    const { name, ...settings } = root.fields(network, NETWORK_KEYS)
    if ([settings.driver, name].some((one) => root.forDecision(one) === 'host'))
      root.refuse(network, 'This is the host’s network, which a pod in its own VM cannot join.')
    if (network.key !== 'default' || Object.keys(settings).length > 0)
      root.reportDifference('networks', show(network.key))
  }
  const lines = new Map<string, Set<string>>()
  const add = (reader: Reader, node: Node, written: string, ip: string): void => {
    const name = written.toLowerCase()
    const addresses = lines.get(name) ?? new Set<string>()
    if (name === '' || (name === 'localhost' && ip === LOOPBACK)) return
    if (name !== written) reader.reportDifference('lower-case', show(written))
    if (!isHostsLine(`${ip} ${name}`))
      reader.refuse(node, `${show(written)} is no host name, or has no IP address.`)
    else if (addresses.size > 0 && addresses.has(LOOPBACK) !== (ip === LOOPBACK))
      reader.refuse(
        node,
        `${show(name)} names a service and another address, and the pod has one /etc/hosts.`,
      )
    else if (lines.set(name, addresses.add(ip)).size === MAX_HOST_ALIASES + 1)
      reader.refuse(node, `A pod has at most ${MAX_HOST_ALIASES} host names.`)
  }
  for (const service of services) {
    const { reader, node, name } = service
    checkMode(service, services)
    if (isHostsLine(`${LOOPBACK} ${name.toLowerCase()}`)) add(reader, node, name, LOOPBACK)
    for (const alias of listAliases(service)) add(reader, ...alias, LOOPBACK)
  }
  for (const { reader, fields } of services)
    for (const [node, name, ip] of listExtraHosts(reader, fields.extra_hosts)) {
      if (ip === 'host-gateway') reader.reportDifference('host-gateway', show(name))
      else add(reader, node, name, ip.replace(/^\[|\]$/g, ''))
      if (services.length > 1 && ip !== 'host-gateway')
        reader.reportDifference('shared-settings', reader.place('extra_hosts'))
    }
  if (services.length > 1) root.reportDifference('localhost')
  return [...new Set([...lines.values()].flatMap((ips) => [...ips]))].map((ip) => ({
    ip,
    hostnames: [...lines].flatMap(([name, ips]) => (ips.has(ip) ? name : [])),
  }))
}

/** Docker publishes no port of a service that has no network, or only internal ones. */
export function isIsolated({ reader, fields }: Service, networks: Node | undefined): boolean {
  const mode = reader.forDecision(fields.network_mode)
  if (mode !== '') return mode === 'none'
  const names = fields.networks?.entries
    ? [...fields.networks.entries.keys()]
    : reader.list(fields.networks).map((node) => reader.forDecision(node))
  return (names.length > 0 ? names : ['default']).every((name) => {
    const internal = networks?.entries?.get(name)?.entries?.get('internal')
    return internal !== undefined && !isNull(internal) && reader.flag(internal)
  })
}

function checkMode({ reader, fields }: Service, services: readonly Service[]): void {
  const { network_mode: node } = fields
  const mode = reader.forDecision(node)
  const isOwn = (one: Service): boolean =>
    mode === `container:${one.reader.forDecision(one.fields.container_name)}`
  if (node === undefined || /^(?:|bridge|default|service:.*)$/.test(mode) || services.some(isOwn))
    return
  if (mode === 'host')
    reader.refuse(
      node,
      'A pod runs in its own VM, and cannot join the host’s network. Remove network_mode, and publish ports.',
    )
  else if (mode.startsWith('container:'))
    reader.refuse(node, 'network_mode names a container that is not in this file.')
  else reader.reportDifference('networks', reader.place(node.key))
}

function listAliases({ reader, fields }: Service): [Node, string][] {
  const { container_name, hostname, networks, links } = fields
  const attachments = networks?.entries ? reader.entries(networks) : []
  const aliases = attachments.flatMap((network) => {
    const { aliases, ...others } = isNull(network) ? {} : reader.fields(network, ATTACHMENT_KEYS)
    reader.ignore(...Object.values(others))
    return reader.list(aliases)
  })
  const named = [container_name ?? [], hostname ?? [], aliases].flat()
  return [
    ...named.map((node): [Node, string] => [node, reader.forManifest(node)]),
    ...reader
      .list(links)
      .map((node): [Node, string] => [node, reader.forManifest(node).split(':')[1] ?? '']),
  ]
}

function listExtraHosts(
  reader: Reader,
  node: Node | undefined,
): [Node, name: string, ip: string][] {
  if (node?.entries)
    return reader
      .entries(node)
      .flatMap((entry) =>
        reader
          .list(entry)
          .map((ip): [Node, string, string] => [ip, entry.key, reader.forManifest(ip)]),
      )
  return reader.list(node).map((item) => {
    const [name = '', ip = ''] = reader.forManifest(item).split(/[=:](.*)/s)
    return [item, name, ip]
  })
}
