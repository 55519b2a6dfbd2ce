/**
 * The latest refusal of each code for each app, so that an owner can see why a pod gets no key.
 *
 * Anyone can cause a refusal for any app. So refusals stay in bounded memory and never reach the
 * store, and those without verified evidence cannot displace those with it.
 * @module
 */
import { LruMap } from '../../sdk/lru.ts'
import { type ListedRefusal, MAX_LISTED_REFUSALS } from '../../sdk/wire/grants.ts'

/** Pairs of app and code, with verified evidence and as many without. */
const MAX_ENTRIES = 2048
const MAX_REASON_CHARS = 256
const MAX_FINDINGS = 4

type RefusedDecision = Pick<
  ListedRefusal,
  'method' | 'machine' | 'caller' | 'step' | 'findings'
> & {
  app: string
  code?: string | undefined
  reason?: string | undefined
}

export type Refusals = {
  /** @param time - ISO 8601. */
  add(decision: RefusedDecision, time: string): void
  /** Those with verified evidence first, and the newest first among them. */
  of(app: string): ListedRefusal[]
}

type Entry = { app: string; refusal: ListedRefusal }

export function createRefusals(): Refusals {
  const attested = new LruMap<string, Entry>(MAX_ENTRIES)
  const others = new LruMap<string, Entry>(MAX_ENTRIES)
  return {
    add: (decision, time) => {
      if (!/^0x[0-9a-f]{40}$/i.test(decision.app)) return
      const { method, machine, caller, step, code = 'INTERNAL', findings } = decision
      // A copy: a substring of the request would keep all of the request in memory.
      const { app, ...facts } = structuredClone({
        app: decision.app.toLowerCase(),
        method,
        machine,
        caller,
        step,
        code,
        reason: (decision.reason ?? '').slice(0, MAX_REASON_CHARS),
        findings: findings.slice(0, MAX_FINDINGS),
      })
      const pool = machine === undefined ? others : attested
      const name = `${app}/${code}`
      const count = (pool.get(name)?.refusal.count ?? 0) + 1
      pool.set(name, { app, refusal: { ...facts, time, count } })
    },
    of: (app) =>
      [...others.values(), ...attested.values()]
        .filter((entry) => entry.app === app.toLowerCase())
        .map(({ refusal }) => refusal)
        .reverse()
        .slice(0, MAX_LISTED_REFUSALS),
  }
}
