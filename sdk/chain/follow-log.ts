/**
 * Evaluates the final EpochLog for a client without a store: an unpinned pod, the delegation
 * manager or a command. It starts from a checkpoint where operators offer one, and replays otherwise.
 * @module
 */
import { equalBytes } from '../bytes.ts'
import { requestBytes } from '../http/node-http.ts'
import { activeIndex, CHECKPOINT_PATH, MAX_CHECKPOINT_BYTES } from '../protocol/checkpoint.ts'
import { CHECKPOINT_LAG_SECONDS, collectCheckpoint } from '../protocol/checkpoint-quorum.ts'
import { epochSetId } from '../protocol/digest.ts'
import { EMPTY_LOG, type LogState, lastWinner } from '../protocol/log.ts'
import { findOrigin, type OriginSearch } from '../protocol/origin.ts'
import { doubtfulLinks, isPartOf } from '../protocol/repudiation.ts'
import type { Domain, LogPosition } from '../protocol/types.ts'
import { type EpochLogSource, isCanonical, readLogHead } from './log-pages.ts'
import { createLogStream, type LogStream } from './log-stream.ts'
import { type OperatorContracts, readOperatorSetAt } from './operators.ts'
import { blockKeyOf, type OperatorSetCache, resolveByPastSets } from './past-sets.ts'
import type { ChainReader } from './reader.ts'
import type { BlockRef, OperatorInfo, OperatorSet } from './types.ts'

/** Progress on one log, kept between calls and after failures. Start with `{}`. */
export type LogProgress = {
  known?: { log: LogState; through: BlockRef } | undefined
  work?: Work | undefined
  /** The last queued call; concurrent calls run one after another. */
  turn?: Promise<unknown>
}

type Work = { stream: LogStream; sets: OperatorSetCache; origin: OriginSearch }

export type FollowInput = {
  reader: ChainReader
  domain: Domain
  contracts: OperatorContracts
  /** The operator set at the final block. */
  operatorSet: OperatorSet
  memory: LogProgress
  /** If the caller knows it, a checkpoint with this key is accepted without reading the origin. */
  masterPublicKey?: Uint8Array | undefined
}

/** `log` has the active output, its successors and, where known, its predecessor. */
export type FollowedLog = { log: LogState; finalized: BlockRef; latest: BlockRef }

/** A log with up to this many posts is cheaper to replay. */
const SHORT_LOG = 8n
const PEER_TIMEOUT_MS = 5_000
/** Between two rounds of checkpoint requests during a replay. */
const CHECKPOINT_RETRY_MS = 2_000
const MAX_CACHED_SETS = 64

/** @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED */
export function followLog(input: FollowInput): Promise<FollowedLog> {
  const { memory } = input
  const result = Promise.resolve(memory.turn).then(() => catchUp(input))
  memory.turn = result.catch(() => undefined)
  return result
}

const sourceOf = (domain: Domain): EpochLogSource => ({
  epochLog: domain.epochLog,
  set: epochSetId(domain),
})

async function catchUp(input: FollowInput): Promise<FollowedLog> {
  const { reader, domain, contracts, operatorSet, memory } = input
  if (operatorSet.operators.some(({ signingKey }) => signingKey.curve === 'bn254'))
    await (await import('../protocol/bn254-mcl.ts')).startBn254()
  // A devnet can revert blocks that it called final.
  if (memory.known !== undefined && !(await isCanonical(reader, memory.known.through))) {
    memory.known = undefined
    memory.work = undefined
  }
  memory.work ??= { stream: createLogStream(sourceOf(domain)), sets: new Map(), origin: {} }
  const { work } = memory
  for (let nextCheckpointAt = 0; ; ) {
    if (performance.now() >= nextCheckpointAt) {
      await skipToCheckpoint(input, work)
      nextCheckpointAt = performance.now() + CHECKPOINT_RETRY_MS
    }
    const { known } = memory
    const slice = await work.stream.read(
      reader,
      known === undefined ? 0n : known.through.number + 1n,
    )
    const { finalized, latest, partial } = slice
    const through = partial === undefined ? finalized : partial.through
    if (through === undefined) continue
    const isFinal = ({ block }: LogPosition): boolean => block.number <= through.number
    const resolved = await resolveByPastSets({
      domain,
      start: known?.log ?? EMPTY_LOG,
      events: {
        entries: slice.entries.filter(isFinal),
        complaints: slice.complaints.filter(isFinal),
      },
      operatorSet,
      known: work.sets,
      readSetAt: (block) => readOperatorSetAt(reader, contracts, block),
    })
    const first = Math.max(0, activeIndex(resolved, through.timestamp) - 1)
    const doubtful = doubtfulLinks(resolved.winners)
    // A later repudiation may return to one of these.
    const winners = resolved.winners.filter((one, i) => i >= first || isPartOf(doubtful, one))
    work.sets = new Map([...work.sets].slice(-MAX_CACHED_SETS))
    // Providers that fell behind do not move the state back.
    if (known === undefined || through.number > known.through.number)
      memory.known = { log: { ...resolved, winners }, through }
    const log = { ...resolved, winners: resolved.winners.slice(first) }
    if (partial === undefined) return { log, finalized, latest }
  }
}

async function skipToCheckpoint(input: FollowInput, work: Work): Promise<void> {
  const { reader, domain, operatorSet, memory } = input
  const { known } = memory
  const final = operatorSet.block
  if (known !== undefined && final.timestamp - known.through.timestamp <= CHECKPOINT_LAG_SECONDS)
    return
  const { count } = await readLogHead({ reader, source: sourceOf(domain) }, final)
  const mpk =
    input.masterPublicKey ?? (count > SHORT_LOG ? await trustedKey(input, work) : undefined)
  if (mpk === undefined) return
  const done = new AbortController()
  const checkpoint = await collectCheckpoint({
    domain,
    peers: operatorSet.operators.filter(({ socket }) => socket !== ''),
    fetch: (peer) => fetchEndorsement(domain, peer, done.signal),
    isTrusted: ({ output }) => equalBytes(output.mpk, mpk),
    final,
    blockAt: reader.blockByNumber,
  })
  done.abort()
  if (checkpoint === undefined || checkpoint.through.number <= (known?.through.number ?? -1n))
    return
  memory.known = { log: checkpoint.log, through: checkpoint.through }
  for (const set of checkpoint.sets) work.sets.set(blockKeyOf(set.block), set)
}

/** A client derives its identity from this key, so an unverified origin is never enough. */
async function trustedKey(
  { reader, domain, contracts, operatorSet, memory }: FollowInput,
  work: Work,
): Promise<Uint8Array | undefined> {
  const winner = memory.known && lastWinner(memory.known.log)
  if (winner !== undefined) return winner.output.mpk
  const origin = await findOrigin(
    {
      domain,
      scan: (cursor) => work.stream.scan(reader, operatorSet.block, cursor),
      operatorsAt: (block) => readOperatorSetAt(reader, contracts, block),
    },
    work.origin,
  )
  if (origin?.unverified !== undefined) throw origin.unverified
  return origin?.output.mpk
}

export async function fetchEndorsement(
  domain: Domain,
  { address, socket }: OperatorInfo,
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  const query = domain.delegation === undefined ? '' : `?key=${epochSetId(domain)}`
  const { status, body } = await requestBytes({
    method: 'GET',
    url: `${socket}${CHECKPOINT_PATH}${query}`,
    peer: `operator ${address}`,
    timeoutMs: PEER_TIMEOUT_MS,
    maxBytes: MAX_CHECKPOINT_BYTES,
    signal,
  })
  return status === 200 ? body : undefined
}
