/**
 * Selects the proxy for a URL from `https_proxy`, `http_proxy` and `no_proxy`. Either letter case is
 * read and lower case wins, as in curl and Node.
 * @module
 */
import { configInvalid } from '../errors.ts'
import { isLoopbackHost } from '../loopback.ts'

export type Environment = Readonly<Record<string, string | undefined>>

const ALWAYS_DIRECT: readonly string[] = ['localhost', '127.0.0.1', '::1']

/**
 * @returns `undefined` for a direct connection.
 * @throws EigenxError CONFIG_INVALID. It never quotes the value, which may hold a password.
 */
export function proxyFor(target: URL, env: Environment): URL | undefined {
  const variable = target.protocol === 'https:' ? 'https_proxy' : 'http_proxy'
  const value = readVariable(env, variable)
  if (value === '' || isExempt(target, env)) return undefined
  const url = value.includes('://') ? value : `http://${value}`
  if (/^https?:/i.test(url) && URL.canParse(url)) return new URL(url)
  const name = variable.toUpperCase()
  throw configInvalid(name, `${name} must be an http:// or https:// URL.`, {
    hint: 'SOCKS proxies are not supported. List hosts that need no proxy in NO_PROXY.',
  })
}

export const portOf = (url: URL): string => url.port || (url.protocol === 'https:' ? '443' : '80')

function readVariable(env: Environment, name: string): string {
  return (env[name] || env[name.toUpperCase()] || '').trim()
}

function isExempt(target: URL, env: Environment): boolean {
  const host = target.hostname.replace(/^\[|\]$|\.$/g, '')
  if (ALWAYS_DIRECT.includes(host)) return true
  // Node's own proxy mode exempts no loopback address, so follow it for the rest of 127.0.0.0/8.
  if (isLoopbackHost(host) && env.NODE_USE_ENV_PROXY !== '1') return true
  return readVariable(env, 'no_proxy')
    .toLowerCase()
    .split(/[\s,]+/)
    .some((entry) => entry !== '' && matches(entry, host, portOf(target)))
}

/** @param entry - `*`, a CIDR range, or a domain or address with an optional port. */
function matches(entry: string, host: string, port: string): boolean {
  if (entry === '*') return true
  if (entry.includes('/')) return isInRange(host, entry)
  const [, name = entry, onlyPort = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  const domain = name.replace(/^\*?\.|^\[|\]$|\.$/g, '')
  return onlyPort === port && (host === domain || host.endsWith(`.${domain}`))
}

function isInRange(host: string, range: string): boolean {
  const { BlockList, isIP } = globalThis.process.getBuiltinModule('node:net')
  const [, network = '', prefix] = /^(.+)\/(\d{1,3})$/.exec(range) ?? []
  const version = isIP(host)
  if (version === 0 || version !== isIP(network)) return false
  if (Number(prefix) > (version === 4 ? 32 : 128)) return false
  const family = version === 4 ? 'ipv4' : 'ipv6'
  const list = new BlockList()
  list.addSubnet(network, Number(prefix), family)
  return list.check(host, family)
}
