/** Each row of the threat model's table about the registrar, with exactly that party's powers. */
import { describe, expect, it } from 'vitest'
import { MAX_ENTRIES } from '../../../kms/custody/backup-file.ts'
import { restoreWrites } from '../../../kms/custody/restore.ts'
import {
  encodeOffer,
  offerStatement,
  type TableRef,
  tableRefOf,
} from '../../../kms/epoch/recovery/messages.ts'
import { requestWrite } from '../../../kms/epoch/recovery/request.ts'
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { encodeEndorsement, endorse } from '../../../sdk/protocol/checkpoint.ts'
import { messageKind } from '../../../sdk/protocol/codec.ts'
import { encodeComplaint } from '../../../sdk/protocol/complaint.ts'
import {
  blobHash,
  encodeDealing,
  parseDealing,
  proveConstant,
} from '../../../sdk/protocol/dealing.ts'
import { encodeLeave, leaveStatement } from '../../../sdk/protocol/leave.ts'
import { EMPTY_LOG } from '../../../sdk/protocol/log.ts'
import { publicSharesOf } from '../../../sdk/protocol/output.ts'
import { encodeRepudiation, type Link, voteContext } from '../../../sdk/protocol/repudiation.ts'
import { attemptIdOf } from '../../../sdk/protocol/terms.ts'
import type { Output } from '../../../sdk/protocol/types.ts'
import { createMemoryMedium, openMemoryStore } from '../../kit/memory-store.ts'
import { collude, postForgedOutput, setRegistry } from './coalition.ts'
import { backUp, destroy, requestRecovery } from './disaster.ts'
import { postFeignedOutput } from './feigned.ts'
import { GROUP, publicShareOf } from './group.ts'
import { activeHash, assertOneKey, boot, kill, nodeAt, runUntil, seededRng, turn } from './kit.ts'
import { addressOf, epochOf, establish, newest } from './scenario-kit.ts'
import { ringOf, type SimNode, type World } from './world.ts'

const WEEK = ADMISSION.newcomerSeconds
const options = { admission: ADMISSION, reshareSeconds: 0 }

const within = (world: World, seconds: number, done = () => false, stepSeconds = 2) =>
  runUntil(world, done, seconds / stepSeconds, undefined, stepSeconds * 1000)

/** @returns Whether these operators become the committee. */
function reshareTo(world: World, sims: readonly SimNode[]): Promise<boolean> {
  const { epoch } = newest(world).output
  setRegistry(world, sims)
  return within(world, 100, () => sims.every((sim) => epochOf(world, sim) > epoch))
}

/** The shares of the newest output that the coalition holds, less its threshold. */
function surplusOfCoalition(world: World): number {
  const { hash, output } = newest(world)
  const holders = world.nodes.filter(
    (sim) => world.coalition.has(addressOf(sim)) && sim.node?.keyRing().shares.has(hash),
  )
  return holders.length - output.threshold
}

/** `n` members, of which the first `k` collude, and `own` further operators of the registrar. */
async function setOf(n: number, k: number, own: number, hasAllowlist = false) {
  const { world, sealed } = await establish({
    seed: n + k,
    n: n + own,
    members: n,
    options,
    prepare: (made) => {
      if (hasAllowlist) made.options.named = made.nodes.slice(0, n).map(addressOf)
    },
  })
  const { nodes } = world
  const [colluding, honest, added] = [nodes.slice(0, k), nodes.slice(k, n), nodes.slice(n)]
  collude(world, [...colluding, ...added])
  return { world, sealed, colluding, honest, added, members: nodes.slice(0, n) }
}

// Threat model: P6
describe('the registrar alone', () => {
  // Threat model: R1
  it('stops all reshares by deregistering members, and destroys nothing', async () => {
    const { world, sealed, members, added } = await setOf(6, 0, 1)
    expect(await reshareTo(world, [...members.slice(0, 3), ...added])).toBe(false)
    expect(await reshareTo(world, [...members, ...added])).toBe(true)
    assertOneKey(world, sealed)
  })

  // Threat model: R2
  it('obtains the master key once its operators are established, and not before', async () => {
    const { world, members, added } = await setOf(4, 0, 4)
    const takeover = [...members.slice(0, 2), ...added]
    expect(await reshareTo(world, [...members, ...added.slice(0, 2)])).toBe(true)
    expect(await reshareTo(world, takeover)).toBe(false)
    expect(surplusOfCoalition(world)).toBeLessThan(0)
    setRegistry(world, [...members, ...added.slice(0, 2)])
    await within(world, WEEK, undefined, WEEK / 4)
    // From here on the honest operators are a minority, for which no invariant holds.
    world.coalition.clear()
    expect(await reshareTo(world, takeover)).toBe(true)
    collude(world, added)
    expect(surplusOfCoalition(world)).toBe(0)
  })
})

