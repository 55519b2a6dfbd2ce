/** What one attempt makes of each event, and all that a member does in it. */
import { describe, expect, it } from 'vitest'
import {
  type AttemptEvent,
  dueInAttempt,
  hasEnoughDealings,
  stepAttempt,
} from '../../../../kms/epoch/rules/attempt.ts'
import { abandon, dropExpiredCandidates } from '../../../../kms/epoch/rules/candidates.ts'
import { attemptToEvict } from '../../../../kms/epoch/rules/eviction.ts'
import type { Attempt, CandidateRecord } from '../../../../kms/epoch/rules/state.ts'
import type { Address } from '../../../../sdk/chain/types.ts'
import { DOMAIN, hashOf } from '../../../sdk/protocol/kit.ts'
import {
  A,
  attemptOf,
  B,
  C,
  candidateOf,
  D,
  dealingOf,
  MEMBERS,
  NON_MEMBER,
  OPTIONS,
  recordOf,
  signedBy,
  termsWithout,
} from './kit.ts'

const attemptId = hashOf('x')
const ATTEMPT = attemptOf('x', {
  dealings: [recordOf(A, 'unchecked'), recordOf(B), recordOf(C, 'badShare')],
  acks: [
    { recipient: B, dealings: [dealingOf(A).hash] },
    { recipient: C, dealings: [] },
  ],
  candidates: [
    candidateOf('new', { status: 'unchecked' }),
    candidateOf('good', { dealings: [dealingOf(A), dealingOf(B)], signatures: signedBy(B) }),
  ],
})
const [NEW, GOOD] = ATTEMPT.candidates as [CandidateRecord, CandidateRecord]
const told = (event: AttemptEvent, attempt = ATTEMPT, finalTime = 0, now = 7) =>
  stepAttempt(attempt, event, OPTIONS, finalTime, now)
const hashesOf = (...dealers: Address[]) => dealers.map((dealer) => dealingOf(dealer).hash)

