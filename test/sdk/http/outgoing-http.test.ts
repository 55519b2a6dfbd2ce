import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import {
  DEFAULT_RETRY,
  exponentialDelayMs,
  parseRetryAfter,
  retryDelayMs,
} from '../../../sdk/http/backoff.ts'
import { type HttpRequest, requestBytes } from '../../../sdk/http/node-http.ts'
import { proxyFor } from '../../../sdk/http/proxy.ts'
import { requestWithRetry } from '../../../sdk/http/retry.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { selfSign } from '../../../sdk/node/self-signed.ts'
import { trustExtra } from '../../kit/extra-roots.ts'

const get = (url: string): HttpRequest => ({
  method: 'GET',
  url,
  timeoutMs: 20_000,
  maxBytes: 100,
  peer: 'the service',
})

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

describe('proxy selection', () => {
  it.each([
    ['https://rpc.example', '', true],
    ['http://rpc.example', '', false],
    ['https://localhost', '', false],
    ['https://127.0.0.9', '', false],
    ['https://[::1]', '', false],
    ['https://rpc.example', '*', false],
    ['https://rpc.example', 'other, .EXAMPLE', false],
    ['https://rpc.example', '*.example', false],
    ['https://rpc.example', 'ample', true],
    ['https://rpc.example', 'rpc.example:443', false],
    ['https://rpc.example', 'rpc.example:8443', true],
    ['https://10.1.2.3', '10.0.0.0/8', false],
    ['https://11.1.2.3', '10.0.0.0/8,11.0.0.0/99,fd00::/8', true],
    ['https://[fd00::1]', 'fd00::1', false],
    ['https://[fd00::1]', 'fd00::/8', false],
  ])('%s with NO_PROXY=%s uses HTTPS_PROXY: %s', (url, NO_PROXY, isProxied) => {
    const proxy = proxyFor(new URL(url), { HTTPS_PROXY: 'proxy:3128', NO_PROXY })
    expect(proxy?.href).toBe(isProxied ? 'http://proxy:3128/' : undefined)
  })

  it('refuses a SOCKS proxy without quoting its password', () => {
    const select = () => proxyFor(new URL('https://a.example'), { https_proxy: 'socks5://u:pw@p' })
    expect(select).toThrow(/HTTPS_PROXY must be/)
    expect(select).not.toThrow(/pw/)
  })
})

describe('a request behind a proxy', () => {
  /** The proxy answers for 127.0.0.2 itself, so even a bypassed proxy keeps traffic on loopback. */
  async function startProxy(
    certifiedAddress = '127.0.0.2',
    status = 200,
  ): Promise<IncomingMessage[]> {
    const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
    const cert = await selfSign(privateKey, { type: 'ip', value: certifiedAddress })
    const key = privateKey.export({ type: 'pkcs8', format: 'pem' })
    const origin = createTlsServer({ key, cert }, (_, response) => response.end())
    trustExtra(cert)
    const seen: IncomingMessage[] = []
    const proxy = createServer((request, response) => response.end(String(seen.push(request))))
    proxy.on('connect', (request, socket) => {
      seen.push(request)
      socket.write(`HTTP/1.1 ${status} -\r\n\r\n`)
      origin.emit('connection', socket)
    })
    onTestFinished(() => {
      for (const { socket } of seen) socket.destroy()
    })
    const url = `http://user:p%40ss@${await listen(proxy)}`
    const env = { http_proxy: url, https_proxy: url, no_proxy: 'none', NODE_USE_ENV_PROXY: '1' }
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
    return seen
  }
  const credentials = { 'proxy-authorization': `Basic ${btoa('user:p@ss')}` }

  it('sends http in absolute form', async () => {
    const seen = await startProxy()
    await requestBytes(get('http://127.0.0.2:1/a?b'))
    expect(seen[0]?.url).toBe('http://127.0.0.2:1/a?b')
    expect(seen[0]?.headers).toMatchObject({ host: '127.0.0.2:1', ...credentials })
  })

  it('tunnels https, hides the path from the proxy and reuses the tunnel', async () => {
    const seen = await startProxy()
    const request = { ...get('https://127.0.0.2:1/api-key'), keepAlive: true }
    expect((await requestBytes(request)).status).toBe(200)
    expect((await requestBytes(request)).status).toBe(200)
    expect(seen.map(({ url }) => url)).toEqual(['127.0.0.2:1'])
    expect(seen[0]?.headers).toMatchObject(credentials)
  })

  it('verifies the certificate against the target, not the proxy', async () => {
    await startProxy('127.0.0.1')
    await expect(requestBytes(get('https://127.0.0.2:1'))).rejects.toThrow(/CERT_ALTNAME_INVALID/)
  })

  it('names the status of a refused tunnel and does not retry it', async () => {
    const seen = await startProxy(undefined, 407)
    await expect(requestWithRetry(get('https://127.0.0.2:1'))).rejects.toThrow(/proxy .* 407/)
    expect(seen).toHaveLength(1)
  })
})

describe('retries', () => {
  const QUICK = { attempts: 3, baseDelayMs: 1, maxDelayMs: 5 }
  const ok: RequestListener = (_, response) => response.end('whole')
  const status =
    (code: number, retryAfter = '0'): RequestListener =>
    (_, response) =>
      response.writeHead(code, { 'retry-after': retryAfter }).end()
  const truncated: RequestListener = ({ socket }, response) =>
    response.writeHead(200, { 'content-length': 5 }).write('wh', () => socket.destroy())
  const serve = async (...script: RequestListener[]): Promise<HttpRequest> =>
    get(`http://${await listen(createServer((...exchange) => script.shift()?.(...exchange)))}`)

  it.each([
    ['a 429 and a truncated body are retried', [status(429), truncated, ok], 200],
    ['a 404 is final', [status(404), ok], 404],
    ['a Retry-After beyond the policy is final', [status(429, '60'), ok], 429],
    ['the last status is returned', [status(500), status(502), status(503), ok], 503],
  ])('%s', async (_, script, expected) => {
    expect((await requestWithRetry(await serve(...script), QUICK)).status).toBe(expected)
  })

  it('names a truncated body', async () => {
    await expect(requestBytes(await serve(truncated))).rejects.toThrow(/truncated response/)
  })

  it('restarts a streamed body, and passes on errors of its consumer', async () => {
    const bodies: string[] = []
    const request = await serve(truncated, ok, ok)
    await requestWithRetry(
      { ...request, consume: async (body) => void bodies.push(await text(body)) },
      QUICK,
    )
    expect(bodies).toEqual(['whole'])
    const full = new Error('ENOSPC')
    await expect(
      requestWithRetry({ ...request, consume: () => Promise.reject(full) }),
    ).rejects.toBe(full)
  })

  it('the backoff doubles up to its cap, however many failures there were', () => {
    const delays = [1, 2, 5, 6, 5000].map((failures) => exponentialDelayMs(failures, 20, 500))
    expect(delays).toEqual([20, 40, 320, 500, 500])
  })

  it('doubles the delay, and never undercuts Retry-After', () => {
    const delays = [1, 2, 3, 4].map((failures) =>
      retryDelayMs(DEFAULT_RETRY, failures, undefined, 0),
    )
    expect(delays).toEqual([125, 250, 500, undefined])
    expect(retryDelayMs(DEFAULT_RETRY, 1, 10, 0.2)).toBe(10_025)
    expect(parseRetryAfter('Thu, 01 Jan 1970 00:01:00 GMT', 15_000)).toBe(45)
    expect(parseRetryAfter('Thu, 01 Jan 1970 00:01:00 GMT', 99_000)).toBe(0)
  })
})
