/** `container_guard.hosts` in eigenx.toml, and the /etc/hosts that the guard makes of it. Pure. @module */
import * as z from 'zod'

export const HOSTS_FILE = '/etc/hosts'
export const MAX_HOST_ALIASES = 256
/** musl reads a line in pieces of 511 bytes, and takes each piece for a line. */
const MAX_LINE = 400
const MAX_HOST_LINES = 1024

const LOOPBACK: readonly string[] = [
  '127.0.0.1 localhost localhost.localdomain',
  '::1 localhost ip6-localhost ip6-loopback localhost.localdomain',
]

const isAddress = (word: string): boolean => z.regexes.ipv4.test(word) || z.regexes.ipv6.test(word)
/** One spelling for each name: some resolvers ignore capitals and a final dot. */
const isName = (word: string): boolean => word.split('.').every((one) => /^[a-z0-9_-]+$/.test(one))

/** An address and its names, separated by single spaces: `127.0.0.1 db`. */
export function isHostsLine(line: string): boolean {
  const [address = '', ...names] = line.split(' ')
  return line.length <= MAX_LINE && isAddress(address) && names.length > 0 && names.every(isName)
}

export const HostAliases = z
  .array(z.string().refine(isHostsLine, 'expected an IP address and a host name'))
  .max(MAX_HOST_ALIASES)

/** The line's address, in one spelling. */
function addressOf(line: string): string {
  const [address = ''] = line.split(' ')
  return address.includes(':') ? new URL(`http://[${address}]`).hostname : address
}

/**
 * Only the host knows the pod's name and address, on which servers such as Next.js listen. So the
 * host's lines for other names than the release's stay. The host resolves those through DNS anyway.
 */
export function formatHosts(aliases: readonly string[], ofHost: string): string {
  // If the host gives the pod only an IPv6 address, glibc skips IPv4 lines (AI_ADDRCONFIG) and asks DNS.
  const mapped = aliases.filter((line) => line.startsWith('127.')).map((line) => `::ffff:${line}`)
  const released = [...LOOPBACK, ...aliases, ...mapped]
  const taken = new Set(released.flatMap((line) => line.split(' ').slice(1)))
  const others = ofHost.split('\n', MAX_HOST_LINES).map((line) => {
    const [address, ...names] = line.trim().split(/\s+/)
    return [address, ...names.filter((name) => !taken.has(name))].join(' ')
  })
  // c-ares merges lines that share an address or a name, so the host's lines may share neither.
  const addresses = new Set(released.map(addressOf))
  const kept = others.filter((line) => isHostsLine(line) && !addresses.has(addressOf(line)))
  return [...released, ...kept, ''].join('\n')
}
