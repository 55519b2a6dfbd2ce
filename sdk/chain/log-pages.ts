/**
 * Reads single pages of the EpochLog. Each post names the block of the post before it, so a
 * response that omits a block is detected.
 * @module
 */
import { decodeEventLog, hexToBytes, numberToHex } from 'viem'
import { type Hex, lowerHex } from '../bytes.ts'
import { EigenxError, isEigenxError } from '../errors.ts'
import type { LogEvents } from '../protocol/log.ts'
import type { LogComplaint, LogEntry } from '../protocol/types.ts'
import {
  COMPLAINT_POSTED_TOPIC,
  ENTRY_POSTED_TOPIC,
  epochLogAbi,
  OVERFLOW_MARKER,
  OVERFLOW_POSTED_TOPIC,
  overflowPosted,
} from './abi/epoch-log.ts'
import { mapBounded } from './bounded.ts'
import { contractAt } from './contract.ts'
import { isOutage } from './quorum.ts'
import type { ChainReader, LogFilter } from './reader.ts'
import type { Address, BlockRef, Hash32 } from './types.ts'
import type { ChainLog } from './wire.ts'

export type EpochLogSource = {
  epochLog: Address
  /** `epochSetId(...)` of the domain */
  set: Hash32
}

export type Post = {
  log: Pick<ChainLog, 'blockNumber' | 'blockHash' | 'logIndex'>
  /** Cached once fetched, so that a failed read does not fetch it again. */
  header?: BlockRef | undefined
  previousBlock: bigint
  /** Absent for a number that no epoch can have. */
  epoch: number | undefined
  poster: Address
  body: Uint8Array
} & ({ kind: 'entry'; prev: Hash32; outputHash: Hash32 } | { kind: 'complaint' })

/** The `eth_getLogs` range that the providers currently accept. */
export type Span = { blocks: bigint; successes: number }
export type LogAccess = { reader: ChainReader; source: EpochLogSource; span: Span }
export type LogHead = { firstBlock: bigint; lastBlock: bigint; count: bigint }

const MAX_SPAN = 1000n
/** Pages after which a longer range is tried again: the junk that shortened it may be over. */
const WIDEN_AFTER = 32
const MAX_TRIES = 3
/** A page has 1 MiB; ten billion gas cannot fill this many. */
const MAX_OVERFLOW_PAGES = 1024

export const createSpan = (): Span => ({ blocks: MAX_SPAN, successes: 0 })

export const bytesOf = (posts: readonly Post[]): number =>
  posts.reduce((sum, { body }) => sum + body.length, 0)

export async function readLogHead(
  { reader, source }: Omit<LogAccess, 'span'>,
  block: Pick<BlockRef, 'hash'>,
): Promise<LogHead> {
  const place = { contract: 'EpochLog', address: source.epochLog, abi: epochLogAbi, block }
  const [firstBlock, lastBlock, count] = await contractAt(reader, place)('heads', [source.set])
  return { firstBlock, lastBlock, count }
}

/** Reads a page that ends at `toBlock`, which must hold a post, and starts at `floor` or later. */
export function readPageBefore(access: LogAccess, floor: bigint, toBlock: bigint): Promise<Post[]> {
  return withinSpan(access.span, async (blocks) => {
    const start = toBlock - blocks + 1n
    const posts = await readPosts(access, start < floor ? floor : start, toBlock)
    checkLinks(posts, toBlock)
    return posts
  })
}

/** Position of a forward scan: the next block to read, and the block of the last post seen. */
export type ScanCursor = { next: bigint; lastPost: bigint }

/** Reads the page at the cursor. No block before its last post is missing. */
export function readPageAfter(
  access: LogAccess,
  { next, lastPost }: ScanCursor,
  ceiling: bigint,
): Promise<{ posts: Post[]; cursor: ScanCursor }> {
  return withinSpan(access.span, async (blocks) => {
    const end = next + blocks > ceiling ? ceiling : next + blocks - 1n
    const posts = await readPosts(access, next, end)
    const newest = posts.at(-1)?.log.blockNumber
    // A scan starts at the block of the first post.
    if (newest === undefined && lastPost === 0n) throw logGapError()
    if (newest !== undefined) {
      checkLinks(posts, newest)
      if (posts[0]?.previousBlock !== lastPost) throw logGapError()
    }
    return { posts, cursor: { next: end + 1n, lastPost: newest ?? lastPost } }
  })
}

async function withinSpan<T>(span: Span, read: (blocks: bigint) => Promise<T>): Promise<T> {
  const mayWiden = span.successes >= WIDEN_AFTER && span.blocks < MAX_SPAN
  for (let blocks = mayWiden ? span.blocks * 10n : span.blocks; ; blocks /= 10n) {
    try {
      const page = await read(blocks)
      span.successes = mayWiden || blocks !== span.blocks ? 0 : span.successes + 1
      span.blocks = blocks
      return page
    } catch (error) {
      if (!isEigenxError(error, 'CHAIN_UNAVAILABLE') || isOutage(error) || blocks === 1n)
        throw error
    }
  }
}

/** The tip may move to another fork during a read. */
export async function retryOnReorg<T>(read: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await read()
    } catch (error) {
      if (!isEigenxError(error, 'CHAIN_DISAGREES') || attempt >= MAX_TRIES) throw error
    }
  }
}

