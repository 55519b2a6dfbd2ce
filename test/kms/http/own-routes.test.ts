import { describe, expect, it } from 'vitest'
import { hashPolicy } from '../../../kms/config/published-policy.ts'
import type { PeerHandler, PushResult } from '../../../kms/epoch/ports.ts'
import { OPENAPI_TEXT } from '../../../kms/http/api.ts'
import { openReleaseStore } from '../../../kms/releases/store.ts'
import { type NodeStatus, reportStatus } from '../../../kms/telemetry/report.ts'
import manifest from '../../../package.json' with { type: 'json' }
import { toBase64, toHex } from '../../../sdk/bytes.ts'
import { APP_UPGRADED_V15_TOPIC } from '../../../sdk/chain/abi/app-controller.ts'
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { grantsStatement } from '../../../sdk/protocol/audit.ts'
import { recoverSigner, signStatement, statementDigest } from '../../../sdk/protocol/digest.ts'
import { parseCertifiedBody } from '../../../sdk/protocol/output.ts'
import { GrantsResponse } from '../../../sdk/wire/grants.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import {
  APP,
  DOMAIN,
  KEY_VERSION,
  keyServiceOf,
  keyVersionOf,
  makeBody,
  makeSharing,
  TEST_TIME,
} from '../kit.ts'
import { makeWorld, post, WIDE_LIMITS } from '../world.ts'

const HASH: Hash32 = `0x${'b1'.repeat(32)}`
const BODY = new Uint8Array([1, 2, 3])

function makePeers(result: PushResult = 'accepted') {
  const received: Uint8Array[] = []
  const handler: PeerHandler = {
    receive: async (message) => {
      received.push(message)
      return result
    },
    blob: async (hash) => (hash === HASH ? BODY : undefined),
    encryptionKey: async () => BODY,
  }
  return { handler, received }
}

const bytesOf = async (answer: Response) => new Uint8Array(await answer.arrayBuffer())

describe('GET /health/ready', () => {
  it('is 200 with the active key when the operator can serve', async () => {
    const world = await makeWorld({ anchors: new Map() })
    const answer = await world.app.request('/health/ready')
    expect(answer.status).toBe(200)
    expect(await answer.json()).toMatchObject({
      status: 'ready',
      reasons: [],
      operator: world.operator,
      keyVersion: KEY_VERSION,
      epoch: 1,
      threshold: 3,
      participants: 4,
      shareHeld: true,
      uptimeSeconds: 5,
    })
  })

  it('is 503 with the reason before the DKG', async () => {
    const world = await makeWorld({ anchors: new Map(), keys: keyServiceOf() })
    const answer = await world.app.request('/health/ready')
    expect(answer.status).toBe(503)
    expect(await answer.json()).toMatchObject({
      status: 'waiting',
      keyVersion: null,
      shareHeld: false,
    })
    // Who joins is not dead: a restart would not help.
    expect((await world.app.request('/health/live')).status).toBe(200)
  })
})

it('GET /v2/policy publishes the guests and settings, with their hash', async () => {
  const world = await makeWorld({ anchors: new Map() })
  const { operator, hash, ...policy } = await (await world.app.request('/v2/policy')).json()
  expect([operator, hash]).toEqual([world.operator, hashPolicy(policy)])
  expect(policy).toMatchObject({ guests: [{ platform: 'snp' }], settings: { allow_smt: true } })
})

