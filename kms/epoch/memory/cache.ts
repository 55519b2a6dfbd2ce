/**
 * What the driver looks up on the way: operator sets by block, attempt contexts, encryption keys,
 * bodies. Everything here is a cache of what chain, store or peers hold, and may be empty after a
 * restart; only the sets that the final log refers to are stored, because the chain's providers may
 * have forgotten that state.
 * @module
 */
import { toHex } from '../../../sdk/bytes.ts'
import type {
  Address,
  BlockRef,
  Hash32,
  OperatorInfo,
  OperatorSet,
} from '../../../sdk/chain/types.ts'
import { EigenxError, unlessRefused } from '../../../sdk/errors.ts'
import { blobHash, type Dealing, parseDealing } from '../../../sdk/protocol/dealing.ts'
import {
  attemptIdOf,
  type EncryptionKeyRecord,
  operatorsByAddress,
} from '../../../sdk/protocol/terms.ts'
import type { Output } from '../../../sdk/protocol/types.ts'
import type { Write } from '../../store/store.ts'
import type { AttemptContext, DealingVerdict, OpenedDealing } from '../arithmetic/check-dealings.ts'
import { createCourt } from '../arithmetic/judge-complaints.ts'
import { createRecoveryState, planAfter } from '../recovery/state.ts'
import type { AttemptEvent } from '../rules/attempt.ts'
import type { Attempt, Millis } from '../rules/state.ts'
import { bodyUnavailable, type Runtime } from './commit.ts'
import type { EncryptionKeys } from './own-keys.ts'

/** A verified record of another operator. */
export type KnownKey = EncryptionKeyRecord & {
  heardAt: Millis
  /** The newest record that counted when this one came; itself where it was the first. */
  floor: Floor
}

export type Floor = Pick<EncryptionKeyRecord, 'sequence' | 'encryptionKey'>

export type EpochCache = ReturnType<typeof createCache>

/** The oldest are forgotten first: an epoch may be open for days. */
const MAX_BEGUN = 256

/** For the operator set that a proposal names. `isVain`: the chain has none there. */
export type Question = { at: Millis; isVain: boolean }

/** Forgets questions of an earlier attempt's time, also where the clock was set back. */
export function recentQuestions(
  asked: Map<Hash32, Question>,
  now: Millis,
  attemptMs: Millis,
): Map<Hash32, Question> {
  for (const [attemptId, { at }] of asked)
    if (Math.abs(now - at) >= attemptMs) asked.delete(attemptId)
  return asked
}

/** @param sets - Those stored, by block hash. */
export function createCache(
  runtime: Runtime,
  keys: EncryptionKeys,
  sets: Map<Hash32, OperatorSet>,
) {
  const cache = {
    runtime,
    /** Replaced as a whole when a key is added or erased. */
    keys,
    /**
     * Sets by block hash, as far as they were needed. Of final blocks only: a set of a block that a
     * reorganisation took away must not count for those who happened to ask in time.
     */
    sets,
    /** Number of the last block known to be final. */
    final: runtime.state().through,
    /** Which of them are stored. Replaced as a whole. */
    storedSets: new Set(sets.keys()),
    /** Highest sequence number of a key that this operator once announced and does not have. */
    lostSequence: -1,
    /** Newest verified encryption key of each peer. */
    peerKeys: new Map<Address, KnownKey>(),
    /** By proposer and attempt id, what the chain was asked on the proposer's word. */
    questions: new Map<Address, Map<Hash32, Question>>(),
    /**
     * Attempts of the open epoch that were opened here once, and the epoch of each: one that was
     * pushed out pushes out none.
     */
    begun: new Map<Hash32, number>(),
    /**
     * Checked dealings by hash, with their points parsed, each judged in the attempt that it names;
     * never written down.
     */
    opened: new Map<Hash32, { attemptId: Hash32; verdict: DealingVerdict }>(),
    /** The output that this node put forward last: it follows from its dealings. */
    made: undefined as Hash32 | undefined,
    /** Shares this node holds, by output: secret. */
    shares: new Map<Hash32, bigint>(),
    /**
     * Messages of open attempts that were taken, by the hash of their bytes, with their attempt.
     * Senders repeat them until the attempt is over; a repetition costs a hash instead of a
     * signature check.
     */
    taken: new Map<Hash32, Hash32>(),
    contexts: new Map<Hash32, { context: AttemptContext; members: readonly OperatorInfo[] }>(),
    court: createCourt(runtime.deps),
    recovery: createRecoveryState(),
    /** As `MembershipPort.at`. */
    operatorsAt: async (block: BlockRef): Promise<OperatorSet | undefined> => {
      const known = sets.get(block.hash)
      if (known !== undefined) return isSameBlock(known.block, block) ? known : undefined
      const set = await runtime.deps.membership.at(block)
      if (set !== undefined && block.number <= cache.final) sets.set(block.hash, set)
      return set
    },
  }
  return cache
}

