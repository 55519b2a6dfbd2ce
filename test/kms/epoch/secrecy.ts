/**
 * I17: fewer than t members cannot compute the secret that an operator deals.
 *
 * Every dealing that a node sends is attacked by the strongest coalition that the threat model
 * allows, whether or not the scenario has one: t − 1 of its recipients, or all that collude if
 * those are more. They also have every encryption key that was superseded and erased, and hear
 * every complaint. Each epoch has one system of equations (`knowledge.ts`), so the cost of a step
 * does not grow with the run.
 */
import { toHex } from '../../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { groupOf } from '../../../sdk/crypto/group.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { accusedDealing, parseComplaint } from '../../../sdk/protocol/complaint.ts'
import { blobHash, type Dealing, parseDealing } from '../../../sdk/protocol/dealing.ts'
import {
  diffieHellman,
  parseRistrettoScalar,
  ristrettoPublicKey,
} from '../../../sdk/protocol/ristretto.ts'
import { attemptIdOf, parseProposal } from '../../../sdk/protocol/terms.ts'
import type { Terms } from '../../../sdk/protocol/types.ts'
import { createKnowledge, type Knowledge } from './knowledge.ts'
import type { SimNode, World } from './world.ts'

type Key = { secret: bigint; sequence: number }
/** A dealing as its node made it, and the recipients whose shares the coalition has. */
type Target = { dealing: Dealing; terms: Terms; opened: Set<Address> }
type Epoch = { knowledge: Knowledge; targets: Target[] }
type Watch = {
  /** By public key. A key stays here after its node has erased it. */
  keys: Map<string, Key>
  scanned: WeakSet<Uint8Array>
  seen: Set<Hash32>
  terms: Map<Hash32, Terms>
  epochs: Map<number, Epoch>
}

/** Complaints concern the open epoch or the last one. */
const MAX_EPOCHS = 3
const MAX_ENTRIES = 1024

const watches = new WeakMap<World, Watch>()

function watchOf(world: World): Watch {
  const watch = watches.get(world) ?? {
    keys: new Map(),
    scanned: new WeakSet(),
    seen: new Set(),
    terms: new Map(),
    epochs: new Map(),
  }
  watches.set(world, watch)
  return watch
}

function trim(items: Set<unknown> | Map<unknown, unknown>, most: number): void {
  if (items.size > most) items.delete(items.keys().next().value)
}

/** @param message - As the node's own code made it, before any tampering. */
export function leaksOf(world: World, sim: SimNode, message: Uint8Array): readonly string[] {
  const kind = messageKind(message)
  if (world.isBenchmark || (kind !== 'dealing' && kind !== 'complaint')) return []
  const watch = watchOf(world)
  const hash = blobHash(message)
  if (watch.seen.has(hash)) return []
  trim(watch.seen.add(hash), MAX_ENTRIES)
  const leaked =
    kind === 'dealing'
      ? attackDealing(world, watch, sim, parseDealing(message))
      : attackComplaint(world, watch, sim, message)
  return leaked.map(
    ({ dealing, terms }) =>
      `I17: fewer than t members can compute what ${dealing.dealer} deals in epoch ${terms.epoch}`,
  )
}

function attackDealing(world: World, watch: Watch, sim: SimNode, dealing: Dealing): Target[] {
  const terms = termsOf(world, watch, sim, dealing.attemptId)
  if (terms === undefined) return []
  const epoch = watch.epochs.get(terms.epoch) ?? {
    knowledge: createKnowledge(groupOf(world.domain)),
    targets: [],
  }
  trim(watch.epochs.set(terms.epoch, epoch), MAX_EPOCHS)
  const target = { dealing, terms, opened: new Set<Address>() }
  epoch.targets.push(target)
  const before = world.witness.settled.get(terms.prev)?.members ?? []
  const superseded = terms.members.filter(({ address, encryptionKey }) => {
    const dealtTo = before.find((member) => member.address === address)?.encryptionKey
    const floor = dealtTo && watch.keys.get(toHex(dealtTo))?.sequence
    const sequence = watch.keys.get(toHex(encryptionKey))?.sequence
    return sequence !== undefined && sequence < (floor ?? 0) && !holds(world, address, sequence)
  })
  for (const { address } of superseded) openWithKey(watch, epoch, target, address)
  // A forged output can seat the scenario's own coalition as a threshold of the recipients.
  const seated = world.coalition.has(dealing.dealer)
    ? []
    : terms.members.filter(({ address }) => world.coalition.has(address))
  for (const { address } of seated) openWithKey(watch, epoch, target, address)
  corrupt(watch, epoch, target, Math.ceil((2 * terms.members.length) / 3) - 1 - seated.length)
  return hasLeaked(epoch, target) ? [target] : []
}

