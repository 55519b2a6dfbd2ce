/** A pod with a pinned master public key, against bootstrap servers and operators that misbehave. */
import { afterAll, afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createEvidenceSource } from '../../../certs/agent/source.ts'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { type AppIdentity, obtainAppKey } from '../../../helper/identity/identity.ts'
import { obtainIdentity } from '../../../helper/identity/obtain.ts'
import { createRequestKey } from '../../../helper/identity/request-key.ts'
import { withBootstrapViews } from '../../../helper/quorum/bootstrap.ts'
import { addPublicShares } from '../../../helper/quorum/pinned.ts'
import { createQuorumViewer } from '../../../helper/quorum/read-chain.ts'
import { createQuorumCache } from '../../../helper/quorum/round.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import { type HttpExchange, requestBytes } from '../../../sdk/http/node-http.ts'
import { encodeView, MAX_VIEW_BYTES, type OperatorView } from '../../../sdk/wire/view.ts'
import { createAgedLog, EPOCHS_A_YEAR } from '../../kit/aged-log.ts'
import { type Reply, startPodNetwork } from '../../kit/pod-network.ts'
import { APP_ID, makeInitdata } from '../kit.ts'

const EPOCH = 3
const log = createAgedLog({ secret: 7n })
const network = await startPodNetwork(log, EPOCH)
const key = createRequestKey()
const GENUINE = {
  appKey: partialSign(7n, APP_ID),
  environment: new Map([['A', { value: 'genuine', sealed: false }]]),
}
const oneMember = createAgedLog({ n: 1, secret: 7n }).winner(EPOCH).body
const otherKey = createAgedLog({ secret: 8n }).winner(EPOCH).body
afterAll(network.stop)
afterEach(() => {
  network.reset()
  vi.restoreAllMocks()
})

function boot(toml: string): Promise<AppIdentity> {
  const pod = { config: parseEigenxToml(toml), initdata: makeInitdata(toml), path: '', copies: [] }
  return obtainIdentity(pod, { key, memory: createQuorumCache() })
}

/** The servers are asked in the given order. */
function bootVia(...servers: string[]): Promise<AppIdentity> {
  vi.spyOn(Math, 'random').mockReturnValue(0)
  return boot(network.toml(servers.map((name) => `${network.url}/${name}`)))
}

const count = (suffix: string): number =>
  network.seen.paths.filter((path) => path.endsWith(suffix)).length
const viewWith = (change: Partial<OperatorView>): Reply => ({
  body: encodeView({ ...network.view, ...change }),
})
const viewVia = (urlOf: (address: string) => string): Reply =>
  viewWith({ operators: log.members.map(({ address }) => ({ address, url: urlOf(address) })) })
const forge = ({ body }: Reply): Reply => ({ body: String(body).replace('genuine', 'forged') })