describe('an event', () => {
  const unchecked = recordOf(D, 'unchecked')
  const second = recordOf(A, 'unchecked', 'second')
  it.each<[string, AttemptEvent, Partial<Attempt>]>([
    [
      'adds the first dealing of a dealer',
      { type: 'dealing', dealing: dealingOf(D) },
      { dealings: [...ATTEMPT.dealings, unchecked] },
    ],
    [
      'adds a second one that a candidate names',
      { type: 'fetched', dealing: dealingOf(A, 'second') },
      { dealings: [...ATTEMPT.dealings, second] },
    ],
    [
      'records the verdict on a dealing',
      { type: 'checked', hash: dealingOf(A).hash, status: 'good' },
      { dealings: ATTEMPT.dealings.with(0, recordOf(A)) },
    ],
    [
      'convicts a dealing, and with it the candidates that name it among others',
      { type: 'convicted', dealing: dealingOf(B) },
      {
        dealings: ATTEMPT.dealings.with(1, recordOf(B, 'convicted')),
        candidates: [
          { ...NEW, status: 'bad' },
          { ...GOOD, status: 'bad' },
        ],
      },
    ],
    [
      'convicts a dealing that has not arrived yet, and no other',
      { type: 'convicted', dealing: dealingOf(D) },
      {
        dealings: [...ATTEMPT.dealings, recordOf(D, 'convicted')],
        candidates: [{ ...NEW, status: 'bad' }, GOOD],
      },
    ],
    [
      'adds to what a member acknowledged',
      { type: 'acks', recipient: B, dealings: [dealingOf(C)] },
      {
        acks: [
          { recipient: C, dealings: [] },
          { recipient: B, dealings: hashesOf(A, C) },
        ],
      },
    ],
    [
      'records a member that has nothing to acknowledge',
      { type: 'acks', recipient: D, dealings: [] },
      { acks: [...ATTEMPT.acks, { recipient: D, dealings: [] }] },
    ],
    [
      'records the verdict on one candidate',
      { type: 'candidateChecked', hash: NEW.hash, ok: false },
      { candidates: [{ ...NEW, status: 'bad' }, GOOD] },
    ],
    [
      'adds a signature to one candidate',
      { type: 'signature', hash: GOOD.hash, operator: A, signature: new Uint8Array(65) },
      { candidates: [NEW, { ...GOOD, signatures: signedBy(A, B) }] },
    ],
  ])('%s', (_name, event, change) => {
    expect(told(event)).toEqual({ verdict: 'valid', state: { ...ATTEMPT, ...change }, writes: [] })
  })

  it('certifies a candidate at the threshold, once', () => {
    const sign = (operator: Address) => ({
      type: 'signature' as const,
      hash: GOOD.hash,
      operator,
      signature: new Uint8Array(65),
    })
    const certifiedAt = (signers: Address[], event: AttemptEvent, before?: number) => {
      const candidate = { ...GOOD, signatures: signedBy(...signers), certifiedAt: before }
      const moved = told(event, { ...ATTEMPT, candidates: [candidate] })
      return moved.verdict === 'valid' ? moved.state.candidates[0]?.certifiedAt : 'nothing'
    }
    expect(certifiedAt([B], sign(A))).toBeUndefined()
    expect(certifiedAt([B, C], sign(A))).toBe(7)
    expect(certifiedAt([B, C, D], sign(A), 5)).toBe(5)
  })

  const { signature } = signedBy(B)[0] as { signature: Uint8Array }
  it.each<[string, AttemptEvent, string]>([
    ['the same dealing again', { type: 'dealing', dealing: dealingOf(A) }, 'known dealing'],
    [
      'a fetched dealing that is already known',
      { type: 'fetched', dealing: dealingOf(A) },
      'known dealing',
    ],
    [
      'the verdict on an unknown dealing',
      { type: 'checked', hash: hashOf('none'), status: 'good' },
      'unknown dealing',
    ],
    [
      'a second check',
      { type: 'checked', hash: dealingOf(C).hash, status: 'good' },
      'nothing new about the dealing',
    ],
    ['no new acks', { type: 'acks', recipient: B, dealings: [dealingOf(A)] }, 'known acks'],
    ['the same candidate', { type: 'candidate', candidate: GOOD }, 'known candidate'],
    [
      'the verdict on an unknown candidate',
      { type: 'candidateChecked', hash: hashOf('none'), ok: true },
      'unknown candidate',
    ],
    [
      'a signature again',
      { type: 'signature', hash: GOOD.hash, operator: B, signature },
      'nothing new about the candidate',
    ],
  ])('changes nothing: %s', (_name, event, reason) => {
    expect(told(event)).toEqual({ verdict: 'skip', reason })
  })

  it.each<[string, AttemptEvent, Address, string]>([
    ['two dealings', { type: 'dealing', dealing: dealingOf(A, 'second') }, A, 'two dealings'],
    [
      'a dealing of no dealer',
      { type: 'dealing', dealing: dealingOf(NON_MEMBER) },
      NON_MEMBER,
      'not a',
    ],
    [
      'acks of no member',
      { type: 'acks', recipient: NON_MEMBER, dealings: [] },
      NON_MEMBER,
      'not a',
    ],
  ])('proves a fault: %s', (_name, event, by, reason) => {
    expect(told(event)).toEqual({ verdict: 'fault', by, reason: expect.stringContaining(reason) })
  })

  it('another proposer’s candidates do not count against the quota, and an expired candidate is skipped', () => {
    const candidates = ['1', '2', '3'].map((name) => candidateOf(name, { proposer: B }))
    const take = (finalTime: number) =>
      told(
        { type: 'candidate', candidate: candidateOf('4') },
        { ...ATTEMPT, candidates },
        finalTime,
      )
    expect(take(1_000).verdict).toBe('valid')
    expect(take(1_001).verdict).toBe('skip')
  })
})

