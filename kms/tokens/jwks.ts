/**
 * The JWKS of one token issuer, polled in the background. Requests use the cached keys and never
 * wait.
 *
 * - A new set replaces the old one entirely, so a withdrawn key is no longer trusted.
 * - A failed poll changes nothing: the last good set is used until it is too old.
 * - The URL comes from the configuration. Redirects are refused, size and time are bounded, and no
 *   credentials are sent.
 * - A token with an unknown key triggers an early poll, at most once a minute, so that clients
 *   cannot make the operator flood the issuer.
 * @module
 */
import { MAX_JWKS_BYTES, parseJwks, type TokenKey } from '../../certs/tokens/jwks.ts'
import { parseUtf8 } from '../../sdk/bytes.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { readFileBounded } from '../../sdk/node/files.ts'

export type JwksLocation = { url: string } | { file: string }

/** Why a poll failed. It never quotes the response. */
export type JwksFailure = 'timeout' | 'unreachable' | 'status' | 'not-a-key-set'

export type JwksSourceOptions = {
  method: string
  location: JwksLocation
  refreshMs: number
  /** Older keys are not used. */
  maxAgeMs: number
  /** Unix milliseconds. */
  now: () => number
  /** For one poll. Default: 10 seconds. */
  timeoutMs?: number
  /** Between two polls after a failure or an unknown key. Default: one minute. */
  retryMs?: number
  onPoll?: (result: 'loaded' | JwksFailure, keys: number) => void
}

export type JwksSource = {
  /** @throws METHOD_NOT_READY until keys are loaded, and when they are too old. */
  keys: () => readonly TokenKey[]
  /** Reports that a token named an unknown key. */
  missed: () => void
  /** Polls now, or joins the poll in progress. Never rejects. */
  refresh: () => Promise<void>
  /** Since the last successful poll; `undefined` before the first one. */
  ageSeconds: () => number | undefined
  /** Starts polling, and returns at once. */
  start: () => void
  stop: () => Promise<void>
}

type Loaded = { keys: readonly TokenKey[]; atMs: number }

export function createJwksSource(options: JwksSourceOptions): JwksSource {
  const { method, now, refreshMs, retryMs = 60_000 } = options
  const closing = new AbortController()
  let loaded: Loaded | undefined
  let polledAtMs = Number.NEGATIVE_INFINITY
  let inProgress: Promise<void> | undefined
  let timer: ReturnType<typeof setTimeout> | undefined
  let started = false

  const poll = async (): Promise<void> => {
    polledAtMs = now()
    const result = await loadKeys(options, closing.signal)
    if (closing.signal.aborted) return
    if (typeof result !== 'string') loaded = { keys: result, atMs: now() }
    options.onPoll?.(typeof result === 'string' ? result : 'loaded', loaded?.keys.length ?? 0)
    if (started) schedule(typeof result === 'string' ? Math.min(retryMs, refreshMs) : refreshMs)
  }
  const refresh = (): Promise<void> => {
    if (closing.signal.aborted) return Promise.resolve()
    inProgress ??= poll().finally(() => {
      inProgress = undefined
    })
    return inProgress
  }
  const schedule = (afterMs: number) => {
    clearTimeout(timer)
    timer = setTimeout(() => void refresh(), afterMs)
    timer.unref()
  }
  return {
    refresh,
    keys: () => {
      if (loaded === undefined)
        throw notReady(method, 'the keys of the token issuer are not loaded yet')
      if (now() - loaded.atMs > options.maxAgeMs)
        throw notReady(method, 'the keys of the token issuer are too old')
      return loaded.keys
    },
    missed: () => {
      if (now() - polledAtMs >= retryMs) void refresh()
    },
    ageSeconds: () =>
      loaded === undefined ? undefined : Math.max(0, Math.floor((now() - loaded.atMs) / 1000)),
    start: () => {
      started = true
      void refresh()
    },
    stop: async () => {
      started = false
      clearTimeout(timer)
      closing.abort()
      await inProgress
    },
  }
}

const KEY_SET = { field: 'keys', maxBytes: MAX_JWKS_BYTES }

async function loadKeys(
  options: JwksSourceOptions,
  closing: AbortSignal,
): Promise<readonly TokenKey[] | JwksFailure> {
  const { location, timeoutMs = 10_000 } = options
  try {
    let bytes: Uint8Array
    if ('file' in location) {
      const signal = AbortSignal.any([closing, AbortSignal.timeout(timeoutMs)])
      bytes = await readFileBounded(location.file, KEY_SET, signal)
    } else {
      const request = { ...location, timeoutMs, maxBytes: MAX_JWKS_BYTES, signal: closing }
      const response = await requestBytes({ ...request, method: 'GET', peer: 'the token issuer' })
      if (response.status !== 200) return 'status'
      bytes = response.body
    }
    return await parseJwks(parseUtf8(bytes) ?? '').catch(() => 'not-a-key-set' as const)
  } catch (error) {
    // The cause may quote the response or the URL, so only the kind of failure is returned.
    return isEigenxError(error, 'TIMEOUT') ? 'timeout' : 'unreachable'
  }
}

function notReady(method: string, message: string): EigenxError<'METHOD_NOT_READY'> {
  return new EigenxError(
    'METHOD_NOT_READY',
    message,
    { method },
    { hint: 'The operator fetches them in the background. Retry in a minute.' },
  )
}
