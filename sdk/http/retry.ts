/** Idempotent requests to outside services, retried after transient failures. @module */
import { isEigenxError } from '../errors.ts'
import { DEFAULT_RETRY, isRetryableStatus, type RetryPolicy, retryDelayMs } from './backoff.ts'
import {
  type HttpRequest,
  type HttpResponse,
  isTransientFailure,
  requestBytes,
} from './node-http.ts'

/**
 * Retries 408, 429, 500, 502, 503, 504, reset connections and truncated bodies. `timeoutMs` applies
 * to each attempt, and a timeout is final.
 * @param isRetryable - Replaces the list of statuses.
 * @returns The last response, whatever its status.
 * @throws EigenxError as `requestBytes`
 */
export async function requestWithRetry(
  request: HttpRequest,
  policy: RetryPolicy = DEFAULT_RETRY,
  isRetryable = ({ status }: HttpResponse): boolean => isRetryableStatus(status),
): Promise<HttpResponse> {
  for (let attempt = 1; ; attempt++) {
    let delayMs: number | undefined
    try {
      const response = await requestBytes(request)
      if (!isRetryable(response)) return response
      delayMs = retryDelayMs(policy, attempt, response.retryAfter, Math.random())
      if (delayMs === undefined) return response
    } catch (error) {
      if (!isEigenxError(error) || !isTransientFailure(error)) throw error
      delayMs = retryDelayMs(policy, attempt, undefined, Math.random())
      if (delayMs === undefined) throw error
    }
    await sleep(delayMs, request.signal)
  }
}

/** Resolves early when the signal aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', wake)
      resolve()
    }
    const timer = setTimeout(wake, signal?.aborted === true ? 0 : ms)
    signal?.addEventListener('abort', wake)
  })
}