describe('an operator with its share', () => {
  const at = 1_000_000
  const chain = {
    finalizedBlock: 1n,
    finalizedAtSeconds: at - 60,
    newestAtSeconds: at - 10,
    seenAtMs: at * 1000,
  }
  const away = (sinceSeconds: number) => ({
    reason: '0 of 1 (1 serves chain 31337 instead of 1)',
    sinceMs: 1000 * (at - sinceSeconds),
  })
  it.each<[string, Partial<NodeStatus>, string[]]>([
    ['is ready with a chain that goes on', { chain }, []],
    ['is ready while its providers hiccup', { chain, chainFailure: away(20) }, []],
    ['waits for one that stays away', { chain, chainFailure: away(40) }, ['31337 instead of 1']],
    ['waits for one that it never read', { chainFailure: away(0) }, ['31337 instead of 1']],
    [
      'waits for one that stands still',
      { chain: { ...chain, newestAtSeconds: at - 901 } },
      ['901 seconds old'],
    ],
  ])('%s', (_, status, reasons) => {
    const sharing = makeSharing()
    const [operator = '0x'] = sharing.operators
    const report = reportStatus(
      {
        operator,
        chainId: 1,
        node: { startedAtMs: 0, accepting: true, ...status },
        keys: keyServiceOf(keyVersionOf(sharing, operator)),
        epoch: undefined,
        maxLagSeconds: 900,
      },
      at * 1000,
    )
    expect(report.status).toBe(reasons.length === 0 ? 'ready' : 'waiting')
    expect(report.reasons).toEqual(reasons.map((reason) => expect.stringContaining(reason)))
  })
})

