/** The moves that concern an epoch's terms: keys, leaves and proposals. */
import { equalBytes, toHex } from '../../../../../sdk/bytes.ts'
import type { Address, BlockRef } from '../../../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../../../sdk/crypto/bls.ts'
import { admit } from '../../../../../sdk/protocol/admission.ts'
import { sortByAddress } from '../../../../../sdk/protocol/codec.ts'
import {
  encodeLeave,
  leaveStatement,
  MAX_LEAVE_SECONDS,
} from '../../../../../sdk/protocol/leave.ts'
import { lastWinner } from '../../../../../sdk/protocol/log.ts'
import { randomRistrettoScalar, ristrettoPublicKey } from '../../../../../sdk/protocol/ristretto.ts'
import {
  type EncryptionKeyRecord,
  encodeEncryptionKey,
  encodeProposal,
  NO_ENCRYPTION_KEY,
  proposalStatement,
} from '../../../../../sdk/protocol/terms.ts'
import type { Leave, Output } from '../../../../../sdk/protocol/types.ts'
import { forgeRecord } from '../../thief.ts'
import { later, serveBlob } from '../../world.ts'
import { addressOf, attackerAt, type Messages, type Scene, signerAt } from './scene.ts'
import type { MoveOf } from './step.ts'

type Proposes = MoveOf<'proposes terms'>
type KeyMove = Proposes | MoveOf<'serves a key'> | MoveOf<'pushes a record'>

const NO_RECORD = { encryptionKey: NO_ENCRYPTION_KEY, sequence: 0, signature: new Uint8Array() }
/** Above the honest sequence numbers, which are Unix times. */
const FORGED_SEQUENCE = 2e9

function recordWithKey(
  { coalition }: Scene,
  key: Uint8Array | undefined,
): EncryptionKeyRecord | undefined {
  return key && coalition.records.findLast(({ encryptionKey }) => equalBytes(encryptionKey, key))
}

function genuineRecord({ world }: Scene, owner: Address): EncryptionKeyRecord | undefined {
  return world.nodes.find((sim) => addressOf(sim) === owner)?.node?.cache?.keys.record
}

function replayedRecord(
  scene: Scene,
  owner: Address,
  key: KeyMove['key'],
): EncryptionKeyRecord | undefined {
  if (key === 'first') return scene.coalition.records.find(({ operator }) => operator === owner)
  if (key !== 'last') return genuineRecord(scene, owner)
  const members = lastWinner(scene.state.log)?.output.members
  return recordWithKey(scene, members?.find(({ address }) => address === owner)?.encryptionKey)
}

/** The attackers sign any record of their own, and can only replay those of the others. */
async function recordOf(
  scene: Scene,
  owner: Address,
  { key, number }: KeyMove,
  block?: BlockRef,
): Promise<EncryptionKeyRecord | undefined> {
  const { coalition, world } = scene
  if (key === 'none') return undefined
  const attacker = attackerAt(coalition, owner)
  const known = replayedRecord(scene, owner, key)
  const isNew = key.startsWith('new')
  if (attacker === undefined || (!isNew && number === 'as signed')) return known
  const forge = async (): Promise<EncryptionKeyRecord> => {
    const serial = ++coalition.serial
    const sequence = {
      'as signed': known?.sequence ?? 0,
      rising: FORGED_SEQUENCE + serial,
      constant: FORGED_SEQUENCE,
      falling: FORGED_SEQUENCE - serial,
      highest: Number.MAX_SAFE_INTEGER,
    }[number]
    const signer = signerAt(world, attacker, block)
    if (!isNew && known) return forgeRecord(signer, known.encryptionKey, sequence)
    const secret = randomRistrettoScalar(coalition.rng)
    const record = await forgeRecord(signer, ristrettoPublicKey(secret), sequence)
    coalition.secrets.set(toHex(record.encryptionKey), secret)
    coalition.records.push(record)
    return record
  }
  return isNew && key !== 'new' ? forge() : scene.shared(`${owner} ${key} ${number}`, forge)
}

export async function serveKey(scene: Scene, move: MoveOf<'serves a key'>): Messages {
  const { attacker, receiver } = scene
  const make = async (): Promise<Uint8Array | undefined> => {
    const record = await recordOf(scene, addressOf(attacker.sim), move)
    return record && encodeEncryptionKey(record)
  }
  const made = make()
  attacker.served.set(addressOf(receiver), async () => {
    if (move.isSlow) await later(scene.world, scene.world.peerTimeoutMs)
    return move.key === 'new at each request' ? make() : made
  })
  return []
}

