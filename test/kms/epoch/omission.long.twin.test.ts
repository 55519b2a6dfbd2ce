/** A proposer cannot leave another member without a share, and the checks for that stall no refresh. */
import { describe, expect, it } from 'vitest'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { parseDealing } from '../../../sdk/protocol/dealing.ts'
import { acksStatement, encodeAcks, parseAcks } from '../../../sdk/protocol/messages.ts'
import { isAbsent } from '../../../sdk/protocol/terms.ts'
import { createMemoryMedium } from '../../kit/memory-store.ts'
import { proposesInstead } from './byzantine/own-attempts.ts'
import { proposalOf } from './byzantine/proposer.ts'
import { setRegistry } from './coalition.ts'
import { backUp, destroy, requestRecovery } from './disaster.ts'
import { assertOneKey, boot, bootAll, kill, nodeAt, runUntil, turn } from './kit.ts'
import { DAY, establishMainnet, runFor, skip } from './mainnet.ts'
import { addressOf, epochOf, establish, goOn, newest, pass } from './scenario-kit.ts'
import type { SimNode, World } from './world.ts'

function omit(world: World, sim: SimNode, victim: SimNode): void {
  const attack = proposesInstead({ world, sim }, async (honest) => [
    await proposalOf(sim, honest, addressOf(victim)),
  ])
  world.byzantine.add(addressOf(sim))
  Object.assign(sim, attack)
}

const serving = (world: World): number =>
  world.nodes.filter((sim) => epochOf(world, sim) >= 0).length
const refusals = ({ reports }: World) => reports.map(({ detail }) => detail?.refusal)
const omitted = ({ witness }: World) =>
  witness.history.flatMap(({ output }) => output.members.filter(isAbsent))

describe('a member that proposes terms without another member’s key, and then stops', () => {
  async function expectService(world: World, members: number): Promise<void> {
    await runFor(world, 3_000)
    kill(nodeAt(world, 0))
    await runFor(world, 1_800)
    expect(omitted(world)).toEqual([])
    expect(serving(world)).toBe(members)
    expect(refusals(world)).toContain('omitted-key')
  }

  it.each([4, 7])(
    'a proposer cannot deny a share to one of %i members that has just rotated its key',
    async (n) => {
      const world = await establishMainnet(n)
      // The rotation falls between an entry and its finality.
      await skip(world, world.chain.first.timestamp + DAY - 300 - world.clock / 1000)
      await runFor(world, 600)
      omit(world, nodeAt(world, 0), nodeAt(world, 3))
      await expectService(world, n - 1)
    },
  )

  it.each([4, 6])(
    'a proposer cannot deny a share to an operator that joins %i members',
    async (n) => {
      const world = await establishMainnet(n + 1, n)
      await runFor(world, 300)
      setRegistry(world, world.nodes)
      await runFor(world, 600)
      omit(world, nodeAt(world, 0), nodeAt(world, n))
      await expectService(world, n)
    },
  )

  it('a proposer cannot deny a share to a member that is unreachable after the others have restarted', async () => {
    const world = await establishMainnet(4)
    world.nodes.forEach(kill)
    for (const sim of world.nodes.slice(0, 3)) await boot(world, sim)
    omit(world, nodeAt(world, 0), nodeAt(world, 3))
    await runFor(world, 900)
    await bootAll(world)
    await expectService(world, 3)
  })
})

