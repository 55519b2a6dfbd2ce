/**
 * Finds a pod's disk server. The release pins its name. The replica's number, the namespace and the
 * resolvers come from two files of the host, which the agent policy admits.
 * @module
 */
import { Resolver } from 'node:dns/promises'
import { readdirSync } from 'node:fs'
import { BlockList, isIP } from 'node:net'
import { join } from 'node:path'
import { errorCode } from '../../../sdk/error-code.ts'
import { readFileBounded } from '../../../sdk/node/files.ts'
import type { VolumeConfig } from '../../config/volume.ts'
import { HOST_FILES } from '../../containers/sealed.ts'

/** Only a podVM has it, and only this namespace reaches the cluster. */
export const POD_NETWORK = '/run/netns/podns'

const MAX_HOST_FILE_BYTES = 64 * 1024
const MAX_RESOLVERS = 3

export type ServerName = NonNullable<VolumeConfig['server']>
export type HostFiles = { hostname: string; resolvConf: string }
/** `disk` is the name in the server's greeting. */
export type Server = { disk: string; address: string }

/** A `BlockList` also matches an IPv4 address that is written as IPv6. */
function isOutside(subnets: readonly (readonly [string, number])[]): (address: string) => boolean {
  const familyOf = (address: string): 'ipv4' | 'ipv6' => (isIP(address) === 6 ? 'ipv6' : 'ipv4')
  const list = new BlockList()
  for (const [start, bits] of subnets) list.addSubnet(start, bits, familyOf(start))
  return (address) =>
    isIP(address) !== 0 && !address.includes('%') && !list.check(address, familyOf(address))
}

const THIS_POD = [
  ['0.0.0.0', 8],
  ['127.0.0.0', 8],
  ['::', 127],
] as const

/** A node's DNS cache has a link-local address. */
export const mayResolveAt = isOutside(THIS_POD)
/** The last three are Azure's WireServer, and the IPv6 addresses of AWS's and Google's metadata services. */
export const mayConnectTo = isOutside([
  ...THIS_POD,
  ['169.254.0.0', 16],
  ['fe80::', 10],
  ['168.63.129.16', 32],
  ['fd00:ec2::', 32],
  ['fd20:ce::', 32],
])

/** Pure. @throws Error if the files name no replica, namespace or resolver */
export function nameServer(
  { name, perReplica }: ServerName,
  { hostname, resolvConf }: HostFiles,
): { disk: string; host: string; resolvers: string[] } {
  const [pod = ''] = hostname.trim().split('.')
  const ordinal = perReplica ? /-(\d{1,10})$/.exec(pod)?.[1] : '0'
  if (ordinal === undefined) throw new Error('the pod’s host name ends with no replica number')
  const lines = resolvConf.split('\n').map((line) => line.trim().split(/\s+/))
  const valuesOf = (key: string): string[] =>
    lines.filter(([first]) => first === key).map(([, value = '']) => value)
  const [domain = ''] = valuesOf('search')
  const namespace = /^([a-z0-9-]{1,63})\.svc\.[a-z0-9.-]{1,180}$/.exec(domain)?.[1]
  const resolvers = valuesOf('nameserver').filter(mayResolveAt).slice(0, MAX_RESOLVERS)
  if (namespace === undefined || resolvers.length === 0)
    throw new Error('the pod does not use the cluster’s DNS')
  const server = `${name}-${ordinal}`
  return { disk: `${server}.${namespace}`, host: `${server}.${name}.${domain}`, resolvers }
}

function findHostFile(name: string): string | undefined {
  try {
    const files = readdirSync(HOST_FILES, { withFileTypes: true })
    // Kata names each copy CONTAINER-RANDOM-NAME. A user's mount may be named db-hostname.
    const file = files.find(
      (one) => one.isFile() && one.name.replace(/^(?:[^-]*-){1,2}/, '') === name,
    )
    return file && join(HOST_FILES, file.name)
  } catch {
    return undefined
  }
}

/**
 * The host copies this file for the first container after the pause container. By then the packet
 * filter exists, which would cut an earlier connection.
 */
export const hasPodStarted = (): boolean => findHostFile('hostname') !== undefined

async function readHostFile(field: string): Promise<string> {
  const path = findHostFile(field)
  if (path === undefined) throw new Error(`the host has not supplied the pod’s ${field}`)
  const bytes = await readFileBounded(path, { field, maxBytes: MAX_HOST_FILE_BYTES })
  return Buffer.from(bytes).toString('latin1')
}

/** A server that has moved has a new address, so this asks for every connection. */
export async function locateServer(server: ServerName): Promise<Server> {
  const { disk, host, resolvers } = nameServer(server, {
    hostname: await readHostFile('hostname'),
    resolvConf: await readHostFile('resolv.conf'),
  })
  const resolver = new Resolver({ timeout: 2000, tries: 2 })
  resolver.setServers(resolvers)
  const [address = ''] = await resolver
    .resolve4(host)
    .catch(() => resolver.resolve6(host))
    .catch((error) => {
      throw new Error(`${host} has no address (${errorCode(error)})`)
    })
  if (!mayConnectTo(address)) throw new Error(`${host} has the local address ${address}`)
  return { disk, address }
}