describe('/v2', () => {
  it('reports the protocol, the operator set and the key', async () => {
    const world = await makeWorld({ anchors: new Map() })
    const info: Record<string, unknown> = await (await world.app.request('/v2/info')).json()
    expect(info).toMatchObject({
      protocol: 'eigenx-tee/v2',
      operator: world.operator,
      chainId: 31337,
      methods: ['eigenx-snp'],
      reportDataVersions: [1, 2],
      features: ['key-generations', 'hardened-boot', 'sha256-pcr-pins'],
      key: { version: KEY_VERSION, threshold: 3 },
    })
  })

  it('reports that REPORT_DATA version 1 is disabled', async () => {
    const world = await makeWorld({
      anchors: new Map(),
      toml: '[attestation]\naccept_report_data_v1 = false',
    })
    const info: unknown = await (await world.app.request('/v2/info')).json()
    expect(info).toMatchObject({ reportDataVersions: [2] })
  })

  it('serves the certified output as bytes, or as JSON if the client accepts it', async () => {
    const world = await makeWorld({ anchors: new Map() })
    const binary = await world.app.request('/v2/output')
    expect(binary.headers.get('content-type')).toBe('application/octet-stream')
    expect(binary.headers.get('x-output-hash')).toBe(`0x${'0d'.repeat(32)}`)
    const body = await bytesOf(binary)
    expect(parseCertifiedBody(body).output.mpk).toEqual(world.sharing.masterPublicKey)
    const json = await world.app.request('/v2/output', { headers: { accept: 'application/json' } })
    expect(await json.json()).toEqual({ outputHash: `0x${'0d'.repeat(32)}`, body: toBase64(body) })
  })

  it('has no output before the DKG', async () => {
    const world = await makeWorld({ anchors: new Map(), keys: keyServiceOf() })
    const answer = await world.app.request('/v2/output')
    expect(answer.status).toBe(503)
    expect(await answer.json()).toMatchObject({ code: 'KEY_NOT_READY' })
  })

  it.each<[string, number, string]>([
    [`/v2/blob/0x${'00'.repeat(32)}`, 404, 'BODY_UNAVAILABLE'],
    ['/v2/blob/0x12', 400, 'REQUEST_INVALID'],
    [`/v2/blob/${HASH.toUpperCase()}`, 400, 'REQUEST_INVALID'],
    ['/v2/blob/..%2f..%2fetc%2fpasswd', 400, 'REQUEST_INVALID'],
  ])('%s is refused as problem JSON', async (path, status, code) => {
    const world = await makeWorld({ anchors: new Map(), peers: makePeers().handler })
    const answer = await world.app.request(path)
    expect(answer.status).toBe(status)
    expect(answer.headers.get('content-type')).toBe('application/problem+json')
    expect(await answer.json()).toMatchObject({ code })
  })

  it('lists and serves the releases that it stores', async () => {
    const releases = await openReleaseStore(openMemoryStore(createMemoryMedium()))
    const app: Address = `0x${'a1'.repeat(20)}`
    const position = { blockNumber: 1n, blockHash: HASH, transactionIndex: 0, logIndex: 0 }
    const event = { address: app, topics: [APP_UPGRADED_V15_TOPIC] as const, data: toHex(BODY) }
    await releases.save({ app, blockHash: HASH }, [
      { ...position, ...event, transactionHash: HASH },
    ])
    const world = await makeWorld({ anchors: new Map(), releases })
    const get = (path: string) => world.app.request(`/v2/releases${path}`)
    const name = `${app}/${HASH}`
    expect(await (await get('')).json()).toEqual({ releases: [name] })
    expect(await (await get(`?after=${name}`)).json()).toEqual({ releases: [] })
    expect(await bytesOf(await get(`/${name}`))).toEqual(BODY)
    expect((await get(`/${name.replace('a1', 'a2')}`)).status).toBe(404)
    expect((await get(`/${app}/latest`)).status).toBe(400)
  })

  it('serves bodies by hash', async () => {
    const world = await makeWorld({ anchors: new Map(), peers: makePeers().handler })
    expect(await bytesOf(await world.app.request(`/v2/blob/${HASH}`))).toEqual(BODY)
  })

  it('serves the encryption key, which no cache may store', async () => {
    const world = await makeWorld({ anchors: new Map(), peers: makePeers().handler })
    const response = await world.app.request('/v2/peer/encryption-key')
    expect(response.headers.get('cache-control')).toBe('no-store')
    expect(await bytesOf(response)).toEqual(BODY)
  })

  it('passes peers’ messages on unchanged, and returns the result', async () => {
    for (const result of ['accepted', 'later', 'refused'] as const) {
      const { handler, received } = makePeers(result)
      const world = await makeWorld({ anchors: new Map(), peers: handler })
      const message = new Uint8Array([0, 255, 10, 13])
      expect(await (await post(world, '/v2/peer/messages', message)).json()).toEqual({ result })
      expect(received).toEqual([message])
    }
  })

  it.each(['by this process', 'by the one that leads'])(
    'rate limits an address by the time spent on its refused messages, verified %s',
    async (by) => {
      let now = TEST_TIME * 1000
      let result: PushResult = 'refused'
      let [received, elsewhereMs] = [0, 0]
      const handler: PeerHandler = {
        ...makePeers().handler,
        leaderBusyMs: () => elsewhereMs,
        receive: async () => {
          received += 1
          // As long as it takes to find out that a signature of a large curve is none.
          const until = performance.now() + 60
          if (by !== 'by this process') elsewhereMs += 60
          else while (performance.now() < until);
          return result
        },
      }
      const world = await makeWorld({ anchors: new Map(), peers: handler, now: () => now })
      const send = async () => (await post(world, '/v2/peer/messages', BODY)).status
      result = 'accepted'
      for (let i = 0; i < 20; i++) expect(await send()).toBe(200)
      result = 'refused'
      const answers: number[] = []
      for (let i = 0; i < 20; i++) answers.push(await send())
      const taken = answers.filter((status) => status === 200).length
      expect(taken).toBeGreaterThan(3)
      expect(taken).toBeLessThan(18)
      expect(answers.slice(taken)).toEqual(Array(20 - taken).fill(429))
      expect(received).toBe(20 + taken)
      now += 10_000
      expect(await send()).toBe(200)
    },
  )

  it('serves the evidence of an operator’s machine', async () => {
    const world = await makeWorld({
      anchors: new Map(),
      evidence: async (operator) => (operator === `0x${'02'.repeat(20)}` ? BODY : undefined),
    })
    const show = (operator: string) => world.app.request(`/v2/peer/evidence/${operator}`)
    expect(await bytesOf(await show(`0x${'02'.repeat(20)}`))).toEqual(BODY)
    for (const other of [`0x${'03'.repeat(20)}`, `0x${'AB'.repeat(20)}`, 'x'])
      expect((await show(other)).status).toBe(404)
  })

  it('tells peers to retry before the protocol has started', async () => {
    const world = await makeWorld({ anchors: new Map() })
    expect(await (await post(world, '/v2/peer/messages', BODY)).json()).toEqual({ result: 'later' })
    expect((await world.app.request('/v2/peer/encryption-key')).status).toBe(503)
  })

  it('refuses an oversized message without passing it on', async () => {
    const { handler, received } = makePeers()
    const world = await makeWorld({ anchors: new Map(), peers: handler })
    expect((await post(world, '/v2/peer/messages', new Uint8Array(65_536))).status).toBe(200)
    const answer = await post(world, '/v2/peer/messages', new Uint8Array(65_537))
    expect(answer.status).toBe(413)
    expect(received).toHaveLength(1)
  })

  it('limits peers separately from pods', async () => {
    const world = await makeWorld({
      anchors: new Map(),
      peers: makePeers().handler,
      toml: '[limits]\npeer = { per_second = 1, burst = 1 }',
    })
    const statuses = []
    for (let i = 0; i < 4; i++) statuses.push((await post(world, '/v2/peer/messages', BODY)).status)
    expect(statuses).toContain(429)
    expect((await world.app.request('/health/ready')).status).toBe(200)
  })
})

