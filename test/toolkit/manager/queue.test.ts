/** The manager under load, on a simulated clock, before operators with the real admission control. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { createAdmission } from '../../../kms/http/admission.ts'
import { MAX_DELEGATE_BODY } from '../../../kms/http/delegate.ts'
import { toHex, tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { EigenxError } from '../../../sdk/errors.ts'
import type { HttpExchange } from '../../../sdk/http/node-http.ts'
import {
  type DelegateRequest,
  SEALED_PREFIX,
  type SignedDelegation,
} from '../../../sdk/wire/delegation.ts'
import { createReadQueue } from '../../../toolkit/manager/queue.ts'
import { createDelegator } from '../../../toolkit/manager/round.ts'
import { gateway, signRead } from '../../helper/delegation/gateway.ts'
import { CONTRACT, createNoxWorld } from '../../helper/delegation/kit.ts'
import { makeRsa } from '../../kms/kit.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }

const DEFAULT_LIMIT = { perSecond: 50, burst: 200, concurrent: 16 }
const { chainId, ephemeralPubKey } = nox
const targetPubKey = SEALED_PREFIX + toHex(makeRsa().spkiDer)
const SEALED = await signRead(gateway, chainId, { ephemeralPubKey, targetPubKey })
const JUNK = { ...SEALED, targetPubKey: '\0'.repeat(4096) }

const world = await createNoxWorld()
const operators = world.operators.map((address, i) => ({
  address,
  url: `http://127.0.0.1:${9000 + i}`,
}))

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))
const json = (status: number, value: unknown) => ({
  status,
  body: utf8ToBytes(JSON.stringify(value)),
})

function simulateClock(): void {
  vi.useFakeTimers({ now: 0, toFake: ['setTimeout', 'clearTimeout', 'Date'] })
  onTestFinished(() => void vi.useRealTimers())
}

/** @param delayOf - How long an operator takes for a request that arrives now. */
function operatorsWith(delayOf: (operator: number) => number): HttpExchange {
  const admissions = operators.map(() => createAdmission(DEFAULT_LIMIT, 1, () => Date.now()))
  return async ({ url, body = '' }) => {
    const index = Number(new URL(url).port) - 9000
    if (body.length > MAX_DELEGATE_BODY) return json(413, { code: 'INPUT_TOO_LARGE' })
    const admitted = admissions[index]?.admit('manager', '')
    const started = admitted?.kind === 'admitted' ? admitted.start() : undefined
    if (started?.kind !== 'running') return json(503, { code: 'OVERLOADED' })

    await sleep(delayOf(index))
    started.leave()

    const answers = (tryJson(body) as DelegateRequest).requests.map((request) =>
      request.targetPubKey === targetPubKey
        ? { sealed: `0x${'22'.repeat(256)}` }
        : { error: 'DELEGATION_REFUSED' },
    )
    return json(200, { operator: operators[index]?.address, version: world.table.version, answers })
  }
}

/** @returns A function that sends a read, and gives `served` or the error's message. */
function startReplica(exchange: HttpExchange) {
  const delegator = createDelegator({
    exchange,
    chainId,
    contract: CONTRACT,
    view: async () => ({ operators, table: world.table }),
    sessions: { of: async () => undefined, forget: vi.fn(), evidence: vi.fn() },
    onFaultyOperator: vi.fn(),
  })
  return (request: SignedDelegation = SEALED): Promise<string> =>
    delegator(request).then(
      () => 'served',
      (error: EigenxError) => error.shortMessage,
    )
}

async function repeat<T>(count: number, everyMs: number, send: (i: number) => T): Promise<T[]> {
  const results: T[] = []
  for (let i = 0; i < count; i++) {
    results.push(send(i))
    await vi.advanceTimersByTimeAsync(everyMs)
  }
  return results
}

test.each([1, 3])(
  'no read of %i replicas fails while the operators pause for two seconds',
  async (count) => {
    simulateClock()
    const exchange = operatorsWith(() => Math.max(10, 2000 - Date.now()))
    const replicas = Array.from({ length: count }, () => startReplica(exchange))

    const reads = await repeat(40, 50, (i) => replicas[i % count]?.())
    await vi.runAllTimersAsync()

    expect(await Promise.all(reads)).toEqual(Array(40).fill('served'))
  },
)

test.each([
  ['sealed', SEALED],
  ['invalid', JUNK],
])('%s reads that wait for one slow operator do not hold up the queue', async (_, request) => {
  simulateClock()
  const read = startReplica(operatorsWith((operator) => (operator === 0 ? 4900 : 10)))
  await repeat(4, 50, () => void read(request))

  const next = read()
  await vi.runAllTimersAsync()

  expect(await next).toBe('served')
})

test('oversized keys do not fail the other reads of their batch', async () => {
  simulateClock()
  const read = startReplica(operatorsWith(() => 10))

  const [valid] = [SEALED, ...Array(6).fill(JUNK)].map(read)
  await vi.runAllTimersAsync()

  expect(await valid).toBe('served')
})

test('a read is refused if its gateway is replaced while it waits', async () => {
  simulateClock()
  const read = startReplica(async (request) => {
    if (Date.now() >= 2000) return world.exchange(request)
    await sleep(2000)
    return json(503, { code: 'OVERLOADED' })
  })
  await repeat(4, 50, () => void read())
  const [waiting] = await repeat(1, 1000, () => read())

  world.state.platform = { ...world.platform, gateway: CONTRACT }
  await vi.advanceTimersByTimeAsync(1000)

  expect(await waiting).toContain('DELEGATION_REFUSED (4)')
})

test('a full queue refuses at once, and a read that has waited four seconds is never sent', async () => {
  simulateClock()
  const startRound = vi.fn(async (_: readonly unknown[]) => void (await sleep(5000)))
  const { enqueue } = createReadQueue(startRound)
  const reject = vi.fn()

  for (let i = 0; i < 256; i++) enqueue({ request: SEALED, reject })
  expect(() => enqueue({ request: SEALED, reject })).toThrow('already waiting')
  await vi.advanceTimersByTimeAsync(3999)
  expect(reject).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(1)
  expect(reject).toHaveBeenCalledTimes(256 - 64)

  await vi.runAllTimersAsync()
  enqueue({ request: SEALED, reject })
  await vi.runAllTimersAsync()
  expect(startRound.mock.calls.map(([batch]) => batch.length)).toEqual([16, 16, 16, 16, 1])
})

test('with a full queue, a request gets 503 and Retry-After before its body is read', async () => {
  simulateClock()
  for (let i = 0; i < 256; i++) void world.delegator(SEALED)

  const path = `/v0/delegate?chain_id=${chainId}&salt=${nox.salt}`
  const { status, headers } = await world.app.request(path, { method: 'POST', body: 'no JSON' })

  expect([status, headers.get('retry-after')]).toEqual([503, '1'])
})

test('rounds stay within the operators’ rate limit', async () => {
  simulateClock()
  const startRound = vi.fn(async () => undefined)
  const { enqueue } = createReadQueue(startRound)

  await repeat(100, 10, () => enqueue({ request: SEALED, reject: vi.fn() }))

  expect(startRound).toHaveBeenCalledTimes(40)
})