describe('liveness of refreshes', () => {
  const options = { admission: ADMISSION, reshareSeconds: 0 }

  it('refreshes use a member’s previous key if it died after a failed attempt with its new key', async () => {
    const { world, sealed } = await establish({ seed: 1, n: 4, options })
    const [dead, others] = [nodeAt(world, 3), world.nodes.slice(0, 3)]
    const { members } = newest(world).output
    const failed = new Set<string>()
    for (const sim of world.nodes)
      sim.tamper = (message) => {
        if (messageKind(message) !== 'dealing') return message
        const { attemptId } = parseDealing(message)
        if (dead.node !== undefined) failed.add(attemptId)
        return failed.has(attemptId) ? undefined : message
      }
    dead.medium = createMemoryMedium()
    kill(dead)
    await boot(world, dead)
    expect(await runUntil(world, () => failed.size > 0, 100)).toBe(true)
    world.nodes.forEach(kill)
    world.options.reshareSeconds = 2
    for (const sim of others) await boot(world, sim)
    await goOn(world, sealed, { who: others })
    expect(newest(world).output.members).toEqual(members)
  })

  it('refreshes continue after a sixth operator has announced a key and died', async () => {
    const world = await establishMainnet(6, 5)
    await runFor(world, 300)
    setRegistry(world, world.nodes)
    const joiner = nodeAt(world, 5)
    const isKnown = () =>
      world.nodes.slice(0, 5).every(({ node }) => node?.cache?.peerKeys.has(addressOf(joiner)))
    expect(await runFor(world, 1_200, isKnown)).toBe(true)
    kill(joiner)
    expect(await runFor(world, 4_000, () => newest(world).output.epoch >= 2)).toBe(true)
    expect(omitted(world)).toMatchObject([{ address: addressOf(joiner) }])
  })

  it('refreshes continue while an eighth operator reaches only four of seven members', async () => {
    const { world, sealed } = await establish({ seed: 1, n: 8, members: 7, options })
    const [joiner, cut] = [addressOf(nodeAt(world, 7)), world.nodes.slice(0, 3).map(addressOf)]
    world.partition = (...ends) => ends.includes(joiner) && ends.some((end) => cut.includes(end))
    setRegistry(world, world.nodes)
    await pass(world, 10)
    world.options.reshareSeconds = 2
    await goOn(world, sealed, { epochs: 2, who: world.nodes.slice(0, 7), turns: 1_200 })
  })

  it('refreshes continue while a member withholds its dealing and acknowledgement from another', async () => {
    const { world, sealed } = await establish({ seed: 1, n: 4 })
    const [faulty, victim] = [nodeAt(world, 0), addressOf(nodeAt(world, 3))]
    faulty.tamper = async (message, receiver) => {
      const kind = messageKind(message)
      if (kind === 'candidate' || (kind === 'dealing' && receiver === victim)) return undefined
      if (kind !== 'acks') return message
      const all = parseAcks(message)
      const acks = { ...all, dealings: all.dealings.filter(({ dealer }) => dealer !== victim) }
      const signature = await faulty.identity.signer.sign(acksStatement(world.domain, acks))
      return encodeAcks({ ...acks, signature })
    }
    await goOn(world, sealed, { epochs: 3, who: world.nodes.slice(1) })
  })

  it('two members recover from successive disk losses while one of seven is dead', async () => {
    const { world, sealed } = await establish({ seed: 1, n: 7, options })
    kill(nodeAt(world, 0))
    for (const sim of world.nodes.slice(1, 3)) {
      kill(sim)
      sim.medium = createMemoryMedium()
      await boot(world, sim)
      await goOn(world, sealed, { who: world.nodes.slice(1), turns: 400 })
      await skip(world, 3_600)
    }
    assertOneKey(world, sealed)
    expect(serving(world)).toBe(6)
  })
})

it('a recovery that a half-reachable member pauses completes once the others block it and restart', async () => {
  const options = { admission: ADMISSION, reshareSeconds: 0 }
  const { world, sealed } = await establish({ seed: 1, n: 4, options })
  const [faulty, others] = [addressOf(nodeAt(world, 3)), world.nodes.slice(0, 3)]
  const backups = await Promise.all(others.map((sim) => backUp(world, sim)))
  destroy(world, world.nodes, [newest(world).output])
  world.byzantine.add(faulty)
  const reached = addressOf(nodeAt(world, 0))
  world.partition = (...ends) => ends.includes(faulty) && !ends.includes(reached)
  for (let i = 0; i < 5; i++) await turn(world, 2_000)
  for (const [i, sim] of others.entries())
    await requestRecovery(world, sim, backups.slice(i, i + 1))
  await bootAll(world)
  const isRecovered = (): boolean => others.every((sim) => epochOf(world, sim) > 0)
  for (let i = 0; i < 120; i++) await turn(world, world.options.attemptMs / 8)
  expect(isRecovered()).toBe(false)
  expect(refusals(world)).toContain('omitted-key')

  world.partition = (...ends) => ends.includes(faulty)
  others.forEach(kill)
  for (const sim of others) await boot(world, sim)
  expect(await runUntil(world, isRecovered, 800)).toBe(true)
  assertOneKey(world, sealed, others)
})
