/**
 * The parties of SECURITY.md that act on the epoch protocol. Each scenario gives a party exactly the
 * powers of its row. The invariants are asserted after every step.
 */
import { describe, expect, it } from 'vitest'
import { equalBytes } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { ristrettoPublicKey } from '../../../sdk/protocol/ristretto.ts'
import { parseEncryptionKey } from '../../../sdk/protocol/terms.ts'
import { createAdversary, lootOf } from './adversary.ts'
import { corrupt } from './byzantine/attacks.ts'
import { encryptionSecretsOf, redeal, spoilShare } from './byzantine/forge.ts'
import { announcementOf } from './byzantine/keys.ts'
import { proposalOf, sendToAll } from './byzantine/proposer.ts'
import { boot, kill, nodeAt, runUntil } from './kit.ts'
import { establishMainnet, runFor } from './mainnet.ts'
import { addressOf, establish, goOn, newest, pass } from './scenario-kit.ts'
import { seededRng } from './sim-ports.ts'
import type { SimNode, World } from './world.ts'

const options = { admission: ADMISSION, reshareSeconds: 10 }
const outputsOf = (world: World) => world.witness.history.map(({ output }) => output)
const THIEF_KEY = 5n
const thief = { keys: [THIEF_KEY], shares: [] }

/** As with `epoch.attested` and an ideal image: only keys that exist inside a node are dealt to. */
function requireAttestation(world: World): void {
  world.proofs = () => ({
    refresh: async () => undefined,
    accepts: ({ encryptionKey }) =>
      world.nodes
        .flatMap(encryptionSecretsOf)
        .some((secret) => equalBytes(ristrettoPublicKey(secret), encryptionKey)),
  })
}

/** At every turn: gossips a newer key of the thief in this member's name, and proposes it. */
function pushesThiefKey(world: World, sim: SimNode) {
  const liar = { world, sim, rng: seededRng(1, 'thief') }
  const announcement = announcementOf(sim, ristrettoPublicKey(THIEF_KEY), 2_000_000_000)
  sim.act = async () => {
    const record = parseEncryptionKey(await announcement)
    await sendToAll(liar, () => announcement)
    const { proposal } = world.overheard
    if (proposal === undefined) return
    const { hash: prev, output } = newest(world)
    const seat = output.members.findIndex(({ address }) => address === record.operator)
    const members = proposal.terms.members.with(seat, { ...record, address: record.operator })
    const terms = { ...proposal.terms, members, prev, epoch: output.epoch + 1 }
    const records = proposal.records.with(seat, record)
    await sendToAll(liar, () => proposalOf(sim, { ...proposal, terms, records }))
  }
  return announcement
}

// Threat model: P2
it('fewer than t operators learn nothing, and n − t of them cannot stop the set', async () => {
  const { world, sealed } = await establish({ seed: 3101, n: 7, options })
  corrupt(world, nodeAt(world, 0), 'floods with attempts')
  corrupt(world, nodeAt(world, 1), 'deals wrong shares')
  const adversary = createAdversary(world)
  await goOn(world, sealed, { epochs: 2, who: world.nodes.slice(2) })
  for (const sim of world.nodes.slice(0, 4)) adversary.visit(sim)
  expect(adversary.hasMasterSecret(outputsOf(world))).toBe(false)
})

// Threat model: P3, P4
it('t colluding operators have the master secret', async () => {
  const { world } = await establish({ seed: 3102, n: 7, options })
  const adversary = createAdversary(world, world.nodes.slice(0, 5).map(lootOf))
  expect(adversary.hasMasterSecret(outputsOf(world))).toBe(true)
})

describe('a thief who reads t stores, each after the shares of the last theft were erased,', () => {
  async function robs(world: World, wait: () => Promise<unknown>): Promise<boolean> {
    const adversary = createAdversary(world)
    for (const sim of world.nodes.slice(0, 3)) {
      adversary.visit(sim)
      const { shares } = lootOf(sim)
      await wait()
      for (const share of shares) expect(lootOf(sim).shares).not.toContain(share)
    }
    return adversary.hasMasterSecret(outputsOf(world))
  }

  it('has the master secret with mainnet’s defaults, because encryption keys last a day', async () => {
    const world = await establishMainnet(4)
    expect(await robs(world, () => runFor(world, 2 * 3_600))).toBe(true)
  })

  it('learns nothing if the encryption keys were replaced too', async () => {
    const rotating = { ...options, keyRotationSeconds: 60 }
    const { world, sealed } = await establish({ seed: 3108, n: 4, options: rotating })
    expect(await robs(world, () => goOn(world, sealed, { epochs: 6 }))).toBe(false)
  })
})

