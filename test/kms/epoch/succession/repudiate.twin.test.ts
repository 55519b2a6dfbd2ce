/** When a node votes against an output, and which votes it posts. */
import { describe, expect, it } from 'vitest'
import { receiveVote, verifyOrRepudiate } from '../../../../kms/epoch/succession/repudiate.ts'
import type { Address } from '../../../../sdk/chain/types.ts'
import { groupOf } from '../../../../sdk/crypto/group.ts'
import { proveConstant } from '../../../../sdk/protocol/dealing.ts'
import type { Winner } from '../../../../sdk/protocol/log.ts'
import {
  encodeRepudiation,
  parseRepudiation,
  repudiatedLink,
  type Vote,
  voteContext,
} from '../../../../sdk/protocol/repudiation.ts'
import type { Output } from '../../../../sdk/protocol/types.ts'
import { DOMAIN, hashOf } from '../../../sdk/protocol/kit.ts'
import { A, B, C, D, OPTIONS, stateOf } from '../rules/kit.ts'
import { dealingOf, NOW, nodeWith, ORIGIN, proofOf, shareOf, successor } from './kit.ts'

const FORGED = successor([D])
const WINNERS = [ORIGIN, FORGED]
const link = { previous: ORIGIN, successor: FORGED }

function voteOf(operator: Address, seconds = 600, share = shareOf(operator)): Vote {
  const claim = { operator, expiresAt: NOW + seconds }
  const context = voteContext(DOMAIN, link, claim)
  return { ...claim, proof: proveConstant(groupOf(DOMAIN), share, context, 7n) }
}
const messageOf = (votes: Vote[], output = FORGED.hash) => encodeRepudiation({ output, votes })

/** After this winner, the removal limit allows no removal. */
const exhausted = (winner: Winner): Winner => ({
  ...winner,
  output: { ...winner.output, admission: { leastMembers: 1, newcomerSeconds: 100 } },
  removals: { times: [NOW, NOW], unknownUntil: 0 },
})
const withoutC = (winner: Winner): Winner => ({
  ...winner,
  output: {
    ...winner.output,
    members: winner.output.members.filter(({ address }) => address !== C),
  },
})

type Node = ReturnType<typeof nodeWith>

/** One round at this chain time. @returns The votes that it sent. */
async function round(node: Node, latestTime = NOW): Promise<Vote[]> {
  node.view = { ...node.view, latestTime }
  await verifyOrRepudiate(node.cache)
  return node.pushed.splice(0).flatMap(({ bytes }) => parseRepudiation(bytes).votes)
}

