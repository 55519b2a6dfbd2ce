/**
 * Reads an EpochLog of any length in bounded steps, and keeps its progress after a failure.
 *
 * Posts link backwards but are evaluated forwards. So a backlog is first indexed from its newest
 * post to its oldest, and then delivered in slices. Posts that do not parse are dropped at once.
 * Pages beyond a memory budget are dropped too, and fetched again for their slice.
 * @module
 */
import { unlessRefused } from '../errors.ts'
import { isCertifiedInOtherVersion } from '../protocol/codec.ts'
import { parseComplaint } from '../protocol/complaint.ts'
import type { LogEvents } from '../protocol/log.ts'
import { parseCertifiedBody } from '../protocol/output.ts'
import { parseRepudiation } from '../protocol/repudiation.ts'
import type { LogSnapshot } from '../protocol/types.ts'
import { type Heads, readHeads } from './heads.ts'
import {
  bytesOf,
  createSpan,
  type EpochLogSource,
  isCanonical,
  type LogAccess,
  type LogHead,
  logGapError,
  type Post,
  readLogHead,
  readPageAfter,
  readPageBefore,
  requireCanonical,
  retryOnReorg,
  type ScanCursor,
  toEvents,
} from './log-pages.ts'
import type { ChainReader } from './reader.ts'
import type { BlockRef } from './types.ts'

export type LogSlice = LogSnapshot & {
  /**
   * Present while catching up. The events are then final, and complete up to `through` only. While
   * the backlog is being indexed there are no events and no `through`.
   */
  partial?: { through?: BlockRef | undefined }
  /** The contract's head record at `latest`. */
  head?: LogHead
}

/** Final events from the start of the log, and where to continue. */
export type ScannedPage = { events: LogEvents; cursor: ScanCursor }

/** One call at a time. The reader may differ between calls. */
export type LogStream = {
  /** @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED */
  read(reader: ChainReader, fromBlock: bigint): Promise<LogSlice>
  /** Reads forwards from the first post. @returns `undefined` after the last post up to `final`. */
  scan(reader: ChainReader, final: BlockRef, cursor?: ScanCursor): Promise<ScannedPage | undefined>
}

/** Per step: pages indexed, and posts and bytes delivered. A step always ends with a whole page. */
export type StepLimits = { pages: number; posts: number; bytes: number }

const STEP_LIMITS: StepLimits = { pages: 64, posts: 1024, bytes: 16 * 1024 * 1024 }

/** The well-formed posts of a block range. */
type Page = { from: bigint; to: bigint; count: number; bytes: number; posts: Post[] | undefined }

/** The final posts from `from` to `through`. */
type Backlog = {
  from: bigint
  through: BlockRef
  /** Block of the newest post that is not indexed yet; 0 when there is none. */
  next: bigint
  /** Posts that the contract counts and the walk has not met. */
  unseen: bigint
  /** Newest first. */
  pages: Page[]
  bytes: number
}

export function createLogStream(
  source: EpochLogSource,
  limits: StepLimits = STEP_LIMITS,
): LogStream {
  const span = createSpan()
  let saved: Backlog | undefined

  const resume = async (reader: ChainReader, from: bigint): Promise<Backlog | undefined> => {
    if (saved === undefined || from < saved.from || from > saved.through.number) return undefined
    if (!(await isCanonical(reader, saved.through))) return undefined
    return { ...saved, from, pages: saved.pages.filter(({ to }) => to >= from) }
  }

  const readOnce = async (reader: ChainReader, fromBlock: bigint): Promise<LogSlice> => {
    const access = { reader, source, span }
    const heads = await readHeads(reader)
    const ends = { fromBlock, finalized: heads.final, latest: heads.latest }
    const resumed = await resume(reader, fromBlock)
    const { backlog, tip } =
      resumed === undefined
        ? await readTip(access, heads, fromBlock, limits)
        : { backlog: resumed, tip: undefined }
    saved = backlog
    for (let pages = 0; !isIndexed(backlog); pages++) {
      if (pages === limits.pages) return { ...ends, entries: [], complaints: [], partial: {} }
      index(backlog, await readPageBefore(access, fromBlock, backlog.next), limits)
    }
    if (backlog.next === 0n && backlog.unseen !== 0n) {
      saved = undefined
      throw logGapError()
    }
    const { posts, isLast } = await oldestSlice(access, backlog, limits)
    if (isLast && tip !== undefined) {
      const events = await toEvents(reader, [...posts, ...tip.pending])
      saved = undefined
      return { ...ends, ...events, head: tip.head }
    }
    const events = await toEvents(reader, posts)
    return {
      ...ends,
      ...events,
      partial: { through: isLast ? backlog.through : posts.at(-1)?.header },
    }
  }

  return {
    read: (reader, fromBlock) => retryOnReorg(() => readOnce(reader, fromBlock)),
    scan: async (reader, final, from) => {
      const access = { reader, source, span }
      const { firstBlock, lastBlock, count } = await readLogHead(access, final)
      const start = from ?? { next: firstBlock, lastPost: 0n }
      if (count === 0n || start.next > lastBlock) return undefined
      const { posts, cursor } = await readPageAfter(access, start, lastBlock)
      return { events: await toEvents(reader, posts.filter(isWellFormed)), cursor }
    },
  }
}