/** A hash names one block, but who names it may lie about the rest. */
function isSameBlock(known: BlockRef, named: BlockRef): boolean {
  return known.number === named.number && known.timestamp === named.timestamp
}

/** Forgets what belongs to attempts that are over. */
export function trimCache(cache: EpochCache): void {
  const { deps, self } = cache.runtime
  for (const [proposer, asked] of cache.questions)
    if (recentQuestions(asked, deps.clock(), self.options.attemptMs).size === 0)
      cache.questions.delete(proposer)
  const { attempts, log, shares } = cache.runtime.state()
  const held = new Set(shares.map((share) => share.output))
  for (const output of cache.shares.keys()) if (!held.has(output)) cache.shares.delete(output)
  const attemptIds = new Set(attempts.map((attempt) => attempt.attemptId))
  for (const [message, attemptId] of cache.taken)
    if (!attemptIds.has(attemptId)) cache.taken.delete(message)
  for (const attemptId of cache.contexts.keys())
    if (!attemptIds.has(attemptId)) cache.contexts.delete(attemptId)
  const hashes = new Set([
    ...attempts.flatMap((attempt) => attempt.dealings.map((dealing) => dealing.hash)),
    ...log.winners.flatMap((winner) => winner.output.dealings.map((dealing) => dealing.hash)),
  ])
  for (const hash of cache.opened.keys()) if (!hashes.has(hash)) cache.opened.delete(hash)
  const begun = [...cache.begun]
  for (const [i, [attemptId, epoch]] of begun.entries())
    if (epoch < log.nextEpoch || i < begun.length - MAX_BEGUN) cache.begun.delete(attemptId)
  trimSets(cache)
  trimCourt(cache)
}

/** Complaints about outputs that stand come when their attempts are over. */
function trimCourt({ court, runtime }: EpochCache): void {
  if (court.size() === 0) return
  const { attempts, log } = runtime.state()
  const winners = [...log.winners, ...runtime.view().pending.winners]
  court.keep(
    new Set([
      ...attempts.map((attempt) => attempt.attemptId),
      ...winners.map(({ output }) => attemptIdOf(runtime.deps.domain, output)),
    ]),
  )
}

/**
 * Every epoch brings another block with its set; what nothing refers to is only here to save
 * questions.
 */
const MAX_SPARE_SETS = 16

function trimSets({ sets, runtime }: EpochCache): void {
  const { attempts, log } = runtime.state()
  const blocks = new Set([
    ...attempts.map(({ terms }) => terms.configBlock.hash),
    ...[...log.winners, ...runtime.view().pending.winners].map(
      ({ output }) => output.configBlock.hash,
    ),
  ])
  const spare = [...sets.keys()].filter((hash) => !blocks.has(hash))
  for (const hash of spare.slice(0, -MAX_SPARE_SETS)) sets.delete(hash)
}

function decryptionKeyFor(cache: EpochCache, terms: Pick<Output, 'members'>): bigint | undefined {
  const self = cache.runtime.self.operator
  const member = terms.members.find((other) => other.address === self)
  return member === undefined
    ? undefined
    : cache.keys.secrets.get(toHex(member.encryptionKey))?.secret
}

/**
 * The context of an attempt and its members' registered keys and sockets.
 * @throws CHAIN_UNAVAILABLE
 */
