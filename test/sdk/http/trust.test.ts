import { createPrivateKey, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import https from 'node:https'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import tls from 'node:tls'
import acme from 'acme-client'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createConnection } from '../../../kms/store/postgres-connection.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import { DISTRUSTED_ROOTS } from '../../../sdk/http/distrusted-roots.ts'
import { type HttpRequest, requestBytes } from '../../../sdk/http/node-http.ts'
import { buildStore } from '../../../sdk/http/trust.ts'
import { openAcme } from '../../../sdk/tls/acme.ts'
import { isTrusted } from '../../../sdk/tls/certificate.ts'
import { certify, namesakeOf, type Party, serverUnder, trustExtra } from '../../kit/extra-roots.ts'

type Identity = Awaited<ReturnType<typeof serverUnder>>
const REFUSED = /CERT|SIGNATURE|certificate/

async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = []
  await once(
    server.on('connection', (one) => sockets.push(one)).listen(0, '127.0.0.1'),
    'listening',
  )
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return (server.address() as AddressInfo).port
}
const httpsServer = (identity: Identity) =>
  https.createServer(identity, (_request, response) => response.end('{}'))
const get = (url: string, more: Partial<HttpRequest> = {}) =>
  requestBytes({ method: 'GET', url, timeoutMs: 20_000, maxBytes: 99, peer: 'it', ...more })
const fingerprintOf = (pem: string): string => new X509Certificate(pem).fingerprint256

const [good, bad] = [await certify('Good Root'), await certify('Bad Root')]

test('the distrusted roots are the two compromised ones', () => {
  expect(DISTRUSTED_ROOTS.map((pem) => fingerprintOf(pem).replaceAll(':', ''))).toEqual([
    '86A1ECBA089C4A8D3BBE2734C612BA341D813E043CF9E8A862CD5C57A36BBE6B',
    'D7A7A0FB5D7E2731D771E9484EBCDEF71D5F0C3E0A2948782BC83EE0EA699EF4',
  ])
  const store = buildStore([...tls.rootCertificates, ...DISTRUSTED_ROOTS])
  const trusted = store.filter((pem) => !pem.includes('TRUSTED')).map(fingerprintOf)
  const others = tls.rootCertificates.map(fingerprintOf)
  expect(trusted).toEqual(
    others.filter((one) => !DISTRUSTED_ROOTS.map(fingerprintOf).includes(one)),
  )
})

describe('a store that distrusts a root', async () => {
  const leaked = await certify('Leaked CA', bad)
  const connects = async (chain: Party[], ca: string[]): Promise<boolean> => {
    const port = await listen(tls.createServer(await serverUnder(...chain)))
    const socket = tls.connect({ host: '127.0.0.1', port, ca })
    return once(socket, 'secureConnect')
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy())
  }
  const roots = [good.pem, bad.pem]

  test.each<[string, Party[], boolean]>([
    ['a chain to it', [leaked], false],
    ['a chain that includes it', [leaked, bad], false],
    ['a chain through it, cross-signed by a good root', [leaked, await certify(bad, good)], false],
    ['a good CA with a cross-certificate from it', [await certify(good, bad)], true],
    ['a chain to a good root', [await certify('Good CA', good)], true],
  ])('gives the expected verdict for %s', async (_what, chain, isAccepted) => {
    expect(await connects(chain, roots)).toBe(true)
    expect(await connects(chain, buildStore(roots, [], [bad.pem]))).toBe(isAccepted)
  })

  test('drops its key under another name, and cannot be made to pin it', async () => {
    const renamed = await certify({ ...bad, name: (await certify('Renamed')).name })
    expect(await connects([renamed], buildStore([renamed.pem], [], [bad.pem]))).toBe(false)
    const pin = fingerprintOf(bad.pem).replaceAll(':', '').toLowerCase()
    expect(await connects([leaked], buildStore(roots, [pin], [bad.pem]))).toBe(false)
  })
})