describe('a member’s due effects', () => {
  const does = (change: Partial<Attempt>, self: Address = B, mayDeal = true, now = 0) =>
    dueInAttempt(attemptOf('x', change), self, mayDeal, OPTIONS, now).map(
      ({ attemptId: id, ...effect }) => {
        expect(id).toBe(attemptId)
        return effect
      },
    )
  const dealt = { type: 'sendDealing', hash: dealingOf(B).hash }
  const acknowledges = (...dealers: Address[]) => ({
    type: 'sendAcks',
    dealings: dealers.map((dealer) => dealingOf(dealer)),
  })
  const mixed = [
    recordOf(B),
    recordOf(A),
    recordOf(A, 'good', 'second'),
    recordOf(C, 'badShare'),
    recordOf(D, 'bad'),
  ]

  it.each<[string, Partial<Attempt>, Address, boolean, unknown[]]>([
    ['as its proposer', {}, A, true, [{ type: 'sendProposal' }, { type: 'deal' }]],
    ['as a dealer', {}, B, true, [{ type: 'deal' }]],
    ['while it may not deal', {}, B, false, []],
    ['when it is no dealer', { dealers: [A, C] }, B, true, []],
    ['when another has dealt', { dealings: [recordOf(A, 'bad')] }, B, true, [{ type: 'deal' }]],
    [
      'with what has to be checked',
      { dealings: [recordOf(B, 'unchecked'), recordOf(C, 'bad'), recordOf(D, 'unchecked')] },
      B,
      true,
      [dealt, { type: 'check', hashes: hashesOf(B, D) }],
    ],
    [
      'with what was checked: one dealing of each dealer, sorted',
      { dealings: mixed },
      B,
      true,
      [dealt, { type: 'complain', hash: dealingOf(C).hash }, acknowledges(A, B)],
    ],
    ['without a key', { dealings: mixed, terms: termsWithout(B) }, B, true, [dealt]],
    [
      'as a dealer that leaves',
      { dealings: [recordOf(NON_MEMBER)], dealers: [NON_MEMBER] },
      NON_MEMBER,
      true,
      [{ type: 'sendDealing', hash: dealingOf(NON_MEMBER).hash }],
    ],
  ])('%s', (_name, change, self, mayDeal, expected) => {
    expect(does(change, self, mayDeal)).toEqual(expected)
  })

  const { hash } = candidateOf('c')
  const [show, check, sign, send, post] = [
    ...['sendCandidate', 'checkCandidate', 'sign', 'sendSignature', 'post'],
  ].map((type) => ({ type, hash }))
  it.each<[string, Parameters<typeof candidateOf>[1], number, unknown[]]>([
    ["another's that is new", { status: 'unchecked' }, 0, [check]],
    ['its own that is new', { status: 'unchecked', proposer: B }, 0, [show, check]],
    ['one that is good', { signatures: signedBy(A) }, 0, [sign]],
    ['one that it signed with others', { signatures: signedBy(A, B) }, 0, [send]],
    ['one that is bad', { status: 'bad', proposer: B }, 0, []],
    ['one in the second of its end', {}, 1_000_000, [sign]],
    ['an expired one', {}, 1_000_001, []],
    [
      'its own that is certified',
      { proposer: B, signatures: signedBy(A, B, C), certifiedAt: 5 },
      5,
      [show, send, post],
    ],
  ])('with a candidate: %s', (_name, change, now, expected) => {
    expect(does({ candidates: [candidateOf('c', change)] }, B, false, now)).toEqual(expected)
  })

  describe('a member with enough dealings', () => {
    /** The member of the first turn, when the others acknowledged these dealings. */
    const proposes = (acks: Partial<Record<Address, Address[]>>, now = 0, change = {}) =>
      does(
        {
          usableAt: 0,
          dealings: MEMBERS.map((dealer) => recordOf(dealer)),
          acks: Object.entries(acks).map(([recipient, dealers = []]) => ({
            recipient: recipient as Address,
            dealings: hashesOf(...dealers),
          })),
          ...change,
        },
        A,
        true,
        now,
      ).find(({ type }) => type === 'proposeCandidate')
    const proposal = (...dealers: Address[]) => ({
      type: 'proposeCandidate',
      dealings: dealers.map((dealer) => dealingOf(dealer)),
    })
    const all = { [B]: MEMBERS, [C]: MEMBERS, [D]: MEMBERS }

    it('proposes at once what everybody dealt and acknowledged', () => {
      expect(proposes(all)).toEqual(proposal(...MEMBERS))
      expect(proposes(all, 0, { usableAt: undefined })).toBeUndefined()
    })

    it.each<[string, Parameters<typeof proposes>[0], object, Address[]]>([
      ['a member', { [B]: MEMBERS, [C]: MEMBERS }, {}, MEMBERS],
      ['one acknowledgement', { ...all, [D]: [A, B, C] }, {}, MEMBERS],
      ['a dealing', all, { dealings: [A, B, C].map((dealer) => recordOf(dealer)) }, [A, B, C]],
      ['a dealing that too few acknowledged', { [B]: MEMBERS, [C]: [A, B, C] }, {}, [A, B, C]],
    ])('waits for %s until the patience timeout', (_name, acks, change, dealers) => {
      expect(proposes(acks, 499, change)).toBeUndefined()
      expect(proposes(acks, 500, change)).toEqual(proposal(...dealers))
    })

    it('does not wait for a member that gets no share', () => {
      const terms = termsWithout(D)
      expect(proposes({ [B]: MEMBERS, [C]: MEMBERS }, 0, { terms })).toEqual(proposal(...MEMBERS))
    })

    it.each<[string, Parameters<typeof proposes>[0]]>([
      ['two dealings of three', { [B]: [A, B], [C]: [A, B], [D]: [A, B] }],
      ['its own acknowledgement twice', { [A]: MEMBERS, [B]: MEMBERS }],
    ])('never proposes with %s', (_name, acks) => {
      expect(proposes(acks, 9_000)).toBeUndefined()
    })
  })
})