describe('with bootstrap servers', () => {
  test('a pod needs n + 1 requests and no RPC call', async () => {
    expect(await bootVia('a')).toMatchObject({ ...GENUINE, epoch: EPOCH })
    await expect.poll(() => network.seen.paths.length).toBe(5)
    expect(network.seen.rpcMethods).toEqual([])
  })

  test('the key requests use the connections of the views, and no server wins by speed', async () => {
    const servers = network.view.operators.map(({ url }) => url)
    const secrets = new Set<unknown>()
    const views = new Set<unknown>()
    const exchange: HttpExchange = (request) => {
      const sockets = request.method === 'GET' ? views : secrets
      return requestBytes({ ...request, onSocket: (socket) => sockets.add(socket) })
    }
    network.tamper = async (path, honest) => {
      if (network.url + path === `${servers[0]}/v2/view`)
        await vi.waitUntil(() => views.size === 3, 30_000)
      return honest
    }
    const toml = network.toml(servers)
    const config = parseEigenxToml(toml)
    const evidence = createEvidenceSource(config.attestation)
    const deps = { exchange, random: () => 0, hedgeMs: 3_600_000 }
    const server = await withBootstrapViews(deps, config, async (view) => {
      await obtainAppKey(
        { exchange, evidence, viewQuorum: async () => view, createKey: () => key },
        { config, initdata: makeInitdata(toml) },
      )
      return view.bootstrapServer
    })
    expect(server).toBe(servers[0])
    expect([...secrets].slice(0, 3).map((socket) => views.has(socket))).toEqual([true, true, true])
  })

  const reordered = log.winner(EPOCH).output.publicShares.toReversed()
  // Threat model: P12
  test.each<[string, Reply, string]>([
    ['has no route', { status: 404, body: '' }, 'OPERATOR_UNREACHABLE'],
    ['is down', { status: 502, body: '' }, 'OPERATOR_UNREACHABLE'],
    [
      'redirects',
      { status: 302, headers: { location: '/good/v2/view' }, body: '' },
      'OPERATOR_PROTOCOL',
    ],
    ['sends no JSON', { body: '<html>' }, 'OPERATOR_SET_INVALID'],
    ['sends too much', { body: ' '.repeat(MAX_VIEW_BYTES + 1) }, 'INPUT_TOO_LARGE'],
    ['has another master public key', viewWith({ output: otherKey }), 'KEY_MISMATCH'],
    [
      'reorders the public shares',
      viewWith({ output: log.winner(EPOCH, { publicShares: reordered }).body }),
      'CANDIDATE_INVALID',
    ],
    [
      'invents a committee of one',
      viewWith({ output: oneMember }),
      'does not match its public share',
    ],
    ['invents a block', viewWith({ freshnessBlock: `0x${'ab'.repeat(32)}` }), 'EVIDENCE_STALE'],
    ['has an expired output', viewWith({ output: log.winner(1).body }), 'KEY_VERSION_NOT_FOUND'],
    [
      'leads all URLs to one operator',
      viewVia(() => network.view.operators[0]?.url ?? ''),
      '1 of 3 needed',
    ],
    [
      'alters every environment',
      viewVia((address) => `${network.url}/forge/${address}`),
      'modified in transit',
    ],
    [
      'stalls with Retry-After',
      viewVia((address) => `${network.url}/stall/${address}`),
      'OVERLOADED',
    ],
  ])('a server that %s is named, and the next one is used', async (_, view, reason) => {
    network.tamper = (path, honest) => {
      if (path.startsWith('/bad')) return view
      if (path.startsWith('/stall'))
        return { status: 503, headers: { 'retry-after': '100' }, body: '' }
      return path.startsWith('/forge') ? forge(honest) : honest
    }
    const refusal = await bootVia('bad1', 'bad2').then(() => 'granted', JSON.stringify)
    expect(refusal).toContain(reason)
    expect(refusal).toContain(`${network.url}/bad`)
    network.seen.paths = []
    expect(await bootVia('bad1', 'bad2', 'good')).toMatchObject(GENUINE)
    expect(count('/secrets')).toBeLessThanOrEqual(3 * 4)
  })

  test('a server that hangs does not hold up the next one', async () => {
    network.tamper = (path, honest) => (path.startsWith('/slow') ? new Promise(() => {}) : honest)
    const config = parseEigenxToml(network.toml([`${network.url}/slow`, network.url]))
    const signals: (AbortSignal | undefined)[] = []
    const exchange: HttpExchange = (request) => {
      signals.push(request.signal)
      return requestBytes({ ...request, timeoutMs: 3_600_000 })
    }
    const view = await withBootstrapViews(
      { exchange, random: () => 0, hedgeMs: 5 },
      config,
      async (view) => view,
    )
    expect([view.bootstrapServer, signals[0]?.aborted]).toEqual([network.url, true])
  })

  test('one altered response is replaced by those of the other operators', async () => {
    network.tamper = (path, honest) =>
      path === `/${log.members[0]?.address}/secrets` ? forge(honest) : honest
    expect(await bootVia('a')).toMatchObject(GENUINE)
  })

  test('a refused pod contacts each operator once, however many servers agree', async () => {
    network.tamper = (path, honest) =>
      path.endsWith('/secrets') ? { status: 403, body: '{"code":"EVIDENCE_NOT_ALLOWED"}' } : honest
    await expect(bootVia('a', 'b', 'c')).rejects.toThrow('EVIDENCE_NOT_ALLOWED (4)')
    expect(count('/secrets')).toBe(4)
  })

  test.each(['http://a.example', 'https://127.0.0.1:8006', 'https://localhost', 'file:///a'])(
    'a remote server cannot send the helper to %s',
    async (url) => {
      const exchange: HttpExchange = async () => ({
        status: 200,
        body: utf8ToBytes(String(viewVia(() => url).body)),
      })
      const config = parseEigenxToml(network.toml(['https://kms.example']))
      await expect(withBootstrapViews({ exchange }, config, async () => 'asked')).rejects.toThrow(
        'OPERATOR_SET_INVALID',
      )
    },
  )
})

describe('with RPC providers', () => {
  const config = parseEigenxToml(network.toml())

  test('a pod makes the same few calls at any age, and never reads the log or its junk', async () => {
    const aged = await startPodNetwork(log, 5 * EPOCHS_A_YEAR)
    onTestFinished(aged.stop)
    expect(await boot(network.toml())).toMatchObject({ ...GENUINE, epoch: EPOCH })
    expect(await boot(aged.toml())).toMatchObject({ ...GENUINE, epoch: 5 * EPOCHS_A_YEAR })
    expect(aged.seen.rpcMethods).toEqual(network.seen.rpcMethods)
    expect(aged.seen.rpcMethods).toEqual([
      'eth_chainId',
      'eth_getBlockByNumber',
      'eth_call',
      'eth_call',
    ])
  })

  test.each([oneMember, otherKey, Uint8Array.of(1)])(
    'one operator’s false output is outvoted (%#)',
    async (body) => {
      network.tamper = (path, honest) =>
        path === `/${log.members[0]?.address}/v2/output` ? { body } : honest
      expect(await boot(network.toml())).toMatchObject({ ...GENUINE, threshold: 3 })
      expect(network.seen.rpcMethods).not.toContain('eth_getLogs')
    },
  )

  test('one operator cannot lower the threshold while the others are cut off', async () => {
    const registered = await createQuorumViewer(config)()
    network.tamper = (path) => ({
      status: path.includes(`${log.members[0]?.address}`) ? 200 : 502,
      body: oneMember,
    })
    expect(await addPublicShares({ exchange: requestBytes }, config, registered)).toBeUndefined()
  })

  test('the environment that operators authenticate takes precedence over the providers’', async () => {
    const environment = {
      encryptedEnv: '',
      publicEnv: '{"A":"of the provider, or of a newer release"}',
    }
    const deps = {
      exchange: requestBytes,
      evidence: createEvidenceSource(config.attestation),
      viewQuorum: async () => ({ ...(await createQuorumViewer(config)()), environment }),
      createKey: () => key,
    }
    expect(
      await obtainAppKey(deps, { config, initdata: makeInitdata(network.toml()) }),
    ).toMatchObject(GENUINE)
  })
})
