/**
 * Takes a release from operators when the RPC providers have pruned its event. Operators are not
 * trusted: a copy counts only if it has the hash that version 2 of the app registry keeps in state.
 * @module
 */
import { keccak256, zeroHash } from 'viem'
import { toHex } from '../bytes.ts'
import { requestBytes } from '../http/node-http.ts'
import { APP_CREATED_TOPIC, APP_UPGRADED_V15_TOPIC } from './abi/app-controller.ts'
import { APP_REGISTRY_V2_ADDRESS } from './abi/registries.ts'
import { mayLackHistory } from './pruned.ts'
import { type ChainReader, type LogFilter, matchesFilter } from './reader.ts'
import { MAX_EVENT_BYTES } from './release-event.ts'
import { type ReleaseRecord, readRecordAt } from './release-record.ts'
import type { Address, Hash32 } from './types.ts'
import { addressTopic, type ChainLog } from './wire.ts'

export const RELEASES_PATH = '/v2/releases'
const OPERATOR_TIMEOUT_MS = 5_000

/** An app and a block in which the app registry emitted events of it. */
export type ReleaseLocation = { app: Address; blockHash: Hash32 }

export type EventFallback = {
  /** The app's events in that block, from another source than the providers. */
  find(location: ReleaseLocation): Promise<readonly ChainLog[] | undefined>
  /** Called when the providers still have such events. */
  onFound?(location: ReleaseLocation): void
}

/** Uses the fallback if the providers return no event of an app in a block, refuse, or disagree. */
export function withEventFallback(
  reader: ChainReader,
  appController: Address,
  { find, onFound }: EventFallback,
): ChainReader {
  const logs = async (filter: LogFilter): Promise<ChainLog[]> => {
    const location = filter.address === appController ? locationOf(filter) : undefined
    const fromProviders = reader.logs(filter)
    if (location === undefined) return fromProviders
    const found = await fromProviders.catch((error: unknown) => {
      if (!mayLackHistory(error)) throw error
      return []
    })
    if (found.length === 0)
      return (await find(location))?.filter((log) => matchesFilter(log, filter)) ?? fromProviders
    onFound?.(location)
    return found
  }
  return { ...reader, logs }
}

function locationOf({ topics, in: range }: LogFilter): ReleaseLocation | undefined {
  const topic = topics[topics[0] === APP_CREATED_TOPIC ? 2 : 1]
  if (!('blockHash' in range) || typeof topic !== 'string') return undefined
  return { app: `0x${topic.slice(26)}`, blockHash: range.blockHash }
}

/**
 * The registry finds a record by a block's number, which names that block only once it is final:
 * another fork may have another release at the same height.
 * @returns `undefined` unless the block is final, and the app published a release in it.
 * @throws EigenxError CHAIN_*
 */
export async function readFinalRecord(
  reader: ChainReader,
  { app, blockHash }: ReleaseLocation,
): Promise<ReleaseRecord | undefined> {
  const [block, final] = await Promise.all([reader.blockByHash(blockHash), reader.pinnedBlock()])
  if (block === undefined || block.number > final.number) return undefined
  const [canonical, record] = await Promise.all([
    reader.blockByNumber(block.number),
    readRecordAt({ reader, app, latest: final }, block.number),
  ])
  return canonical?.hash === blockHash && record?.publishedBlock === block.number
    ? record
    : undefined
}

/**
 * Requests the event from all these operators in parallel, and returns the first copy that has the
 * registry's hash.
 * @returns The event. Its transaction and its position in the block are not known, and are zero.
 * @throws EigenxError CHAIN_*
 */
export async function fetchReleaseCopy(
  reader: ChainReader,
  { app, blockHash }: ReleaseLocation,
  urls: readonly string[],
): Promise<ChainLog[] | undefined> {
  const record = await readFinalRecord(reader, { app, blockHash })
  if (record === undefined) return undefined
  const done = new AbortController()
  const fetchCopy = async (url: string): Promise<Uint8Array> => {
    const { body } = await requestBytes({
      method: 'GET',
      url: `${url}${RELEASES_PATH}/${app}/${blockHash}`,
      peer: 'an operator',
      timeoutMs: OPERATOR_TIMEOUT_MS,
      maxBytes: MAX_EVENT_BYTES,
      signal: done.signal,
    })
    if (keccak256(body) !== record.hash) throw new Error('another release')
    return body
  }
  const data = await Promise.any(urls.map(fetchCopy)).catch(() => undefined)
  done.abort()
  if (data === undefined) return undefined
  return [
    {
      address: APP_REGISTRY_V2_ADDRESS,
      topics: [APP_UPGRADED_V15_TOPIC, addressTopic(app)],
      data: toHex(data),
      blockNumber: record.publishedBlock,
      blockHash,
      transactionHash: zeroHash,
      transactionIndex: 0,
      logIndex: 0,
    },
  ]
}
