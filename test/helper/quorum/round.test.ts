/** The round's decisions, without sockets or RSA. `round.long.test.ts` has real servers and more attacks. */
import { describe, expect, it } from 'vitest'
import { runQuorumRound } from '../../../helper/quorum/round.ts'
import { isTransient } from '../../../helper/quorum/transient.ts'
import type { QuorumRequest, QuorumResult } from '../../../helper/quorum/types.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import type { HttpResponse } from '../../../sdk/http/node-http.ts'
import { encodeSecretsResponse, hashResponse } from '../../../sdk/wire/secrets.ts'
import { APP_ID, makeCluster } from '../kit.ts'

const VERSION = 1_700_000_000
const PARTIAL_BYTES = 48
const ON_CHAIN = { encryptedEnv: '', publicEnv: '{"A":"on chain"}' }
const GO_SET = { tables: [], environment: ON_CHAIN }
const cluster = makeCluster(4)

type Respond = (share: bigint) => HttpResponse | Promise<HttpResponse>

/** The "ciphertext" is the partial key, followed by the response's hash unless the operator is Go's. */
const grant =
  ({ publicEnv = '{"A":"genuine"}', isGo = false, shift = 0n } = {}): Respond =>
  (share) => {
    const fields = { encryptedEnv: '', publicEnv, ...(!isGo && { version: VERSION }) }
    const hash = isGo ? [] : hashResponse('', fields)
    const encryptedPartialSig = Uint8Array.of(...partialSign(share + shift, APP_ID), ...hash)
    const body = utf8ToBytes(encodeSecretsResponse({ ...fields, encryptedPartialSig }))
    return { status: 200, body }
  }
const reply =
  (status: number, body: string, headers = {}): Respond =>
  () => ({ status, headers, body: utf8ToBytes(body) })
const [honest, wrong] = [grant(), grant({ shift: 1n })]
const hang: Respond = () => new Promise(() => {})

function round(responds: Respond[], change: Partial<QuorumRequest> = {}): Promise<QuorumResult> {
  const operators = cluster.addresses.map((address) => ({ address, url: `https://${address}` }))
  return runQuorumRound(
    {
      exchange: async ({ url }) => {
        const index = operators.findIndex((operator) => url.startsWith(operator.url))
        return (responds[index] ?? hang)(cluster.shareOf(operators[index]?.address ?? '0x'))
      },
      unwrap: (bytes) => ({
        partial: bytes.slice(0, PARTIAL_BYTES),
        ...(bytes.length > PARTIAL_BYTES && { responseHash: bytes.slice(PARTIAL_BYTES) }),
      }),
    },
    {
      ...{ appId: APP_ID, stackId: '', recipient: '0x', body: new Uint8Array(), timeoutMs: 1 },
      ...{ operators, allowPlainHttp: false, masterPublicKey: cluster.masterPublicKey },
      ...{ threshold: cluster.threshold, tables: [cluster.table(VERSION)], ...change },
    },
  )
}
const failure = (...args: Parameters<typeof round>): Promise<unknown> =>
  round(...args).catch((error: unknown) => error)

describe('with certified shares', () => {
  it('three partial keys make the app key, without waiting for the fourth', async () => {
    expect(await round([honest, hang, honest, honest])).toMatchObject({
      appKey: cluster.appKey,
      environment: { publicEnv: '{"A":"genuine"}' },
      refusals: [],
    })
  })

  it('a wrong partial key is reported, and the next one takes its place', async () => {
    expect(await round([wrong, honest, honest, honest])).toMatchObject({
      appKey: cluster.appKey,
      refusals: [{ operator: cluster.addresses[0], code: 'OPERATOR_PROTOCOL' }],
    })
  })

  it('an environment counts only if three operators return it', async () => {
    const other = grant({ publicEnv: '{"A":"other"}' })
    const { environment } = await round([other, honest, honest, honest])
    expect(environment.publicEnv).toBe('{"A":"genuine"}')
    expect(await failure([other, other, honest, honest])).toMatchObject({
      code: 'OPERATORS_DISAGREE',
    })
  })

  it('valid partial keys of another master public key give no key', async () => {
    const { masterPublicKey } = makeCluster(4)
    expect(
      await failure([honest, honest, honest, reply(502, '')], { masterPublicKey }),
    ).toMatchObject({
      code: 'KEY_MISMATCH',
    })
  })
})

