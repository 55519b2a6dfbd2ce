/** What goes out to whom, how often, and what is shown to a peer that does not know it yet. */
import { expect, it } from 'vitest'
import { effectKey, isSend } from '../../../../kms/epoch/act/perform.ts'
import { createOutbox } from '../../../../kms/epoch/act/send.ts'
import type { PushResult } from '../../../../kms/epoch/ports.ts'
import { due } from '../../../../kms/epoch/rules/epoch.ts'
import type { Address } from '../../../../sdk/chain/types.ts'
import { messageKind } from '../../../../sdk/protocol/codec.ts'
import { leaveStatement } from '../../../../sdk/protocol/leave.ts'
import { parseCandidate } from '../../../../sdk/protocol/messages.ts'
import { DOMAIN } from '../kit.ts'
import { attemptOf, copyOf, type Member, type Members, openMembers, proceed } from '../members.ts'
import { winnerOf } from '../rules/kit.ts'

/** A member's deliveries, with what its peers answer. */
async function deliveriesOf(set: Members, member: Member, answers = new Map<string, PushResult>()) {
  const told: string[] = []
  const places = set.members.map(({ address }) => address)
  const speaker = await copyOf(set, member, {
    peers: {
      ...member.cache.runtime.deps.peers,
      push: async (peer, message) => {
        const kind = messageKind(message) ?? 'nothing'
        told.push(`${kind} ${places.indexOf(peer.address.toLowerCase() as Address)}`)
        return answers.get(kind) ?? 'accepted'
      },
    },
  })
  await speaker.look()
  const outbox = createOutbox(speaker.cache)
  const { runtime } = speaker.cache
  return {
    speaker,
    answers,
    outbox,
    /** What is said now. */
    say: async () => {
      told.length = 0
      const effects = due(runtime.self, runtime.state(), runtime.view(), set.world.clock).filter(
        isSend,
      )
      for (const { run } of await outbox.pending(effects)) await run()
      return [...told]
    },
  }
}

/** Members after the first three have signed a candidate. */
async function begin(): Promise<Members> {
  const set = await openMembers()
  const [a, b, c, d] = set.members
  d.listens = false
  const signatures = () => d.letters.filter(({ kind }) => kind === 'signature').length
  await proceed(set.world, [a, b, c], () => signatures() === 3)
  return set
}

const toOthers = (...kinds: string[]) =>
  kinds.flatMap((kind) => [1, 2, 3].map((place) => `${kind} ${place}`))

it('each message is sent once to each peer, and dropped when its attempt ends', async () => {
  const set = await begin()
  const { say, outbox } = await deliveriesOf(set, set.members[0])
  expect(await say()).toEqual(toOthers('proposal', 'dealing', 'acks', 'candidate', 'signature'))
  expect(await say()).toEqual([])
  expect(outbox.size()).toBe(20)
  expect(await outbox.pending([])).toEqual([])
  expect(outbox.size()).toBe(0)
})

it('a peer that responds "later" is sent the proposal or candidate, and then the message again', async () => {
  const set = await begin()
  const { say, answers } = await deliveriesOf(set, set.members[0])
  answers.set('acks', 'later')
  await say()
  expect((await say()).sort()).toEqual(toOthers('acks', 'proposal'))
  for (const kind of ['signature', 'proposal']) answers.set(kind, 'later')
  const { say: again } = await deliveriesOf(set, set.members[0], answers)
  await again()
  const twice = toOthers('acks', 'candidate', 'proposal', 'proposal', 'proposal', 'signature')
  expect((await again()).sort()).toEqual(twice.sort())
  for (const kind of ['acks', 'signature', 'proposal']) answers.set(kind, 'refused')
  await say()
  expect(await say()).toEqual([])
  const refused = set.world.reports.filter(({ event }) => event === 'message refused by peer')
  expect(refused).toHaveLength(3)
})

it('another member’s candidate is forwarded with its proposer’s signature', async () => {
  const set = await begin()
  const [a, b, , d] = set.members
  const { answers, say, speaker } = await deliveriesOf(set, b)
  answers.set('signature', 'later')
  expect(await say()).toContain('candidate 3')
  const shown: Uint8Array[] = []
  speaker.cache.runtime.deps.peers.push = async (_peer, message) => {
    shown.push(message)
    return 'later'
  }
  await say()
  const candidates = shown.filter((message) => messageKind(message) === 'candidate')
  expect(new Set(candidates.map((message) => parseCandidate(message).proposer))).toEqual(
    new Set([a.address]),
  )
  expect(d.letters.find(({ kind }) => kind === 'candidate')?.bytes).toEqual(candidates[0])
})