export async function isCanonical(reader: ChainReader, block: BlockRef): Promise<boolean> {
  return (await reader.blockByNumber(block.number))?.hash === block.hash
}

/** Pages are read by number: they are on the fork of a block only if it is still canonical. */
export async function requireCanonical(reader: ChainReader, block: BlockRef): Promise<void> {
  if (!(await isCanonical(reader, block))) throw logGapError()
}

/** Adds block headers, at one request per block. */
export async function toEvents(reader: ChainReader, posts: readonly Post[]): Promise<LogEvents> {
  const headers = new Map<Hash32, Promise<BlockRef | undefined>>()
  await mapBounded(posts, async (post) => {
    if (post.header !== undefined) return
    const { blockHash } = post.log
    if (!headers.has(blockHash)) headers.set(blockHash, reader.blockByHash(blockHash))
    post.header = await headers.get(blockHash)
  })
  const entries: LogEntry[] = []
  const complaints: LogComplaint[] = []
  for (const post of posts) {
    const { epoch, poster, body, header: block } = post
    if (block?.number !== post.log.blockNumber) throw logGapError()
    if (epoch === undefined) continue
    const event = { block, logIndex: post.log.logIndex, epoch, poster, body }
    if (post.kind === 'complaint') complaints.push(event)
    else entries.push({ ...event, prev: post.prev, outputHash: post.outputHash })
  }
  return { entries, complaints }
}

/**
 * The newest post must lie in the block where the walk expects it, and each must name the block
 * before it.
 */
function checkLinks(posts: readonly Post[], newestBlock: bigint): void {
  let expected = newestBlock
  for (const post of [...posts].reverse()) {
    if (post.log.blockNumber !== expected) throw logGapError()
    expected = post.previousBlock
  }
  const oldest = posts[0]
  // A post before the oldest one in the same block would have been in this response.
  if (oldest === undefined || expected >= oldest.log.blockNumber) throw logGapError()
}

async function readPosts(access: LogAccess, fromBlock: bigint, toBlock: bigint): Promise<Post[]> {
  const { reader, source } = access
  const logs = await reader.logs({
    address: source.epochLog,
    topics: [[ENTRY_POSTED_TOPIC, COMPLAINT_POSTED_TOPIC], source.set],
    in: { fromBlock, toBlock },
  })
  const posts: Post[][] = []
  for (const post of logs.map(parsePost))
    posts.push(post.previousBlock === OVERFLOW_MARKER ? await readOverflow(access, post) : [post])
  return posts.flat()
}

/** The posts that follow a marker in its block. */
async function readOverflow({ reader, source }: LogAccess, marker: Post): Promise<Post[]> {
  const filterOf = (page: number): LogFilter => ({
    address: source.epochLog,
    topics: [OVERFLOW_POSTED_TOPIC, source.set, numberToHex(page, { size: 32 })],
    in: { blockHash: marker.log.blockHash },
  })
  const pages: Post[][] = []
  for (let page = 1; page <= MAX_OVERFLOW_PAGES; page++) {
    const witness = page > 1 ? filterOf(page - 1) : undefined
    const logs = await reader.logs({ ...filterOf(page), witness })
    if (logs.length === 0 && page === 1) break
    if (logs.length === 0) return pages.flat()
    pages.push(logs.map(parsePost))
  }
  throw logGapError()
}

/** An event that does not decode cannot come from our contract. */
function parsePost(log: ChainLog): Post {
  const [topic0 = '0x', ...rest] = log.topics
  const place = { blockNumber: log.blockNumber, blockHash: log.blockHash, logIndex: log.logIndex }
  try {
    const { eventName, args } = decodeEventLog({
      abi: [...epochLogAbi, overflowPosted],
      data: log.data,
      topics: [topic0, ...rest],
      strict: true,
    })
    if (eventName === 'ComplaintPosted') return { kind: 'complaint', log: place, ...common(args) }
    const { prev, outputHash } = args
    if (eventName === 'EntryPosted')
      return { kind: 'entry', log: place, ...common(args), prev, outputHash }
    const post = { log: place, ...common({ ...args, previousBlock: log.blockNumber }) }
    return args.isEntry
      ? { kind: 'entry', ...post, prev, outputHash }
      : { kind: 'complaint', ...post }
  } catch {
    throw new EigenxError(
      'CONTRACT_UNEXPECTED',
      'EpochLog emitted an event that does not match its ABI',
      { contract: 'EpochLog', call: 'events' },
    )
  }
}

function common(args: { epoch: bigint; poster: Address; previousBlock: bigint; body: Hex }) {
  const isEpoch = args.epoch <= BigInt(Number.MAX_SAFE_INTEGER)
  return {
    epoch: isEpoch ? Number(args.epoch) : undefined,
    poster: lowerHex(args.poster),
    previousBlock: args.previousBlock,
    body: hexToBytes(args.body),
  }
}

export function logGapError(): EigenxError<'CHAIN_DISAGREES'> {
  return new EigenxError(
    'CHAIN_DISAGREES',
    'The epoch log that the providers returned has gaps, or the chain moved while it was read',
    { what: 'the epoch log' },
    { hint: 'If this lasts, the RPC providers have pruned old events. Use archive providers.' },
  )
}
