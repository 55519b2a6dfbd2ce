/**
 * Which certificate to serve, and when to order the next: within the window that the CA suggests
 * (ARI, RFC 9773), else when a third of the lifetime is left.
 * @module
 */
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { EigenxError, isEigenxError } from '../errors.ts'
import { isTrusted, type Period, type Subject, validityOf } from './certificate.ts'
import type { Entries, Entry } from './entries.ts'

/** The CA's renewal information for one certificate. */
export type Advice = {
  window?: Period | undefined
  explanationUrl?: string | undefined
  /** When to ask again. */
  retryAfterMs: number
}

export type Issuer = {
  /** @param previous - The certificate that the new one replaces. */
  order(previous: string | undefined): Promise<string>
  /** Never throws. */
  advise(pem: string): Promise<Advice>
}

/** Not public. For the HTTPS sidecar, whose ports must be open before it has a certificate. */
export type StartHooks = {
  /** Gets the store's usable certificate, if any, before the CA is contacted. */
  onLoad(pem: string | undefined): void
  /** A failed start is repeated after this call, and its port stays open. */
  beforeRetry(error: unknown): Promise<void>
}

export type RenewalDeps = Subject & {
  hooks?: StartHooks | undefined
  entries: Entries
  issuer: Issuer
  signal: AbortSignal
  report(error: EigenxError<'TLS_CERTIFICATE_UNAVAILABLE'>): void
  serve(pem: string, explanationUrl: string | undefined): void
}

type Held = Entry & Period & { isLegacy?: true; advice?: Advice; adviceUntil?: number }

const CHECK_MS = 3_600_000
const MIN_CHECK_MS = 60_000
const POLL_MS = 1000
/** An order takes less; after this, a replica that waits for another says so. */
const QUIET_POLLS = 120

/**
 * Resolves with the first certificate, and renews in the background until `signal` aborts.
 * @throws EigenxError TLS_CERTIFICATE_UNAVAILABLE; the store's errors
 */
export async function startRenewal(deps: RenewalDeps): Promise<string> {
  const { signal } = deps
  let held = await start(deps)
  const check = async (): Promise<void> => {
    if (signal.aborted) return
    const before = held
    try {
      held = await reconcile(deps, held)
      await updateAdvice(deps, held)
      if (Date.now() >= renewalTime(held) && (await takeTurn(deps, held)))
        held = await order(deps, held)
    } catch (cause) {
      if (!signal.aborted) deps.report(notRenewed(deps.domain, held, cause))
    }
    if (signal.aborted) return
    if (held.pem !== before.pem) deps.serve(held.pem, before.advice?.explanationUrl)
    setTimeout(check, delayMs(held)).unref()
  }
  // ARI is fetched after the start, which must not depend on the CA.
  setTimeout(check, Date.now() < renewalTime(held) ? 0 : beforeExpiry(held, CHECK_MS)).unref()
  return held.pem
}

async function start(deps: RenewalDeps): Promise<Held> {
  for (;;) {
    try {
      return await findFirst(deps)
    } catch (error) {
      if (deps.hooks === undefined || deps.signal.aborted) throw error
      await deps.hooks.beforeRetry(error)
    }
  }
}

async function findFirst(deps: RenewalDeps): Promise<Held> {
  const { domain, entries, signal } = deps
  for (let polls = 1; ; polls++) {
    const held = hold(deps, await entries.read()) ?? (await findLegacy(deps))
    deps.hooks?.onLoad(held?.pem)
    if (held !== undefined && !held.isLegacy) {
      if (Date.now() >= renewalTime(held)) await updateAdvice(deps, held)
      if (Date.now() < renewalTime(held)) return held
    }
    if (await takeTurn(deps, held)) {
      try {
        return await order(deps, held)
      } catch (cause) {
        signal.throwIfAborted()
        if (held === undefined) throw unavailable(domain, `no certificate for ${domain}`, cause)
        deps.report(notRenewed(domain, held, cause))
      }
    }
    if (held !== undefined) return held
    if (polls === QUIET_POLLS) {
      const cause = new Error('an earlier order has not succeeded, and the next attempt must wait')
      deps.report(unavailable(domain, `no certificate for ${domain} yet`, cause))
    }
    await sleep(POLL_MS, undefined, { signal })
  }
}