// Threat model: P13
it('the network between operators learns nothing, and only delays them', async () => {
  const { world, sealed } = await establish({ seed: 3103, n: 4, options })
  const adversary = createAdversary(world)
  Object.assign(world, { loss: 0.2, delayMs: 1_000, repeats: 0.3 })
  await pass(world, 40)
  Object.assign(world, { loss: 0, delayMs: 0, repeats: 0 })
  await goOn(world, sealed)
  expect(adversary.hasMasterSecret(outputsOf(world))).toBe(false)
})

it('the network cannot bring back an erased key by replaying its record to restarted members', async () => {
  const rotating = { ...options, keyRotationSeconds: 60 }
  const { world, sealed } = await establish({ seed: 3104, n: 4, options: rotating })
  const victim = nodeAt(world, 3)
  const [erased, leaked] = [await victim.node?.handler.encryptionKey(), lootOf(victim)]
  await goOn(world, sealed, { epochs: 5 })
  expect(encryptionSecretsOf(victim)).not.toContain(leaked.keys[0])
  const others = world.nodes.slice(0, 3)
  victim.announces = async () => erased
  victim.muted = true
  for (const sim of others) {
    kill(sim)
    await boot(world, sim)
  }
  await goOn(world, sealed, { who: others })
  const { encryptionKey } = parseEncryptionKey(erased ?? new Uint8Array())
  expect(newest(world).output.members[3]?.encryptionKey).not.toEqual(encryptionKey)
})

// Threat model: P5
describe('a host with an operator’s signing key and traffic, but not its encryption key,', () => {
  it('gets no share from complaints about a dealing that it has changed', async () => {
    const { world, sealed } = await establish({
      seed: 3105,
      n: 4,
      options,
      prepare: requireAttestation,
    })
    const seatOf = (who: Address) => world.nodes.findIndex((sim) => addressOf(sim) === who)
    const hosted = world.nodes.slice(0, 3)
    for (const sim of hosted)
      sim.tamper = (message, receiver) =>
        messageKind(message) === 'dealing'
          ? redeal(sim, message, ({ shares }) => ({ shares: spoilShare(shares, seatOf(receiver)) }))
          : message
    const adversary = createAdversary(world)
    const isDealt = () =>
      world.nodes.every(({ node }) => node?.status().attempts[0]?.dealings === 4)
    expect(await runUntil(world, isDealt, 60)).toBe(true)
    await pass(world, 5)
    expect(adversary.hasMasterSecret(outputsOf(world))).toBe(false)
    for (const sim of hosted) sim.tamper = undefined
    await goOn(world, sealed)
  })

  it('gets no share for a key of its own at the operator’s URL', async () => {
    const { world, sealed } = await establish({
      seed: 3106,
      n: 4,
      options,
      prepare: requireAttestation,
    })
    const hosted = nodeAt(world, 3)
    const announcement = pushesThiefKey(world, hosted)
    hosted.announces = () => announcement
    const adversary = createAdversary(world, [thief])
    await goOn(world, sealed, { epochs: 2 })
    for (const sim of world.nodes.slice(0, 2)) adversary.visit(sim)
    expect(adversary.hasMasterSecret(outputsOf(world))).toBe(false)
  })
})

it('a thief of a signing key gets no share without the operator’s URL', async () => {
  const { world, sealed } = await establish({ seed: 3107, n: 4, options })
  void pushesThiefKey(world, nodeAt(world, 3))
  const adversary = createAdversary(world, [thief])
  await goOn(world, sealed, { epochs: 2 })
  for (const sim of world.nodes.slice(0, 2)) adversary.visit(sim)
  expect(adversary.hasMasterSecret(outputsOf(world))).toBe(false)
  expect(world.reports.map(({ detail }) => detail?.refusal)).toContain('key-not-served')
})
