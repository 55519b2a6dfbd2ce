/** A thief who has copied disks, and pushes what their signing keys can sign, but has no URL. */
import { learnKeysMs } from '../../../kms/epoch/driver.ts'
import { equalBytes } from '../../../sdk/bytes.ts'
import { ristrettoPublicKey } from '../../../sdk/protocol/ristretto.ts'
import {
  type EncryptionKeyRecord,
  encodeEncryptionKey,
  encodeProposal,
  NO_ENCRYPTION_KEY,
  parseEncryptionKey,
  proposalStatement,
} from '../../../sdk/protocol/terms.ts'
import { announcementOf } from './byzantine/keys.ts'
import { honestProposal } from './byzantine/own-attempts.ts'
import type { SimNode, World } from './world.ts'

export type Theft = {
  world: World
  victim: SimNode
  /** The newest key on the copy. */
  stolen: EncryptionKeyRecord
  /** The time of the copy, and the epoch that was open then. */
  at: number
  epoch: number
  /** When the victim first announced another key. */
  replacedAt?: number
  /** The epoch that was open once every peer had polled that other key. */
  lastEpoch?: number
}

export const THIEF_KEY = ristrettoPublicKey(5n)

const openEpoch = ({ nodes }: World): number =>
  Math.max(...nodes.map(({ node }) => node?.cache?.runtime.state().log.nextEpoch ?? 0))

export function copyDisk(world: World, victim: SimNode): Theft {
  const stolen = victim.node?.cache?.keys.record
  if (stolen === undefined) throw new Error('the victim is not running')
  return { world, victim, stolen, at: world.clock, epoch: openEpoch(world) }
}

export const NUMBERS = {
  'a rising number': ({ clock }) => clock,
  'the highest number that an operator exceeds': ({ clock }) => 2 ** 52 + clock - 1,
  'the highest number': () => Number.MAX_SAFE_INTEGER,
} satisfies Record<string, (world: World) => number>

export const forgeRecord = async (victim: SimNode, key: Uint8Array, sequence: number) =>
  parseEncryptionKey(await announcementOf(victim, key, sequence))

export const FORGERIES = {
  'the stolen key': ({ victim, stolen }, sequence) =>
    forgeRecord(victim, stolen.encryptionKey, sequence),
  'another key': ({ victim }, sequence) => forgeRecord(victim, THIEF_KEY, sequence),
  'the announced key': ({ victim, stolen }, sequence) =>
    forgeRecord(victim, (victim.node?.cache?.keys.record ?? stolen).encryptionKey, sequence),
  'the stolen record': async ({ stolen }) => stolen,
  'no key': async ({ stolen }) => ({
    ...stolen,
    encryptionKey: NO_ENCRYPTION_KEY,
    sequence: 0,
    signature: new Uint8Array(),
  }),
} satisfies Record<string, (theft: Theft, sequence: number) => Promise<EncryptionKeyRecord>>

/** Does not wait, because a receiver's own requests may need the clock to advance. */
function push(receivers: readonly SimNode[], message: Uint8Array): void {
  for (const { node } of receivers) void node?.handler.receive(message)
}

export function pushRecord(receivers: readonly SimNode[], record: EncryptionKeyRecord): void {
  push(receivers, encodeEncryptionKey(record))
}

/** Proposes the next epoch in the name of `signer`, with this record and the others' current ones. */
export async function pushProposal(
  world: World,
  receivers: readonly SimNode[],
  record: EncryptionKeyRecord,
  signer: SimNode,
): Promise<void> {
  const honest = honestProposal(world, signer)
  const seat = honest?.terms.members.findIndex(({ address }) => address === record.operator) ?? -1
  if (honest === undefined || seat < 0) return
  const members = honest.terms.members.with(seat, { ...record, address: record.operator })
  const terms = { ...honest.terms, members }
  const signature = await signer.identity.signer.sign(
    proposalStatement(world.domain, terms, honest.proposer),
  )
  push(
    receivers,
    encodeProposal({ ...honest, terms, records: honest.records.with(seat, record), signature }),
  )
}

/** The longest clock step, and the delays of a request and its response. */
const SLACK_MS = 8_000

/**
 * I20: the victim replaces a stolen key on time. Once the peers have polled the next key, only the
 * epoch that is open may still deal to the stolen one. Attempts count, because their dealings are
 * public even if the attempt fails. Call this after every step, while all members reach the victim.
 * @returns Whether that last epoch and its successor have ended.
 */
export function assertLockedOut(theft: Theft): boolean {
  const { world, victim, stolen } = theft
  const isStolen = (key: { encryptionKey: Uint8Array }): boolean =>
    equalBytes(key.encryptionKey, stolen.encryptionKey)
  const fail = (what: string): never => {
    throw new Error(`seed ${world.seed}: I20: ${what} the stolen key of ${stolen.operator}`)
  }
  const open = openEpoch(world)
  if (!isStolen(victim.node?.cache?.keys.record ?? stolen)) theft.replacedAt ??= world.clock
  if (theft.replacedAt === undefined) {
    // An operator without a seat is dealt nothing, and replaces its key at most every 16 timeouts.
    const { keyRotationSeconds, attemptMs } = world.options
    const { members = [] } = world.witness.history.at(-1)?.output ?? {}
    const leastMs = members.some(({ address }) => address === stolen.operator) ? 0 : 16 * attemptMs
    const isDue = world.clock > theft.at + Math.max(1000 * keyRotationSeconds, leastMs) + SLACK_MS
    // A key that was waiting at the time of the copy must be used before it is replaced.
    if (isDue && open > theft.epoch + 3) fail('no key has replaced')
    return false
  }
  if (world.clock < theft.replacedAt + learnKeysMs(world.nodes.length) + SLACK_MS) return false
  theft.lastEpoch ??= open
  const attempts = world.nodes.flatMap(({ node }) => node?.cache?.runtime.state().attempts ?? [])
  const outputs = world.witness.history.slice(-1).map(({ output }) => output)
  for (const { epoch, members } of [...attempts.map(({ terms }) => terms), ...outputs])
    if (epoch > theft.lastEpoch && members.some(isStolen)) fail(`epoch ${epoch} deals to`)
  return open > theft.lastEpoch + 1
}