/** A store that has become full must not let a certificate expire. A store that never held one may be misconfigured. */
function takeTurn(
  { domain, entries, report }: RenewalDeps,
  held: Held | undefined,
): Promise<boolean> {
  return entries.takeTurn().catch((cause: unknown) => {
    if (held === undefined) throw cause
    report(unavailable(domain, `renewing the certificate for ${domain} without the store`, cause))
    return true
  })
}

function hold(subject: Subject, entry: Entry | undefined): Held | undefined {
  const validity = entry && validityOf(entry.pem, subject)
  return entry && validity && validity.end > Date.now() ? { ...entry, ...validity } : undefined
}

/** Its issuer is unknown, so it serves only if clients would trust it, and only until replaced. */
async function findLegacy(deps: RenewalDeps): Promise<Held | undefined> {
  const held = hold(deps, { pem: (await deps.entries.readLegacy()) ?? '', storedAt: 0 })
  return held && (await isTrusted(held.pem, deps)) ? { ...held, isLegacy: true } : undefined
}

/** Adopts another replica's newer certificate, or restores ours to a store that lost it. */
async function reconcile(deps: RenewalDeps, held: Held): Promise<Held> {
  const stored = hold(deps, await deps.entries.read())
  if (stored !== undefined && stored.storedAt > held.storedAt) return stored
  if (stored?.storedAt !== held.storedAt && !held.isLegacy) await save(deps, held)
  return held
}

async function order(deps: RenewalDeps, previous: Held | undefined): Promise<Held> {
  const pem = await deps.issuer.order(previous?.pem)
  const storedAt = Math.max(Date.now(), (previous?.storedAt ?? 0) + 1)
  const held = hold(deps, { pem, storedAt })
  if (held === undefined) throw new Error('the CA returned no valid certificate for this key')
  await save(deps, held)
  return held
}

/** A failing store does not cost the certificate: the next check writes it again. */
async function save({ domain, entries, report }: RenewalDeps, held: Held): Promise<void> {
  await entries.write(held).catch((cause: unknown) => {
    report(unavailable(domain, `the certificate for ${domain} could not be stored`, cause))
  })
}

async function updateAdvice({ issuer }: RenewalDeps, held: Held): Promise<void> {
  if (held.isLegacy || Date.now() >= held.end || Date.now() < (held.adviceUntil ?? 0)) return
  const advice = await issuer.advise(held.pem)
  // A failed request does not withdraw an earlier window.
  if (advice.window !== undefined) held.advice = advice
  held.adviceUntil = Date.now() + advice.retryAfterMs
}

function renewalTime({ pem, start, end, isLegacy, advice }: Held): number {
  if (isLegacy) return 0
  if (advice?.window === undefined) return end - (end - start) / 3
  // Uniform in the window, and the same for every replica and check: drawing anew favours its start.
  const fraction = createHash('sha256').update(pem).digest().readUInt32BE() / 2 ** 32
  const suggested = advice.window.start + fraction * (advice.window.end - advice.window.start)
  return Math.min(suggested, end - (end - start) / 10)
}

function delayMs(held: Held): number {
  const now = Date.now()
  const ahead = [renewalTime(held), held.adviceUntil ?? 0].filter((time) => time > now)
  const routineMs = CHECK_MS * (0.5 + Math.random())
  return Math.max(MIN_CHECK_MS, Math.min(routineMs, ...ahead.map((time) => time - now)))
}

/** Shortens a delay, so that a certificate in its last hours gets another attempt in time. */
function beforeExpiry({ end }: Held, ms: number): number {
  return Math.max(MIN_CHECK_MS, Math.min(ms, (end - Date.now()) / 2))
}

function notRenewed(domain: string, { end }: Held, cause: unknown) {
  const expiry = new Date(end).toISOString()
  return unavailable(domain, `cannot renew the certificate for ${domain} (expiry ${expiry})`, cause)
}

export function unavailable(
  domain: string,
  what: string,
  cause: unknown,
): EigenxError<'TLS_CERTIFICATE_UNAVAILABLE'> {
  const reason = cause instanceof Error ? cause.message.slice(0, 500) : 'unknown error'
  const hint = isEigenxError(cause)
    ? cause.hint
    : 'Orders are at least twelve minutes apart, to stay within the rate limits of the CA.'
  return new EigenxError(
    'TLS_CERTIFICATE_UNAVAILABLE',
    `${what}: ${reason}`,
    { domain },
    { cause, hint },
  )
}
