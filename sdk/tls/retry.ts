/**
 * Repeats a request after a transient error of the CA. acme-client's own retries are off: they reuse a
 * spent nonce, and wait as long as the CA says, which is days after a rate limit.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client as AcmeClient } from 'acme-client'
import { parseRetryAfter } from './ari.ts'

const MAX_REPEATS = 4
/** No repeat begins later than this after the first attempt. */
const DEADLINE_MS = 60_000
const FIRST_DELAY_MS = 500

type Reply = { status: number; headers: Record<string, unknown>; data: unknown }
type Directory = { renewalInfo?: string; meta?: { externalAccountRequired?: unknown } }

/** What the types of acme-client 5 leave out. */
export type RetryingClient = AcmeClient & {
  api: { apiRequest(url: string, payload: null, statuses: number[]): Promise<Reply> }
  http: {
    request(url: string, method: string, options?: object): Promise<Reply>
    signedRequest(
      url: string,
      payload: unknown,
      options?: object,
      badNonces?: number,
    ): Promise<Reply>
    getDirectory(): Promise<Directory>
  }
}

export type Clock = { now(): number; sleep(ms: number): Promise<unknown> }

export const systemClock = (signal?: AbortSignal): Clock => ({
  now: Date.now,
  sleep: (ms) => sleep(ms, undefined, { signal }),
})

export class TransientError extends Error {
  retryAfterMs = 0
}

export function addRetries(plain: AcmeClient, clock: Clock): RetryingClient {
  const client = plain as RetryingClient
  const { http } = client
  const request = http.request.bind(http)
  const sign = http.signedRequest.bind(http)
  const getDirectory = http.getDirectory.bind(http)
  let hasResponded = false

  async function repeat<T>(attempt: () => Promise<T>): Promise<T> {
    const deadline = clock.now() + DEADLINE_MS
    for (let repeats = 0; ; repeats++) {
      try {
        return await attempt()
      } catch (error) {
        // A CA that has never responded is probably down, or its URL is wrong.
        if (!(error instanceof TransientError) || repeats >= (hasResponded ? MAX_REPEATS : 1))
          throw error
        const delayMs = Math.max(error.retryAfterMs, FIRST_DELAY_MS * 3 ** repeats)
        if (clock.now() + delayMs > deadline) throw error
        await clock.sleep(delayMs)
      }
    }
  }

  http.request = async (url, method, options) => {
    const reply = await request(url, method, options).catch(explain)
    hasResponded = true
    return unlessTransient(reply, method, clock.now())
  }
  http.getDirectory = () => repeat(getDirectory)
  // acme-client calls this method again after `badNonce`, within the same attempt.
  http.signedRequest = (url, payload, options, badNonces) =>
    badNonces ? sign(url, payload, options, badNonces) : repeat(() => sign(url, payload, options))
  resumeAcceptedSteps(client)
  return client
}

function unlessTransient(reply: Reply, method: string, now: number): Reply {
  const { status, headers, data } = reply
  const retryAfterMs = parseRetryAfter(headers['retry-after'], now)
  // A lagging replica of the CA's database does not know an object that the CA has just made.
  const isLagging = status === 404 && method === 'post'
  const isBusy = status >= 500 || status === 408 || (status === 429 && retryAfterMs <= DEADLINE_MS)
  if (!isLagging && !isBusy) return reply
  const { detail = 'no details' } = Object(data)
  const error = new TransientError(`the CA responded with status ${status}: ${detail}`)
  error.retryAfterMs = retryAfterMs || 0
  throw error
}

/** Without a response, acme-client fails while reading it. */
function explain(cause: unknown): never {
  const isOffline = cause instanceof TypeError && cause.message.includes("(reading 'config')")
  throw isOffline ? new TransientError('the CA cannot be reached') : cause
}

/** If only the response was lost, the CA refuses the repeated step, but the order goes on. */
function resumeAcceptedSteps(client: RetryingClient): void {
  const complete = client.completeChallenge.bind(client)
  const finalize = client.finalizeOrder.bind(client)
  async function resume<T extends { url: string }>(item: T, refusal: unknown): Promise<T> {
    const reply = await client.api.apiRequest(item.url, null, [200]).catch(() => undefined)
    const state = Object(reply?.data)
    if (state.status !== 'processing' && state.status !== 'valid') throw refusal
    return { ...item, ...state }
  }
  client.completeChallenge = (item) => complete(item).catch((refusal) => resume(item, refusal))
  client.finalizeOrder = (item, csr) =>
    finalize(item, csr).catch((refusal) => resume(item, refusal))
}
