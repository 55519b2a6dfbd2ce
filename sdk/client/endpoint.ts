/**
 * Where the helper is: at the endpoint that the app names, else at the simulator's from the
 * environment, else at the socket of the pod, else at the guest's port for containers.
 *
 * Keys travel over the endpoint, so plain http is accepted on loopback only. The host may be able
 * to set the environment of a container. So a variable can name loopback or a socket, and nothing
 * else.
 * @module
 */
import { configInvalid, type EigenxError } from '../errors.ts'
import { isLoopbackHost, isSecureUrl } from '../loopback.ts'

export type Endpoint = {
  /** Without a slash at its end. */
  url: string
  socketPath?: string
  /** For error texts. */
  name: string
}

/** Set by `eigenx-tee sim`; wins over the socket of the pod. */
export const SIMULATOR_ENDPOINT = 'EIGENX_SIMULATOR_ENDPOINT'

/** Where the helper listens unless told otherwise. */
export const HELPER_SOCKET = '/run/eigenx/eigenx.sock'

/** Where a helper in the guest's image serves containers, which cannot mount its socket. */
export const HELPER_URL = 'http://127.0.0.1:8010'

/**
 * Must be `true` in every request for a key: an SSRF attack, which controls only a URL, cannot send
 * it.
 */
export const REQUEST_HEADER = 'eigenx-request'

/**
 * @param text - An absolute path, `unix:///path`, or an http(s) base URL.
 * @throws EigenxError CONFIG_INVALID
 */
export function parseEndpoint(text: string, source: 'option' | 'environment'): Endpoint {
  const path = text.startsWith('unix://') ? text.slice('unix://'.length) : text
  if (path.startsWith('/')) {
    if (path.includes('\0') || path.length > 107)
      throw invalid(source, 'a socket path is at most 107 characters')
    return { url: 'http://localhost', socketPath: path, name: path }
  }
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || (url.protocol !== 'http:' && url.protocol !== 'https:'))
    throw invalid(source, 'expected an absolute socket path or an http(s) URL')
  if (url.username !== '' || url.password !== '' || url.search !== '' || url.hash !== '')
    throw invalid(source, 'a base URL has no credentials, query or fragment')
  if (!isSecureUrl(text) || (source === 'environment' && !isLoopbackHost(url.hostname)))
    throw invalid(source, 'keys do not travel over plain http beyond loopback')
  return { url: url.href.replace(/(?<!\/)\/+$/, ''), name: url.origin }
}

function invalid(source: 'option' | 'environment', problem: string): EigenxError {
  const path = source === 'option' ? 'endpoint' : SIMULATOR_ENDPOINT
  return configInvalid(path, `${path}: ${problem}`)
}
