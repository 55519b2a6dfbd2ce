/** Leaves cannot stop the reshares, and no member can block or undo another's leave. */
import { expect, it } from 'vitest'
import { ristrettoPublicKey } from '../../../../sdk/protocol/ristretto.ts'
import { selectVariants } from '../../../kit/variants.ts'
import { announcementOf } from '../byzantine/keys.ts'
import { honestProposal } from '../byzantine/own-attempts.ts'
import { kill } from '../kit.ts'
import { addressOf, newest } from '../scenario-kit.ts'
import { begin, stateOf, WEEK } from './kit.ts'

it('a leave that only half of the members see cancelled stops no reshare', async () => {
  const { at, leave, reshares, members } = await begin(5)
  await leave(at(4), WEEK, members.slice(0, 2))
  await leave(at(4), 0, members.slice(2, 4))
  await reshares(60)
})

it('a member that keeps leaving at some peers and returning at the others stops no reshare', async () => {
  const { at, leave, reshares, members, silence } = await begin(5)
  silence(at(4))
  const attack = async () => {
    await leave(at(4), WEEK, members.slice(0, 2))
    await leave(at(4), 0, members.slice(2, 4))
  }
  await reshares(120, attack, 2)
})

it.each([
  ['a set of four', 4, false],
  ['an exact member list', 5, true],
])('a leave that %s does not permit waits, and the reshares continue', async (_, n, hasList) => {
  const { at, leave, reshares, seatOf } = await begin(n, { hasList })
  await leave(at(3), WEEK)
  await reshares(60)
  expect(seatOf(at(3))).toBeDefined()
  const waiting = [addressOf(at(3))]
  expect(at(0).node?.status()).toMatchObject({ leaving: waiting, waitingLeaves: waiting })
})

it('a waiting leave completes once another operator joins', async () => {
  const { world, at, leave, run, within, seatOf, register } = await begin(4, { spare: 1 })
  await leave(at(3), WEEK)
  await run(4)
  register(world.nodes)
  await within(80, () => !seatOf(at(3)))
})

it('a forged second leave does not recall a member that has left', async () => {
  const { world, at, leave, within, reshares, seatOf } = await begin(5)
  await leave(at(4), WEEK)
  await within(60, () => !seatOf(at(4)))
  kill(at(4))
  await leave(at(3), WEEK)
  await reshares(120, undefined, 2)
  expect(newest(world).output.leaves).toMatchObject([{ operator: addressOf(at(4)) }])
})

it('a member that serves ever new keys does not block another’s leave', async () => {
  const { at, leave, reshares, seatOf, serveEverNewKeys } = await begin(7)
  serveEverNewKeys(at(6))
  await leave(at(1), WEEK)
  await reshares(100)
  expect(seatOf(at(1))).toBeUndefined()
})

it.each(selectVariants(['ever new keys', 1, 2, 3] as const, (count) => count === 3))(
  'a fifth member that returns stops no reshare; peers that get its key: %s',
  async (count) => {
    const set = await begin(5)
    const faulty = set.at(4)
    await set.leave(faulty, 3_600)
    await set.within(60, () => !set.seatOf(faulty))
    if (count === 'ever new keys') set.serveEverNewKeys(faulty)
    else set.serveKeyTo(faulty, set.members.slice(0, count))
    await set.leave(faulty, 0)
    await set.reshares(460)
  },
)

it.each(['been cancelled', 'expired'])(
  'a proposer cannot recall a member that renews its leave, unless one leave has %s',
  async (end) => {
    const { world, at, leave, run, within, seatOf, forge } = await begin(5, { reshareSeconds: 0 })
    const all = honestProposal(world, at(0)) ?? expect.fail()
    await leave(at(4), WEEK)
    await within(60, () => !seatOf(at(4)))
    for (let i = 0; i < 4; i++) await leave(at(4), WEEK).then(() => run(4))
    world.options.reshareSeconds = 1
    const { epoch, prev, configBlock } = honestProposal(world, at(0))?.terms ?? expect.fail()
    const message = await forge(
      at(3),
      { ...all, terms: { ...all.terms, epoch, prev, configBlock } },
      0,
    )
    expect(await at(0).node?.handler.receive(message)).toBe('refused')
    // Other members may know only the statement that has ended, and not the renewal.
    if (end === 'expired') {
      world.options.reshareSeconds = 0
      await leave(at(4), 1, [at(0)]).then(() => run(10))
      await leave(at(4), WEEK, [at(0)]).then(() => run(2))
      world.options.reshareSeconds = 1
    } else await leave(at(4), 0, [at(0)], world.chain.now() - 10)
    expect(await at(0).node?.handler.receive(message)).toBe('accepted')
  },
)

it.each(['a waiting leave', 'a missing member'])(
  'a reshare that is overdue behind %s counts as stalled, although no attempt fails',
  async (cause) => {
    const { at, leave, register, members, run } = await begin(4, { reshareSeconds: 0 })
    if (cause === 'a waiting leave') await leave(at(3), WEEK)
    else register(members.slice(0, 3))
    const isStalledAfter = (seconds: number) =>
      run(seconds).then(() => at(0).node?.status().stalled)
    expect([await isStalledAfter(40), await isStalledAfter(30)]).toEqual([false, true])
    await leave(at(3), 0)
    register(members)
    expect(await isStalledAfter(10)).toBe(false)
  },
)

it.each(['of one second', 'that are not forwarded'])(
  'two members that split their peers with statements %s stop no reshare',
  async (kind) => {
    const { world, at, leave, reshares, members, run } = await begin(7, { reshareSeconds: 30 })
    const [left, right] = [members.slice(0, 3), members.slice(3, 5)]
    const now = world.chain.now()
    members.slice(5).forEach(kill)
    for (const [sim, told, others] of [
      [at(5), left, right],
      [at(6), right, left],
    ] as const) {
      const isTie = kind === 'of one second'
      const statements = isTie ? [] : [now - 2, now - 1, now]
      await Promise.all([
        ...statements.map((second) => leave(sim, WEEK, others, second)),
        leave(sim, 0, others, isTie ? now : now + 1),
        leave(sim, WEEK, told, now),
      ])
    }
    await run(2)
    await reshares(120)
  },
)

it('a statement of a replaced signing key does not hide a new leave', async () => {
  const { world, at, leave, run, within, seatOf, replaceSigningKey } = await begin(5)
  await leave(at(4), 0, world.nodes, world.chain.now() + 3_000)
  await replaceSigningKey(at(4))
  await run(8)
  await leave(at(4), WEEK, world.nodes, world.chain.now())
  await within(80, () => !seatOf(at(4)))
})

it('a returning member cannot make one peer refuse its key as superseded', async () => {
  const set = await begin(5)
  const [faulty, peer] = [set.at(4), set.at(2)]
  await set.leave(faulty, 3_600)
  await set.within(60, () => !set.seatOf(faulty))
  set.silence(faulty)
  faulty.announces = (requester) => {
    const isPeer = requester === addressOf(peer)
    const hasProposed = stateOf(peer).attempts.some(({ proposer }) => proposer === requester)
    const key = ristrettoPublicKey(isPeer && !hasProposed ? 3n : 2n)
    return announcementOf(faulty, key, 2e9 + Number(isPeer))
  }
  await set.leave(faulty, 0)
  await set.reshares(160)
  expect(set.world.reports.map(({ detail }) => detail?.refusal)).toContain('superseded-key')
})
