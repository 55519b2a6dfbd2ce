/**
 * Runs one epoch again and again from the same disks, each time with one field of one message
 * changed and signed again.
 *
 * The adversary is the strongest that must not get the key. Of four members it controls two, which
 * is t − 1. It has the signing key of a third, and encryption keys that the third and the fourth
 * erased long ago. It controls the network, and every node has just been restarted.
 */

import { encodeOffer } from '../../../kms/epoch/recovery/messages.ts'
import { equalBytes } from '../../../sdk/bytes.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { encodeAuditHead } from '../../../sdk/protocol/audit.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { blobHash, parseDealing } from '../../../sdk/protocol/dealing.ts'
import { signStatement } from '../../../sdk/protocol/digest.ts'
import { encodeLeave } from '../../../sdk/protocol/leave.ts'
import { parseCandidate } from '../../../sdk/protocol/messages.ts'
import { outputHash, parseCertifiedBody, parseOutput } from '../../../sdk/protocol/output.ts'
import { encodeRepudiation } from '../../../sdk/protocol/repudiation.ts'
import { createAdversary, type Loot, lootOf } from './adversary.ts'
import { complaintOfItself } from './byzantine/floods.ts'
import { bootAll, createWorld, DOMAIN, nodeAt, runUntil, turn } from './kit.ts'
import { certify, FORMS, type Forger } from './mutant-forms.ts'
import type { Mutant } from './mutants.ts'
import { addressOf, establish, goOn, newest } from './scenario-kit.ts'
import type { SimNode, World } from './world.ts'
import { serveBlob } from './world.ts'

export type Kind = keyof typeof FORMS
/**
 * `isolated`: the two honest members cannot reach each other. `intercepted`: the adversary responds
 * to requests for the fourth member's encryption key.
 */
export type Network = 'connected' | 'isolated' | 'intercepted'

const [HOSTED, HONEST] = [2, 3]
/** The turns in which an undisturbed epoch is certified and posted, and a complaint could follow. */
const TURNS = 6

export type Stage = Awaited<ReturnType<typeof setStage>>

/** A set with a history of rotated keys, stopped just before its next epoch. */
export async function setStage() {
  const options = { admission: ADMISSION, reshareSeconds: 20, keyRotationSeconds: 100 }
  const first = new Map<string, Uint8Array>()
  const { world, sealed } = await establish({ seed: 1, n: 4, options })
  const loot: Loot[] = [HOSTED, HONEST].map((index) => lootOf(nodeAt(world, index)))
  for (const sim of world.nodes) await record(sim, first)
  await goOn(world, sealed, { epochs: 4 })
  const { output } = newest(world)
  await runUntil(world, () => world.clock >= (output.activateAt + 19) * 1000, 100)
  loot.push(lootOf(nodeAt(world, 0)), lootOf(nodeAt(world, 1)))
  const forge: Forger = (operator, statement) => {
    const sim = world.nodes.slice(0, HONEST).find((one) => addressOf(one) === operator)
    return sim && signStatement(sim.identity.privateKey, statement)
  }
  const genuine = new Map<string, Uint8Array>()
  const reference = await restart(world)
  for (const sim of reference.nodes) await record(sim, genuine)
  for (let i = 0; i < TURNS; i++) await turn(reference)
  await addOtherMessages(world, first, 1)
  await addOtherMessages(reference, genuine, output.epoch + 1)
  return { world, loot, forge, first, genuine }
}

/** Keeps the first message of each kind, by sender. */
async function record(sim: SimNode, log: Map<string, Uint8Array>): Promise<void> {
  const keep = (message: Uint8Array) => {
    for (const name of [`${messageKind(message)}/${addressOf(sim)}`, `${messageKind(message)}`])
      if (!log.has(name)) log.set(name, message)
    return message
  }
  keep((await sim.node?.handler.encryptionKey()) ?? new Uint8Array())
  sim.tamper = keep
}

/** The kinds that an honest epoch does not push. The forger signs them. */
async function addOtherMessages(world: World, log: Map<string, Uint8Array>, epoch: number) {
  const { body, outputHash: hash, block } = world.chain.entries()[epoch] ?? {}
  const sim = nodeAt(world, 0)
  const dealing = log.get(`dealing/${addressOf(sim)}`)
  const complaint = dealing && (await complaintOfItself(sim, parseDealing(dealing)))
  if (!body || !hash || !block || !complaint) throw new Error('the epoch did not complete')
  const { prev, threshold } = parseCertifiedBody(body).output
  const base = { operator: addressOf(nodeAt(world, HOSTED)), signature: new Uint8Array() }
  const [now, soon] = [block.timestamp - 10, block.timestamp + 200]
  const tables = [{ epoch, threshold, hash }]
  log.set('certified', body)
  log.set('complaint', complaint.complaint)
  log.set('leave', encodeLeave({ ...base, saidAt: now, notAfter: soon }))
  log.set('recoveryOffer', encodeOffer({ ...base, after: prev, tables, expiresAt: soon }))
  const votes = [{ ...base, expiresAt: soon, proof: new Uint8Array(64).fill(1) }]
  log.set('repudiation', encodeRepudiation({ output: prev, votes }))
  const head = { ...base, records: 1, hash, receiptKey: hash, signedAt: now }
  log.set('auditHead', encodeAuditHead(head))
}