it('a genuine output with few old signers is not repudiated, and replaces the old shares', async () => {
  const { world, sealed, members } = await setOf(9, 0, 0)
  const before = newest(world)
  const offline = nodeAt(world, 5)
  kill(offline)
  // Four of the nine sign. The removed ones verify it by its dealings.
  setRegistry(world, members.slice(0, 6))
  expect(await within(world, 100, () => epochOf(world, nodeAt(world, 0)) === 1)).toBe(true)
  expect(members.map((sim) => sim.node?.status().unverifiedEpoch)).toEqual(Array(9).fill(undefined))
  // Those dealings are gone when the last member returns. It has to ask for proofs of the shares.
  world.options.reshareSeconds = 2
  expect(await within(world, 200, () => epochOf(world, nodeAt(world, 0)) === 2)).toBe(true)
  world.options.reshareSeconds = 0
  const dealings = world.witness.history[1]?.output.dealings ?? []
  for (const { medium } of members) for (const { hash } of dealings) medium.blobs.delete(hash)
  await boot(world, offline)
  await within(world, 80)
  expect(world.reports.filter(({ event }) => event.includes('repudiate'))).toEqual([])
  expect(members.filter((sim) => sim.node?.keyRing().shares.has(before.hash))).toEqual([])
  assertOneKey(world, sealed, members.slice(0, 6))
})

it('a genuine output with few old signers is not repudiated after a recovery from older backups', async () => {
  const { world, sealed, members } = await setOf(9, 0, 0)
  const [before, remaining] = [newest(world), members.slice(0, 6)]
  const backups = await Promise.all(members.map((sim) => backUp(world, sim)))
  expect(await reshareTo(world, remaining)).toBe(true)
  // Four of the nine have signed.
  expect(nodeAt(world, 0).node?.keyRing().outputs.at(-1)?.certificate.signatures).toHaveLength(4)
  await within(world, 60)
  destroy(world, members, [before.output])
  for (const [i, sim] of remaining.entries()) {
    await requestRecovery(world, sim, backups.slice(i, i + 1))
    await boot(world, sim)
    await within(world, 4)
    kill(sim)
  }
  // A restarted operator knows the output before its first poll.
  const vote = { operator: addressOf(nodeAt(world, 8)), expiresAt: 1, proof: new Uint8Array(64) }
  const junk = encodeRepudiation({ output: newest(world).hash, votes: [vote] })
  for (const sim of remaining) {
    await boot(world, sim)
    expect(await sim.node?.handler.receive(junk)).toBe('refused')
  }
  await within(world, 200)
  expect(world.chain.complaints()).toEqual([])
  expect(remaining.map((sim) => epochOf(world, sim))).toEqual(Array(6).fill(2))
  assertOneKey(world, sealed, remaining)
})

it('a member that once started from a checkpoint deals in a recovery after a removal that it missed', async () => {
  const { world, members } = await setOf(9, 0, 0)
  const [remaining, offline] = [members.slice(0, 6), nodeAt(world, 5)]
  const reaches = (sim: SimNode, epoch: number) => () => epochOf(world, sim) === epoch
  world.options.reshareSeconds = 2
  await within(world, 100, () => world.chain.entries().length === 2)
  world.options.reshareSeconds = 0
  expect(await within(world, 100, reaches(offline, 1))).toBe(true)
  await within(world, 10)
  // A new store has no record of the past week's removals.
  kill(offline)
  offline.medium = createMemoryMedium()
  world.checkpoints = 'honest'
  await boot(world, offline)
  expect(await within(world, 200, reaches(offline, 2))).toBe(true)
  expect(world.reports.map(({ event }) => event)).toContain('checkpoint adopted')
  const before = newest(world)
  const backups = await Promise.all(remaining.map((sim) => backUp(world, sim)))
  kill(offline)
  // Four of the nine sign a reshare that keeps the removal limit.
  setRegistry(world, remaining)
  expect(await within(world, 100, reaches(nodeAt(world, 0), 3))).toBe(true)
  const others = members.filter((sim) => sim !== offline)
  destroy(world, others, [before.output])
  for (const [i, sim] of remaining.entries())
    await requestRecovery(world, sim, backups.slice(i, i + 1))
  for (const sim of remaining) await boot(world, sim)
  await within(world, 200, () => remaining.every((sim) => epochOf(world, sim) === 4))
  expect(remaining.map((sim) => epochOf(world, sim))).toEqual(Array(6).fill(4))
})

