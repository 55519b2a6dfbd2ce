import { describe, expect, it } from 'vitest'
import { equalBytes } from '../../../sdk/bytes.ts'
import type { OperatorInfo } from '../../../sdk/chain/types.ts'
import {
  activeIndex,
  type Checkpoint,
  type Endorsement,
  encodeEndorsement,
  endorse,
  isReachedBy,
  parseEndorsement,
} from '../../../sdk/protocol/checkpoint.ts'
import {
  type AcceptedCheckpoint,
  collectCheckpoint,
} from '../../../sdk/protocol/checkpoint-quorum.ts'
import type { LogState } from '../../../sdk/protocol/log.ts'
import { AGED_DOMAIN, blockAt, blockOfEpoch, createAgedLog } from '../../kit/aged-log.ts'
import { seededRng } from '../../kms/epoch/sim-ports.ts'

const honest = createAgedLog()
/** Has every signing key of the set, but none of its shares. */
const thief = createAgedLog({ secret: 99n })
const FINAL = blockOfEpoch(3) + 170
const rng = seededRng(1, 'checkpoint')
const peers = honest.members.map(
  ({ address }): OperatorInfo => ({
    address,
    socket: 'https://kms.example',
    signingKey: { curve: 'ecdsa', address },
  }),
)
const dealer = peers[0]?.address ?? '0x'
const bn254: OperatorInfo = {
  address: dealer,
  socket: '',
  signingKey: { curve: 'bn254', g1: `0x${'01'.repeat(64)}`, g2: `0x${'02'.repeat(128)}` },
}
const truth: Checkpoint = {
  log: {
    ...honest.stateAt(FINAL),
    nextEpoch: 5,
    convictions: new Map([[dealer, { epoch: 4, at: blockAt(FINAL - 20).timestamp }]]),
    changes: [[dealer, 5]],
  },
  sets: [
    { avs: AGED_DOMAIN.avs, operatorSetId: 0, block: blockAt(1), operators: [...peers, bn254] },
  ],
}
const withLog = (change: Partial<LogState>): Checkpoint => ({
  ...truth,
  log: { ...truth.log, ...change },
})

function endorsements({
  checkpoint = truth,
  by = honest,
  heights = [FINAL, FINAL, FINAL],
  domain = AGED_DOMAIN,
} = {}): Endorsement[] {
  return by.members
    .slice(0, heights.length)
    .map(({ address, share }, i) =>
      endorse(
        domain,
        { operator: address, through: BigInt(heights[i] ?? 0), checkpoint },
        share,
        rng,
      ),
    )
}

function collect(
  answers: readonly (Endorsement | 'hangs' | undefined)[],
): Promise<AcceptedCheckpoint | undefined> {
  return collectCheckpoint({
    domain: AGED_DOMAIN,
    peers,
    fetch: async (peer) => {
      const answer = answers[peers.indexOf(peer)]
      if (answer === 'hangs') return new Promise<never>(() => undefined)
      return answer === undefined ? Uint8Array.of(1, 2, 3) : encodeEndorsement(answer)
    },
    isTrusted: ({ output }) => equalBytes(output.mpk, honest.mpk),
    final: blockAt(FINAL),
    blockAt: async (number) => blockAt(Number(number)),
  })
}

const genuine = endorsements()

it('a threshold of share holders conveys the whole state, while another operator hangs', async () => {
  expect(await collect([...genuine, 'hangs'])).toEqual({ ...truth, through: blockAt(FINAL) })
})

it('a first response that is not an endorsement does not end the wait for the others', async () => {
  const accepted = await collectCheckpoint({
    domain: AGED_DOMAIN,
    peers,
    fetch: async (peer) => {
      const endorsement = genuine[peers.indexOf(peer)]
      if (endorsement === undefined) return undefined
      await new Promise((resolve) => setImmediate(resolve))
      return encodeEndorsement(endorsement)
    },
    isTrusted: () => true,
    final: blockAt(FINAL),
    blockAt: async () => undefined,
  })
  expect(accepted).toBeDefined()
})