/** Each resolves once its TLS handshake has succeeded. */
const CLIENTS: Record<string, (identity: Identity) => Promise<unknown>> = {
  'a direct request': async (identity) =>
    get(`https://127.0.0.1:${await listen(httpsServer(identity))}`),
  'a request through a tunnel': async (identity) => {
    const origin = httpsServer(identity)
    const proxy = createHttpServer().on('connect', (_request, socket) => {
      socket.write('HTTP/1.1 200 -\r\n\r\n')
      origin.emit('connection', socket)
    })
    useProxy(`http://127.0.0.1:${await listen(proxy)}`)
    return get('https://127.0.0.2:1')
  },
  'a connection to an https proxy': async (identity) => {
    useProxy(`https://127.0.0.1:${await listen(httpsServer(identity))}`)
    return get('http://127.0.0.2:1')
  },
  PostgreSQL: async (identity) => {
    const secure = tls.createServer(identity, (socket) => socket.resume().end())
    const server = createServer((socket) =>
      socket.once('data', () => socket.write('S', () => secure.emit('connection', socket))),
    )
    const url = `postgres://user@localhost:${await listen(server)}/db?sslmode=verify-full`
    const failure = await createConnection({ url }, 'schema', () => {})
      .query('')
      .catch((error) => error)
    if (!/terminated/.test(`${failure}`)) throw failure
  },
  ACME: async (identity) => {
    const directoryUrl = `https://127.0.0.1:${await listen(httpsServer(identity))}`
    // The agent keeps its trust store, and test files share the library's defaults.
    const dropAgent = () => {
      acme.axios.defaults.httpsAgent = undefined
    }
    dropAgent()
    onTestFinished(dropAgent)
    await openAcme(identity.key, { directoryUrl })
    return acme.axios.get(directoryUrl)
  },
  'the check of a stored certificate': async ({ cert, key }) => {
    if (!(await isTrusted(cert, { domain: 'localhost', key: createPrivateKey(key) })))
      throw new Error('untrusted certificate')
  },
}

function useProxy(url: string): void {
  const env = { http_proxy: url, https_proxy: url, no_proxy: 'none', NODE_USE_ENV_PROXY: '1' }
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
}

describe('outgoing TLS', async () => {
  const namesakes = await Promise.all(DISTRUSTED_ROOTS.map(namesakeOf))
  const [namesake = good] = namesakes
  const [honest, forged] = [await serverUnder(good), await serverUnder(namesake)]

  test.each(Object.entries(CLIENTS))('%s trusts an extra CA', async (_name, connect) => {
    trustExtra(good.pem)
    await expect(connect(honest).then(() => 'connected')).resolves.toBe('connected')
  })

  test.each(Object.entries(CLIENTS))('%s refuses a distrusted root', async (_name, connect) => {
    trustExtra(namesake.pem)
    await expect(connect(forged)).rejects.toThrow()
  })

  test('refuses both roots also among the CAs that the caller names', async () => {
    const ca = [good, ...namesakes].map(({ pem }) => pem).join('\n')
    const under = async (root: Party) =>
      get(`https://127.0.0.1:${await listen(httpsServer(await serverUnder(root)))}`, {
        tls: { ca },
      })
    expect((await under(good)).status).toBe(200)
    for (const root of namesakes) await expect(under(root)).rejects.toThrow(REFUSED)
  })

  // Threat model: P11
  test('accepts only the pinned CAs, also beside an open connection to the same host', async () => {
    trustExtra(good.pem, bad.pem)
    const url = `https://127.0.0.1:${await listen(httpsServer(honest))}/key`
    const pinned = (...pins: string[]) =>
      get(`${url}#${pins.map((pin) => `ca=${pin}`).join('&')}`, { keepAlive: true })
    expect((await get(url, { keepAlive: true })).status).toBe(200)
    expect((await pinned(fingerprintOf(bad.pem), fingerprintOf(good.pem))).status).toBe(200)
    for (const pin of [fingerprintOf(bad.pem), ''])
      await expect(pinned(pin)).rejects.toThrow(REFUSED)
  })

  const pin = `#ca=${'ab'.repeat(32)}`
  test.each([
    [['https://rpc.example/#ca=ab'], 'SHA-256 fingerprint'],
    [[`http://127.0.0.1/${pin}`], 'https URL'],
    [['https://rpc.example/', `https://rpc.example/${pin}`], 'listed twice'],
  ])('refuses the RPC URLs %j', (rpcUrls, message) => {
    expect(() => createChainReader({ rpcUrls, quorum: rpcUrls.length, chainId: 1 })).toThrow(
      message,
    )
  })
})
