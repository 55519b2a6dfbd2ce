/** A certificate over days, on a clock that only the test moves. acme.long.test.ts has a real CA. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { NO_ADVICE, NO_ADVICE_YET, parseAdvice } from '../../../sdk/tls/ari.ts'
import type { Entry } from '../../../sdk/tls/entries.ts'
import { type Advice, startRenewal } from '../../../sdk/tls/renewal.ts'
import { certificateFor, createApp, HOUR_MS, tlsKeyOf } from './kit.ts'

const START = Date.parse('2030-01-01')
const domain = 'app.example.test'
const key = await tlsKeyOf(createApp()(), domain)
const hoursIn = (hours: number): number => START + hours * HOUR_MS
const pass = (hours: number) => vi.advanceTimersByTimeAsync(hours * HOUR_MS)

let over: AbortController
beforeEach(() => {
  over = new AbortController()
  vi.useFakeTimers({ now: START, toFake: ['setTimeout', 'Date'] })
})
afterEach(() => {
  over.abort()
  vi.useRealTimers()
})

/** A store with a certificate for 72 hours, and a CA whose next one lasts far longer. */
async function setUp() {
  const [first, next] = [await certificateFor(key, domain), await certificateFor(key, domain, 999)]
  const world = {
    stored: { pem: first, storedAt: START } as Entry | undefined,
    advice: NO_ADVICE as Advice,
    down: [] as ('read' | 'write' | 'order')[],
    asked: 0,
    orders: [] as (string | undefined)[],
    errors: [] as string[],
    served: [] as (string | undefined)[][],
  }
  const need = (part: (typeof world.down)[number]): void => {
    if (world.down.includes(part)) throw new Error(`${part} is down`)
  }
  const start = () =>
    startRenewal({
      ...{ domain, key, signal: over.signal },
      entries: {
        read: async () => {
          need('read')
          return world.stored
        },
        write: async (entry) => {
          need('write')
          world.stored = entry
        },
        readLegacy: async () => undefined,
        takeTurn: async () => true,
      },
      issuer: {
        order: async (previous) => {
          need('order')
          world.orders.push(previous)
          return next
        },
        advise: async () => {
          world.asked++
          return world.advice
        },
      },
      report: ({ message }) => world.errors.push(message),
      serve: (pem, explanation) => world.served.push([pem, explanation]),
    })
  return { world, start, first, next }
}

test('without ARI it renews when a third of the lifetime is left, until it is stopped', async () => {
  const { world, start, first, next } = await setUp()
  expect(await start()).toBe(first)
  await pass(47.9)
  expect(world.orders).toEqual([])
  await pass(0.2)
  expect([world.orders, world.served, world.errors]).toEqual([[first], [[next, undefined]], []])
  expect(world.stored?.pem).toBe(next)
  over.abort()
  await pass(2)
  expect(vi.getTimerCount()).toBe(0)
})

test.each([
  [10, 12, 10, 12],
  [58, 60, 58, 60],
  [80, 90, 64.7, 64.9],
])('with a window from hour %d to %d it renews between %d and %d', async (from, to, min, max) => {
  const { world, start, next } = await setUp()
  const window = { start: hoursIn(from), end: hoursIn(to) }
  world.advice = { window, explanationUrl: 'https://ca.test/why', retryAfterMs: 999 * HOUR_MS }
  await start()
  await pass(min - 0.01)
  expect([world.asked, world.served]).toEqual([1, []])
  world.advice = NO_ADVICE
  await pass(max - min + 0.03)
  expect(world.served).toEqual([[next, 'https://ca.test/why']])
})

test('polls ARI again after Retry-After, and renews at once for a window in the past', async () => {
  const { world, start } = await setUp()
  world.advice = { window: { start: hoursIn(50), end: hoursIn(51) }, retryAfterMs: 6 * HOUR_MS }
  await start()
  await pass(5.9)
  world.advice = { ...world.advice, window: { start: hoursIn(-2), end: hoursIn(-1) } }
  expect([world.asked, world.orders.length]).toEqual([1, 0])
  await pass(0.12)
  expect(world.orders).toHaveLength(1)
})

test('a failed renewal is reported with the expiry, at a start too, and tried again', async () => {
  const { world, start, first } = await setUp()
  await pass(50)
  world.down = ['order']
  expect(await start()).toBe(first)
  expect(world.errors).toEqual([
    `cannot renew the certificate for ${domain} (expiry 2030-01-04T00:00:00.000Z): order is down`,
  ])
  await pass(1.1)
  expect(world.errors).toHaveLength(2)
  world.down = []
  await pass(2)
  expect(world.served).toHaveLength(1)
})

test('after a start in the last hour, a failed renewal is tried again before the expiry', async () => {
  const { world, start } = await setUp()
  await pass(71.5)
  world.down = ['order']
  await start()
  world.down = []
  await pass(0.4)
  expect(world.served).toHaveLength(1)
})

test('it takes a newer certificate of another replica, and never an older one', async () => {
  const { world, start, first, next } = await setUp()
  await start()
  world.stored = { pem: next, storedAt: START + 1 }
  world.down = ['read']
  await pass(2)
  expect([world.served, world.errors[0]]).toEqual([[], expect.stringContaining('read is down')])
  world.down = []
  await pass(2)
  world.stored = { pem: first, storedAt: START }
  await pass(2)
  expect([world.served, world.stored.pem, world.orders]).toEqual([[[next, undefined]], next, []])
})

test('a certificate that cannot be stored is served, and stored later', async () => {
  const { world, start, next } = await setUp()
  Object.assign(world, { stored: undefined, down: ['write'] })
  expect(await start()).toBe(next)
  expect(world.errors).toEqual([expect.stringContaining('could not be stored')])
  world.down = []
  await pass(2)
  expect([world.stored?.pem, world.orders.length]).toEqual([next, 1])
})

describe('a response with renewal information', () => {
  const suggestedWindow = { start: '2030-01-02T00:00:00Z', end: '2030-01-02T02:00:00.5+01:00' }
  const parse = (body: unknown, retryAfter?: string, status = 200) =>
    parseAdvice({ status, body, retryAfter }, START)

  test.each([
    ['7200', 2],
    ['Tue, 01 Jan 2030 03:00:00 GMT', 3],
    ['0', 1 / 60],
    ['9999999', 24],
    [undefined, 6],
  ])('Retry-After %s sets the next poll in %d hours', (header, hours) => {
    expect(parse({ suggestedWindow }, header)).toEqual({
      window: { start: hoursIn(24), end: hoursIn(25) + 500 },
      retryAfterMs: hours * HOUR_MS,
    })
  })

  test.each([
    null,
    '<html>',
    { suggestedWindow: { ...suggestedWindow, end: suggestedWindow.start } },
    { suggestedWindow: { start: '1', end: '2' } },
  ])('is ignored if it is %j', (body) => expect(parse(body)).toBe(NO_ADVICE))

  test('is requested again sooner after a temporary error', () => {
    expect([parse({}, '', 503), parse({}, '', 404)]).toEqual([NO_ADVICE_YET, NO_ADVICE])
  })
})
