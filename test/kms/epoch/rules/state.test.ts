/** The pure parts of a node's state, as tables. */
import { describe, expect, it } from 'vitest'
import { due, type NodeIdentity, step } from '../../../../kms/epoch/rules/epoch.ts'
import {
  EMPTY_STATE,
  EMPTY_VIEW,
  type EpochOptions,
  membershipChanged,
  type NodeState,
  nextCommittee,
  turnOf,
  type View,
} from '../../../../kms/epoch/rules/state.ts'
import { DEVNET_ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { blobHash } from '../../../../sdk/protocol/dealing.ts'
import { MAX_LEAVE_SECONDS } from '../../../../sdk/protocol/leave.ts'
import { MAX_CONFIG_AGE_SECONDS, type Winner } from '../../../../sdk/protocol/log.ts'
import { outputHash } from '../../../../sdk/protocol/output.ts'
import { NO_OUTPUT } from '../../../../sdk/protocol/terms.ts'
import { CONFIG_BLOCK, DOMAIN, GENESIS, INFOS } from '../../../sdk/protocol/kit.ts'

const OPTIONS: EpochOptions = {
  genesis: true,
  admission: DEVNET_ADMISSION,
  postSeconds: 6,
  vetoSeconds: 6,
  finalitySeconds: 4,
  graceSeconds: 20,
  slotMs: 4_000,
  patienceMs: 4_000,
  attemptMs: 40_000,
  reshareSeconds: 100,
  keyRotationSeconds: 0,
}
const [FIRST] = GENESIS.members
const self = (options: Partial<EpochOptions> = {}): NodeIdentity => ({
  operator: FIRST?.address ?? '0x',
  options: { ...OPTIONS, ...options },
  root: NO_OUTPUT,
})
const winner: Winner = {
  output: GENESIS,
  hash: outputHash(DOMAIN, GENESIS),
  certificate: { signatures: [] },
  body: new Uint8Array([1]),
  blob: blobHash(new Uint8Array([1])),
  at: { block: CONFIG_BLOCK, logIndex: 0 },
  tenures: new Map(GENESIS.members.map(({ address }) => [address, 0])),
}
const SETTLED: NodeState = {
  ...EMPTY_STATE,
  log: { winners: [winner], nextEpoch: 1, convictions: new Map(), changes: [] },
  through: 50n,
  finalTime: GENESIS.vetoBy + 1,
}
const set = (operators = INFOS): View['operators'] => ({
  avs: DOMAIN.avs,
  operatorSetId: DOMAIN.operatorSetId,
  operators,
  block: CONFIG_BLOCK,
})
const view = (change: Partial<View> = {}): View => ({
  ...EMPTY_VIEW,
  pending: SETTLED.log,
  operators: set(),
  ...change,
})
const leave = {
  operator: FIRST?.address ?? '0x',
  saidAt: 500,
  notAfter: 10_000,
  signature: new Uint8Array(65),
}
const STRANGER = `0x${'ee'.repeat(20)}` as const
const key = (byte: number) => new Uint8Array(32).fill(byte)

describe('the next committee', () => {
  it.each<[string, Partial<View>, boolean]>([
    ['the same set', {}, false],
    ['one less', { operators: set(INFOS.slice(1)) }, true],
    ['a leave', { leaves: [leave] }, true],
    [
      'a known key that is the same',
      { keys: new Map([[leave.operator, FIRST?.encryptionKey ?? key(1)]]) },
      false,
    ],
    ['a known key that is another', { keys: new Map([[leave.operator, key(9)]]) }, true],
    ['a key of a non-member', { keys: new Map([[STRANGER, key(9)]]) }, false],
  ])('%s', (_name, change, expected) => {
    const coming = nextCommittee(OPTIONS, SETTLED.log, view(change))
    expect(membershipChanged(coming, view(change), [], GENESIS, SETTLED.finalTime)).toBe(expected)
  })

  it('is the registered operators without the leaving ones', () => {
    expect(nextCommittee(OPTIONS, SETTLED.log, view())).toEqual(
      GENESIS.members.map(({ address }) => address),
    )
    expect(nextCommittee(OPTIONS, SETTLED.log, view({ leaves: [leave] }))).not.toContain(
      leave.operator,
    )
  })
})

describe('shares', () => {
  const share = { output: `0x${'5e'.repeat(32)}` as const, status: 'held' as const }
  const take = (epoch: number) =>
    step(self(), SETTLED, { type: 'share', share: { ...share, epoch } }, 0)

  it('a share of an output that lost is not stored', () => {
    expect(take(0)).toEqual({ verdict: 'skip', reason: 'share of an output that lost' })
    expect(take(1).verdict).toBe('valid')
    const own = { ...share, output: winner.hash, epoch: 0 }
    expect(step(self(), SETTLED, { type: 'share', share: own }, 0).verdict).toBe('valid')
  })

  it('a share is not fetched again for an output that only a stale view shows', () => {
    const wants = (state: NodeState) =>
      due(self(), state, view(), 0).some(({ type }) => type === 'adopt')
    expect(wants(SETTLED)).toBe(true)
    expect(wants({ ...SETTLED, log: { ...SETTLED.log, winners: [], nextEpoch: 5 } })).toBe(false)
    expect(wants({ ...SETTLED, log: { ...SETTLED.log, winners: [], nextEpoch: 0 } })).toBe(true)
  })
})

describe('leaves', () => {
  const add = (state: NodeState, saidAt: number, notAfter: number) =>
    step(self(), state, { type: 'leave', leave: { ...leave, saidAt, notAfter } }, 0)

  it('are retained once per operator, the newest, for as long as an older one could be valid', () => {
    const first = add(SETTLED, 5_000, 9_000)
    if (first.verdict !== 'valid') throw new Error('kept')
    expect(add(first.state, 5_000, 9_001).verdict).toBe('skip')
    const newer = add(first.state, 5_001, 0)
    expect(newer).toMatchObject({ verdict: 'valid', state: { leaves: [{ notAfter: 0 }] } })
    const tickAfter = (seconds: number) => {
      const later = {
        ...first.state,
        finalTime: 5_000 + MAX_LEAVE_SECONDS + MAX_CONFIG_AGE_SECONDS + seconds,
      }
      return step(self(), later, { type: 'tick', view: view() }, 0)
    }
    expect(tickAfter(0).verdict).toBe('skip')
    expect(tickAfter(1)).toMatchObject({ verdict: 'valid', state: { leaves: [] } })
  })

  it('are sent only by the leaving operator', () => {
    const state = { ...SETTLED, leaves: [leave] }
    const sends = (operator: NodeIdentity['operator']) =>
      due({ ...self(), operator }, state, view(), 0).some(({ type }) => type === 'sendLeave')
    expect(sends(leave.operator)).toBe(true)
    expect(sends(GENESIS.members[1]?.address ?? '0x')).toBe(false)
  })
})

describe('sweeping', () => {
  it('deletes blobs that neither the state nor pending entries reference', () => {
    const [named] = GENESIS.dealings
    const stray = `0x${'cd'.repeat(32)}` as const
    const event = {
      type: 'sweep' as const,
      stored: [named?.hash ?? '0x', stray],
      pending: SETTLED.log,
    }
    const unread = { ...SETTLED, log: EMPTY_STATE.log }
    const sweeps = [
      [SETTLED, SETTLED.log],
      [unread, SETTLED.log],
      [SETTLED, unread.log],
    ] as const
    for (const [state, pending] of sweeps)
      expect(step(self(), state, { ...event, pending }, 0)).toMatchObject({
        verdict: 'valid',
        writes: [{ type: 'deleteBlob', hash: stray }],
      })
    const clean = { ...event, stored: [named?.hash ?? '0x'] } as const
    expect(step(self(), SETTLED, clean, 0).verdict).toBe('skip')
  })
})

describe('turns', () => {
  it('rotate from the epoch’s number, and non-members have none', () => {
    const members = GENESIS.members.map(({ address }) => address)
    const n = members.length
    for (let epoch = 0; epoch < 2 * n; epoch++)
      expect(members.map((member) => turnOf(members, member, epoch)).sort()).toEqual(
        members.map((_, i) => i),
      )
    expect(turnOf(members, members[0] ?? '0x', 0)).toBe(0)
    expect(turnOf(members, members[0] ?? '0x', 1)).toBe(n - 1)
    expect(turnOf(members, `0x${'ee'.repeat(20)}`, 0)).toBeUndefined()
  })
})