describe('a node’s vote to repudiate', () => {
  it('a vote goes to the old members, even removed ones, at their old and new URLs, and is logged once', async () => {
    const node = nodeWith(WINNERS, [ORIGIN])
    const set = Object(node.view.operators)
    const sybil = { ...set.operators[0], address: `0x${'ee'.repeat(20)}` }
    node.view = {
      ...node.view,
      operators: { ...set, operators: [{ ...set.operators[3], socket: 'new' }, sybil] },
    }
    await verifyOrRepudiate(node.cache)
    expect(node.pushed.splice(0).map(({ to }) => to)).toEqual([B, C, D, D])
    expect((await round(node, NOW + 60))[0]?.expiresAt).toBe(NOW + 600)
    expect((await round(node, NOW + 61))[0]?.expiresAt).toBe(NOW + 661)
    expect(node.reports).toMatchObject([{ level: 'error' }])
  })

  it('a node votes only after the veto window', async () => {
    const node = nodeWith(WINNERS, [ORIGIN])
    expect(await round(node, 2_000 + OPTIONS.vetoSeconds)).toEqual([])
    expect(await round(node, 2_001 + OPTIONS.vetoSeconds)).toHaveLength(3)
  })

  it.each([
    ['an earlier output within the removal limit', WINNERS, 1, 0],
    ['a later output', WINNERS, 0, 3],
    ['an earlier output over the removal limit', [exhausted(ORIGIN), withoutC(FORGED)], 1, 3],
  ])(
    'after kms recover, a node votes only against later or over-limit outputs: %s',
    async (_, winners, latestEpoch, votes) => {
      const node = nodeWith(winners, [ORIGIN])
      node.cache.recovery.request = { latestEpoch, shares: [] }
      expect(await round(node)).toHaveLength(votes)
    },
  )

  describe('with two unverified outputs', () => {
    const second = (change: Partial<Output> = {}): Winner => ({
      ...FORGED,
      hash: hashOf('second'),
      output: { ...FORGED.output, epoch: 2, prev: FORGED.hash, ...change },
    })
    const contested = async (node: Node) => {
      await round(node)
      return [...node.cache.ballots.keys()]
    }

    it('a node votes against each output for whose predecessor it holds a share', async () => {
      const winners = [ORIGIN, FORGED, second()]
      expect(await contested(nodeWith(winners))).toEqual([FORGED.hash, hashOf('second')])
      expect(await contested(nodeWith(winners, [FORGED]))).toEqual([hashOf('second')])
    })

    it('a node that dealt the second output does not vote against it, or treat the first as verified', async () => {
      const dealing = dealingOf(A, { of: second().output })
      const node = nodeWith([ORIGIN, FORGED, second({ dealings: [dealing] })], [FORGED])
      node.blobs.set(dealing.hash, dealing.bytes)
      expect([await contested(node), node.cache.confirmations.verifiedEpoch]).toEqual([[], -1])
    })
  })

  it('a node does not vote against a genuine output, or without an old share', async () => {
    const proved = nodeWith(WINNERS)
    for (const one of [B, C]) proved.proofs.set(one, proofOf(one, FORGED))
    const dealing = dealingOf(A)
    const dealt = nodeWith([ORIGIN, successor([D], { dealings: [dealing] })])
    dealt.blobs.set(dealing.hash, dealing.bytes)
    expect([await round(dealt), dealt.cache.confirmations.verifiedEpoch]).toEqual([[], 1])
    for (const node of [proved, nodeWith([ORIGIN, successor([A, B, C])]), nodeWith(WINNERS, [])])
      expect(await round(node)).toEqual([])
  })
})

it.each([
  ['no vote', messageOf([])],
  ['two votes', messageOf([voteOf(B), voteOf(C)])],
  ['another output', messageOf([voteOf(B)], ORIGIN.hash)],
  ['an expired vote', messageOf([voteOf(B, -1)])],
  ['a vote with another share', messageOf([voteOf(B, 600, shareOf(D))])],
])('a message with %s cannot spoil the repudiation', (_, message) => {
  const { cache } = nodeWith(WINNERS)
  expect([receiveVote(cache, message), cache.ballots.get(FORGED.hash)?.votes.size ?? 0]).toEqual([
    'refused',
    0,
  ])
})

describe('a repudiation', () => {
  /** It is this node's turn first. */
  async function postsWith(votes: Vote[], change: (node: Node) => void = () => {}) {
    const node = nodeWith(WINNERS, [ORIGIN])
    change(node)
    for (const vote of votes) expect(receiveVote(node.cache, messageOf([vote]))).toBe('accepted')
    await round(node)
    return node.posts
  }

  it('is posted with a threshold of votes, which a replayed older vote does not replace', async () => {
    const posts = await postsWith([voteOf(C), voteOf(B, 240), voteOf(B, 1)])
    expect(posts).toMatchObject([{ epoch: 1 }])
    const body = posts[0]?.body ?? new Uint8Array()
    expect(repudiatedLink(DOMAIN, WINNERS, body, NOW + 240)).toEqual(link)
  })

  it('costs no gas if it would be ignored', async () => {
    expect(await postsWith([voteOf(B), voteOf(C, 239)])).toEqual([])
    const isDone = (node: Node) => Object.assign(node.view, { pending: stateOf([ORIGIN]).log })
    expect(await postsWith([voteOf(B), voteOf(C)], isDone)).toEqual([])
  })

  it('is posted by the second member only after the first had its turn', async () => {
    const node = nodeWith(WINNERS, [ORIGIN])
    Object.assign(node.cache.runtime.self, { operator: B })
    for (const one of [B, C, D]) receiveVote(node.cache, messageOf([voteOf(one)]))
    const counts = []
    for (node.clock of [5_000, 4_999 + 2 * OPTIONS.slotMs, 5_000 + 2 * OPTIONS.slotMs, 7_001]) {
      await round(node)
      counts.push(node.posts.length)
    }
    expect(counts).toEqual([0, 0, 1, 1])
  })
})