describe('with Go operators', () => {
  const [go, wrongGo] = [grant({ isGo: true }), grant({ isGo: true, shift: 1n })]

  it('the search finds the valid partial keys, and the environment is the chain’s', async () => {
    const { appKey, environment, used } = await round([go, wrongGo, go, go], GO_SET)
    expect([appKey, environment]).toEqual([cluster.appKey, ON_CHAIN])
    expect(used).not.toContain(cluster.addresses[1])
  })

  it('one wrong partial key beside one outage is transient, and names the outage', async () => {
    const error = await failure([go, wrongGo, go, reply(502, '')], GO_SET)
    expect(error).toMatchObject({
      code: 'QUORUM_NOT_REACHED',
      details: { refusals: [{ operator: cluster.addresses[3], code: 'OPERATOR_UNREACHABLE' }] },
    })
    expect(isTransient(error)).toBe(true)
  })

  it('one wrong partial key beside a final refusal is final, and names the refusal', async () => {
    expect(await failure([go, wrongGo, go, reply(403, 'app not allowed')], GO_SET)).toMatchObject({
      code: 'KEY_MISMATCH',
      message: expect.stringContaining('APP_UNKNOWN (1)'),
    })
  })

  it('two wrong partial keys of four give no key', async () => {
    expect(await failure([go, wrongGo, wrongGo, go], GO_SET)).toMatchObject({
      code: 'KEY_MISMATCH',
    })
  })
})

describe('a refusal by two of four', () => {
  const GO = { 'content-type': 'text/plain; charset=utf-8', 'x-content-type-options': 'nosniff' }
  const HTML = { 'content-type': 'text/html' }

  it.each<[string, Respond]>([
    ['Traefik’s 404', reply(404, '404 page not found\n', GO)],
    ['Traefik’s 503', reply(503, 'no available server\n', GO)],
    ['an empty 408', reply(408, '')],
    ['nginx’s 413', reply(413, '<html>', HTML)],
    ['nginx’s 502', reply(502, '<html>', HTML)],
    ['the 403 of a proxy in Go', reply(403, 'Forbidden\n', GO)],
    ['a firewall’s 403', reply(403, '<html>', HTML)],
    ['a gateway’s JSON', reply(404, '{"code":"NOT_FOUND","message":"no route"}')],
  ])('is transient, and names the proxy, if it is %s', async (_, proxy) => {
    const error = await failure([proxy, proxy, honest, honest])
    expect(String(error)).toMatch(/OPERATOR_UNREACHABLE \(2\); status \d+ .* check its proxy/)
    expect(isTransient(error)).toBe(true)
  })

  it.each<[string, Respond]>([
    ['RELEASE_NOT_FOUND', reply(404, '{"code":"RELEASE_NOT_FOUND"}')],
    ['RELEASE_NOT_FOUND', reply(404, 'Release not found\n', GO)],
    ['INPUT_TOO_LARGE', reply(413, '{"code":"INPUT_TOO_LARGE"}')],
    ['REQUEST_INVALID', reply(400, 'app_id is required\n', GO)],
    [
      'EVIDENCE_NOT_ALLOWED',
      reply(403, 'a reason\n', { ...GO, 'x-content-type-options': 'nosniff, nosniff' }),
    ],
    ['LATER', reply(403, '{"type":"urn:eigenx-tee:error:LATER","code":"LATER"}')],
  ])('is final if it is the operators’ %s', async (code, operator) => {
    const error = await failure([operator, operator, honest, honest])
    expect(error).toMatchObject({ details: { got: 2, refusals: [{ code }, { code }] } })
    expect(isTransient(error)).toBe(false)
  })
})
