/**
 * Downloads collateral from a vendor, bounded in size and time, without redirects or credentials.
 * Transient failures are retried. Errors never quote the response.
 * @module
 */

import { isEigenxError } from '../../sdk/errors.ts'
import type { HttpResponse } from '../../sdk/http/node-http.ts'
import { requestWithRetry } from '../../sdk/http/retry.ts'

export type DownloadOptions = {
  timeoutMs: number
  signal?: AbortSignal
}

/**
 * The message is shown to users: `timeout`, `status 404`, `too large`, `unreachable`, or what is
 * wrong with the downloaded collateral.
 */
export class DownloadError extends Error {
  override readonly name = 'DownloadError'
}

/** @throws DownloadError */
export async function download(
  url: string,
  maxBytes: number,
  options: DownloadOptions,
): Promise<HttpResponse> {
  const request = { method: 'GET', url, maxBytes, peer: 'the service', ...options } as const
  const response = await requestWithRetry(request).catch((error: unknown) => {
    if (isEigenxError(error, 'INPUT_TOO_LARGE')) throw new DownloadError('too large')
    if (isEigenxError(error, 'TIMEOUT')) throw new DownloadError('timeout')
    if (!isEigenxError(error)) throw error
    throw new DownloadError(
      error.shortMessage.replace('the service cannot be reached', 'unreachable'),
    )
  })
  if (response.status !== 200) throw new DownloadError(`status ${response.status}`)
  return response
}
