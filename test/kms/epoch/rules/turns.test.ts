/** Who proposes and posts when, at the speed of the machine that it runs on. */
import { describe, expect, it } from 'vitest'
import {
  type AttemptEffect,
  dueInAttempt,
  hasEnoughDealings,
} from '../../../../kms/epoch/rules/attempt.ts'
import { due, type NodeIdentity, step } from '../../../../kms/epoch/rules/epoch.ts'
import {
  type Attempt,
  acceptsWindows,
  type CandidateRecord,
  EMPTY_STATE,
  EMPTY_VIEW,
  type EpochOptions,
  windowsAt,
} from '../../../../kms/epoch/rules/state.ts'
import { DEVNET_ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { attemptIdOf, NO_OUTPUT } from '../../../../sdk/protocol/terms.ts'
import { CONFIG_BLOCK, DOMAIN, GENESIS, hashOf, INFOS } from '../../../sdk/protocol/kit.ts'

const SLOT = 1_000
const OPTIONS: EpochOptions = {
  genesis: true,
  admission: DEVNET_ADMISSION,
  postSeconds: 60,
  vetoSeconds: 6,
  finalitySeconds: 4,
  graceSeconds: 20,
  slotMs: SLOT,
  patienceMs: 500,
  attemptMs: 600_000,
  reshareSeconds: 0,
  keyRotationSeconds: 0,
}
const { prev, configBlock, admission, leaves, members, threshold } = GENESIS
/** Epoch 0: the k-th member has the k-th turn. */
const ADDRESSES = members.map(({ address }) => address)
const OPERATORS_SET = {
  avs: DOMAIN.avs,
  operatorSetId: DOMAIN.operatorSetId,
  operators: INFOS,
  block: CONFIG_BLOCK,
}
const memberAt = (i: number) => ADDRESSES[i] ?? '0x'
const terms = { epoch: 0, prev, configBlock, admission, leaves, members, threshold }
const DEALINGS = ADDRESSES.map((dealer) => ({ dealer, hash: hashOf(dealer) }))
const everyHash = DEALINGS.map(({ hash }) => hash)

/** All dealings are here and good in the eyes of `self`; who acknowledged them is given. */
function attempt(self: string, acks: number, change: Partial<Attempt> = {}): Attempt {
  return {
    attemptId: attemptIdOf(DOMAIN, GENESIS),
    terms,
    proposer: memberAt(0),
    proposal: hashOf('proposal'),
    openedAt: 0,
    usableAt: undefined,
    dealers: ADDRESSES,
    needed: threshold,
    dealings: DEALINGS.map((dealing) => ({ ...dealing, status: 'good' as const })),
    acks: ADDRESSES.filter((address) => address !== self)
      .slice(0, acks)
      .map((recipient) => ({ recipient, dealings: everyHash })),
    candidates: [],
    failed: false,
    ...change,
  }
}

const does = (type: AttemptEffect['type'], self: `0x${string}`, given: Attempt, now: number) =>
  dueInAttempt(given, self, true, OPTIONS, now).some((effect) => effect.type === type)

describe('the time at which an attempt has enough dealings', () => {
  it('requires a threshold of acknowledgements, including this node’s', () => {
    expect(hasEnoughDealings(attempt(memberAt(0), threshold - 2), memberAt(0))).toBe(false)
    expect(hasEnoughDealings(attempt(memberAt(0), threshold - 1), memberAt(0))).toBe(true)
  })

  it('is recorded at the first such event, and does not change', () => {
    const self: NodeIdentity = { operator: memberAt(0), options: OPTIONS, root: NO_OUTPUT }
    const given = { ...EMPTY_STATE, attempts: [attempt(memberAt(0), threshold - 2)] }
    const ack = (i: number, now: number, state = given) => {
      const event = { type: 'acks' as const, recipient: memberAt(i), dealings: DEALINGS }
      const moved = step(
        self,
        state,
        { type: 'attempt', attemptId: attempt('', 0).attemptId, event },
        now,
      )
      if (moved.verdict !== 'valid') throw new Error(moved.verdict)
      return { ...moved.state, attempts: [...moved.state.attempts] }
    }
    const last = members.length - 1
    const usable = ack(last, 7_000)
    expect(usable.attempts[0]?.usableAt).toBe(7_000)
    expect(ack(last - 1, 9_000, usable).attempts[0]?.usableAt).toBe(7_000)
  })
})

describe('the windows of a candidate', () => {
  const NOW = 1_000
  const own = windowsAt(OPTIONS, NOW * 1000, 0)
  it.each<[string, Partial<typeof own>, boolean]>([
    ['are taken as this node would choose them', {}, true],
    ['leave complaints their time', { vetoBy: own.vetoBy - 1 }, false],
    ['leave finality its time', { activateAt: own.activateAt - 1 }, false],
    ['do not end ten minutes later', { activateAt: own.activateAt + 600 }, true],
    ['nor any later', { activateAt: own.activateAt + 601 }, false],
  ])('%s', (_name, change, expected) => {
    expect(acceptsWindows(OPTIONS, { ...own, ...change }, NOW * 1000, NOW)).toBe(expected)
  })

  it.each([
    [-9_000, 0],
    [9_000, 4],
    [9_000_000, 120],
  ])(
    'an epoch that was open for %i ms extends the posting window by %i seconds',
    (spentMs, more) => {
      expect(windowsAt(OPTIONS, NOW * 1000, spentMs).postBy).toBe(own.postBy + more)
    },
  )

  it('are checked against chain time if the local clock is far ahead', () => {
    const ahead = windowsAt(OPTIONS, 10_000_000, 0)
    expect(acceptsWindows(OPTIONS, ahead, 10_000_000, NOW)).toBe(false)
  })
})

describe('turns to propose and post', () => {
  const proposes = (i: number, usableAt: number, now: number) =>
    does('proposeCandidate', memberAt(i), attempt(memberAt(i), members.length, { usableAt }), now)

  it('a turn lasts one slot on a fast machine', () => {
    expect(proposes(0, 600, 600)).toBe(true)
    expect(proposes(1, 600, 600 + SLOT - 1)).toBe(false)
    expect(proposes(1, 600, 600 + SLOT)).toBe(true)
  })

  it('a turn lasts half the time that the dealings took on a slow machine', () => {
    expect(proposes(0, 40_000, 40_000)).toBe(true)
    expect(proposes(1, 40_000, 59_999)).toBe(false)
    expect(proposes(1, 40_000, 60_000)).toBe(true)
  })

  it('a member skips its turn while another member’s candidate is live', () => {
    const candidate: CandidateRecord = {
      hash: hashOf('c'),
      blob: hashOf('b'),
      proposer: memberAt(0),
      signature: undefined,
      dealings: DEALINGS,
      postBy: 1_000,
      arrivedAt: 0,
      status: 'unchecked',
      signatures: [],
      certifiedAt: undefined,
    }
    const proposes = (change: Partial<CandidateRecord>, now: number) => {
      const candidates = [{ ...candidate, ...change }]
      const given = attempt(memberAt(1), members.length, { usableAt: 600, candidates })
      return does('proposeCandidate', memberAt(1), given, now)
    }
    expect(proposes({ status: 'good' }, 100_000)).toBe(false)
    expect(proposes({ status: 'good' }, 1_000_001)).toBe(true)
    // One that cannot be checked, or not yet, is waited for until everybody had one turn more.
    const secondTurn = 600 + (1 + members.length) * SLOT
    expect(proposes({}, secondTurn - 1)).toBe(false)
    expect(proposes({}, secondTurn)).toBe(true)
    expect(proposes({ proposer: memberAt(1) }, secondTurn)).toBe(false)
  })

  it('a verified candidate defers a new attempt, unless one has expired before', () => {
    const later = (candidates: CandidateRecord[], failed = false) => {
      const state = {
        ...EMPTY_STATE,
        opened: { epoch: 0, prev: NO_OUTPUT, at: 0 },
        attempts: [attempt(memberAt(0), 0, { candidates, failed })],
      }
      const self: NodeIdentity = { operator: memberAt(0), options: OPTIONS, root: NO_OUTPUT }
      const view = { ...EMPTY_VIEW, operators: OPERATORS_SET }
      return due(self, state, view, 700_000).some(({ type }) => type === 'proposeTerms')
    }
    const good: CandidateRecord = {
      hash: hashOf('good'),
      blob: hashOf('good body'),
      proposer: memberAt(2),
      signature: undefined,
      dealings: DEALINGS,
      postBy: 800,
      arrivedAt: 0,
      status: 'good',
      signatures: [],
      certifiedAt: undefined,
    }
    expect(later([good])).toBe(false)
    expect(later([{ ...good, status: 'unchecked' }])).toBe(true)
    expect(later([{ ...good, postBy: 600 }, good])).toBe(true)
    expect(later([good], true)).toBe(true)
  })

  /** Certified when the attempt had been usable for a second. */
  const certified = (proposer: number, change: Partial<CandidateRecord> = {}): CandidateRecord => ({
    hash: hashOf(`candidate ${proposer}`),
    blob: hashOf('body'),
    proposer: memberAt(proposer),
    signature: undefined,
    dealings: DEALINGS,
    postBy: 1_000,
    arrivedAt: 0,
    status: 'good',
    signatures: [],
    certifiedAt: 2_000,
    ...change,
  })
  /** Proposers of the candidates that a member posts. */
  const postsOf = (i: number, now: number, candidates: CandidateRecord[], usableAt = 1_000) =>
    dueInAttempt(
      attempt(memberAt(i), members.length, { usableAt, candidates }),
      memberAt(i),
      true,
      OPTIONS,
      now,
    ).flatMap((effect) =>
      effect.type === 'post' ? candidates.findIndex(({ hash }) => hash === effect.hash) : [],
    )

  it('the proposer posts a certificate at once, and the other members in turn', () => {
    const posts = (i: number, now: number) =>
      postsOf(i, now, [certified(1, { certifiedAt: 50_000 })], 40_000).length === 1
    expect(posts(1, 50_000)).toBe(true)
    expect(posts(2, 89_999)).toBe(false)
    expect(posts(2, 90_000)).toBe(true)
  })

  it('members other than the proposer wait a quarter of the posting window before they post', () => {
    const posts = (i: number, now: number) => postsOf(i, now, [certified(1)]).length === 1
    expect(posts(1, 2_000)).toBe(true)
    expect(posts(2, 17_999)).toBe(false)
    expect(posts(2, 18_000)).toBe(true)
    // The member before the proposer is the last.
    const last = 17_000 + SLOT * (members.length - 1)
    expect(posts(0, last - 1)).toBe(false)
    expect(posts(0, last)).toBe(true)
  })

  const open = { certifiedAt: undefined }
  it.each<[string, CandidateRecord[], number[], number[]]>([
    ['all post the first in turn alone', [certified(0), certified(1)], [], [0]],
    ['one that may still be certified is waited for', [certified(0, open), certified(1)], [], [1]],
    [
      'one that is held back, too',
      [certified(0, { ...open, status: 'unchecked' }), certified(1)],
      [],
      [1],
    ],
    ['one that is false is not', [certified(0, { status: 'bad' }), certified(1)], [1], [1]],
    ['nor one that has expired', [certified(0, { postBy: 1 }), certified(1)], [1], [1]],
    ['nor one that comes later in turn', [certified(2), certified(1)], [1], [1]],
  ])('posting order of two candidates: %s', (_name, candidates, atOnce, later) => {
    expect(postsOf(1, 2_000, candidates)).toEqual(atOnce)
    // Time enough for a member that stands in for the first one.
    expect(postsOf(1, 18_000, candidates)).toEqual(later)
  })
})
