/** A command's GET request to an operator. @module */

import { EigenxError } from '../../sdk/errors.ts'
import { DEFAULT_RETRY } from '../../sdk/http/backoff.ts'
import type { HttpRequest, HttpResponse } from '../../sdk/http/node-http.ts'
import { requestWithRetry } from '../../sdk/http/retry.ts'

/** A 503 without Retry-After is not load shedding: the operator has no key yet. */
const isBusy = ({ status, retryAfter }: HttpResponse): boolean =>
  status === 429 || (status === 503 && retryAfter !== undefined)

/**
 * Waits out the operator's rate and concurrency limits, so that a busy operator is not taken for
 * one without a key share.
 * @throws EigenxError AGENT_UNREACHABLE if it stays busy; otherwise as `requestBytes`
 */
export async function readOperator(request: Omit<HttpRequest, 'method'>): Promise<HttpResponse> {
  const policy = { ...DEFAULT_RETRY, maxDelayMs: request.timeoutMs }
  const response = await requestWithRetry({ ...request, method: 'GET' }, policy, isBusy)
  if (!isBusy(response)) return response
  throw new EigenxError(
    'AGENT_UNREACHABLE',
    `${request.peer} is rate limiting or overloaded (status ${response.status}).`,
    { endpoint: request.peer },
    { hint: 'Try again later, or raise `limits.read` in its operator.toml.' },
  )
}