it('a candidate can be proposed with exactly the required number of dealings', () => {
  const usable = (count: number) => {
    const dealings = MEMBERS.slice(0, count).map((dealer) => recordOf(dealer))
    const acks = [B, C].map((recipient) => ({ recipient, dealings: hashesOf(...MEMBERS) }))
    return hasEnoughDealings(attemptOf('x', { dealings, acks }), A)
  }
  expect([usable(2), usable(3)]).toEqual([false, true])
})

it('of an evicted attempt, only the candidates that this node signed are retained', () => {
  const candidates = [candidateOf('theirs', { signatures: signedBy(B) })]
  expect(abandon([], attemptOf('x', { candidates }), A)).toEqual([])
  expect(abandon([], attemptOf('x', { candidates }), B)).toHaveLength(1)
})

it('eviction selects an older attempt of the same proposer, else the oldest', () => {
  const proposers = [A, B, C, D, NON_MEMBER, hashOf('x').slice(0, 42) as Address]
  const attempts = proposers.map((proposer) => attemptOf(proposer, { proposer }))
  const goes = (proposer: Address, among = attempts) =>
    attemptToEvict(among, attemptOf('new', { proposer }), 0)
  expect(goes(C)).toBe(attempts[2])
  expect(goes(DOMAIN.avs)).toBe(attempts[0])
  expect(goes(C, attempts.slice(1))).toBeUndefined()
})

describe('expired candidates', () => {
  const dealings = [
    recordOf(A),
    recordOf(A, 'good', 'named'),
    recordOf(A, 'good', 'named no more'),
    recordOf(A, 'convicted', 'a lie'),
    recordOf(B),
  ]
  const live = candidateOf('live', { postBy: 100, dealings: [dealingOf(A, 'named')] })
  const over = candidateOf('over', { postBy: 99, dealings: [dealingOf(A, 'named no more')] })
  const restOf = (change: Partial<Attempt>) =>
    dropExpiredCandidates(attemptOf('x', { dealings, candidates: [live, over], ...change }), 100)

  it('are dropped, with the dealings that only they named', () => {
    expect(restOf({})).toEqual(
      attemptOf('x', {
        dealings: dealings.filter(({ hash }) => hash !== hashOf('named no more')),
        candidates: [live],
        failed: true,
      }),
    )
  })

  it('cause no change if there are none', () => {
    expect(restOf({ candidates: [live] })).toEqual(attemptOf('x', { dealings, candidates: [live] }))
  })

  it.each<[string, Partial<Attempt>, boolean]>([
    ['one that was never found good', { candidates: [live, { ...over, status: 'bad' }] }, false],
    [
      'one after another that was',
      { candidates: [{ ...over, status: 'bad' }], failed: true },
      true,
    ],
  ])('mark the attempt as failed, unless it was %s', (_name, change, failed) => {
    expect(restOf(change).failed).toBe(failed)
  })
})
