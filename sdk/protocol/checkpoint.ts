/**
 * Checkpoints: the result of evaluating the final EpochLog, endorsed by holders of key shares.
 * docs/explanation/checkpoints.md has the trust argument.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { hexToBytes } from '@noble/hashes/utils.js'
import { concatBytes, type Hex, toHex, utf8ToBytes } from '../bytes.ts'
import type { Address, BlockRef, Hash32, OperatorInfo, OperatorSet } from '../chain/types.ts'
import { groupOf } from '../crypto/group.ts'
import type { Rng } from '../crypto/scalars.ts'
import { unlessRefused } from '../errors.ts'
import {
  invalidPeerMessage,
  isSorted,
  MAX_MEMBERS,
  MAX_OPERATORS,
  message,
  sortByAddress,
} from './codec.ts'
import { blobHash, proveConstant, verifyConstant } from './dealing.ts'
import { domainSeparator } from './digest.ts'
import * as field from './fields.ts'
import { type Conviction, type LogState, MAX_CONVICTIONS, type Winner } from './log.ts'
import { parseCertifiedBody, publicSharesOf } from './output.ts'
import type { Domain } from './types.ts'

export const CHECKPOINT_PATH = '/v2/checkpoint'
/** Four winners and four sets of 128 operators with the longest URLs fit. */
export const MAX_CHECKPOINT_BYTES = 512 * 1024
/** The active output and its successors. Honest operators make one successor at a time. */
export const MAX_CHECKPOINT_WINNERS = 4

export type Checkpoint = {
  /** Its first winner is the active output, whose shares endorse the checkpoint. */
  log: LogState
  /** The operator sets of these winners and of pending ones, which spares readers old state. */
  sets: readonly OperatorSet[]
}

/** One operator's statement that the log evaluates to `checkpoint` at the final block `through`. */
export type Endorsement = {
  operator: Address
  through: bigint
  /** Schnorr proof of knowledge of the operator's key share, bound to all other fields. */
  proof: Uint8Array
  checkpoint: Checkpoint
}

const refuse = invalidPeerMessage('checkpoint')

function mapped<Wire, T>(
  wire: field.Field<Wire>,
  from: (value: Wire) => T,
  to: (value: T) => Wire,
): field.Field<T> {
  return { write: (value) => wire.write(to(value)), read: (take) => from(wire.read(take)) }
}

function pairs<T>(
  max: number,
  value: field.Field<T>,
): field.Field<readonly (readonly [Address, T])[]> {
  return field.list<readonly [Address, T]>(max, {
    write: ([address, item]) => concatBytes(field.address.write(address), value.write(item)),
    read: (take) => [field.address.read(take), value.read(take)],
  })
}

/** Sorted, so that equal maps have equal bytes. */
function byAddress<T>(max: number, value: field.Field<T>): field.Field<ReadonlyMap<Address, T>> {
  return mapped(
    pairs(max, value),
    (list): ReadonlyMap<Address, T> => {
      if (!isSorted(list.map(([address]) => address))) throw new field.Malformed('not sorted')
      return new Map(list)
    },
    (map) => sortByAddress([...map], ([address]) => address),
  )
}

const hex = (length: number): field.Field<Hex> =>
  mapped(field.bytes(length), toHex, (text) => hexToBytes(text.slice(2)))

const block = field.record<BlockRef>({
  number: field.bigU64,
  hash: field.hash,
  timestamp: field.u64,
})

const winner = mapped(
  field.record<Pick<Winner, 'hash' | 'body' | 'at' | 'tenures'>>({
    hash: field.hash,
    body: field.counted(0xffff),
    at: field.record({ block, logIndex: field.u64 }),
    tenures: byAddress(MAX_MEMBERS, field.u64),
  }),
  (wire): Winner => ({ ...wire, ...parseCertifiedBody(wire.body), blob: blobHash(wire.body) }),
  (value) => value,
)

const bn254Key = field.record({ g1: hex(64), g2: hex(128) })

