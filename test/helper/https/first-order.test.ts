/** How the HTTPS sidecar waits for its domain. https.long.test.ts runs it against Pebble. */

import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { holdFirstOrder } from '../../../helper/https/first-order.ts'
import { findRoute, type Route } from '../../../helper/https/route.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { serveChallenges, thumbprintOf } from '../../../sdk/tls/http-01.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'

const TURN = 'tls/app.test/id/turn'

describe('the first order', () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ['Date', 'performance'] }))
  afterEach(() => void vi.useRealTimers())

  /** Every order fails. @returns The minutes at which orders were placed. */
  async function run(
    minutes: number,
    routeAt: (minute: number) => Route,
    { store = new Map(), ordersAtOnce = false } = {},
  ): Promise<number[]> {
    let minute = 0
    const options = { store, domain: 'app.test', log: () => {}, ordersAtOnce }
    const first = holdFirstOrder({ ...options, findRoute: async () => routeAt(minute) })
    const orders = []
    for (; minute < minutes; minute += 0.25) {
      if (!(Number.parseInt(`${await first.store.get(TURN)}`, 10) > Date.now())) {
        await first.store.set(TURN, `${Date.now() + 720_000} id`)
        orders.push(minute)
        await first.recordFailure()
      }
      vi.advanceTimersByTime(15_000)
    }
    return orders
  }

  test('is not placed while the domain has no record', async () => {
    expect(await run(1440, () => 'unresolved')).toEqual([])
  })

  test('follows the record at once, and failures stay within five an hour', async () => {
    const routeAt = (minute: number) => (minute < 2 ? 'elsewhere' : 'here')
    expect(await run(170, routeAt)).toEqual([0.75, 2, 3, 18, 48, 108, 168])
  })

  test('is tried rarely if the pod cannot reach its own domain', async () => {
    expect(await run(1440, () => 'elsewhere')).toEqual([0.75, 60.75, 180.75, 420.75, 900.75])
  })

  test('is not repeated by a restart', async () => {
    const store = new Map()
    expect(await run(2, () => 'here', { store })).toEqual([0, 1])
    expect(await run(5, () => 'here', { store })).toEqual([])
  })

  test('of the sidecar with a bucket is tried once without a record', async () => {
    expect(await run(120, () => 'unresolved', { ordersAtOnce: true })).toEqual([0])
  })

  test('is the only one that waits', async () => {
    const options = { store: new Map(), domain: 'app.test', log: vi.fn(), ordersAtOnce: false }
    const first = holdFirstOrder({ ...options, findRoute: async () => 'unresolved' })
    expect(await first.store.get(TURN)).toContain('waiting')
    expect(options.log).toHaveBeenCalledWith(
      expect.stringMatching(/no DNS record.*resolver.*cache/),
    )
    first.finish()
    expect(await first.store.get(TURN)).toBeUndefined()
  })
})

test('the route leads here only if the app’s own account responds', async () => {
  const [own = '', other = ''] = [1, 2].map(() =>
    createKeyPair('ec', { namedCurve: 'P-256' })
      .privateKey.export({ type: 'pkcs8', format: 'pem' })
      .toString(),
  )
  const [port = 0, closed] = await findFreePorts(2)
  const over = new AbortController()
  onTestFinished(() => over.abort())
  await serveChallenges(async () => thumbprintOf(own), { domain: 'a', port, signal: over.signal })
  expect(await findRoute('localhost', own, port)).toBe('here')
  expect(await findRoute('localhost', other, port)).toBe('elsewhere')
  expect(await findRoute('localhost', own, closed)).toBe('elsewhere')
})
