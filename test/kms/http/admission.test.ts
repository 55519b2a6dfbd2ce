/** Best-effort admission of the pods behind one address. `npm run bench -- herd-model` has the times. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { ConfigSchema } from '../../../kms/config/schema.ts'
import {
  type Admitted,
  createAdmission,
  type Refusal,
  type Running,
  withBestEffort,
} from '../../../kms/http/admission.ts'

const LIMIT = ConfigSchema.shape.limits.parse({}).secrets

type Started = Running | Refusal
const start = (admission: Admitted | Refusal): Started =>
  admission.kind === 'admitted' ? admission.start() : admission
const refused = (retryAfterSeconds: number): Refusal => ({ kind: 'refused', retryAfterSeconds })
/** @returns Whether the request ran. */
function end(request: Started): boolean {
  if (request.kind === 'running') request.leave()
  return request.kind === 'running'
}

function operator(burst = LIMIT.burst) {
  const clock = { ms: 0 }
  const { admit, charge } = createAdmission(
    withBestEffort({ ...LIMIT, burst }),
    100,
    () => clock.ms,
  )
  const request = (caller: string): Started => start(admit(caller, ''))
  /** @returns How many of these consecutive requests were served. */
  const serve = (count: number): number =>
    Array.from({ length: count }).filter(() => end(request('nat'))).length
  return { clock, admit, charge, request, serve }
}

test('one address gets a burst of a thousand, and then ten requests a second', () => {
  const { clock, serve } = operator()
  expect(serve(1100)).toBe(1001)
  clock.ms += 1000
  expect(serve(100)).toBe(10)
})

test('five best-effort requests run at once, and the refused ones get no ticket and no charge', () => {
  const { admit, serve } = operator()
  serve(21)
  const starts = Array.from({ length: 50 }, () => admit('nat', ''))
  const results = starts.map(start)
  expect(results.slice(5)).toEqual(Array(45).fill(refused(1)))
  results.forEach(end)
  expect(serve(1000)).toBe(1001 - 21 - 5)
})

test('best-effort requests wait while other addresses use half of the slots', () => {
  const { request, serve } = operator()
  serve(21)
  for (const caller of 'abcde') request(caller)
  expect(serve(1)).toBe(0)
})

test('during a flood, other addresses get the slots and queue positions that a burst of 20 leaves them', () => {
  const step = fc.record({ afterMs: fc.nat(80), flood: fc.nat(40), others: fc.nat(12) })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const [now, before] = [operator(), operator(20)].map(({ clock, request }) =>
        steps.map(({ afterMs, flood, others }) => {
          const flooded = Array.from({ length: flood }, () => request('flood'))
          const results = Array.from({ length: others }, (_, i) => request(`pod ${i}`))
          clock.ms += afterMs
          for (const one of [...flooded, ...results]) end(one)
          return results.map((one) =>
            one.kind === 'running' ? 'served' : one.ticket?.split('.')[0],
          )
        }),
      )
      expect(now).toEqual(before)
    }),
    { numRuns: 30 },
  )
})

test('a request beyond the burst is refused before its body is read', () => {
  const { admit, serve } = operator(30)
  serve(31)
  expect(admit('nat', '')).toEqual(refused(1))
})

/** Sends the headers of `count` requests, then their bodies. Each request that runs is charged. */
function sendCostly({ admit, charge }: ReturnType<typeof operator>, count: number, atOnce = 1) {
  const starts = Array.from({ length: count }, () => admit('nat', ''))
  let served = 0
  while (starts.length > 0) {
    const results = starts.splice(0, atOnce).map(start)
    for (const { leave } of results.filter((one) => one.kind === 'running')) {
      charge('nat', 2000)
      leave()
      served++
    }
  }
  return served
}

test.each([
  ['one by one', 1, 1],
  ['all headers first', 21, 1],
  ['all at once', 21, 21],
])('one address gets a costly request every two seconds, sent %s', (_, count, atOnce) => {
  const own = operator()
  let served = 0
  for (; own.clock.ms < 400_000; own.clock.ms += 500) served += sendCostly(own, count, atOnce)
  expect(served).toBeLessThanOrEqual(200 + LIMIT.concurrent)
  expect(served).toBeGreaterThan(count === 1 ? 150 : 50)
})

test('a ticket does not exempt its holder from later charges', () => {
  const { admit, charge, request } = operator()
  const results = Array.from({ length: 9 }, () => request('nat'))
  const { ticket = '' } = results.pop() as Refusal
  for (const { leave } of results as Running[]) {
    charge('nat', 2000)
    leave()
  }
  expect(admit('nat', ticket)).toEqual(refused(15))
})

test('a request does not start if its sender was charged while its body arrived', () => {
  const { admit, charge } = operator()
  const admitted = admit('nat', '') as Admitted
  for (let count = 0; count < 2; count++) charge('nat', 2000)
  expect(admitted.start()).toEqual(refused(3))
})

test('charges that the burst pays for do not cost an address its place in the queue', () => {
  const { charge, clock, request, serve } = operator()
  for (let release = 0; release < 40; release++) {
    expect(serve(1)).toBe(1)
    charge('nat', 19)
  }
  for (const caller of 'abcde') request(caller)
  clock.ms += 1000
  expect(serve(5)).toBe(5)
})

test('a client is told to retry when its burst has room again, even if its debt lasts longer', () => {
  const { charge, request, serve } = operator()
  serve(21)
  for (const requests of [960, 20]) charge('nat', requests)
  expect(request('nat')).toEqual(refused(1))
})

test('the first pods of forty releases leave most of a cluster’s burst', () => {
  const { charge, request, serve } = operator()
  for (let release = 0; release < 40; release++) {
    expect(serve(1)).toBe(1)
    charge('nat', 9)
  }
  const others = [...'abcde'].map((caller) => request(caller) as Running)
  expect(request('nat')).toEqual(refused(1))
  for (const { leave } of others) leave()
  expect(serve(1000)).toBe(1001 - 400)
})

test.each([1, 3, 60, 600])('a clock that is set back by %i s locks no client out', (seconds) => {
  const { clock, serve } = operator(20)
  clock.ms = 1e6
  expect(serve(1)).toBe(1)
  clock.ms -= 1000 * seconds
  expect(serve(1)).toBe(1)
})
