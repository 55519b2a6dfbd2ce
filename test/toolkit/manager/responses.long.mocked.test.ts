/** Whatever one of four operators responds, every request of a batch gets its secret. */
import { afterEach, expect, test, vi } from 'vitest'
import { type Hex, toHex, tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import { startSecp256k1 } from '../../../sdk/crypto/secp256k1-mcl.ts'
import type { HttpExchange, HttpResponse } from '../../../sdk/http/node-http.ts'
import {
  DELEGATE_PATH,
  DELEGATE_TYPES,
  delegateDomain,
  SEALED_PREFIX,
  SESSION_PATH,
} from '../../../sdk/wire/delegation.ts'
import { SESSION_LABEL } from '../../../sdk/wire/limits.ts'
import { decryptOaep } from '../../../sdk/wire/rsa-oaep.ts'
import { createDelegator } from '../../../toolkit/manager/round.ts'
import { createSessions } from '../../../toolkit/manager/sessions.ts'
import { gateway } from '../../helper/delegation/gateway.ts'
import { CONTRACT, createNoxWorld } from '../../helper/delegation/kit.ts'
import { hostileVariants } from '../../kit/hostile-json.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { makeBody, makeRsa } from '../../kms/kit.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }

// The honest operators' results are the same in every batch, and verifying them is most of the cost.
vi.mock('../../../sdk/crypto/delegation.ts', async (original) => {
  const real = await original<typeof import('../../../sdk/crypto/delegation.ts')>()
  const memoize = <A extends unknown[], R>(compute: (...args: A) => R) => {
    const results = new Map<string, R>()
    return (...args: A): R => {
      const key = JSON.stringify(args)
      if (!results.has(key)) results.set(key, compute(...args))
      return results.get(key) as R
    }
  }
  const { verifyDelegated, combineDelegated } = real
  return {
    ...real,
    verifyDelegated: memoize(verifyDelegated),
    combineDelegated: memoize(combineDelegated),
  }
})

await startSecp256k1()
const { chainId, ephemeralPubKey } = nox
const world = await createNoxWorld()
const rsa = makeRsa()
const operators = world.operators.map((address, i) => ({
  address,
  url: `http://127.0.0.1:${9000 + i}`,
}))
const [faulty, , , last] = operators
const extraData = utf8ToBytes(SESSION_LABEL)
const evidence = utf8ToBytes(
  JSON.stringify(await makeBody(await authorityOf(), { rsa, extraData })),
)

async function sign(targetPubKey: string) {
  const message = { ephemeralPubKey, targetPubKey }
  const authorization: Hex = await gateway.signTypedData({
    domain: delegateDomain(chainId),
    types: DELEGATE_TYPES,
    primaryType: 'DelegateAuthorization',
    message,
  })
  return { ...message, authorization }
}
const plain = await sign(toHex(rsa.spkiDer))
const sealed = await sign(SEALED_PREFIX + toHex(rsa.spkiDer))

/** Every batch is the same, so each operator computes each honest response once. */
const honest = new Map<string, Promise<HttpResponse>>()
const askHonestly: HttpExchange = (request) => {
  const response = honest.get(request.url) ?? world.exchange(request)
  honest.set(request.url, response)
  return response
}

const sessionKeys = new Map<string, Uint8Array>()
function unwrap(ciphertext: Uint8Array): Uint8Array {
  const key = sessionKeys.get(toHex(ciphertext)) ?? decryptOaep(rsa.privateKey, ciphertext)
  sessionKeys.set(toHex(ciphertext), key)
  return key
}

function startManager(exchange: HttpExchange) {
  const named: string[] = []
  const attest = async () => ({ body: evidence, unwrap })
  const delegator = createDelegator({
    exchange,
    chainId,
    contract: CONTRACT,
    view: async () => ({ operators, table: world.table }),
    sessions: createSessions({
      exchange,
      attest,
      now: () => world.state.nowMs,
      logFailure: () => undefined,
    }),
    onFaultyOperator: ({ operator }) => void named.push(operator),
  })
  const askBatch = async () => {
    const [first, second] = await Promise.all([plain, sealed].map(delegator))
    const blocks = second && 'sealed' in second ? second.sealed.length / 256 : 0
    return { x: first && 'x' in first ? toHex(first.x) : '', blocks, named }
  }
  return askBatch
}

/** The faulty operator responds first. */
function askWith(path: string, response: HttpResponse) {
  return startManager(async (request) => {
    if (request.url === faulty?.url + path) return response
    if (!request.url.startsWith(`${faulty?.url}/`)) await new Promise(setImmediate)
    return askHonestly(request)
  })()
}

await startManager(askHonestly)()
const honestJson = async (path: string) =>
  Object(tryJson((await honest.get(faulty?.url + path))?.body ?? ''))
const delegated = await honestJson(DELEGATE_PATH)
const PROBLEM = { code: 'DELEGATION_REFUSED', message: 'no' }
afterEach(() => void vi.useRealTimers())

test.each([
  [DELEGATE_PATH, 200, delegated],
  [DELEGATE_PATH, 200, [{ error: 'RATE_LIMITED' }]],
  [DELEGATE_PATH, 401, PROBLEM],
  [SESSION_PATH, 200, await honestJson(SESSION_PATH)],
  [SESSION_PATH, 401, PROBLEM],
])(
  'no variant of a response to %s with status %i fails a batch (%#)',
  async (path, status, json) => {
    // An array stands for the first answers of the honest response.
    const isAnswers = Array.isArray(json)
    for (const variant of hostileVariants(isAnswers ? json[0] : json)) {
      const answer = Buffer.from(variant.body).toString()
      const wrapped = JSON.stringify({ ...delegated, answers: ['?', '?'] }).replaceAll(
        '"?"',
        () => answer,
      )
      const body = isAnswers ? utf8ToBytes(wrapped) : variant.body
      const { x, blocks, named } = await askWith(path, { status, body })
      expect(x, variant.name).toBe(nox.sharedSecretX)
      expect(blocks, variant.name).toBeGreaterThanOrEqual(3)
      expect(
        named.filter((one) => one !== faulty?.address),
        variant.name,
      ).toEqual([])
    }
  },
  240_000,
)

test.each([
  [DELEGATE_PATH, { ...delegated, answers: [{ error: { toString: 0 } }, {}] }],
  [SESSION_PATH, { expires: 1, key: '0x00' }],
  [SESSION_PATH, { expires: 'never' }],
])('the sender of a malformed response to %s is named (%#)', async (path, json) => {
  const { named } = await askWith(path, { status: 200, body: utf8ToBytes(JSON.stringify(json)) })
  expect(named).toEqual([faulty?.address])
})

test('an unverifiable sealed result does not displace that of a slower operator', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const result = startManager(async (request) => {
    if (request.url === last?.url + DELEGATE_PATH)
      await new Promise((resolve) => setTimeout(resolve, 4000))
    return askHonestly(request)
  })()
  await vi.advanceTimersByTimeAsync(4100)
  expect((await result).blocks).toBe(4)
})

test('a silent operator delays one sealed request, and not the next', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const askBatch = startManager((request) =>
    request.url === last?.url + DELEGATE_PATH ? new Promise(() => undefined) : askHonestly(request),
  )
  for (const waitMs of [5100, 10]) {
    const result = askBatch()
    await vi.advanceTimersByTimeAsync(waitMs)
    expect((await result).blocks).toBe(3)
  }
})