it('one retired operator cannot roll a set back while its members start a recovery one by one', async () => {
  const { world, members } = await setOf(9, 0, 0)
  const [before, remaining, retired] = [newest(world), members.slice(0, 6), nodeAt(world, 8)]
  const share = ringOf(retired).shares.get(before.hash) ?? expect.fail()
  const backups = await Promise.all(remaining.map((sim) => backUp(world, sim)))
  expect(await reshareTo(world, remaining)).toBe(true)
  const genuine = newest(world)
  destroy(world, members, [before.output])
  // The sixth member's administrator is late.
  for (const [i, sim] of remaining.slice(0, 5).entries()) {
    await requestRecovery(world, sim, backups.slice(i, i + 1))
    await boot(world, sim)
  }
  await within(world, 100)
  const claim = { operator: addressOf(retired), expiresAt: world.chain.now() + 600 }
  const context = voteContext(world.domain, { previous: before, successor: genuine } as Link, claim)
  const votes = [{ ...claim, proof: proveConstant(GROUP, share, context, 7n) }]
  const member = nodeAt(world, 0).node
  await member?.handler.receive(encodeRepudiation({ output: genuine.hash, votes }))
  for (let i = 0; i < 20; i++) await turn(world, 2_000)
  expect(member?.status().latest?.epoch).toBe(genuine.output.epoch)
})

