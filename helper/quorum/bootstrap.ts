/**
 * Operator discovery without an RPC provider, through `GET /v2/view` of untrusted bootstrap servers.
 *
 * With a pinned master public key a view is only a hint. The public shares must interpolate to the
 * pin, the app key is checked against the pin, each partial key authenticates the environment, and
 * operators check the freshness block on their own chain. A false view costs one failed round.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { parseSocket } from '../../sdk/chain/operators.ts'
import { EigenxError, isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import type { HttpExchange, HttpResponse } from '../../sdk/http/node-http.ts'
import { isLoopbackUrl } from '../../sdk/loopback.ts'
import { MAX_VIEW_BYTES, type OperatorView, parseView, VIEW_PATH } from '../../sdk/wire/view.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'
import { explainFailure, explainRefusal, summariseRefusals } from './refusals.ts'
import { isTransient } from './transient.ts'
import type { QuorumView } from './types.ts'
import { openPinnedOutput } from './view.ts'

const HEDGE_MS = 1000
const VIEW_TIMEOUT_MS = 10_000
/** A false view could otherwise stall the pod for minutes with Retry-After. */
const MAX_ROUND_MS = 20_000

export type BootstrapDeps = {
  exchange: HttpExchange
  signal?: AbortSignal | undefined
  /** From 0 to 1; orders the servers. @default Math.random */
  random?: () => number
  /** The next server's view counts after this long without a response. @default 1000 */
  hedgeMs?: number
}

type Fetched = { view: QuorumView } | { refusal: OperatorRefusal }
type Received = { url: string } & ({ response: HttpResponse } | { error: unknown })
type FailedRound = { view: QuorumView; error: EigenxError }

/**
 * Runs `round` with one server's view after another, until it succeeds.
 * @throws EigenxError of a round, naming its bootstrap server; QUORUM_NOT_REACHED with a refusal
 *   for each server if none gave a usable view
 */
export async function withBootstrapViews<T>(
  deps: BootstrapDeps,
  config: EigenxConfig,
  round: (view: QuorumView) => Promise<T>,
): Promise<T> {
  const refusals: OperatorRefusal[] = []
  const failed: FailedRound[] = []
  for await (const fetched of fetchViews(deps, config)) {
    if ('refusal' in fetched) {
      refusals.push(fetched.refusal)
      continue
    }
    const { view } = fetched
    if (failed.some((earlier) => wouldRepeat(earlier, view))) continue
    try {
      return await round(view)
    } catch (error) {
      // No other view can fix a failure of the Attestation Agent or of the release.
      if (!isEigenxError(error) || error.stage !== 'quorum') throw error
      failed.push({ view, error })
    }
  }
  // A false view must not make an outage of the real operators look like a final refusal.
  const reported = failed.find(({ error }) => isTransient(error)) ?? failed[0]
  if (reported !== undefined) throw nameServer(reported)
  throw new EigenxError(
    'QUORUM_NOT_REACHED',
    `no bootstrap server gave a usable view: ${summariseRefusals(refusals)}`,
    { needed: 1, got: 0, refusals },
    {
      hint: 'Check the pod’s egress, and operators.bootstrap_urls and master_public_key in eigenx.toml. details.refusals has the reason for each server.',
    },
  )
}

/**
 * Contacts all servers at once, because their connections then carry the key requests. Yields the results
 * in random order, so that a server gains nothing by responding first, but skips ahead of a slow server.
 */
async function* fetchViews(deps: BootstrapDeps, config: EigenxConfig): AsyncGenerator<Fetched> {
  const { exchange, random = Math.random, hedgeMs = HEDGE_MS } = deps
  const done = new AbortController()
  const signal = deps.signal ? AbortSignal.any([done.signal, deps.signal]) : done.signal
  const remaining = [...new Set(config.operators.bootstrapUrls)]
    .map((url) => ({ url, rank: random(), received: requestView({ exchange, signal }, url) }))
    .sort((a, b) => a.rank - b.rank)
  const awaited = new Map<string, Promise<Received>>()
  try {
    while (remaining.length + awaited.size > 0) {
      const next = remaining.shift()
      if (next !== undefined) awaited.set(next.url, next.received)
      const hedge = remaining.length > 0 ? [sleep(hedgeMs, undefined, { signal: done.signal })] : []
      const first = await Promise.race([...awaited.values(), ...hedge])
      if (first === undefined) continue
      awaited.delete(first.url)
      yield readView(config, first)
    }
  } finally {
    done.abort()
  }
}

/** Never rejects. */
async function requestView({ exchange, signal }: BootstrapDeps, url: string): Promise<Received> {
  try {
    const response = await exchange({
      method: 'GET',
      url: `${url}${VIEW_PATH}`,
      headers: { accept: 'application/json, application/problem+json' },
      timeoutMs: VIEW_TIMEOUT_MS,
      maxBytes: MAX_VIEW_BYTES,
      peer: `bootstrap server ${url}`,
      keepAlive: true,
      signal,
    })
    return { url, response }
  } catch (error) {
    return { url, error }
  }
}

function readView(config: EigenxConfig, received: Received): Fetched {
  const { url: server } = received
  try {
    if ('error' in received) throw received.error
    const { response } = received
    if (response.status !== 200) return { refusal: explainRefusal(server, response) }
    return { view: checkView(config, server, parseView(response.body)) }
  } catch (error) {
    if (!isEigenxError(error) || error.stage === 'agent')
      return { refusal: explainFailure(server, error) }
    return { refusal: { operator: server, code: error.code, message: error.shortMessage } }
  }
}

/** @throws EigenxError KEY_MISMATCH, CANDIDATE_INVALID, CERTIFICATE_INVALID, OPERATOR_SET_INVALID */
function checkView(config: EigenxConfig, server: string, view: OperatorView): QuorumView {
  const { table, masterPublicKey } = openPinnedOutput(config, view.output)
  // A remote server must not point the helper at services inside the guest.
  const isAllowed = (url: string): boolean =>
    config.isTest || isLoopbackUrl(server) || (url.startsWith('https:') && !isLoopbackUrl(url))
  const urls = new Map(view.operators.map(({ address, url }) => [address, parseSocket(url)]))
  const operators = [...table.publicShares.keys()].flatMap((address) => {
    const url = urls.get(address)
    return url !== undefined && isAllowed(url) ? [{ address, url }] : []
  })
  if (operators.length < table.threshold) {
    const reason = `the view has a usable URL for ${operators.length} of ${table.threshold} needed operators`
    throw new EigenxError('OPERATOR_SET_INVALID', reason, { reason })
  }
  return {
    operators,
    threshold: table.threshold,
    tables: [table],
    masterPublicKey,
    attestationTime: table.version,
    freshness: { hash: view.freshnessBlock },
    bootstrapServer: server,
    ...(config.operators.bootstrapUrls?.length === 1 ? {} : { maxRoundMs: MAX_ROUND_MS }),
  }
}

/** A pod that the real operators refuse does not contact them again for every honest server. */
function wouldRepeat({ view: earlier, error }: FailedRound, view: QuorumView): boolean {
  return (
    isDeepStrictEqual([earlier.operators, earlier.tables], [view.operators, view.tables]) &&
    (earlier.freshness?.hash === view.freshness?.hash || !isTransient(error))
  )
}

/** A false view can make honest operators look faulty, so the error says whose view it was. */
function nameServer({ view, error }: FailedRound): EigenxError {
  const { code, shortMessage, details, stage, hint } = error
  const message = `${shortMessage} (view of bootstrap server ${view.bootstrapServer})`
  return new EigenxError(code, message, details, { stage, hint })
}