it('a reader resumes only from a block that has every entry, and lies after every complaint', () => {
  const log = {
    ...truth.log,
    winners: [honest.winner(2), honest.winner(3)],
    convictions: new Map(),
  }
  const posted = Number(honest.winner(3).at.block.number)
  expect([posted - 1, posted].map((at) => isReachedBy(log, blockAt(at)))).toEqual([false, true])
  const complaints = [FINAL - 20, FINAL - 19].map((at) => isReachedBy(truth.log, blockAt(at)))
  expect(complaints).toEqual([false, true])
})

it('the endorsing output is active, and past its veto window', () => {
  const { vetoBy, activateAt } = honest.winner(3).output
  const indexAt = (time: number, change = {}) =>
    activeIndex({ ...truth.log, winners: [honest.winner(2), honest.winner(3, change)] }, time)
  expect([activateAt - 1, activateAt].map((time) => indexAt(time))).toEqual([0, 1])
  expect([vetoBy, vetoBy + 1].map((time) => indexAt(time, { activateAt: vetoBy }))).toEqual([0, 1])
})

it.each([
  ['one operator claims more', [FINAL, FINAL - 9, FINAL - 9], FINAL - 9],
  ['all are ahead of the reader', [FINAL + 9, FINAL + 9, FINAL + 9], FINAL],
  ['one operator claims a block before the entry', [1, FINAL, FINAL, FINAL], FINAL],
])('the reader skips and repeats no relevant post when %s', async (_, heights, through) => {
  expect((await collect(endorsements({ heights })))?.through).toEqual(blockAt(through))
})

describe('a checkpoint is rejected', () => {
  const altered = (checkpoint: Checkpoint): Endorsement[] =>
    genuine.map((one) => ({ ...one, checkpoint }))
  const stolen = (mpk: Uint8Array): Endorsement[] =>
    endorsements({ by: thief, checkpoint: withLog({ winners: [thief.winner(3, { mpk })] }) })

  it.each<[string, () => (Endorsement | undefined)[]]>([
    ['with fewer than t endorsements', () => genuine.slice(0, 2)],
    ['when all operators repeat one endorsement', () => peers.map(() => genuine[0])],
    ['when endorsed with shares of another output', () => endorsements({ by: thief })],
    ['when stolen signing keys certify another key', () => stolen(thief.mpk)],
    ['when stolen signing keys certify invented shares of the right key', () => stolen(honest.mpk)],
    [
      'when a member lowers the threshold',
      () =>
        endorsements({
          heights: [FINAL],
          checkpoint: withLog({ winners: [honest.winner(3, { threshold: 1 })] }),
        }),
    ],
    ['when a conviction was removed', () => altered(withLog({ convictions: new Map() }))],
    [
      'when tenures were changed',
      () => altered(withLog({ winners: [{ ...honest.winner(3), tenures: new Map() }] })),
    ],
    ['when an operator set was changed', () => altered({ ...truth, sets: [] })],
    [
      'when its block was changed',
      () => genuine.map((one) => ({ ...one, through: one.through + 1n })),
    ],
    [
      'when endorsers differ',
      () => [
        ...endorsements({ heights: [FINAL], checkpoint: withLog({ nextEpoch: 9 }) }),
        ...genuine.slice(1),
      ],
    ],
    [
      'when made for another operator set',
      () => endorsements({ domain: { ...AGED_DOMAIN, operatorSetId: 1 } }),
    ],
    [
      'at a block before its last complaint',
      () => endorsements({ heights: [FINAL - 21, FINAL, FINAL] }),
    ],
    [
      'at a block before its last entry',
      () =>
        endorsements({
          heights: [1, FINAL, FINAL],
          checkpoint: withLog({ convictions: new Map() }),
        }),
    ],
  ])('%s', async (_, answers) => {
    expect(await collect(answers())).toBeUndefined()
  })

  it('refuses a truncated or extended endorsement', () => {
    const bytes = encodeEndorsement(genuine[0] as Endorsement)
    expect(() => parseEndorsement(bytes.subarray(0, -1))).toThrow('too short')
    expect(() => parseEndorsement(Uint8Array.of(...bytes, 0))).toThrow('left over')
  })
})