// Threat model: R3, R4
describe('the registrar and fewer than a third of the members', () => {
  /** Seven members. The two that collude and a newcomer are a threshold of the shrunken registry. */
  async function shrunken(hasAllowlist = false) {
    const set = await setOf(7, 2, 1, hasAllowlist)
    const { world, colluding, honest, added } = set
    const committee = [...colluding, ...honest.slice(0, 1), ...added]
    setRegistry(world, committee)
    await within(world, 10)
    return { ...set, committee, genuine: newest(world) }
  }

  /** The coalition stops, and the honest members serve and reshare without it. */
  async function expectSetToContinue(set: Awaited<ReturnType<typeof shrunken>>): Promise<void> {
    const { world, sealed, colluding, honest, added, genuine } = set
    for (const sim of [...colluding, ...added]) kill(sim)
    setRegistry(world, set.members)
    const isRepudiated = () =>
      honest.every((sim) => sim.node?.status().latest?.epoch === genuine.output.epoch) &&
      honest.every((sim) => activeHash(world, sim) === genuine.hash)
    expect(await within(world, 100, isRepudiated)).toBe(true)
    assertOneKey(world, sealed, honest)
    expect(await reshareTo(world, honest)).toBe(true)
    assertOneKey(world, sealed, honest)
  }

  it('do not obtain the master key', async () => {
    const { world, colluding, honest, added } = await setOf(7, 2, 2)
    expect(await reshareTo(world, [...colluding, ...honest.slice(0, 2), ...added])).toBe(false)
    expect(surplusOfCoalition(world)).toBeLessThan(0)
  })

  /** Signs the coalition's offers to recover from this table, and sends them to an operator. */
  async function offer(world: World, to: SimNode, after: Hash32, table: TableRef) {
    for (const sim of world.nodes.filter((one) => world.coalition.has(addressOf(one)))) {
      const expiresAt = world.chain.now() + 300
      const unsigned = { operator: addressOf(sim), after, tables: [table], expiresAt }
      const signature = await sim.identity.signer.sign(offerStatement(world.domain, unsigned))
      await to.node?.handler.receive(encodeOffer({ ...unsigned, signature }))
    }
  }
  const refusalsIn = ({ reports }: World) => reports.map(({ detail }) => detail?.refusal)

  // The secrecy invariant fails if the coalition can interpolate an honest member's share.
  it('get no share from a member that waits for a recovery', async () => {
    const { world, colluding, honest } = await setOf(10, 3, 0)
    const [{ output: table }, victim] = [newest(world), nodeAt(world, 3)]
    const backup = await backUp(world, victim)
    world.options.reshareSeconds = 2
    await within(world, 100, () => world.chain.entries().length === 2)
    world.options.reshareSeconds = 0
    expect(await within(world, 100, () => newest(world).output.epoch === 1)).toBe(true)
    destroy(world, honest, [table])
    await requestRecovery(world, victim, [backup])
    await boot(world, victim)
    setRegistry(world, [...colluding, victim])
    await within(world, 8)
    const forged = await postForgedOutput(world, newest(world), [...colluding, victim])
    await within(world, 8)
    await offer(world, victim, forged.hash, { ...tableRefOf(table), threshold: 1 })
    await within(world, 30)
    expect(refusalsIn(world)).toContain('recovery-request-ended')
  })

  it('get no share from members that run kms recover after a forged output', async () => {
    const { world, colluding, added, members } = await setOf(9, 2, 2)
    expect(await reshareTo(world, members.slice(0, 6))).toBe(true)
    const [genuine, victims] = [newest(world), members.slice(2, 4)]
    const backups = await Promise.all(victims.map((sim) => backUp(world, sim)))
    destroy(world, members.slice(2), [genuine.output])
    // Four of the six members stay, so that a recovery from their shares is possible.
    const committee = [...colluding, ...victims, ...added]
    setRegistry(world, committee)
    await within(world, 8)
    const forged = await postForgedOutput(world, genuine, committee)
    for (const [i, sim] of victims.entries()) {
      await requestRecovery(world, sim, backups.slice(i, i + 1), undefined, forged.output)
      await boot(world, sim)
    }
    await within(world, 8)
    for (const sim of victims) await offer(world, sim, forged.hash, tableRefOf(genuine.output))
    await within(world, 30)
    expect(refusalsIn(world)).toContain('recovery-after-unverified-output')
  })

  it('get no share in a recovery by forging an output with leaves that were cancelled', async () => {
    const { world, colluding, added, members } = await setOf(9, 2, 2)
    expect(await reshareTo(world, members.slice(0, 6))).toBe(true)
    const [genuine, victims, stayers] = [newest(world), members.slice(2, 4), members.slice(4, 6)]
    const backups = await Promise.all(victims.map((sim) => backUp(world, sim)))
    const say = async (sim: SimNode, saidAt: number, notAfter: number) => {
      const unsigned = { operator: addressOf(sim), saidAt, notAfter }
      const signature = await sim.identity.signer.sign(leaveStatement(world.domain, unsigned))
      return { ...unsigned, signature }
    }
    const now = world.chain.now()
    const leaves = await Promise.all(stayers.map((sim) => say(sim, now - 20, now + 86_400)))
    const cancellations = await Promise.all(stayers.map((sim) => say(sim, now - 10, now - 10)))
    destroy(world, members.slice(2), [genuine.output])
    const committee = [...colluding, ...victims, ...added]
    for (const sim of [...colluding, ...added]) kill(sim)
    setRegistry(world, [...committee, ...stayers])
    await within(world, 8)
    const forged = await postForgedOutput(world, genuine, committee, { leaves })
    for (const [i, sim] of victims.entries()) {
      await requestRecovery(world, sim, backups.slice(i, i + 1), undefined, forged.output)
      await boot(world, sim)
    }
    await within(world, 8)
    for (const { node } of victims)
      for (const leave of cancellations)
        expect(await node?.handler.receive(encodeLeave(leave))).toBe('accepted')
    setRegistry(world, committee)
    await within(world, 8)
    for (const sim of [...colluding, ...added]) await boot(world, sim)
    for (const sim of victims) await offer(world, sim, forged.hash, tableRefOf(genuine.output))
    await within(world, 60)
    expect(refusalsIn(world)).toContain('recovery-after-unverified-output')
  })

  it('get no share in a recovery by having a member deal its share of a forged output', async () => {
    const { world, colluding, added, members } = await setOf(9, 2, 2)
    expect(await reshareTo(world, members.slice(0, 6))).toBe(true)
    const [genuine, victim, deceived] = [newest(world), nodeAt(world, 2), nodeAt(world, 3)]
    const backup = await backUp(world, victim)
    destroy(world, [victim, ...members.slice(4)], [genuine.output])
    const committee = [...colluding, victim, deceived, ...added]
    setRegistry(world, committee)
    await within(world, 8)
    for (const sim of colluding)
      sim.tamper = (message) => (messageKind(message) === 'repudiation' ? undefined : message)
    const dealt = new Set<string>()
    victim.tamper = (message) => {
      if (messageKind(message) === 'dealing') dealt.add(String(parseDealing(message).commitment[0]))
      return message
    }
    // No invariants: they would object to the dealings of shares that are no secret.
    const pass = async (turns: number) => {
      for (let i = 0; i < turns; i++) await turn(world, 2_000)
    }
    const forged = await postFeignedOutput(world, genuine, committee, [...colluding, deceived])
    await requestRecovery(world, victim, [backup], undefined, forged.output)
    await boot(world, victim)
    // Three of the six deal, and the victim verifies their dealings before it has a plan.
    await pass(12)
    expect(dealt.size).toBe(0)
    await offer(world, victim, forged.hash, tableRefOf(genuine.output))
    await pass(6)
    const publicShare = publicSharesOf(genuine.output).get(addressOf(victim))
    expect(dealt.has(String(publicShare)), 'dealt its backed-up share').toBe(false)
  })

  it('cannot crowd the genuine share out of a backup with shares of forged outputs', async () => {
    const { world, genuine, committee } = await shrunken()
    const [server, victim] = [nodeAt(world, 0), nodeAt(world, 2)]
    for (const sim of world.nodes) if (sim !== server && sim !== victim) kill(sim)
    let last = genuine
    for (let i = 0; i < MAX_ENTRIES; i++) {
      last = await postFeignedOutput(world, last, committee, [victim])
      await turn(world, 4_000)
    }
    for (let i = 0; i < 4; i++) await turn(world, 2_000)
    expect(ringOf(victim).shares.has(genuine.hash)).toBe(true)
    const { shares } = await backUp(world, victim)
    expect(shares.some(({ hash }) => hash === genuine.hash)).toBe(true)
  })

  /** A leave that the operator signed, and its cancellation. */
  async function cancelledLeave(world: World, sim: SimNode) {
    const say = async (saidAt: number, notAfter: number) => {
      const unsigned = { operator: addressOf(sim), saidAt, notAfter }
      const signature = await sim.identity.signer.sign(leaveStatement(world.domain, unsigned))
      return { ...unsigned, signature }
    }
    const now = world.chain.now()
    return { leave: await say(now - 20, now + 86_400), cancellation: await say(now - 10, now - 10) }
  }

  it.each([
    ['fail with members that kept their disks', false],
    ['lower n, and so get the key, if members lost the cancellation', true],
  ])('attackers that replay a cancelled leave %s', async (_, isRestored) => {
    const { world, colluding, honest, added } = await setOf(7, 2, 2)
    const remaining = honest.slice(0, 3)
    const stayer = nodeAt(world, 2)
    const { leave, cancellation } = await cancelledLeave(world, stayer)
    // The coalition ignores the cancellation, and no forwarded copy reaches a restored member.
    for (const sim of honest)
      sim.tamper = (message) => (messageKind(message) === 'leave' ? undefined : message)
    for (const { node } of honest)
      expect(await node?.handler.receive(encodeLeave(cancellation))).toBe('accepted')
    await within(world, 8)
    for (const sim of isRestored ? remaining : []) {
      const backup = await backUp(world, sim)
      kill(sim)
      sim.medium = createMemoryMedium()
      await openMemoryStore(sim.medium).commit(restoreWrites(backup))
      await boot(world, sim)
      await within(world, 4)
    }
    const registered = [...colluding, ...remaining, ...added]
    for (const { node } of registered) await node?.handler.receive(encodeLeave(leave))
    setRegistry(world, registered)
    for (let i = 0; i < 25; i++) await turn(world, 2_000)
    const { hash, output } = ringOf(nodeAt(world, 0)).outputs.at(-1) ?? expect.fail()
    const holders = [...colluding, ...added].filter((sim) => ringOf(sim).shares.has(hash))
    expect(holders.length >= output.threshold).toBe(isRestored)
  })

  it.each([
    ['no member', 0],
    ['a member', 1],
  ])(
    'cannot divert a vote to a second forged output if %s has a share of the first',
    async (_, count) => {
      const { world, colluding, honest, added, members } = await setOf(10, 3, 3)
      const [genuine, stayer] = [newest(world), nodeAt(world, 9)]
      const { leave, cancellation } = await cancelledLeave(world, stayer)
      for (const { node } of honest) await node?.handler.receive(encodeLeave(cancellation))
      const pass = async (turns: number) => {
        for (let i = 0; i < turns; i++) await turn(world, 2_000)
      }
      for (const sim of [...colluding.slice(1), ...added]) kill(sim)
      world.options.vetoSeconds = 20
      // The first keeps the removal limit only with the cancelled leave. The second breaks it.
      const first = [...colluding, ...honest.slice(0, 3), ...added]
      const second = [...colluding.slice(0, 2), ...honest.slice(0, 1), ...added.slice(0, 1)]
      setRegistry(world, [...first, stayer])
      await pass(4)
      setRegistry(world, second)
      const forged = await postFeignedOutput(world, genuine, first, honest.slice(0, count), {
        leaves: [leave],
      })
      await pass(3)
      await postForgedOutput(world, forged, second)
      await pass(3)
      expect(stayer.node?.status().latest?.epoch).toBe(2)
      kill(nodeAt(world, 0))
      setRegistry(world, members)
      await pass(60)
      expect(honest.map((sim) => sim.node?.status().unverifiedEpoch)).toEqual(
        Array(7).fill(undefined),
      )
    },
  )

  it('cannot use up the removals of a member that skips a repudiation with a checkpoint', async () => {
    const { world, colluding, honest, members } = await setOf(10, 3, 0)
    const [committee, offline] = [[...colluding, ...honest.slice(0, 1)], nodeAt(world, 9)]
    setRegistry(world, committee)
    await within(world, 10)
    const forged = await postForgedOutput(world, newest(world), committee)
    const seesForged = () => ringOf(offline).outputs.at(-1)?.hash === forged.hash
    expect(await within(world, 20, seesForged)).toBe(true)
    kill(offline)
    setRegistry(world, members)
    world.options.reshareSeconds = 2
    await within(world, 200, () => world.chain.entries().length === 4)
    world.options.reshareSeconds = 0
    expect(await within(world, 100, () => epochOf(world, nodeAt(world, 3)) === 3)).toBe(true)
    world.checkpoints = 'honest'
    await boot(world, offline)
    await within(world, 10)
    expect(world.reports.map(({ event }) => event)).toContain('checkpoint adopted')
    expect(offline.node?.status().latest?.epoch).toBe(3)
    expect(honest.map((sim) => sim.node?.status().removals?.removable)).toEqual(Array(7).fill(3))
  })

  it('cannot roll back a member that skipped a repudiation, by posting it again', async () => {
    const { world, colluding, honest, members } = await setOf(10, 3, 0)
    const [genuine, voter, offline] = [newest(world), nodeAt(world, 0), nodeAt(world, 9)]
    const share = ringOf(voter).shares.get(genuine.hash) ?? expect.fail()
    const committee = [...colluding, offline]
    setRegistry(world, committee)
    await within(world, 10)
    const forged = await postFeignedOutput(world, genuine, committee, [offline])
    const pass = async (done: () => boolean) => {
      for (let i = 0; i < 100 && !done(); i++) await turn(world, 2_000)
      expect(done()).toBe(true)
    }
    const isActive = () => ringOf(offline).outputs.at(-1)?.hash === forged.hash
    await pass(() => isActive() && ringOf(offline).shares.has(forged.hash))
    kill(offline)
    setRegistry(world, members)
    // Six honest members vote. The coalition adds the seventh vote.
    const claim = { operator: addressOf(voter), expiresAt: world.chain.now() + 600 }
    const link = { previous: genuine, successor: forged } as Link
    const proof = proveConstant(GROUP, share, voteContext(world.domain, link, claim), 7n)
    const vote = encodeRepudiation({ output: forged.hash, votes: [{ ...claim, proof }] })
    for (const { node } of honest) await node?.handler.receive(vote)
    // A member that does not confirm its share makes the others keep their old ones.
    kill(voter)
    world.options.reshareSeconds = 2
    await pass(() => world.chain.entries().length === 5)
    world.options.reshareSeconds = 0
    await pass(() => epochOf(world, nodeAt(world, 3)) === 3)
    world.checkpoints = 'honest'
    await boot(world, offline)
    await pass(() => epochOf(world, offline) === 3)
    const { epoch, body } = world.chain.complaints()[0] ?? expect.fail()
    await world.chain.log.complain({ epoch, body })
    for (let i = 0; i < 10; i++) await turn(world, 2_000)
    expect(honest.map((sim) => sim.node?.status().latest?.epoch)).toEqual(Array(7).fill(3))
  })

  const YEAR = 365 * 86_400
  it.each<[string, (now: number) => Partial<Output>]>([
    ['that is active at once', () => ({})],
    ['that never settles', (now) => ({ vetoBy: now + YEAR, activateAt: now + YEAR })],
    ['that skips epoch numbers', () => ({ epoch: 1_000 })],
    ['that takes the last epoch number', () => ({ epoch: Number.MAX_SAFE_INTEGER - 1 })],
  ])('cannot destroy the key with a forged output %s', async (_name, change) => {
    const set = await shrunken(true)
    const { world, genuine, committee } = set
    await postForgedOutput(world, genuine, committee, change(world.chain.now()))
    await within(world, 60)
    await expectSetToContinue(set)
  })

  it('cannot destroy the key if the members react to a forged output with kms recover', async () => {
    const set = await shrunken()
    const { world, genuine, committee, honest } = set
    const { output } = await postForgedOutput(world, genuine, committee)
    const member = honest[0] as SimNode
    kill(member)
    await openMemoryStore(member.medium).commit([requestWrite(output.epoch, [])])
    await boot(world, member)
    await within(world, 60)
    await expectSetToContinue(set)
  })

  it('cannot destroy the key by proving shares of public shares that they made up', async () => {
    const set = await shrunken()
    const { world, genuine, committee } = set
    const shareOf = (sim: SimNode) => BigInt(committee.indexOf(sim) + 2)
    const publicShares = committee.map((sim) => publicShareOf(shareOf(sim)))
    const { hash, output } = await postForgedOutput(world, genuine, committee, { publicShares })
    await within(world, 2)
    const [entry] = world.chain.entriesNamed(hash)
    if (entry === undefined) throw new Error('no entry')
    const { body } = entry
    const certificate = { signatures: [] }
    const winner = { hash, output, certificate, body, blob: hash, at: entry, tenures: new Map() }
    const checkpoint = { log: { ...EMPTY_LOG, winners: [winner] }, sets: [] }
    for (const sim of [...set.colluding, ...set.added]) {
      const claim = { operator: addressOf(sim), through: 0n, checkpoint }
      const proof = encodeEndorsement(endorse(world.domain, claim, shareOf(sim), seededRng(1, 'x')))
      if (sim.node !== undefined) sim.node.handler.checkpoint = async () => proof
    }
    await within(world, 60)
    await expectSetToContinue(set)
  })

  it('cannot destroy the key with a chain of forged outputs, while the members are offline', async () => {
    const set = await shrunken()
    const { world, honest, committee } = set
    for (const sim of honest) kill(sim)
    let last = set.genuine
    for (let i = 0; i < 12; i++) {
      last = await postForgedOutput(world, last, committee)
      await within(world, 6)
    }
    // Four members are too few to repudiate, and keep their shares past every time limit.
    for (const sim of honest.slice(1)) await boot(world, sim)
    for (const sim of committee) kill(sim)
    await within(world, 2 * 86_400, undefined, 43_200)
    expect(nodeAt(world, 3).node?.status().latest?.epoch).toBe(last.output.epoch)
    await boot(world, nodeAt(world, 2))
    await expectSetToContinue(set)
    // An operator without any state replays the log to the same result.
    const late = nodeAt(world, 0)
    late.medium = createMemoryMedium()
    await boot(world, late)
    await within(world, 10)
    expect(late.node?.keyRing().outputs.at(-1)?.hash).toBe(newest(world).hash)
  })

  it('cannot prevent a repudiation while a member has not verified an earlier output', async () => {
    const { world, colluding, honest, added, members } = await setOf(9, 2, 1)
    const [remaining, offline] = [members.slice(0, 6), nodeAt(world, 5)]
    const reaches = (epoch: number) => () => epochOf(world, nodeAt(world, 2)) === epoch
    kill(offline)
    // Four of the nine sign the first reshare. Its dealings are deleted by a reshare a day later.
    setRegistry(world, remaining)
    expect(await within(world, 100, reaches(1))).toBe(true)
    world.options.reshareSeconds = 2
    await within(world, 100, () => world.chain.entries().length === 3)
    world.options.reshareSeconds = 0
    expect(await within(world, 100, reaches(2))).toBe(true)
    await within(world, 2 * 86_400, undefined, 86_400)
    expect(await within(world, 300, reaches(3))).toBe(true)
    await within(world, 60)
    const [genuine, committee] = [newest(world), [...colluding, ...honest.slice(0, 1), ...added]]
    setRegistry(world, committee)
    await within(world, 10)
    await postForgedOutput(world, genuine, committee)
    for (const sim of [...colluding, ...added]) kill(sim)
    setRegistry(world, remaining)
    await within(world, 10)
    await boot(world, offline)
    await within(world, 300)
    expect(ringOf(offline).shares.has(genuine.hash)).toBe(true)
    const states = remaining.slice(2).map((sim) => sim.node?.status())
    expect(states.map((one) => [one?.latest?.epoch, one?.unverifiedEpoch])).toEqual(
      Array(4).fill([genuine.output.epoch, undefined]),
    )
  })

  /** Each forged output names an unsigned dealing in another's name, and is voided for it. */
  async function convict(set: Awaited<ReturnType<typeof shrunken>>, dealers: readonly Address[]) {
    const { world, genuine, committee } = set
    const zeros = (length: number) => new Uint8Array(length)
    // Too late to count. It only yields the terms.
    const { output: terms } = await postForgedOutput(world, genuine, committee, { postBy: 0 })
    const recipient = addressOf(nodeAt(world, 0))
    for (const [i, dealer] of dealers.entries()) {
      const epoch = terms.epoch + i
      const dealing = encodeDealing({
        ...{ attemptId: attemptIdOf(world.domain, { ...terms, epoch }), dealer },
        ...{ commitment: [], shares: [], ephemeral: zeros(32), possession: zeros(64) },
        ...{ constantProof: zeros(0), signature: zeros(0) },
      })
      const dealings = terms.dealings
        .filter((one) => !dealers.slice(0, i).includes(one.dealer))
        .map((one) => ({ ...one, hash: blobHash(dealing) }))
      await postForgedOutput(world, genuine, committee, { epoch, dealings })
      const body = encodeComplaint({ recipient, shared: zeros(32), proof: zeros(64), dealing })
      await world.chain.log.complain({ epoch, body })
    }
    for (let i = 0; i < 5; i++) await turn(world, 2_000)
  }

  it('stop reshares for a day by having honest dealers barred, and destroy nothing', async () => {
    const set = await shrunken()
    const { world, sealed, honest, members } = set
    await convict(set, honest.slice(0, 3).map(addressOf))
    expect(await reshareTo(world, members.slice(1))).toBe(false)
    assertOneKey(world, sealed, members.slice(1))
    await within(world, 86_400, undefined, 86_400)
    const isDone = () => newest(world).output.members.length === 6
    expect(await within(world, 300, isDone)).toBe(true)
  })

  it('cannot destroy the key by adding newcomers first, so that more old members sign', async () => {
    const { world, sealed, colluding, honest, added, members } = await setOf(7, 2, 2)
    // The newcomers follow the protocol for now.
    world.coalition.clear()
    expect(await reshareTo(world, [...members, ...added])).toBe(true)
    const genuine = newest(world)
    await within(world, 40)
    collude(world, [...colluding, ...added])
    const committee = [...colluding, ...honest.slice(0, 2), ...added]
    setRegistry(world, committee)
    await within(world, 10)
    await postForgedOutput(world, genuine, committee)
    await within(world, 60)
    world.coalition.clear()
    expect(await reshareTo(world, members)).toBe(true)
    expect(newest(world).output).toMatchObject({ prev: genuine.hash, epoch: 3 })
    assertOneKey(world, sealed, members)
  })

  it('cannot have a forged output count as confirmed, by responding after its repudiation', async () => {
    const { world, colluding, honest, added, members } = await setOf(10, 3, 1)
    const [genuine, committee] = [newest(world), [...colluding, ...added]]
    setRegistry(world, committee)
    await within(world, 10)
    await postForgedOutput(world, genuine, committee)
    const isPosted = () => world.chain.complaints().length > 0
    const waiting: (() => void)[] = []
    for (const { node } of committee)
      if (node !== undefined)
        node.handler.checkpoint = async () => {
          if (isPosted()) await new Promise<void>((resolve) => waiting.push(resolve))
          return undefined
        }
    expect(await within(world, 100, isPosted, 1)).toBe(true)
    await within(world, 10, undefined, 1)
    expect(waiting).not.toEqual([])
    for (const sim of committee) kill(sim)
    for (const respond of waiting) respond()
    // One member of the next output is down, and so never confirms its share.
    setRegistry(world, [...colluding.slice(0, 1), ...members.slice(3)])
    expect(await within(world, 200, () => honest.every((sim) => epochOf(world, sim) === 2))).toBe(
      true,
    )
    await within(world, 60)
    expect(honest.filter((sim) => sim.node?.keyRing().shares.has(genuine.hash)).length).toBe(7)
  })

  // Threat model: R5
  it('can withhold the key after a reshare that the limits allow, unless members keep a list', async () => {
    for (const hasAllowlist of [true, false]) {
      const { world, members, added } = await setOf(4, 1, 2, hasAllowlist)
      const colluders = [...world.coalition]
      world.coalition.clear()
      expect(await reshareTo(world, [...members, ...added])).toBe(!hasAllowlist)
      const { members: seated, threshold } = newest(world).output
      const honest = seated.filter(({ address }) => !colluders.includes(address))
      expect(honest.length >= threshold).toBe(hasAllowlist)
    }
  })
})

// Threat model: R7
describe('the registrar and a third of the members', () => {
  it('obtain the master key at once, by replacing another third', async () => {
    const { world, colluding, honest, added } = await setOf(6, 2, 2)
    world.coalition.clear()
    expect(await reshareTo(world, [...colluding, ...honest.slice(0, 2), ...added])).toBe(true)
    collude(world, [...colluding, ...added])
    expect(surplusOfCoalition(world)).toBe(0)
  })

  it('cannot seat an unlisted operator by forging its output', async () => {
    const { world, sealed, colluding, honest, added } = await setOf(6, 2, 2, true)
    const genuine = newest(world)
    const committee = [...colluding, ...honest.slice(0, 2), ...added]
    expect(await reshareTo(world, committee)).toBe(false)
    await postForgedOutput(world, genuine, committee)
    await within(world, 60)
    expect(honest.map((sim) => activeHash(world, sim))).toEqual(honest.map(() => genuine.hash))
    expect(honest[0]?.node?.status().nextEpoch).toBe(2)
    assertOneKey(world, sealed, honest)
  })
})
