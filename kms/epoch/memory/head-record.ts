/**
 * The head record's bytes: the node state as JSON, bytes as hex, block numbers as decimal strings.
 * The store seals it, so a parse failure means another program version or a broken disk:
 * STORE_CORRUPT, and the process must not go on. Bodies of winners are blobs; the head names them
 * by hash.
 * @module
 */
import * as z from 'zod'
import { tryJson } from '../../../sdk/bytes.ts'
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { type EigenxError, isEigenxError, storeCorrupt } from '../../../sdk/errors.ts'
import type { LogState, Winner } from '../../../sdk/protocol/log.ts'
import { parseCertifiedBody } from '../../../sdk/protocol/output.ts'
import type { Terms } from '../../../sdk/protocol/types.ts'
import { KEEP_STORE_HINT, readStoreVersion, STORE_VERSION } from '../../store/versions.ts'
import {
  address,
  block,
  blockNumber,
  byAddress,
  bytes,
  count,
  hash,
  orNull,
  writeJson,
} from './json-fields.ts'

const listOf = <T>(item: z.ZodType<T>) => z.array(item).readonly()
/** Milliseconds since 1970. */
const millis = z.number()

const leave = z.strictObject({
  operator: address,
  saidAt: count,
  notAfter: count,
  signature: bytes(),
})

const terms: z.ZodType<Terms> = z.strictObject({
  epoch: count,
  prev: hash,
  configBlock: block,
  admission: z.strictObject({ leastMembers: count, newcomerSeconds: count }),
  leaves: listOf(leave),
  members: listOf(z.strictObject({ address, encryptionKey: bytes(32) })),
  threshold: count,
})

const dealingRef = z.strictObject({ dealer: address, hash })

/**
 * A candidate that this node signed, in an attempt that it dropped since. Everybody who holds
 * enough signatures can still post it. So the node keeps its bodies until the final part of the log
 * shows that it did not win.
 */
const abandoned = z.strictObject({
  /** Output hash. */
  hash,
  /** Blob of the encoded output. */
  blob: hash,
  proposer: address,
  dealings: listOf(dealingRef),
  /** Unix seconds. */
  postBy: count,
  epoch: count,
})

const candidate = abandoned.omit({ epoch: true }).extend({
  /**
   * The proposer's, with which others show it; `undefined` where this node proposed it, and signs
   * it as it goes out. Not in heads of the first builds.
   */
  signature: orNull(bytes()),
  arrivedAt: millis,
  /** `bad` also when it was good and one of its dealers was convicted since. */
  status: z.enum(['unchecked', 'good', 'bad']),
  signatures: listOf(z.strictObject({ operator: address, signature: bytes() })),
  /** When enough signatures were first here. */
  certifiedAt: orNull(millis),
})
export type CandidateRecord = z.output<typeof candidate>

/** One attempt at one epoch: everything filed under one attempt id. */
const attempt = z.strictObject({
  attemptId: hash,
  terms,
  proposer: address,
  /** Blob of the proposal message, to show it to peers that missed it. */
  proposal: hash,
  openedAt: millis,
  /**
   * When this node first could propose: enough dealings that a threshold of members, it among them,
   * acknowledged.
   */
  usableAt: orNull(millis),
  dealers: listOf(address),
  /** Dealings needed: t_old. */
  needed: count,
  dealings: listOf(
    dealingRef.extend({
      /**
       * `unchecked` → `good` | `bad` (anybody sees why) | `badShare` (only we do; a complaint is
       * due) → `convicted` (proven to everybody).
       */
      status: z.enum(['unchecked', 'good', 'bad', 'badShare', 'convicted']),
    }),
  ),
  acks: listOf(z.strictObject({ recipient: address, dealings: listOf(hash) })),
  /** Until the final part of the log shows that they did not win. */
  candidates: listOf(candidate),
  /** Whether a candidate that this node found good came to nothing, and is not listed any more. */
  failed: z.boolean(),
})
export type Attempt = z.output<typeof attempt>

const state = z.strictObject({
  /** Last block that `log` covers; -1 before the first look. */
  through: blockNumber,
  /** Timestamp of that block, Unix seconds. */
  finalTime: count,
  /** When this node first saw the epoch open; slots count from here. */
  opened: orNull(z.strictObject({ epoch: count, prev: hash, at: millis })),
  attempts: listOf(attempt),
  // Not in heads of the first builds.
  abandoned: listOf(abandoned).default([]),
  /** Proven complaints, kept while the epoch is open: they may have to go on the chain. */
  complaints: listOf(
    z.strictObject({
      epoch: count,
      dealing: hash,
      dealer: address,
      recipient: address,
      blob: hash,
    }),
  ),
  /**
   * Whether this node has its share of an output. `missing`: it is a member, but no good share can
   * be had.
   */
  shares: listOf(
    z.strictObject({ output: hash, epoch: count, status: z.enum(['held', 'missing']) }),
  ),
  /** Verified, one per operator at most. */
  leaves: listOf(leave),
})
export type NodeState = z.output<typeof state> & {
  /** The final part of the log. */
  log: LogState
}

const head = state.extend({
  version: z.literal(STORE_VERSION),
  nextEpoch: count,
  convictions: byAddress(z.strictObject({ epoch: count, at: count })),
  // Not in heads of the first builds.
  changes: z.array(z.tuple([address, count])).default([]),
  winners: z.array(
    z.strictObject({
      hash,
      body: hash,
      at: z.strictObject({ block, logIndex: count }),
      tenures: byAddress(count),
    }),
  ),
})

/** A step replaces what it changes, and leaves all else as it is. */
const written = new WeakMap<object, string>()

export function encodeHead({ log, ...state }: NodeState): Uint8Array {
  const winners = log.winners.map(({ hash, blob, at, tenures }) => ({
    hash,
    body: blob,
    at,
    tenures,
  }))
  return writeJson({ version: STORE_VERSION, ...log, winners, ...state }, written)
}

/**
 * @param blob - Reads a body by its hash.
 * @throws STORE_CORRUPT, STORE_TOO_NEW
 */
export async function parseHead(
  stored: Uint8Array,
  blob: (hash: Hash32) => Promise<Uint8Array | undefined>,
): Promise<NodeState> {
  const parsed = head.safeParse(tryJson(stored))
  if (!parsed.success) {
    // A newer version is refused by name.
    readStoreVersion(stored)
    throw corrupt('head')
  }
  const { version: _version, nextEpoch, convictions, changes, winners, ...rest } = parsed.data
  const standing: Winner[] = []
  for (const winner of winners) {
    const body = await blob(winner.body)
    if (body === undefined) throw corrupt('body of a winner')
    standing.push({ ...parseStored(body), ...winner, body, blob: winner.body })
  }
  return { ...rest, log: { winners: standing, nextEpoch, convictions, changes } }
}

function parseStored(body: Uint8Array): ReturnType<typeof parseCertifiedBody> {
  try {
    return parseCertifiedBody(body)
  } catch (cause) {
    if (isEigenxError(cause)) throw corrupt('body of a winner', cause)
    throw cause
  }
}

function corrupt(record: string, cause?: unknown): EigenxError<'STORE_CORRUPT'> {
  return storeCorrupt(record, 'A stored record is not what this program wrote.', {
    hint: KEEP_STORE_HINT,
    cause,
  })
}
