/** The endpoint through which `eigenx-tee inspect` verifies a running app. @module */
import type { Client } from './client/client.ts'
import type { KeyProof } from './client/types.ts'

export const WELL_KNOWN_PATH = '/.well-known/eigenx-tee'
const INTERVAL_MS = 1000

/** The prefix keeps a visitor's nonce from passing for another statement that the app attests. */
export const nonceStatement = (nonce: string): string => `eigenx-tee/well-known/v1 ${nonce}`

export type WellKnownOptions = {
  /**
   * The domain whose TLS key the app proves.
   * @default none, so users cannot verify their TLS connection
   */
  domain?: string | undefined
  /** The version of that TLS key, as for `getTlsKey`. @default 0 */
  version?: number | undefined
}

/** Takes a `Request`, or a request of `node:http`. Returns `undefined` for other paths. */
export type WellKnownHandler = (request: {
  url?: string | undefined
  method?: string | undefined
}) => Promise<Response> | undefined

/**
 * Serves `GET /.well-known/eigenx-tee?nonce=…`: fresh attestation evidence, and key proofs of the
 * first EVM and Solana address and of the TLS key. It attests at most once a second, and responds
 * with 429 in between.
 * @example
 * ```ts
 * const handle = wellKnown(createClient(), { domain: 'app.example.com' })
 * const fetch = (request: Request) => handle(request) ?? app.fetch(request)
 * ```
 */
export function wellKnown(
  client: Pick<Client, 'attest' | 'getAddresses' | 'proveKey'>,
  { domain, version }: WellKnownOptions = {},
): WellKnownHandler {
  let proofs: KeyProof[] | undefined
  let isBusy = false
  let lastAt = -INTERVAL_MS
  const prove = async (): Promise<KeyProof[]> => {
    const addresses = await client.getAddresses()
    return Promise.all([
      ...(['evm', 'solana'] as const).map((algorithm) =>
        client.proveKey(addresses[algorithm][0]?.path ?? '', { algorithm }),
      ),
      ...(domain ? [client.proveKey(domain, { algorithm: 'tls', version })] : []),
    ])
  }
  const respond = async (method: string, query: string): Promise<Response> => {
    if (method !== 'GET') return json(405, { error: 'use GET' }, { allow: 'GET' })
    const nonce = new URLSearchParams(query).get('nonce') ?? ''
    if (!/^[0-9a-f]{64}$/i.test(nonce)) return json(400, { error: 'nonce: expected 64 hex digits' })
    if (isBusy || performance.now() - lastAt < INTERVAL_MS)
      return json(429, { error: 'one attestation a second' }, { 'retry-after': '1' })
    isBusy = true
    lastAt = performance.now()
    try {
      proofs ??= await prove()
      const attestation = await client.attest(nonceStatement(nonce))
      return json(200, { version: 1, appId: attestation.origin.appId, attestation, proofs })
    } catch (error) {
      // Only the code: the message may describe the pod to a stranger.
      return json(503, { error: Object(error).code ?? 'INTERNAL' })
    } finally {
      isBusy = false
    }
  }
  return ({ url = '', method = 'GET' }) => {
    const [path, query = ''] = url.replace(/^https?:\/\/[^/]*/, '').split('?')
    return path === WELL_KNOWN_PATH ? respond(method, query) : undefined
  }
}

const json = (status: number, body: object, headers?: Record<string, string>): Response =>
  Response.json(body, { status, headers: { 'cache-control': 'no-store', ...headers } })