describe('/openapi.json', () => {
  const openApi: { paths: Record<string, object>; components: { schemas: object } } =
    JSON.parse(OPENAPI_TEXT)

  it('describes exactly the routes that exist', async () => {
    const world = await makeWorld({ anchors: new Map(), toml: WIDE_LIMITS })
    const document: unknown = await (await world.app.request('/openapi.json')).json()
    expect(document).toEqual(openApi)
    expect(document).toMatchObject({ info: { version: manifest.version } })
    const described = Object.keys(openApi.paths).sort()
    const existing = world.app.routes
      .filter((route) => route.path !== '/*')
      .map((route) => route.path.replace(/:(\w+)/g, '{$1}'))
    expect([...new Set(existing)].sort()).toEqual(described)
  })

  it('names the method that each route takes', async () => {
    const world = await makeWorld({ anchors: new Map() })
    for (const [path, item] of Object.entries(openApi.paths)) {
      const wrong = 'get' in item ? 'POST' : 'GET'
      const right = 'get' in item ? 'GET' : 'POST'
      const answer = await world.app.request(path, { method: wrong })
      expect(answer.status, path).toBe(405)
      expect(answer.headers.get('allow'), path).toBe(right)
    }
  })

  it('has no dangling reference', () => {
    const names = [...JSON.stringify(openApi).matchAll(/#\/components\/schemas\/(\w+)/g)]
    for (const [, name = ''] of names) expect(openApi.components.schemas).toHaveProperty(name)
  })
})

describe('an app’s grants', () => {
  const creatorKey = new Uint8Array(32).fill(3)
  const sign = (app: Address, operator: Address, askedAt: number, key = creatorKey) =>
    toHex(signStatement(key, grantsStatement(DOMAIN, { app, operator, askedAt })))
  const creator = recoverSigner(
    statementDigest(grantsStatement(DOMAIN, { app: APP, operator: APP, askedAt: 0 })),
    signStatement(creatorKey, grantsStatement(DOMAIN, { app: APP, operator: APP, askedAt: 0 })),
  )
  const makeGranting = () => makeWorld({ chain: { adminsOf: async () => [APP, creator ?? APP] } })

  it('are shown to an admin, as the pods got them', async () => {
    const world = await makeGranting()
    const body = await makeBody(world.authority, { rsa: world.rsa })
    const given: Record<string, unknown> = await (await post(world, '/secrets', body)).json()
    const signature = sign(APP, world.operator, TEST_TIME)
    const answer = await post(world, '/v2/grants', { app: APP, askedAt: TEST_TIME, signature })
    expect(answer.status).toBe(200)
    expect(await answer.json()).toEqual({
      receipts: [{ record: given.receipt, proof: given.receipt_proof }],
    })
  })

  it('come with their coverage and with refusals, if the client requests details', async () => {
    const world = await makeGranting()
    const body = await makeBody(world.authority, { rsa: world.rsa })
    await post(world, '/secrets', { ...body, attestation: 'AAAA' })
    const question = {
      app: APP,
      askedAt: TEST_TIME,
      signature: sign(APP, world.operator, TEST_TIME),
    }
    const answer = await post(world, '/v2/grants?details=1', question)
    expect(GrantsResponse.parse(await answer.json())).toMatchObject({
      receipts: [],
      completeSince: new Date(1000 * TEST_TIME).toISOString(),
      refusals: [{ code: expect.stringMatching(/^EVIDENCE_/), count: 1 }],
    })
  })

  it.each([
    [8, 200],
    [9, 403],
  ])(
    'a grants request signed by the contract that is admin number %i gets status %i',
    async (count, status) => {
      const admins = Array.from({ length: count }, (_, at): Address => `0x${`${at}`.repeat(40)}`)
      const world = await makeWorld({
        anchors: new Map(),
        chain: {
          adminsOf: async () => admins,
          isSignedByContract: async (contract) => contract === admins.at(-1),
        },
      })
      const question = { app: APP, askedAt: TEST_TIME, signature: '0x01' }
      expect((await post(world, '/v2/grants', question)).status).toBe(status)
    },
  )

  it('are shown to nobody else', async () => {
    const world = await makeGranting()
    const { operator } = world
    const at = TEST_TIME
    const signature = sign(APP, operator, at)
    const other: Address = `0x${'0d'.repeat(20)}`
    const lies: [string, number, object][] = [
      ['nothing', 400, {}],
      ['one field more', 400, { app: APP, askedAt: at, signature, more: 1 }],
      ['a text for a time', 400, { app: APP, askedAt: `${at}`, signature }],
      ['half a byte', 400, { app: APP, askedAt: at, signature: signature.slice(0, 65) }],
      ['half a signature', 403, { app: APP, askedAt: at, signature: signature.slice(0, 66) }],
      ['too much', 413, { app: APP, askedAt: at, signature: signature.repeat(80) }],
      [
        'an old question',
        400,
        { app: APP, askedAt: at - 86_401, signature: sign(APP, operator, at - 86_401) },
      ],
      ['one that is dated anew', 403, { app: APP, askedAt: at + 1, signature }],
      ['one for another operator', 403, { app: APP, askedAt: at, signature: sign(APP, other, at) }],
      ['one for another app', 403, { app: other, askedAt: at, signature }],
      [
        'a stranger’s',
        403,
        { app: APP, askedAt: at, signature: sign(APP, operator, at, new Uint8Array(32).fill(4)) },
      ],
    ]
    for (const [name, status, body] of lies)
      expect([
        name,
        (await post(world, '/v2/grants', body as Record<string, unknown>)).status,
      ]).toEqual([name, status])
  })

  it('are rate limited, so that unauthenticated clients cannot exhaust the RPC quota', async () => {
    let asked = 0
    const adminsOf = async () => {
      asked++
      return [APP]
    }
    const world = await makeWorld({ anchors: new Map(), chain: { adminsOf } })
    const question = { app: APP, askedAt: TEST_TIME, signature: '0x' }
    for (let times = 0; times < 50; times++) await post(world, '/v2/grants', question)
    expect(asked).toBeLessThan(25)
  })

  it('are complemented by peers’ signed audit log heads, which are public', async () => {
    const world = await makeGranting()
    const heads = await world.app.request(`/v2/audit-heads/${APP}`)
    expect([heads.status, await heads.json()]).toEqual([200, { heads: [] }])
    expect((await world.app.request('/v2/audit-heads/all')).status).toBe(400)
  })
})