it('a queued message is not sent if the state no longer supports it', async () => {
  const set = await begin()
  const { speaker } = await deliveriesOf(set, set.members[0])
  const { runtime } = speaker.cache
  const effects = due(runtime.self, runtime.state(), runtime.view(), set.world.clock).filter(isSend)
  const told: string[] = []
  let answer: PushResult = 'later'
  runtime.deps.peers.push = async (_peer, message) => {
    told.push(messageKind(message) ?? '')
    return answer
  }
  const state = runtime.state()
  for (const [change, left] of [
    [{ candidates: [] }, ['proposal', 'dealing', 'acks']],
    [
      { candidates: [{ ...state.attempts[0]?.candidates[0], hash: '0x' }] },
      ['proposal', 'dealing', 'acks'],
    ],
    [
      { dealings: state.attempts[0]?.dealings.slice(0, 1) },
      ['proposal', 'dealing', 'candidate', 'signature'],
    ],
    [{ dealings: state.attempts[0]?.dealings.slice(1) }, ['proposal', 'candidate', 'signature']],
    [{ attemptId: `0x${'00'.repeat(32)}` }, []],
  ] as const) {
    const deliveries = await createOutbox(speaker.cache).pending(effects)
    answer = 'later'
    for (const { run } of deliveries) expect(await run()).toBe(false)
    answer = 'accepted'
    const before = runtime.state
    runtime.state = () =>
      ({
        ...state,
        attempts: state.attempts.map((attempt) => ({ ...attempt, ...change })),
      }) as typeof state
    told.length = 0
    for (const { run } of deliveries) expect(await run()).toBe(true)
    expect([...new Set(told)]).toEqual(left)
    runtime.state = before
  }
})

it('signing is retried after the signer was down', async () => {
  const set = await begin()
  const { say, speaker } = await deliveriesOf(set, set.members[0])
  const { signer } = speaker.cache.runtime.deps
  speaker.cache.runtime.deps.signer = { ...signer, sign: () => Promise.reject(new Error('down')) }
  await expect(say()).rejects.toThrow('down')
  speaker.cache.runtime.deps.signer = signer
  expect(await say()).toEqual(expect.arrayContaining(toOthers('acks')))
})

it('a leave goes to all registered operators, and a proposal also to all dealers', async () => {
  const set = await openMembers({ reshareSeconds: 2 })
  const { world, members } = set
  const [a, b, c, d] = members
  await proceed(world, members, () =>
    members.every(({ cache }) => cache.runtime.state().log.winners.length === 1),
  )
  const now = world.chain.now()
  const leave = { operator: d.address, saidAt: now, notAfter: now + 600 }
  const signature = await d.sim.identity.signer.sign(leaveStatement(DOMAIN, leave))
  await d.cache.runtime.apply([{ type: 'leave', leave: { ...leave, signature } }])
  expect(await (await deliveriesOf(set, d)).say()).toEqual(['leave 0', 'leave 1', 'leave 2'])
  await d.speak('sendLeave')
  const proposal = () =>
    [a, b, c].find(({ cache, address }) => cache.runtime.state().attempts[0]?.proposer === address)
  await proceed(world, [a, b, c], () => proposal() !== undefined)
  const proposer = proposal()
  if (proposer === undefined) throw new Error('no proposal')
  expect(attemptOf(proposer).terms.members).toHaveLength(3)
  await proposer.work('deal')
  const { say, outbox } = await deliveriesOf(set, proposer)
  const said = await say()
  expect(said).toContain('proposal 3')
  expect(said.filter((one) => one.startsWith('dealing'))).toHaveLength(2)
  expect(said).not.toContain('dealing 3')
  // An attempt that has just ended.
  expect(await outbox.pending([{ type: 'sendProposal', attemptId: '0x' }])).toEqual([])
})

it('an effect’s key depends on its subject, not on its lists', () => {
  const attemptId = `0x${'a1'.repeat(32)}` as const
  const check = (hashes: `0x${string}`[]) => effectKey({ type: 'check', attemptId, hashes })
  expect(check(['0x01'])).toBe(check(['0x02']))
  const keys = (['0x01', '0x02'] as const).flatMap((hash) => [
    effectKey({ type: 'sign', attemptId, hash }),
    effectKey({ type: 'post', attemptId, hash }),
  ])
  const adopt = [0, 1].map((epoch) => effectKey({ type: 'adopt', winner: winnerOf(epoch) }))
  expect(new Set([...keys, ...adopt]).size).toBe(6)
})