/** A disk that was rolled back has a superseded key again, as its current one. */
function holds({ nodes }: World, operator: Address, sequence: number): boolean {
  const disk = nodes.find(({ identity }) => identity.info.address === operator)?.medium.secrets
  return [...(disk?.values() ?? [])].some(({ name }) => name.id === String(sequence))
}

/** A Byzantine dealer may give its own secret away, and a Byzantine recipient is in the coalition. */
function attackComplaint(world: World, watch: Watch, sim: SimNode, bytes: Uint8Array): Target[] {
  const complaint = parseComplaint(bytes)
  const { recipient, shared } = complaint
  if (recipient !== sim.identity.info.address) return []
  const { dealer } = accusedDealing(complaint).dealing
  return [...watch.epochs.values()].flatMap((epoch) =>
    epoch.targets.filter((target) => {
      const { dealing, terms, opened } = target
      const sealed = dealing.shares[terms.members.findIndex(({ address }) => address === recipient)]
      if (sealed === undefined || (dealing.dealer === dealer && world.byzantine.has(dealer)))
        return false
      if (!epoch.knowledge.open(dealing, recipient, sealed, shared)) return false
      // The complainant is honest, so the coalition has room for another member.
      if (opened.has(recipient)) corrupt(watch, epoch, target, 1)
      opened.add(recipient)
      return hasLeaked(epoch, target)
    }),
  )
}

function hasLeaked({ knowledge }: Epoch, { dealing }: Target): boolean {
  return dealing.commitment.slice(0, 1).some(knowledge.knows)
}

/** Adds `count` recipients to the coalition. */
function corrupt(watch: Watch, epoch: Epoch, target: Target, count: number): void {
  const size = target.opened.size + count
  for (const { address } of target.terms.members)
    if (target.opened.size < size && !target.opened.has(address))
      openWithKey(watch, epoch, target, address)
}

function openWithKey(watch: Watch, epoch: Epoch, target: Target, recipient: Address): void {
  const { dealing, terms } = target
  const index = terms.members.findIndex(({ address }) => address === recipient)
  const [member, sealed] = [terms.members[index], dealing.shares[index]]
  const key = member && watch.keys.get(toHex(member.encryptionKey))
  const shared = key && diffieHellman(key.secret, dealing.ephemeral)
  if (shared && sealed && epoch.knowledge.open(dealing, recipient, sealed, shared))
    target.opened.add(recipient)
}

/** From the proposal on the dealer's disk. A new attempt may name new keys, so those are read too. */
function termsOf(world: World, watch: Watch, sim: SimNode, attemptId: Hash32): Terms | undefined {
  if (watch.terms.has(attemptId)) return watch.terms.get(attemptId)
  for (const blob of sim.medium.blobs.values()) {
    if (messageKind(blob) !== 'proposal') continue
    const { terms } = parseProposal(blob)
    trim(watch.terms.set(attemptIdOf(world.domain, terms), terms), MAX_ENTRIES)
  }
  for (const { name, value } of world.nodes.flatMap(({ medium }) => [...medium.secrets.values()])) {
    if (name.kind !== 'encryption-key' || watch.scanned.has(value)) continue
    watch.scanned.add(value)
    const secret = parseRistrettoScalar(value)
    if (secret === undefined) continue
    const key = { secret, sequence: Number(name.id) }
    trim(watch.keys.set(toHex(ristrettoPublicKey(secret)), key), MAX_ENTRIES)
  }
  return watch.terms.get(attemptId)
}
