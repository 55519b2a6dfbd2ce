/**
 * The public shares for a pod that pins the master public key and reads the operator set from the
 * chain. They come from the operators' `/v2/output`, so the EpochLog's size does not matter.
 * @module
 */
import { equalBytes } from '../../sdk/bytes.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'
import type { HttpExchange } from '../../sdk/http/node-http.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { MAX_VIEW_BYTES } from '../../sdk/wire/view.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'
import type { QuorumView } from './types.ts'
import { openPinnedOutput } from './view.ts'

const OUTPUT_TIMEOUT_MS = 5000

type PinnedDeps = { exchange: HttpExchange; signal?: AbortSignal | undefined }
type Offer = { body: Uint8Array; votes: number }

/**
 * Takes the output that more than a third of the registered operators serve, so that an honest one
 * vouches for it. A minority can neither choose the committee nor lower the threshold.
 * @param registered - The operator set on chain, without public shares.
 * @returns `registered` if no operator serves an output: the quorum round then reports why.
 *   `undefined` if the responses are inconclusive: the caller then reads the EpochLog.
 */
export async function addPublicShares(
  deps: PinnedDeps,
  config: EigenxConfig,
  registered: QuorumView,
): Promise<QuorumView | undefined> {
  const needed = Math.floor(registered.operators.length / 3) + 1
  const urls = registered.operators
    .map(({ url }) => url)
    .filter((url) => config.isTest || isSecureUrl(url))
  const offer = await findLeadingOffer(deps, urls, needed)
  if (offer === undefined) return registered
  try {
    const { table } = openPinnedOutput(config, offer.body)
    // A round with such a threshold needs an honest operator, however few have responded so far.
    if (offer.votes < needed && table.threshold < needed) return undefined
    return {
      ...registered,
      operators: registered.operators.filter(({ address }) => table.publicShares.has(address)),
      threshold: table.threshold,
      tables: [table],
      attestationTime: table.version,
    }
  } catch (error) {
    return refusalAsNothing()(error)
  }
}

/** Returns as soon as one output has the needed votes; otherwise when all have responded. */
async function findLeadingOffer(
  deps: PinnedDeps,
  urls: readonly string[],
  needed: number,
): Promise<Offer | undefined> {
  const done = new AbortController()
  const signal = deps.signal ? AbortSignal.any([done.signal, deps.signal]) : done.signal
  const offers: Offer[] = []
  const vote = async (url: string): Promise<void> => {
    const { status, body } = await deps.exchange({
      method: 'GET',
      url: `${url}/v2/output`,
      timeoutMs: OUTPUT_TIMEOUT_MS,
      maxBytes: MAX_VIEW_BYTES,
      peer: 'an operator',
      keepAlive: true,
      signal,
    })
    if (status !== 200) return
    const offer = offers.find((other) => equalBytes(other.body, body)) ?? { body, votes: 0 }
    if (offer.votes === 0) offers.push(offer)
    if (++offer.votes >= needed) done.abort()
  }
  await Promise.all(urls.map((url) => vote(url).catch(refusalAsNothing())))
  return offers.sort((a, b) => b.votes - a.votes)[0]
}
