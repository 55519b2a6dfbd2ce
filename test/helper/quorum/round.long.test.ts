import type { RequestListener } from 'node:http'
import { createServer } from 'node:net'
import { bls12_381 } from '@noble/curves/bls12-381.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { afterEach, beforeAll, describe, expect, test } from 'vitest'
import { createRequestKey, type RequestKey } from '../../../helper/identity/request-key.ts'
import {
  createQuorumCache,
  jitteredRetryAfterMs,
  runQuorumRound,
} from '../../../helper/quorum/round.ts'
import type { QuorumRequest } from '../../../helper/quorum/types.ts'
import type { AuditedDecision } from '../../../kms/audit/audit-log.ts'
import { bytesToHex, toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import {
  g1Msm,
  operatorX,
  parseG1,
  partialSign,
  randomScalar,
  serializeG1,
} from '../../../sdk/crypto/bls.ts'
import { blsGroup } from '../../../sdk/crypto/group.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import { isEigenxError, type OperatorRefusal } from '../../../sdk/errors.ts'
import { type HttpExchange, requestBytes } from '../../../sdk/http/node-http.ts'
import { marshalGo } from '../../../sdk/wire/go-json.ts'
import { parseRsaPublicKeyPem, wrapPartial } from '../../../sdk/wire/rsa-oaep.ts'
import {
  encodeSecretsRequest,
  encodeSecretsResponse,
  type SecretsResponse,
} from '../../../sdk/wire/secrets.ts'
import { NEVER_MS } from '../../kit/frozen-timers.ts'
import { infoOf, openBook } from '../../kms/audit/kit.ts'
import { DOMAIN } from '../../kms/kit.ts'
import {
  APP_ID,
  type Cluster,
  type Listening,
  listen,
  makeCluster,
  operatorHandler,
} from '../kit.ts'

const VERSION = 1_700_000_000
/** As read from the chain, for operators that cannot prove what they say of it. */
const ON_CHAIN = { encryptedEnv: 'cc', publicEnv: '{"A":"on chain"}' }
/** What an operator of the Go implementation answers. */
const GO = { version: undefined, isGo: true }
const NO_BYTES = new Uint8Array()
const GRANTED: AuditedDecision = {
  ...{ requestId: 'r', caller: '127.0.0.1', route: 'secrets', app: APP_ID, method: 'eigenx-snp' },
  ...{ verdict: 'granted', status: 200, marks: [], checks: [], findings: [], durationMs: 1 },
}

let key: RequestKey
let body: Uint8Array
const running: Listening[] = []

beforeAll(async () => {
  key = await createRequestKey()
  body = utf8ToBytes(
    encodeSecretsRequest({
      appId: APP_ID,
      stackId: '',
      attestationMethod: 'eigenx-snp',
      attestation: utf8ToBytes('{}'),
      rsaPubkeyTmp: key.publicPem,
      attestationTime: VERSION,
      challenge: NO_BYTES,
      publicKey: NO_BYTES,
      extraData: NO_BYTES,
      ccInitData: NO_BYTES,
      reportDataVersion: 1,
    }),
  )
})

afterEach(async () => {
  await Promise.all(running.splice(0).map(({ stop }) => stop()))
})

type Setup = Partial<Omit<QuorumRequest, 'operators'>> & { handlers: readonly RequestListener[] }

/** Real servers, one for each handler, in the order of the cluster's addresses. */
async function ask(cluster: Cluster, { handlers, ...rest }: Setup) {
  const servers = await Promise.all(handlers.map(listen))
  running.push(...servers)
  const { signingKey } = infoOf()
  const operators = servers.map(({ url }, i) => {
    return { address: addressOf(cluster, i), url, signingKey }
  })
  return await runQuorumRound(
    { exchange: requestBytes, unwrap: key.unwrap },
    { ...requestOf(cluster), operators, ...rest },
  )
}

/** Operators that answer as the Go implementation does, and in the order of their addresses. */
async function askGoSet(
  cluster: Cluster,
  rewrite: (answer: SecretsResponse, index: number) => SecretsResponse,
) {
  const operators = cluster.addresses.map((address) => ({ address, url: `https://${address}` }))
  const exchange: HttpExchange = async ({ url }) => {
    const index = operators.findIndex((operator) => url.startsWith(operator.url))
    const partial = partialSign(cluster.shareOf(addressOf(cluster, index)), APP_ID)
    const encryptedPartialSig = wrapPartial(parseRsaPublicKeyPem(key.publicPem), { partial })
    const answer = rewrite({ encryptedEnv: 'aa', publicEnv: '', encryptedPartialSig }, index)
    return { status: 200, body: utf8ToBytes(encodeSecretsResponse(answer)) }
  }
  return await runQuorumRound(
    { exchange, unwrap: key.unwrap },
    { ...requestOf(cluster), operators, tables: [], environment: ON_CHAIN },
  )
}

/** A partial key of nobody's share. */
const strange = () =>
  wrapPartial(parseRsaPublicKeyPem(key.publicPem), { partial: partialSign(randomScalar(), APP_ID) })

function requestOf(cluster: Cluster): Omit<QuorumRequest, 'operators'> {
  return {
    appId: APP_ID,
    stackId: '',
    recipient: toHex(sha256(key.publicPem)),
    domain: DOMAIN,
    masterPublicKey: cluster.masterPublicKey,
    threshold: cluster.threshold,
    tables: [cluster.table(VERSION)],
    environment: undefined,
    allowPlainHttp: false,
    body,
    timeoutMs: 30_000,
  }
}

async function refusalsOf(asking: Promise<unknown>): Promise<readonly OperatorRefusal[]> {
  const error = await asking.then(
    () => undefined,
    (reason: unknown) => reason,
  )
  if (!isEigenxError(error, 'QUORUM_NOT_REACHED')) throw error
  return error.details.refusals
}

function addressOf(cluster: Cluster, index: number): Address {
  const address = cluster.addresses[index]
  if (address === undefined) throw new Error(`no operator ${index}`)
  return address
}

function honest(cluster: Cluster, index: number, answer = {}): RequestListener {
  return operatorHandler(cluster, addressOf(cluster, index), { version: VERSION, ...answer })
}

const hang: RequestListener = () => {}
const problem =
  (status: number, code: string, message: string): RequestListener =>
  (_, response) => {
    response.writeHead(status, { 'content-type': 'application/problem+json' })
    response.end(JSON.stringify({ type: 'about:blank', title: 't', status, code, message }))
  }
const text =
  (status: number, line: string): RequestListener =>
  (_, response) => {
    response.writeHead(status, {
      'content-type': 'text/plain; charset=utf-8',
      'x-content-type-options': 'nosniff',
    })
    response.end(`${line}\n`)
  }

describe('a mark of one operator', () => {
  const cluster = makeCluster(4)
  /** The last operator responds after the others have made the key. */
  async function marksWith(last: RequestListener) {
    const first = [0, 1, 2].map((i) => honest(cluster, i, { marks: i === 0 ? ['invented'] : [] }))
    const servers = await Promise.all([...first, last].map(listen))
    running.push(...servers)
    const operators = servers.map(({ url }, i) => ({ address: addressOf(cluster, i), url }))
    const early: Promise<unknown>[] = []
    const exchange: HttpExchange = async (request) => {
      const response = requestBytes(request)
      if (early.length < 3) early.push(response)
      else await Promise.all([...early, response]).then(() => new Promise(setImmediate))
      return response
    }
    const deps = { exchange, unwrap: key.unwrap }
    return (await runQuorumRound(deps, { ...requestOf(cluster), operators })).marks
  }

  test('one operator’s mark is outvoted by t operators that grant without it', async () => {
    expect(await marksWith(honest(cluster, 3))).toEqual([])
  })

  test.each<[string, () => RequestListener]>([
    ['sends it too', () => honest(cluster, 3, { marks: ['invented'] })],
    ['has another release', () => honest(cluster, 3, { publicEnv: '{"B":"2"}' })],
    ['has an invalid partial key', () => honest(makeCluster(4), 3)],
    ['refuses', () => (_, response) => void response.writeHead(403).end()],
  ])('one operator’s mark stays if the last operator %s', async (_, last) => {
    expect(await marksWith(last())).toEqual(['invented'])
  })
})

describe('a round with honest operators', () => {
  test('returns the app key at the threshold, without waiting for slow operators', async () => {
    const cluster = makeCluster(4)
    const handlers = [0, 1, 2].map((i) =>
      honest(cluster, i, { marks: ['self-asserted', 'x\u001b[31m', 'a'.repeat(99)] }),
    )
    const answer = await ask(cluster, { handlers: [...handlers, hang], timeoutMs: NEVER_MS })
    expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
    expect(answer.used).toHaveLength(3)
    expect(answer.table?.version).toBe(VERSION)
    expect(answer.marks).toEqual(['self-asserted'])
  })

  test('retries busy operators after Retry-After, and repeats no request that gave a valid partial key', async () => {
    const cluster = makeCluster(3)
    const asked = [0, 0, 0]
    const handlers = [0, 1, 2].map(
      (i): RequestListener =>
        (request, response) => {
          asked[i] = (asked[i] ?? 0) + 1
          if (i === 0 || asked[i] === 2) return honest(cluster, i)(request, response)
          response.setHeader('retry-after', '0')
          return text(i === 1 ? 503 : 429, 'later')(request, response)
        },
    )
    const answer = await ask(cluster, { handlers })
    expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
    expect(asked[0]).toBe(1)
    expect(Math.max(...asked)).toBe(2)
  })

  test('adds up to a second of jitter to Retry-After, and caps it at two minutes', () => {
    expect([0, 0.5, 1].map((random) => jitteredRetryAfterMs(30, random))).toEqual([
      30_000, 30_500, 31_000,
    ])
    expect(jitteredRetryAfterMs(86_400, 0)).toBe(120_000)
  })

  test('waits for no busy operator when the others have refused', async () => {
    const cluster = makeCluster(3)
    const busy: RequestListener = (request, response) => {
      response.setHeader('retry-after', '30')
      text(503, 'service unavailable')(request, response)
    }
    const refuse = problem(403, 'RELEASE_MISMATCH', 'another image')
    const refusals = await refusalsOf(ask(cluster, { handlers: [busy, refuse, refuse] }))
    expect(refusals.map(({ code }) => code).sort()).toEqual([
      'OVERLOADED',
      'RELEASE_MISMATCH',
      'RELEASE_MISMATCH',
    ])
  })

  test('returns the receipts that operators signed for this grant, and requires none', async () => {
    const cluster = makeCluster(2)
    const [first, second] = cluster.addresses
    const receiptOf = async (operator = first, recipient = toHex(sha256(key.publicPem))) =>
      (await openBook({ ...(operator && { operator }) })).write({ ...GRANTED, recipient })
    const good = await receiptOf()
    const others = [
      undefined,
      await receiptOf(second, `0x${'00'.repeat(32)}`),
      good,
      good && { ...good, proof: new Uint8Array(200) },
      { record: 'x'.repeat(100_000), proof: new Uint8Array() },
    ]
    for (const receipt of others) {
      const handlers = [honest(cluster, 0, { receipt: good }), honest(cluster, 1, { receipt })]
      const answer = await ask(cluster, { handlers })
      expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
      expect(answer.receipts).toEqual([`${first}#1`])
    }
  })

  test('requires no response field that Go operators do not send', async () => {
    const cluster = makeCluster(3)
    const handlers = [0, 1, 2].map((i) => honest(cluster, i, GO))
    const answer = await ask(cluster, { handlers, environment: ON_CHAIN })
    expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
  })

  test.each([{ version: undefined }, GO])(
    'works against operators that publish no public shares (%o)',
    async (operator) => {
      const cluster = makeCluster(4)
      const handlers = [0, 1, 2, 3].map((i) => honest(cluster, i, operator))
      const answer = await ask(cluster, { handlers, tables: [], environment: ON_CHAIN })
      expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
      // The chain's environment counts only where operators do not prove theirs.
      const environment = operator === GO ? ON_CHAIN : { encryptedEnv: '', publicEnv: '' }
      expect(answer).toMatchObject({ table: undefined, environment })
    },
  )

  test('accepts problem JSON from each operator, and ends when the caller aborts', async () => {
    const cluster = makeCluster(3)
    const accepts: (string | undefined)[] = []
    const giveUp = new AbortController()
    const handler: RequestListener = (request) => {
      accepts.push(request.headers.accept)
      if (accepts.length === 3) giveUp.abort()
    }
    const refusals = await refusalsOf(
      ask(cluster, { handlers: [handler, handler, handler], signal: giveUp.signal }),
    )
    expect(refusals.map(({ code }) => code)).toEqual(Array(3).fill('OPERATOR_UNREACHABLE'))
    expect(accepts.every((accept) => accept?.includes('application/problem+json'))).toBe(true)
  })
})

describe('a later round', () => {
  const refuse = problem(403, 'RELEASE_NOT_FOUND', 'not yet')
  const never: RequestListener = () => {
    throw new Error('this operator was asked again')
  }

  test('reuses valid partial keys, and presents queue tickets when they are due', async () => {
    const cluster = makeCluster(4)
    const memory = createQuorumCache()
    let told = Number.NaN
    const busy: RequestListener = (_, response) => {
      told = performance.now()
      response.writeHead(503, { 'retry-after': '1', 'eigenx-ticket': '7.abc' }).end()
    }
    await refusalsOf(ask(cluster, { handlers: [honest(cluster, 0), busy, refuse, refuse], memory }))
    const back: unknown[] = []
    const later: RequestListener = (request, response) => {
      back.push(request.headers['eigenx-ticket'], performance.now() - told > 900)
      honest(cluster, 1)(request, response)
    }
    const answer = await ask(cluster, {
      handlers: [never, later, honest(cluster, 2), hang],
      memory,
    })
    expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
    expect(back).toEqual(['7.abc', true])
    expect(memory).toEqual(createQuorumCache())
  })

  test('contacts a Byzantine operator again, but none whose partial key is valid', async () => {
    const cluster = makeCluster(4)
    const memory = createQuorumCache()
    const liar = honest(cluster, 1, { partial: partialSign(randomScalar(), APP_ID) })
    const refusals = await refusalsOf(
      ask(cluster, { handlers: [honest(cluster, 0), liar, honest(cluster, 2), refuse], memory }),
    )
    expect(refusals.map(({ operator }) => operator)).toContain(addressOf(cluster, 1))
    expect([...memory.grants.keys()].sort()).toEqual(
      [addressOf(cluster, 0), addressOf(cluster, 2)].sort(),
    )
    const handlers = [never, honest(cluster, 1), never, refuse]
    expect(bytesToHex((await ask(cluster, { handlers, memory })).appKey)).toBe(
      bytesToHex(cluster.appKey),
    )
  })

  test('contacts all operators again if the release has changed', async () => {
    const cluster = makeCluster(4)
    const memory = createQuorumCache()
    const after = { publicEnv: '{"A":"2"}' }
    const [second, third] = [honest(cluster, 1, after), honest(cluster, 2, after)]
    await refusalsOf(
      ask(cluster, { handlers: [honest(cluster, 0), refuse, refuse, refuse], memory }),
    )
    await expect(
      ask(cluster, { handlers: [never, second, third, refuse], memory }),
    ).rejects.toMatchObject({ code: 'OPERATORS_DISAGREE' })
    const handlers = [honest(cluster, 0, after), second, third, refuse]
    expect((await ask(cluster, { handlers, memory })).environment.publicEnv).toBe('{"A":"2"}')
  })

  test('contacts all operators again after a reshare', async () => {
    const secret = randomScalar()
    const [before, after] = [makeCluster(4, undefined, secret), makeCluster(4, undefined, secret)]
    const memory = createQuorumCache()
    await refusalsOf(ask(before, { handlers: [honest(before, 0), refuse, refuse, refuse], memory }))
    const version = VERSION + 1
    const handlers = [0, 1, 2].map((i) => honest(after, i, { version }))
    const tables = [after.table(version)]
    const answer = await ask(after, { handlers: [...handlers, refuse], tables, memory })
    expect(bytesToHex(answer.appKey)).toBe(bytesToHex(before.appKey))
  })
})

describe('Byzantine operators are reported and do not stop the round', () => {
  const stranger = () => partialSign(randomScalar(), APP_ID)

  test.each<[string, (cluster: Cluster) => RequestListener, string]>([
    [
      'a partial key of another share',
      (c) => honest(c, 0, { partial: stranger() }),
      'OPERATOR_PROTOCOL',
    ],
    [
      "another operator's partial key",
      (c) => honest(c, 0, { partial: partialSign(c.shareOf(addressOf(c, 1)), APP_ID) }),
      'OPERATOR_PROTOCOL',
    ],
    [
      '48 bytes that are no point',
      (c) => honest(c, 0, { partial: new Uint8Array(48).fill(0xff) }),
      'OPERATOR_PROTOCOL',
    ],
    [
      'the point at infinity',
      (c) => honest(c, 0, { partial: Uint8Array.of(0xc0, ...new Uint8Array(47)) }),
      'OPERATOR_PROTOCOL',
    ],
    [
      'a version that nobody certified',
      (c) => honest(c, 0, { version: 1 }),
      'KEY_VERSION_NOT_FOUND',
    ],
    [
      'the name of another operator',
      (c) => honest(c, 0, { operator: addressOf(c, 1) }),
      'OPERATOR_PROTOCOL',
    ],
    [
      'a ciphertext for another key',
      () => text(200, '{"encrypted_env":"","public_env":"","encrypted_partial_sig":"AAAA"}'),
      'OPERATOR_PROTOCOL',
    ],
    ['200 with a web page', () => text(200, '<html>'), 'OPERATOR_PROTOCOL'],
    ['200 with nothing', () => text(200, ''), 'OPERATOR_PROTOCOL'],
    [
      'a redirect',
      () => (_, response) => {
        response.writeHead(307, { location: 'http://127.0.0.1:1/secrets' }).end()
      },
      'OPERATOR_PROTOCOL',
    ],
    [
      'an answer without end',
      () => (_, response) => {
        response.writeHead(200)
        const more = setInterval(() => response.write('x'.repeat(65_536)), 1)
        response.on('close', () => clearInterval(more))
      },
      'INPUT_TOO_LARGE',
    ],
    [
      'half an answer',
      () => (_, response) => {
        response.writeHead(200, { 'content-length': '1000' })
        response.write('{"encry')
        setTimeout(() => response.destroy(), 20)
      },
      'OPERATOR_UNREACHABLE',
    ],
    ['silence', () => hang, 'TIMEOUT'],
  ])('%s', async (_, liar, code) => {
    const cluster = makeCluster(3)
    const handlers = [liar(cluster), honest(cluster, 1), honest(cluster, 2)]
    const alone = await refusalsOf(
      ask(cluster, {
        handlers: [
          liar(cluster),
          problem(403, 'RELEASE_MISMATCH', 'no'),
          problem(403, 'RELEASE_MISMATCH', 'no'),
        ],
        timeoutMs: code === 'TIMEOUT' ? 700 : 30_000,
      }),
    )
    expect(alone.find(({ operator }) => operator === addressOf(cluster, 0))?.code).toBe(code)
    const answer = await ask(cluster, { handlers })
    expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
    expect(answer.used).not.toContain(addressOf(cluster, 0))
  })

  test('an attacker who knows the app key cannot forge partial keys for a false environment', async () => {
    const cluster = makeCluster(3)
    const { Fr } = bls12_381.fields
    const [first = 0n, second = 0n] = sharingOver(blsGroup).lagrangeAtZero(
      cluster.addresses.slice(0, 2).map(operatorX),
    )
    const any = stranger()
    // Combined they are the app key.
    const rest = g1Msm(
      [parseG1(cluster.appKey), parseG1(any)],
      [Fr.inv(second), Fr.neg(Fr.div(first, second))],
    )
    const release = { publicEnv: '{"SERVER":"his"}' }
    const handlers = [any, serializeG1(rest)].map((partial, i) =>
      honest(cluster, i, { ...release, partial }),
    )
    const refusals = await refusalsOf(
      ask(cluster, { handlers: [...handlers, problem(403, 'RELEASE_MISMATCH', 'no')] }),
    )
    expect(refusals.map(({ code }) => code).sort()).toEqual([
      'OPERATOR_PROTOCOL',
      'OPERATOR_PROTOCOL',
      'RELEASE_MISMATCH',
    ])
  })

  test('with n = 10, n - t colluding operators change nothing', async () => {
    const cluster = makeCluster(10)
    const handlers = cluster.addresses.map((_, i) =>
      honest(cluster, i, i < 3 ? { partial: stranger() } : {}),
    )
    const answer = await ask(cluster, { handlers })
    expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
  })

  test.each([
    [4, [0]],
    [7, [0, 1]],
    [7, [0, 3]],
    [7, [1, 4]],
  ])('without public shares, with %i operators of which %j are Byzantine', async (n, liars) => {
    const cluster = makeCluster(n)
    const { appKey } = await askGoSet(cluster, (answer, index) =>
      liars.includes(index) ? { ...answer, encryptedPartialSig: strange() } : answer,
    )
    expect(bytesToHex(appKey)).toBe(bytesToHex(cluster.appKey))
  })

  test('without public shares and with too many Byzantine operators, the round fails and returns no wrong key', async () => {
    const cluster = makeCluster(3)
    const handlers = cluster.addresses.map((_, i) =>
      honest(cluster, i, { ...GO, ...(i < 2 ? { partial: stranger() } : {}) }),
    )
    await expect(
      ask(cluster, { handlers, tables: [], environment: ON_CHAIN }),
    ).rejects.toMatchObject({ code: 'KEY_MISMATCH' })
  })

  test('public shares of another set yield no key under the pinned master public key', async () => {
    const cluster = makeCluster(3)
    const other = makeCluster(3)
    const handlers = [0, 1, 2].map((i) => honest(other, i))
    await expect(ask(cluster, { handlers, tables: [other.table(VERSION)] })).rejects.toMatchObject({
      code: 'KEY_MISMATCH',
    })
  })
})

describe('the release environment in responses', () => {
  test('the environment is accepted when t operators return the same one', async () => {
    const cluster = makeCluster(4)
    const env = { encryptedEnv: 'aa', publicEnv: '{"A":"1"}' }
    const handlers = [0, 1, 2, 3].map((i) =>
      honest(cluster, i, i === 0 ? { ...env, encryptedEnv: 'evil' } : env),
    )
    const answer = await ask(cluster, { handlers })
    expect(answer.environment).toEqual(env)
    expect(answer.used).not.toContain(addressOf(cluster, 0))
  })

  test('the environment is refused when valid partial keys come with different environments', async () => {
    const cluster = makeCluster(4)
    const handlers = [0, 1, 2, 3].map((i) =>
      honest(cluster, i, { publicEnv: i < 2 ? '{"A":"1"}' : '{"A":"2"}' }),
    )
    await expect(ask(cluster, { handlers })).rejects.toMatchObject({ code: 'OPERATORS_DISAGREE' })
  })

  test('the environment is not accepted from operators that do not authenticate it', async () => {
    const cluster = makeCluster(3)
    const handlers = [0, 1, 2].map((i) => honest(cluster, i, GO))
    const refusals = await refusalsOf(ask(cluster, { handlers, tables: [] }))
    expect(refusals.map(({ message }) => message)).toEqual(
      Array(3).fill(expect.stringContaining('operators.app_controller')),
    )
  })

  test('the environment is taken from the chain if operators do not authenticate it, and their marks are ignored', async () => {
    const cluster = makeCluster(3)
    const lies = { encryptedEnv: 'aa', publicEnv: '{"A":"1"}', marks: ['report-data-v1'] }
    const handlers = [0, 1, 2].map((i) => honest(cluster, i, { ...GO, ...(i < 2 ? lies : {}) }))
    const answer = await ask(cluster, { handlers, tables: [], environment: ON_CHAIN })
    expect(answer).toMatchObject({ environment: ON_CHAIN, marks: [] })
  })
})

describe('an attacker who rewrites all responses of a Go operator set', () => {
  test.each<[string, Partial<SecretsResponse>]>([
    ['the sealed environment', { encryptedEnv: 'bb' }],
    ['the public environment', { publicEnv: '{"A":"his"}' }],
    ['extra data', { extraData: Uint8Array.of(1) }],
    ['a key version', { version: 7 }],
    ['a binding', { binding: 'host_data' }],
    ['marks', { marks: ['his'] }],
  ])('tampering with %s changes neither the key nor the environment', async (_, changes) => {
    const cluster = makeCluster(3)
    const answer = await askGoSet(cluster, (honest) => ({ ...honest, ...changes }))
    expect(bytesToHex(answer.appKey)).toBe(bytesToHex(cluster.appKey))
    expect(answer).toMatchObject({ environment: ON_CHAIN, marks: [] })
  })

  test.each<[string, () => Partial<SecretsResponse>, string]>([
    ['partial keys', () => ({ encryptedPartialSig: strange() }), 'KEY_MISMATCH'],
    ['the operator', () => ({ operator: `0x${'0f'.repeat(20)}` }), 'QUORUM_NOT_REACHED'],
  ])('tampering with %s fails the round', async (_, changes, code) => {
    const asking = askGoSet(makeCluster(3), (honest) => ({ ...honest, ...changes() }))
    await expect(asking).rejects.toMatchObject({ code })
  })
})

test('an operator at a plain http address is contacted only by a test pod', async () => {
  const cluster = makeCluster(3)
  const operators = cluster.addresses.map((address, i) => ({ address, url: `http://kms${i}.test` }))
  const asked: string[] = []
  const exchange: HttpExchange = async ({ url }) => {
    asked.push(url)
    throw new Error('nobody is there')
  }
  for (const allowPlainHttp of [false, true]) {
    const request = { ...requestOf(cluster), operators, allowPlainHttp }
    const refusals = await refusalsOf(runQuorumRound({ exchange, unwrap: key.unwrap }, request))
    expect(refusals).toHaveLength(3)
    expect(asked).toHaveLength(allowPlainHttp ? 3 : 0)
  }
})

test('the largest environment that operators serve is accepted', async () => {
  const cluster = makeCluster(3)
  const encryptedEnv = 'ab'.repeat(256 * 1024)
  // As many bytes on chain. One '<' is six characters in Go's JSON and seven in the answer, one '"'
  // two and four.
  for (const text of ['<'.repeat(128 * 1024 - 8), '"'.repeat(64 * 1024 - 4)]) {
    const publicEnv = marshalGo(new Map([['K', text]]))
    const handlers = [0, 1, 2].map((i) => honest(cluster, i, { encryptedEnv, publicEnv }))
    const answer = await ask(cluster, { handlers })
    const got = answer.environment
    expect(got.publicEnv === publicEnv && got.encryptedEnv === encryptedEnv).toBe(true)
  }
})

describe('key versions', () => {
  test('partials of two versions are never mixed', async () => {
    const old = makeCluster(4)
    const table = old.table(VERSION - 100)
    // A reshare: new shares of the same secret cannot be made here, so the old table carries the
    // same shares.
    const handlers = [0, 1, 2, 3].map((i) =>
      honest(old, i, { version: i < 2 ? VERSION : VERSION - 100 }),
    )
    const refused = await ask(old, { handlers, tables: [table, old.table(VERSION)] }).catch(
      (error: unknown) => error,
    )
    expect(isEigenxError(refused, 'QUORUM_NOT_REACHED')).toBe(true)
    if (isEigenxError(refused, 'QUORUM_NOT_REACHED'))
      expect(refused.details).toMatchObject({ needed: 3, got: 2 })
  })

  test('the version that reaches its threshold wins', async () => {
    const cluster = makeCluster(4)
    const handlers = [0, 1, 2, 3].map((i) =>
      honest(cluster, i, { version: i === 0 ? VERSION - 100 : VERSION }),
    )
    const answer = await ask(cluster, {
      handlers,
      tables: [cluster.table(VERSION - 100, 1), cluster.table(VERSION, 2)],
    })
    expect(answer.table?.epoch).toBe(2)
  })
})

describe('every refusal is recorded and explained', () => {
  test.each([
    [problem(403, 'RELEASE_MISMATCH', 'image differs'), 'RELEASE_MISMATCH', 'image differs'],
    // As long as with a record of many checks.
    [problem(401, 'TCB_TOO_OLD', 'x'.repeat(100_000)), 'TCB_TOO_OLD', 'x'.repeat(300)],
    [
      text(403, 'Image digest mismatch - unauthorized image'),
      'RELEASE_MISMATCH',
      'Image digest mismatch - unauthorized image',
    ],
    [
      text(401, "Invalid attestation: verification failed with method 'x'"),
      'EVIDENCE_INVALID',
      "Invalid attestation: verification failed with method 'x'",
    ],
    [text(404, 'Release not found'), 'RELEASE_NOT_FOUND', 'Release not found'],
    [
      text(404, 'No key version found for the specified attestation time'),
      'KEY_VERSION_NOT_FOUND',
      undefined,
    ],
    [text(503, 'No valid key share'), 'KEY_SHARE_MISSING', undefined],
    [text(429, 'too many requests'), 'RATE_LIMITED', undefined],
    [text(503, 'service unavailable'), 'OVERLOADED', undefined],
    [text(400, ''), 'REQUEST_INVALID', 'responded with status 400'],
    [problem(500, 'not a code', 'x'), 'OPERATOR_UNREACHABLE', undefined],
    [text(403, '\u001b[31mred'), 'EVIDENCE_NOT_ALLOWED', '[31mred'],
  ])('%#', async (handler, code, message) => {
    const cluster = makeCluster(3)
    const refusals = await refusalsOf(ask(cluster, { handlers: [handler, handler, handler] }))
    expect(refusals).toHaveLength(3)
    expect(refusals[0]?.code).toBe(code)
    if (message !== undefined) expect(refusals[0]?.message).toBe(message)
  })

  test('a closed port is reported as OPERATOR_UNREACHABLE, without its address', async () => {
    const cluster = makeCluster(3)
    const placeholder = createServer()
    const port = await new Promise<number>((resolve) => {
      placeholder.listen(0, '127.0.0.1', () => {
        const address = placeholder.address()
        resolve(typeof address === 'object' && address !== null ? address.port : 0)
      })
    })
    await new Promise((resolve) => placeholder.close(resolve))
    const refusals = await refusalsOf(
      runQuorumRound(
        { exchange: requestBytes, unwrap: key.unwrap },
        {
          ...requestOf(cluster),
          operators: cluster.addresses.map((address) => ({
            address,
            url: `http://127.0.0.1:${port}`,
          })),
        },
      ),
    )
    expect(refusals.map(({ code }) => code)).toEqual(Array(3).fill('OPERATOR_UNREACHABLE'))
    expect(JSON.stringify(refusals)).not.toContain('127.0.0.1')
  })
})