const isIndexed = ({ next, from }: Backlog): boolean => next < from || next === 0n

/** Reads the posts that are not final. They are never saved: a reorg may replace them. */
async function readTip(
  access: LogAccess,
  { final, latest }: Heads,
  from: bigint,
  limits: StepLimits,
): Promise<{ backlog: Backlog; tip: { head: LogHead; pending: Post[] } }> {
  const head = await readLogHead(access, latest)
  const backlog: Backlog = {
    from,
    through: final,
    next: head.lastBlock,
    unseen: head.count,
    pages: [],
    bytes: 0,
  }
  const pending: Post[][] = []
  while (!isIndexed(backlog) && backlog.next > final.number)
    pending.push(index(backlog, await readPageBefore(access, from, backlog.next), limits))
  if (pending.length > 0) await requireCanonical(access.reader, latest)
  return { backlog, tip: { head, pending: pending.reverse().flat() } }
}

/** Adds the next older page to the backlog. @returns Its well-formed posts that are not final. */
function index(backlog: Backlog, page: readonly Post[], limits: StepLimits): Post[] {
  backlog.next = page[0]?.previousBlock ?? 0n
  backlog.unseen -= BigInt(page.length)
  const wellFormed = page.filter(isRelevant)
  const posts = wellFormed.filter(({ log }) => log.blockNumber <= backlog.through.number)
  const [from, to] = [posts[0]?.log.blockNumber, posts.at(-1)?.log.blockNumber]
  if (from !== undefined && to !== undefined) {
    const bytes = bytesOf(posts)
    backlog.bytes += bytes
    const cached = backlog.bytes <= limits.bytes ? posts : undefined
    backlog.pages.push({ from, to, count: posts.length, bytes, posts: cached })
  }
  return wellFormed.slice(posts.length)
}

async function oldestSlice(
  access: LogAccess,
  backlog: Backlog,
  limits: StepLimits,
): Promise<{ posts: Post[]; isLast: boolean }> {
  const posts: Post[] = []
  let bytes = 0
  for (const page of backlog.pages.toReversed()) {
    if (posts.length >= limits.posts || bytes >= limits.bytes) return { posts, isLast: false }
    page.posts ??= await fetchAgain(access, page)
    posts.push(...page.posts.filter(({ log }) => log.blockNumber >= backlog.from))
    bytes += page.bytes
  }
  return { posts, isLast: true }
}

async function fetchAgain(access: LogAccess, { from, to, count }: Page): Promise<Post[]> {
  const posts: Post[] = []
  for (let next = to; next >= from; ) {
    const page = await readPageBefore(access, from, next)
    posts.unshift(...page.filter(isRelevant))
    next = page[0]?.previousBlock ?? 0n
  }
  if (posts.length !== count) throw logGapError()
  return posts
}

/** Operators must see outputs of other releases, or they would generate a second master key. */
function isRelevant(post: Post): boolean {
  return isWellFormed(post) || (post.kind === 'entry' && isCertifiedInOtherVersion(post.body))
}

/** False only for posts that the log's rules ignore in every state. */
function isWellFormed({ kind, epoch, body }: Post): boolean {
  if (epoch === undefined) return false
  return kind === 'entry'
    ? unlessRefused(() => parseCertifiedBody(body))?.output.epoch === epoch
    : [parseComplaint, parseRepudiation].some((parse) => unlessRefused(() => parse(body)))
}
