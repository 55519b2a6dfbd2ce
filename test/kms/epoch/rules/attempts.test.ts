/** Which attempts at an epoch a node follows when more are begun than it can. */
import { describe, expect, it } from 'vitest'
import { due, type NodeEvent, type NodeIdentity, step } from '../../../../kms/epoch/rules/epoch.ts'
import { EMPTY_STATE, EMPTY_VIEW, type NodeState } from '../../../../kms/epoch/rules/state.ts'
import type { Address, Hash32 } from '../../../../sdk/chain/types.ts'
import { DEVNET_ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { EMPTY_LOG } from '../../../../sdk/protocol/log.ts'
import { NO_OUTPUT } from '../../../../sdk/protocol/terms.ts'
import { CONFIG_BLOCK, hashOf } from '../../../sdk/protocol/kit.ts'
import { OPTIONS } from './kit.ts'

const SESSION_MS = 20_000
const MEMBERS = Array.from({ length: 30 }, (_, i) => ({
  address: `0x${(i + 1).toString(16).padStart(40, '0')}` as Address,
  encryptionKey: new Uint8Array(32).fill(1),
}))
const THRESHOLD = 20
/** As many as may lie. */
const LIARS = MEMBERS.slice(0, 10).map(({ address }) => address)
const HONEST = MEMBERS.slice(10).map(({ address }) => address)
const SELF: NodeIdentity = {
  operator: HONEST[0] ?? '0x',
  root: NO_OUTPUT,
  options: { ...OPTIONS, patienceMs: 1_000, attemptMs: SESSION_MS },
}

function take(state: NodeState, event: NodeEvent, now: number): NodeState {
  const moved = step(SELF, state, event, now)
  return moved.verdict === 'valid' ? moved.state : state
}

function open(state: NodeState, proposer: Address, name: string, now: number): NodeState {
  const terms = {
    epoch: 0,
    prev: NO_OUTPUT,
    configBlock: CONFIG_BLOCK,
    admission: DEVNET_ADMISSION,
    leaves: [],
    members: MEMBERS,
    threshold: THRESHOLD,
  }
  const proposal = hashOf(`proposal ${name}`)
  return take(state, { type: 'proposal', attemptId: hashOf(name), terms, proposer, proposal }, now)
}

const names = (state: NodeState) => state.attempts.map(({ attemptId }) => attemptId)

it('Byzantine proposers evict only each other’s attempts, however many they open', () => {
  let state = open(EMPTY_STATE, HONEST[0] ?? '0x', 'honest', 0)
  for (let round = 0; round < 6; round++)
    for (const liar of LIARS) state = open(state, liar, `${liar} ${round}`, round * SESSION_MS)
  expect(state.attempts.length).toBe(LIARS.length + 2)
  expect(names(state)).toContain(hashOf('honest'))
  // Each of them is there with its newest.
  for (const liar of LIARS) expect(names(state)).toContain(hashOf(`${liar} 5`))
})

it('an attempt with a live candidate is not evicted', () => {
  const [first, ...others] = HONEST as [Address, ...Address[]]
  const attemptId = hashOf('under way')
  const hash = hashOf('candidate')
  const candidate = {
    hash,
    blob: hash,
    proposer: first,
    signature: undefined,
    dealings: [],
    postBy: 1_000,
  }
  let state = open(EMPTY_STATE, first, 'under way', 0)
  state = take(state, { type: 'attempt', attemptId, event: { type: 'candidate', candidate } }, 0)
  const checked = { type: 'candidateChecked' as const, hash, ok: true }
  state = take(state, { type: 'attempt', attemptId, event: checked }, 0)
  for (const [i, other] of others.entries()) state = open(state, other, other, i)
  expect(names(state)).toContain(attemptId)
  // Once its time is over it is the first to go.
  expect(names(open(state, first, 'another', 1_001_000))).not.toContain(attemptId)
})

describe('a candidate that this node signed in an evicted attempt', () => {
  const candidateOf = (proposer: Address, name: string, postBy: number) => ({
    hash: hashOf(name),
    blob: hashOf(`${name} body`),
    proposer,
    signature: undefined,
    dealings: [{ dealer: proposer, hash: hashOf(`dealing of ${name}`) }],
    postBy,
  })
  const sign = (state: NodeState, attemptId: Hash32, hash: Hash32): NodeState => {
    const signature = new Uint8Array(65)
    const share = { output: hash, epoch: 0, status: 'held' as const }
    return [
      { type: 'candidateChecked' as const, hash, ok: true },
      { type: 'signature' as const, hash, operator: SELF.operator, signature },
    ].reduce(
      (signed, event) => take(signed, { type: 'attempt', attemptId, event }, 0),
      take(state, { type: 'share', share }, 0),
    )
  }
  const propose = (
    state: NodeState,
    attemptId: Hash32,
    candidate: ReturnType<typeof candidateOf>,
  ) => take(state, { type: 'attempt', attemptId, event: { type: 'candidate', candidate } }, 0)
  /** With so many attempts of others that there is room for none of the first ones. */
  const pushAllOut = (state: NodeState, round = '') =>
    LIARS.concat(HONEST.slice(1)).reduce(
      (crowded, other) => open(crowded, other, `${other}${round}`, 1_001_000),
      state,
    )
  const final = (finalTime: number, nextEpoch = 0): NodeEvent => ({
    type: 'log',
    log: { ...EMPTY_LOG, nextEpoch },
    through: BigInt(finalTime),
    finalTime,
  })
  const deleted = (state: NodeState, event: NodeEvent) => {
    const moved = step(SELF, state, event, 1_001_000)
    if (moved.verdict !== 'valid') throw new Error('nothing moved')
    const hashes = moved.writes.flatMap((write) => (write.type === 'deleteBlob' ? write.hash : []))
    return { ...moved, hashes }
  }
  const attemptId = hashOf('mine')

  const abandoned = () => {
    let state = propose(
      open(EMPTY_STATE, SELF.operator, 'mine', 0),
      attemptId,
      candidateOf(SELF.operator, 'signed', 1_000),
    )
    state = propose(state, attemptId, candidateOf(SELF.operator, 'unsigned', 1_000))
    state = pushAllOut(sign(state, attemptId, hashOf('signed')))
    expect(names(state)).not.toContain(attemptId)
    return state
  }

  it('retains its blobs and its share, because others may hold a certificate', () => {
    const state = abandoned()
    expect(state.abandoned.map(({ hash }) => hash)).toEqual([hashOf('signed')])
    // In the second of its end it may still be in a block.
    const { state: after, hashes } = deleted(state, final(1_000))
    expect(hashes).toEqual([])
    expect(after.abandoned).toHaveLength(1)
    expect(after.shares).toHaveLength(1)
  })

  it('a signed candidate’s blobs and share are deleted once the final log shows that it lost', () => {
    const { state, hashes, writes } = deleted(abandoned(), final(1_001))
    expect(hashes.sort()).toEqual([hashOf('signed body'), hashOf('dealing of signed')].sort())
    expect(writes).toContainEqual({
      type: 'eraseSecret',
      name: { kind: 'share', epoch: 0, id: hashOf('signed') },
    })
    expect([state.abandoned, state.shares]).toEqual([[], []])
  })

  it('a signed candidate is dropped once another output decides the epoch', () => {
    const { state, hashes } = deleted(abandoned(), final(900, 1))
    expect(hashes).toContain(hashOf('signed body'))
    expect(state.abandoned).toEqual([])
  })

  it('is retained once, however often the attempt is reopened', () => {
    let state = open(abandoned(), SELF.operator, 'mine', 2_002_000)
    state = propose(state, attemptId, candidateOf(SELF.operator, 'signed', 1_000))
    state = pushAllOut(sign(state, attemptId, hashOf('signed')), ' again')
    expect(state.abandoned.map(({ hash }) => hash)).toEqual([hashOf('signed')])
  })

  it('blocks its proposer’s further candidates once there are twelve', () => {
    const [liar, other] = LIARS as [Address, Address]
    let state = EMPTY_STATE
    for (let i = 0; i < 12; i++) {
      const attempt = hashOf(`attempt ${i}`)
      state = open(state, liar, `attempt ${i}`, i * SESSION_MS)
      state = propose(state, attempt, candidateOf(liar, `c${i}`, 1_000))
      state = sign(state, attempt, hashOf(`c${i}`))
    }
    state = pushAllOut(state, ' late')
    expect(state.abandoned).toHaveLength(12)
    const [attempt] = state.attempts
    if (attempt === undefined) throw new Error('no attempt')
    const count = (after: NodeState) => after.attempts[0]?.candidates.length
    expect(count(propose(state, attempt.attemptId, candidateOf(liar, 'more', 5_000)))).toBe(0)
    expect(count(propose(state, attempt.attemptId, candidateOf(other, 'theirs', 5_000)))).toBe(1)
    state = deleted(state, final(1_001)).state
    expect(count(propose(state, attempt.attemptId, candidateOf(liar, 'more', 5_000)))).toBe(1)
  })
})

describe('a convicted dealer', () => {
  const [dealer, other] = LIARS as [Address, Address]
  const attemptId = hashOf('attempt')
  const dealingOf = (of: Address, name: string) => ({ dealer: of, hash: hashOf(name) })
  const tell = (state: NodeState, ...events: Extract<NodeEvent, { type: 'attempt' }>['event'][]) =>
    events.reduce((before, event) => take(before, { type: 'attempt', attemptId, event }, 0), state)
  const [first, second] = [dealingOf(dealer, 'first'), dealingOf(dealer, 'second')]
  const acknowledged = (state: NodeState) =>
    due(SELF, state, EMPTY_VIEW, 0).flatMap((effect) =>
      effect.type === 'sendAcks' ? effect.dealings.map(({ hash }) => hash) : [],
    )
  const opened = tell(
    open(EMPTY_STATE, SELF.operator, 'attempt', 0),
    { type: 'dealing', dealing: dealingOf(other, 'good') },
    { type: 'checked', hash: hashOf('good'), status: 'good' },
    { type: 'dealing', dealing: first },
  )

  it('has no other dealing acknowledged', () => {
    const good = { type: 'checked' as const, status: 'good' as const }
    const both = tell(opened, { type: 'fetched', dealing: second }, { ...good, hash: second.hash })
    expect(acknowledged(both)).toContain(second.hash)
    expect(acknowledged(tell(both, { type: 'convicted', dealing: first }))).toEqual([
      hashOf('good'),
    ])
  })

  it('stays convicted when a verification finishes later', () => {
    const late = tell(
      opened,
      { type: 'convicted', dealing: first },
      { type: 'checked', hash: first.hash, status: 'good' },
    )
    expect(acknowledged(late)).toEqual([hashOf('good')])
    expect(late.attempts[0]?.dealings.at(-1)?.status).toBe('convicted')
  })
})