function ownersOf(
  { attacker, receiver, step }: Scene,
  { owners }: Proposes | MoveOf<'pushes a record'>,
  all: readonly Address[],
): readonly Address[] {
  return {
    nobody: [],
    itself: [addressOf(attacker.sim)],
    'the receiver': [addressOf(receiver)],
    'one member': all.filter((_, seat) => seat === step.victim % all.length),
    'all but the receiver': all.filter((address) => address !== addressOf(receiver)),
    all,
  }[owners]
}

export async function pushRecords(scene: Scene, move: MoveOf<'pushes a record'>): Messages {
  const owners = ownersOf(scene, move, scene.world.nodes.map(addressOf))
  const records = await Promise.all(owners.map((owner) => recordOf(scene, owner, move)))
  return records.flatMap((record) => (record ? [encodeEncryptionKey(record)] : []))
}

/** @param seconds - 0 for a cancellation, which is newer than a leave of the same round. */
function signLeave({ coalition, world, attacker, shared }: Scene, seconds: number): Promise<Leave> {
  const { operator, sign } = signerAt(world, attacker).identity.signer
  const next = shared(`${operator} says`, () =>
    [...coalition.leaves].reduce(
      (time, known) => (known.operator === operator ? Math.max(time, known.saidAt + 1) : time),
      world.chain.now(),
    ),
  )
  return shared(`${operator} leaves ${seconds}`, async () => {
    const notAfter = seconds && world.chain.now() + seconds
    const said = { operator, saidAt: seconds === 0 ? next + 1 : next, notAfter }
    const leave = { ...said, signature: await sign(leaveStatement(world.domain, said)) }
    coalition.leaves.add(leave)
    return leave
  })
}

export async function sayLeave(scene: Scene, { says, seconds }: MoveOf<'says a leave'>): Messages {
  const cancels = says === 'cancellation' || (says === 'both in turn' && scene.round % 2 === 1)
  return [encodeLeave(await signLeave(scene, cancels ? 0 : seconds))]
}

function blockOf(
  { world: { chain }, state, place }: Scene,
  { block }: Proposes,
  last: Output,
): BlockRef {
  const oldest = last.configBlock.number
  let number = block === 'oldest' ? oldest : state.through
  if (block === 'another for each') number -= BigInt(place)
  if (block === 'before a registry change')
    while (number > oldest && chain.membersAt(number) === chain.membersAt(state.through)) number--
  return chain.blockAt(number > oldest ? number : oldest)
}

async function leavesOf(
  scene: Scene,
  { leaves }: Proposes,
  last: Output,
): Promise<readonly Leave[]> {
  if (leaves === 'none') return []
  if (leaves === 'known') return scene.view.leaves
  if (leaves === 'last') return last.leaves
  if (leaves === 'replayed') return [...scene.coalition.leaves]
  const others = leaves === 'also its own' ? scene.view.leaves : []
  // A proposer must be a member, so it names an accomplice's leave if it has one.
  const attacker = scene.coalition.attackers.find((one) => one !== scene.attacker) ?? scene.attacker
  return [...others, await signLeave({ ...scene, attacker }, MAX_LEAVE_SECONDS)]
}

/** Whatever the move does not change is what the receiver would propose. */
export async function proposeTerms(scene: Scene, move: Proposes): Messages {
  const { world, attacker, state, view } = scene
  const last = lastWinner(state.log)
  if (last === undefined) return []
  const { admission } = last.output
  const configBlock = blockOf(scene, move, last.output)
  const registered = world.chain.membersAt(configBlock.number).map(({ address }) => address)
  const leaves = new Map(
    (await leavesOf(scene, move, last.output))
      .filter((one) => registered.includes(one.operator) && one.notAfter >= configBlock.timestamp)
      .map((leave) => [leave.operator, leave]),
  )
  const staying = registered.filter((address) => !leaves.has(address))
  const committee = admit(admission, last.tenures, staying, configBlock.timestamp)
  const owners = ownersOf(scene, move, committee)
  const records = await Promise.all(
    committee.map(async (address) => {
      const record = owners.includes(address)
        ? await recordOf(scene, address, move, configBlock)
        : (recordWithKey(scene, view.keys.get(address)) ?? genuineRecord(scene, address))
      return { address, ...(record ?? NO_RECORD) }
    }),
  )
  const terms = {
    epoch: state.log.nextEpoch,
    prev: last.hash,
    configBlock,
    admission,
    leaves: sortByAddress([...leaves.values()], ({ operator }) => operator),
    members: records.map(({ address, encryptionKey }) => ({ address, encryptionKey })),
    threshold: thresholdOf(records.length),
  }
  const { operator: proposer, sign } = signerAt(world, attacker, configBlock).identity.signer
  const signature = await sign(proposalStatement(world.domain, terms, proposer))
  const message = encodeProposal({ terms, records, proposer, signature })
  if (move.isServed && !attacker.isThief) serveBlob(attacker.sim.identity.signer.sign, message)
  return [message]
}