export async function contextOf(
  cache: EpochCache,
  attempt: Attempt,
): Promise<{ context: AttemptContext; members: readonly OperatorInfo[] }> {
  const known = cache.contexts.get(attempt.attemptId)
  if (known !== undefined) return known
  const { runtime } = cache
  const { terms } = attempt
  const previous = runtime.state().log.winners.find((winner) => winner.hash === terms.prev)?.output
  const registered = await mustKnow(cache, terms.configBlock)
  const members = registered.filter(({ address }) =>
    terms.members.some((member) => member.address === address.toLowerCase()),
  )
  const dealers = previous === undefined ? members : await mustKnow(cache, previous.configBlock)
  const context: AttemptContext = {
    domain: runtime.deps.domain,
    terms,
    attemptId: attempt.attemptId,
    previous,
    recoverFrom: planAfter(cache.recovery, terms.prev)?.table,
    dealers: operatorsByAddress(dealers),
    self: runtime.self.operator,
    decryptionKey: decryptionKeyFor(cache, terms),
    certified: false,
  }
  const made = { context, members }
  cache.contexts.set(attempt.attemptId, made)
  return made
}

/** The context for taking up an output that the log already certified. */
export function certifiedContext(cache: EpochCache, output: Output): AttemptContext {
  const { deps, self } = cache.runtime
  return {
    domain: deps.domain,
    terms: output,
    attemptId: attemptIdOf(deps.domain, output),
    previous: undefined,
    dealers: new Map(),
    self: self.operator,
    decryptionKey: decryptionKeyFor(cache, output),
    certified: true,
  }
}

async function mustKnow(cache: EpochCache, block: BlockRef): Promise<readonly OperatorInfo[]> {
  const set = await cache.operatorsAt(block)
  if (set !== undefined) return set.operators
  throw new EigenxError('CHAIN_DISAGREES', 'The chain no longer has a block that was final.', {
    what: 'operator set',
  })
}

/** Members of an older block at the sockets that they have now. */
export function asReachable(
  cache: EpochCache,
  members: readonly OperatorInfo[],
): readonly OperatorInfo[] {
  const now = operatorsByAddress(cache.runtime.view().operators?.operators ?? [])
  return members.map((member) => now.get(member.address.toLowerCase() as Address) ?? member)
}

/** The body from the store, else from any of the peers. @throws BODY_UNAVAILABLE */
export async function obtainBody(
  cache: EpochCache,
  hash: Hash32,
  peers: readonly OperatorInfo[],
): Promise<Uint8Array> {
  const { deps, self } = cache.runtime
  const stored = await deps.store.blob(hash)
  if (stored !== undefined) return stored
  for (const peer of peers) {
    if (peer.address.toLowerCase() === self.operator) continue
    // One peer that lies, hangs or is down must not keep us from the next.
    const body = await deps.peers.fetchBlob(peer, hash).catch(() => undefined)
    if (body !== undefined && blobHash(body) === hash) return body
  }
  throw bodyUnavailable(hash)
}

/** @returns The dealing, or `undefined` when the body is none: its hash then names a fault. */
export function dealingIn(body: Uint8Array): Dealing | undefined {
  return unlessRefused(() => parseDealing(body))
}

export function isOpened(
  verdict: DealingVerdict | undefined,
): verdict is { verdict: 'good'; opened: OpenedDealing } {
  return verdict?.verdict === 'good'
}

export function attemptBy(cache: EpochCache, attemptId: Hash32): Attempt | undefined {
  return cache.runtime.state().attempts.find((attempt) => attempt.attemptId === attemptId)
}

/** @returns Whether the event changed the attempt; only then are the writes stored. */
export async function applyTo(
  { runtime }: EpochCache,
  { attemptId }: Pick<Attempt, 'attemptId'>,
  event: AttemptEvent,
  ...writes: Write[]
): Promise<boolean> {
  return (await runtime.apply([{ type: 'attempt', attemptId, event }], writes)) === 'valid'
}

/** The attempt may have ended while the effect waited its turn. */
export class AttemptOver extends Error {}

export async function storedBlob(cache: EpochCache, hash: Hash32): Promise<Uint8Array> {
  const bytes = await cache.runtime.deps.store.blob(hash)
  if (bytes === undefined) throw new AttemptOver('the body was dropped')
  return bytes
}