/** Tagged with the KeyRegistrar's curve type. */
const signingKey: field.Field<OperatorInfo['signingKey']> = {
  write: (key) =>
    key.curve === 'ecdsa'
      ? concatBytes(field.u8.write(1), field.address.write(key.address))
      : concatBytes(field.u8.write(2), bn254Key.write(key)),
  read: (take) => {
    const curve = field.u8.read(take)
    if (curve === 1) return { curve: 'ecdsa', address: field.address.read(take) }
    if (curve === 2) return { curve: 'bn254', ...bn254Key.read(take) }
    throw new field.Malformed('unknown curve')
  },
}

const socket = mapped(
  field.counted(512),
  (bytes) => {
    if (bytes.some((byte) => byte > 0x7e)) throw new field.Malformed('URL not in ASCII')
    return String.fromCharCode(...bytes)
  },
  utf8ToBytes,
)

const checkpointField = field.record<Checkpoint>({
  log: field.record<LogState>({
    winners: field.list(MAX_CHECKPOINT_WINNERS, winner),
    nextEpoch: field.u64,
    convictions: byAddress(
      MAX_CONVICTIONS,
      field.record<Conviction>({ epoch: field.u64, at: field.u64 }),
    ),
    changes: pairs(255, field.u64),
  }),
  sets: field.list(
    MAX_CHECKPOINT_WINNERS,
    field.record<OperatorSet>({
      avs: field.address,
      operatorSetId: field.u64,
      block,
      operators: field.list(
        MAX_OPERATORS,
        field.record<OperatorInfo>({ address: field.address, socket, signingKey }),
      ),
    }),
  ),
})

/** `parseEndorsement` checks the format only. It throws an EigenxError. */
export const { encode: encodeEndorsement, parse: parseEndorsement } = message<Endorsement>(
  'checkpoint',
  refuse,
  {
    operator: field.address,
    through: field.bigU64,
    proof: field.bytes(64),
    checkpoint: checkpointField,
  },
)

export function checkpointHash(checkpoint: Checkpoint): Hash32 {
  return toHex(sha256(checkpointField.write(checkpoint)))
}

function proofContext(domain: Domain, claim: Omit<Endorsement, 'proof'>): Uint8Array {
  return concatBytes(
    utf8ToBytes('eigenx-tee/checkpoint/v1'),
    domainSeparator(domain),
    field.address.write(claim.operator),
    field.bigU64.write(claim.through),
    field.hash.write(checkpointHash(claim.checkpoint)),
  )
}

/** @param share - The operator's share of the checkpoint's first winner. */
export function endorse(
  domain: Domain,
  claim: Omit<Endorsement, 'proof'>,
  share: bigint,
  rng: Rng,
): Endorsement {
  const group = groupOf(domain)
  const proof = proveConstant(group, share, proofContext(domain, claim), group.randomScalar(rng))
  return { ...claim, proof }
}

/** Whether the proof matches the public share that the checkpoint itself lists for the operator. */
export function isEndorsed(domain: Domain, endorsement: Endorsement): boolean {
  const group = groupOf(domain)
  const [active] = endorsement.checkpoint.log.winners
  const bytes = active && publicSharesOf(active.output).get(endorsement.operator)
  const point = bytes && unlessRefused(() => group.parsePoint(bytes))
  return (
    point !== undefined &&
    verifyConstant(group, point, proofContext(domain, endorsement), endorsement.proof)
  )
}

/** Index of the winner that is active at a final block's time; -1 when there is none. */
export function activeIndex({ winners }: LogState, finalTime: number): number {
  return winners.findLastIndex(
    ({ output }) => output.activateAt <= finalTime && output.vetoBy < finalTime,
  )
}

/**
 * Whether no event that shaped this state lies after the block. Only winning entries and valid
 * complaints change the state, and the last of them is always visible in it.
 */
export function isReachedBy(
  { winners, convictions }: LogState,
  { number, timestamp }: BlockRef,
): boolean {
  return (
    winners.every(({ at }) => at.block.number <= number) &&
    [...convictions.values()].every(({ at }) => at < timestamp)
  )
}