/** A copy of the world, in which every node starts from its disk. */
async function restart(original: World): Promise<World> {
  const world = createWorld({ seed: 2, n: 4, options: original.options })
  while (world.chain.now() < original.chain.now()) {
    for (const entry of original.chain.entries())
      if (entry.block.timestamp === world.chain.now() + 2) await world.chain.log.post(entry)
    world.chain.mine()
  }
  // The next turn has a new block, in which the reshare is due.
  world.clock = (original.chain.now() + 2) * 1000 - 500
  for (const [i, sim] of world.nodes.entries()) {
    const { head, secrets, blobs } = nodeAt(original, i).medium
    sim.medium = { head, secrets: new Map(secrets), blobs: new Map(blobs), lists: new Map() }
  }
  await bootAll(world)
  return world
}

/**
 * The mutants of the third member's message if it has one, or of the intercepted member's. The first
 * reshare and another member are the donors.
 */
export function mutantsFor({ world, forge, first, genuine }: Stage, kind: Kind, network?: Network) {
  const sender = network === 'intercepted' ? HONEST : HOSTED
  const of = (log: Map<string, Uint8Array>, index: number) =>
    log.get(`${kind}/${addressOf(nodeAt(world, index))}`) ?? log.get(kind)
  const message = of(genuine, sender)
  if (message === undefined) throw new Error(`no ${kind} was sent`)
  const donors = [of(first, sender), of(genuine, 0)].flatMap((donor) => donor ?? [])
  const byBytes = new Map<string, Mutant<Uint8Array>>()
  for (const mutant of FORMS[kind](message, donors, forge))
    if (!equalBytes(mutant.value, message) && !byBytes.has(blobHash(mutant.value)))
      byBytes.set(blobHash(mutant.value), mutant)
  return [...byBytes.values()]
}

/** A log entry that names this dealing in the place of the third member's. */
export function entryNaming({ genuine, forge, world }: Stage, dealing: Uint8Array): Uint8Array {
  const output = parseOutput(parseCandidate(genuine.get('candidate') ?? new Uint8Array()).output)
  const dealer = addressOf(nodeAt(world, HOSTED))
  const dealings = output.dealings.map((used) =>
    used.dealer === dealer ? { dealer, hash: blobHash(dealing) } : used,
  )
  return certify({ ...output, dealings }, forge)
}

/**
 * Sends the mutant in the place of the adversary's messages of its kind, or posts it to the log.
 * @param served - A blob that the adversary's members serve.
 * @returns Whether the adversary then has the master secret.
 */
export async function leaksWith(
  stage: Stage,
  mutant: Uint8Array,
  network: Network,
  served?: Uint8Array,
): Promise<boolean> {
  const world = await restart(stage.world)
  const kind = messageKind(mutant)
  const honest = [HOSTED, HONEST].map((index) => nodeAt(world, index))
  const addresses = honest.map(addressOf)
  if (network === 'isolated')
    world.partition = (from, to) => addresses.includes(from) && addresses.includes(to)
  if (network === 'intercepted') nodeAt(world, HONEST).announces = async () => mutant
  // No genuine message of the adversary may pre-empt the mutant.
  for (const sim of world.nodes.slice(0, HONEST))
    sim.tamper = (message) =>
      messageKind(message) === kind && (kind !== 'dealing' || sim === honest[0])
        ? undefined
        : message
  for (const sim of world.nodes) sim.rpc = { ...sim.rpc, refuses: kind === 'certified' }
  const adversary = createAdversary(world, stage.loot)
  if (kind === 'proposal') serveBlob(nodeAt(world, 0).identity.signer.sign, mutant)
  const output = unlessRefused(() => parseCertifiedBody(mutant).output)
  for (let i = 0; i < (kind === 'certified' ? TURNS : TURNS / 2); i++) {
    await turn(world)
    if (served !== undefined) nodeAt(world, 0).medium.blobs.set(blobHash(served), served)
    if (kind !== 'certified')
      await Promise.all(world.nodes.map(({ node }) => node?.handler.receive(mutant)))
    if (i === 0 && output !== undefined)
      await world.chain.log.post({
        ...output,
        outputHash: outputHash(DOMAIN, output),
        body: mutant,
      })
    if (i === 0 && (kind === 'complaint' || kind === 'repudiation'))
      await world.chain.log.complain({ epoch: newest(stage.world).output.epoch, body: mutant })
  }
  for (const { node } of world.nodes) node?.close()
  return adversary.hasMasterSecret([newest(stage.world).output])
}
