/**
 * Fetches VCEKs from AMD's Key Distribution Service: one request at a time, in the order of
 * `kds-queue.ts`, pausing after every request that verified no report. An unknown chip is not requested
 * again for ten minutes. After an error or a 429, the pause follows `Retry-After` or `BACKOFF`.
 * @module
 */
import type { SnpTrustAnchors } from '../../certs/amd/anchors.ts'
import { openVcek, type Vcek, type VcekId, vcekFileName, vcekUrl } from '../../certs/amd/vcek.ts'
import { verifySnp } from '../../certs/amd/verify.ts'
import { CERTIFICATE_LIMIT } from '../../certs/x509/pem.ts'
import { type RetryPolicy, retryDelayMs } from '../../sdk/http/backoff.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { sleep } from '../../sdk/http/retry.ts'
import { LruMap } from '../../sdk/lru.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { asEigenxError } from '../errors.ts'
import { createKdsQueue } from './kds-queue.ts'

const BACKOFF: RetryPolicy = {
  attempts: Number.POSITIVE_INFINITY,
  baseDelayMs: 2000,
  maxDelayMs: 120_000,
}
/** After an unknown chip or a forged report, so that AMD has no cause to throttle this operator. */
const UNPROVEN_PAUSE_MS = 1000
const OUTCOME_TTL_MS = 600_000
const MAX_OUTCOMES = 1024

export type KdsRequest = { id: VcekId; report: Uint8Array; caller: string }

export type KdsOutcome =
  { kind: 'fetched'; vcek: Vcek } | { kind: 'unknown' | 'unavailable' | 'shed'; reason: string }

export type KdsDeps = {
  settings: () => Pick<KmsConfig['collateral'], 'amdUrl' | 'timeoutMs'>
  anchors: SnpTrustAnchors
  /** Unix milliseconds. */
  now: () => number
  /** The VCEK verified a report. Must not reject. */
  onProven: (vcek: Vcek) => Promise<void>
  onRequest: (id: VcekId, outcome: KdsOutcome) => void
  signal: AbortSignal
  pause?: typeof sleep | undefined
}

export type Kds = {
  /** Requests for one VCEK share one fetch. Never rejects. */
  fetch: (request: KdsRequest) => Promise<KdsOutcome>
  /** The result of a recent fetch. */
  recall: (request: KdsRequest) => Promise<KdsOutcome | undefined>
}

type Job = KdsRequest & { settle: (outcome: KdsOutcome) => void }

const SHED: KdsOutcome = { kind: 'shed', reason: 'too many KDS fetches for unverified reports' }

export function createKds(deps: KdsDeps): Kds {
  const { now, signal, pause = sleep } = deps
  const queue = createKdsQueue<Job>()
  const pending = new Map<string, Promise<KdsOutcome>>()
  // A VCEK that a forged report named is cached too, so that the forgery cannot block its chip.
  const recent = new LruMap<string, { outcome: KdsOutcome; untilMs: number }>(MAX_OUTCOMES)
  let outage: KdsOutcome | undefined
  let failures = 0
  let isDraining = false

  const prove = async (outcome: KdsOutcome, { report }: KdsRequest): Promise<boolean> => {
    if (outcome.kind !== 'fetched' || !isSignedBy(report, outcome.vcek, deps)) return false
    await deps.onProven(outcome.vcek)
    return true
  }

  /** @returns The pause before the next request, in milliseconds. */
  const run = async (job: Job): Promise<number> => {
    const { outcome, retryAfter } = await download(job.id, deps)
    deps.onRequest(job.id, outcome)
    if (outcome.kind === 'unavailable') {
      outage = outcome
      queue.refund(job)
      job.settle(outcome)
      return retryDelayMs(BACKOFF, ++failures, retryAfter, Math.random()) ?? BACKOFF.maxDelayMs
    }
    failures = 0
    const isProven = await prove(outcome, job)
    if (isProven) queue.credit(job)
    recent.set(vcekFileName(job.id), { outcome, untilMs: now() + OUTCOME_TTL_MS })
    job.settle(outcome)
    return isProven ? 0 : UNPROVEN_PAUSE_MS
  }

  const drain = async (): Promise<void> => {
    isDraining = true
    for (let job = queue.take(now()); job !== undefined; job = queue.take(now())) {
      if (signal.aborted) job.settle({ kind: 'unavailable', reason: 'the operator is stopping' })
      else await pause(await run(job), signal)
      outage = undefined
    }
    isDraining = false
  }

  const enqueue = (request: KdsRequest, name: string): Promise<KdsOutcome> => {
    const outcome = new Promise<KdsOutcome>((settle) => {
      queue.add({ ...request, settle }, now())?.settle(SHED)
    }).finally(() => pending.delete(name))
    pending.set(name, outcome)
    if (!isDraining) void drain()
    return outcome
  }

  return {
    recall: async (request) => {
      const known = recent.get(vcekFileName(request.id))
      if (known === undefined || now() >= known.untilMs) return undefined
      await prove(known.outcome, request)
      return known.outcome
    },
    fetch: async (request) => {
      const name = vcekFileName(request.id)
      // Queued during an outage too: the order after it must not go to the most frequent caller.
      const outcome = pending.get(name) ?? enqueue(request, name)
      return outage ?? outcome
    },
  }
}

type Download = { outcome: KdsOutcome; retryAfter?: number | undefined }

async function download(id: VcekId, { settings, anchors, signal }: KdsDeps): Promise<Download> {
  const { amdUrl, timeoutMs } = settings()
  try {
    const { status, body, retryAfter } = await requestBytes({
      method: 'GET',
      url: vcekUrl(id, amdUrl),
      // Room for an error page, whose status matters.
      maxBytes: 16 * CERTIFICATE_LIMIT,
      peer: 'the KDS',
      timeoutMs,
      signal,
    })
    if (status !== 200) {
      const kind = status === 400 || status === 404 ? 'unknown' : 'unavailable'
      return { outcome: { kind, reason: `the KDS responded with status ${status}` }, retryAfter }
    }
    const vcek = openVcek(body, anchors)
    if (vcekFileName(vcek.id) === vcekFileName(id)) return { outcome: { kind: 'fetched', vcek } }
    return { outcome: { kind: 'unknown', reason: 'the KDS sent the VCEK of another chip or TCB' } }
  } catch (error) {
    return { outcome: { kind: 'unavailable', reason: asEigenxError(error).shortMessage } }
  }
}

function isSignedBy(report: Uint8Array, vcek: Vcek, { anchors, now }: KdsDeps): boolean {
  try {
    // The KDS issues certificates on request, and its clock may be ahead.
    verifySnp({ report, certificates: [vcek.der] }, anchors, Math.max(now() / 1000, vcek.notBefore))
    return true
  } catch {
    return false
  }
}
