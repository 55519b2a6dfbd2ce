/**
 * Holds back the first order until the domain leads to the pod, because CAs limit failed orders.
 * The SDK orders only after it has taken the store's entry `…/turn`, and responds to challenges while it
 * waits for that entry. So this file wraps the store, and reports the turn as taken.
 * @module
 */
import type { CertificateStore } from '../../sdk/tls.ts'
import type { Log } from './log.ts'
import type { Route } from './route.ts'

/** The route with which an order is placed. */
type Attempt = Exclude<Route, 'unresolved'>

const MINUTE_MS = 60_000
const PROBE_MS = 10_000
/** A load balancer may still be starting. After this time, the pod may be unable to reach its own. */
const GRACE_MS = 45_000
/** Minutes from the first, second, … failure to the next order. Let's Encrypt allows five an hour. */
const DELAYS = { here: [1, 15, 30, 60], elsewhere: [60, 120, 240, 480, 1440] }
const NOTICES = {
  unresolved:
    "has no DNS record yet, as seen from the pod. Waiting for it. A resolver may cache a missing name for the zone's negative TTL, often 15 to 60 minutes.",
  elsewhere: 'does not lead to this pod on port 80, as seen from the pod. Waiting for that.',
  here: 'leads to this pod.',
}

type FirstOrderOptions = {
  store: CertificateStore
  domain: string
  findRoute(): Promise<Route>
  log: Log
  /** Tries one order before it checks the route. */
  ordersAtOnce: boolean
}

export function holdFirstOrder({ store, domain, findRoute, log, ordersAtOnce }: FirstOrderOptions) {
  let probe: { route?: Route; since: number; at: number } = { since: 0, at: -Infinity }
  let attempt: Attempt = 'elsewhere'
  let turn: { name: string; value: string } | undefined
  let isDone = false

  const entryOf = (kind: Attempt) => `tls/${domain}/failures-${kind}`
  /** In the store, so that restarts and replicas share the count. */
  async function readFailures(kind: Attempt) {
    const [count = 0, at = 0] = `${(await store.get(entryOf(kind))) ?? ''}`.split(' ').map(Number)
    const delayMs = MINUTE_MS * (DELAYS[kind].slice(0, count).at(-1) ?? 0)
    // A time from a wrong clock must not block orders for good.
    return { count: count || 0, isDue: !(Math.abs(Date.now() - at) < delayMs) }
  }

  async function mayOrder() {
    if (ordersAtOnce && (await readFailures('elsewhere')).count === 0) return true
    if (performance.now() - probe.at >= PROBE_MS) {
      const route = await findRoute()
      const at = performance.now()
      if (route !== probe.route) log(`${domain} ${NOTICES[route]}`)
      probe = { route, at, since: route === probe.route ? probe.since : at }
    }
    const { route = 'unresolved', since, at } = probe
    if (route === 'unresolved' || (route === 'elsewhere' && at - since < GRACE_MS)) return false
    attempt = route
    return (await readFailures(route)).isDue
  }

  return {
    store: {
      async get(name: string) {
        const value = await store.get(name)
        const isOpen = isDone || !name.endsWith('/turn') || (turn && value === turn.value)
        return isOpen || (await mayOrder()) ? value : `${Date.now() + MINUTE_MS} waiting`
      },
      async set(name: string, value: string) {
        await store.set(name, value)
        if (name.endsWith('/turn')) turn = { name, value }
      },
    },

    /** Whether no order has been placed, and none can be yet. */
    isWaiting: () => !isDone && turn === undefined,

    /** Replaces the SDK's twelve minutes between two orders by the delays above. */
    async recordFailure() {
      if (turn === undefined) return
      const { name } = turn
      turn = undefined
      await store.set(entryOf(attempt), `${(await readFailures(attempt)).count + 1} ${Date.now()}`)
      await store.set(name, '0')
    },

    /** Renewals do not wait. */
    finish() {
      isDone = true
    },
  }
}
