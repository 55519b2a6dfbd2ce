/** Each refusal has a name, and an attempt that is already stored is checked again before dealing. */
import { describe, expect, it } from 'vitest'
import { deal } from '../../../../kms/epoch/act/deal.ts'
import {
  checkCommittee,
  checkTerms,
  permitDealing,
  type Refusal,
} from '../../../../kms/epoch/act/permit.ts'
import { rotateEncryptionKey } from '../../../../kms/epoch/memory/own-keys.ts'
import { listedMemberOf } from '../../../../kms/epoch/rules/member-list.ts'
import type { EpochOptions, NodeState } from '../../../../kms/epoch/rules/state.ts'
import { blobHash, encodeDealing, parseDealing } from '../../../../sdk/protocol/dealing.ts'
import type { Removals } from '../../../../sdk/protocol/removals.ts'
import { ristrettoPublicKey } from '../../../../sdk/protocol/ristretto.ts'
import {
  attemptIdOf,
  type Proposal,
  parseEncryptionKey,
  parseProposal,
} from '../../../../sdk/protocol/terms.ts'
import type { Terms } from '../../../../sdk/protocol/types.ts'
import { corrupt } from '../byzantine/attacks.ts'
import { announcementOf } from '../byzantine/keys.ts'
import { proposalOf } from '../byzantine/proposer.ts'
import { boot, bootAll, createWorld, DOMAIN, nodeAt, runUntil } from '../kit.ts'
import { attemptOf, copyOf, type Members, openMembers, proposalNow } from '../members.ts'
import { A, NON_MEMBER, winnerOf } from '../rules/kit.ts'
import { addressOf, establish, goOn, infos, newest } from '../scenario-kit.ts'
import { dealingOf } from '../succession/kit.ts'

const HASH = `0x${'5e'.repeat(32)}` as const

async function begin(options: Partial<EpochOptions> = {}): Promise<Members> {
  const set = await openMembers(options)
  for (const member of set.members) await member.look()
  return set
}

const lastRefusal = ({ world }: Members) => world.reports.at(-1)?.detail?.refusal

type Change = (honest: Proposal, set: Members) => Proposal | Promise<Proposal>
const terms =
  (change: (honest: Terms) => Partial<Terms>): Change =>
  (honest) => ({ ...honest, terms: { ...honest.terms, ...change(honest.terms) } })
/** Another key of a member, which that member has signed. */
const keyOf =
  (seat: 1 | 3): Change =>
  async (honest, { members }) => {
    const { sim, address } = members[seat]
    const record = parseEncryptionKey(await announcementOf(sim, ristrettoPublicKey(5n), 2e9))
    return {
      ...honest,
      terms: { ...honest.terms, members: honest.terms.members.with(seat, { ...record, address }) },
      records: honest.records.with(seat, record),
    }
  }
const LIST = infos(4).map(listedMemberOf)
const same: Change = (honest) => honest

describe.each<[Refusal, Change, Partial<EpochOptions>?]>([
  ['wrong-threshold', terms(() => ({ threshold: 1 }))],
  ['wrong-admission', terms(() => ({ admission: { leastMembers: 2, newcomerSeconds: 0 } }))],
  ['unknown-block', terms(({ configBlock }) => ({ configBlock: { ...configBlock, hash: HASH } }))],
  ['stale-block', terms(({ configBlock }) => ({ configBlock: { ...configBlock, timestamp: 1 } }))],
  ['key-signature', (honest) => ({ ...honest, records: honest.records.toReversed() })],
  ['key-not-served', keyOf(1)],
  ['own-key-lost', keyOf(3)],
  ['no-consent-to-dkg', same, { genesis: false }],
  ['unlisted-member', same, { named: [] }],
  ['member-list-differs', same, { exactMembers: LIST.slice(1) }],
  [
    'member-list-differs',
    same,
    { exactMembers: [...LIST, { operator: NON_MEMBER, signingKey: A }] },
  ],
  [
    'member-list-differs',
    same,
    { exactMembers: LIST.map((one, i) => (i === 1 ? { ...one, signingKey: A } : one)) },
  ],
])('%s', (refusal, change, options) => {
  const prepare = async () => {
    const set = await begin(options)
    const bytes = await proposalOf(set.members[0].sim, await change(await proposalNow(set), set))
    return { set, bytes, d: set.members[3] }
  }

  it('is logged for a proposal that arrives, which opens no attempt', async () => {
    const { set, bytes, d } = await prepare()
    await d.hear(bytes)
    expect([lastRefusal(set), d.cache.runtime.state().attempts]).toEqual([refusal, []])
  })

  it('is logged for an attempt that an earlier release stored, which gets no dealing', async () => {
    const { set, bytes, d } = await prepare()
    const { terms, proposer } = parseProposal(bytes)
    const attemptId = attemptIdOf(DOMAIN, terms)
    await d.cache.runtime.apply(
      [{ type: 'proposal', attemptId, terms, proposer, proposal: blobHash(bytes) }],
      [{ type: 'putBlob', bytes }],
    )
    expect(await deal(d.cache, attemptOf(d))).toBe(false)
    expect([lastRefusal(set), attemptOf(d).dealings]).toEqual([refusal, []])
  })
})

it('one forged signature, or one operator that is not registered, is enough for a refusal', async () => {
  const set = await begin()
  const honest = parseProposal(await proposalOf(set.members[0].sim, await proposalNow(set)))
  const check = (change: Partial<Proposal>, operators = set.world.chain.members) =>
    checkCommittee(DOMAIN, { ...honest, ...change }, operators, undefined)
  const { records } = honest
  expect([
    check({}),
    check({}, set.world.chain.members.slice(0, 3)),
    check({ proposer: set.members[1].address }),
    check({ proposer: NON_MEMBER }),
    check({ records: records.with(1, Object(records[2])) }),
    check({ records: records.slice(0, 3) }),
  ]).toEqual([
    undefined,
    'wrong-members',
    'proposer-signature',
    'proposer-signature',
    'key-signature',
    'key-signature',
  ])
})

function withState({ cache: { runtime } }: Members['members'][0], change: Partial<NodeState>) {
  const state = { ...runtime.state(), ...change }
  Object.assign(runtime, { state: () => state })
}

it('a stored attempt that removes a member gets a dealing only within a known removal limit', async () => {
  const admission = { leastMembers: 4, newcomerSeconds: 1_000 }
  const set = await begin({ admission, genesis: false })
  const [a, , , d] = set.members
  const honest = await proposalNow(set)
  const { members, configBlock } = honest.terms
  const removed = { address: NON_MEMBER, encryptionKey: ristrettoPublicKey(5n) }
  const last = winnerOf(0, { admission, configBlock, members: [...members, removed] })
  const terms = { ...honest.terms, epoch: 1, prev: last.hash }
  const bytes = await proposalOf(a.sim, { ...honest, terms })
  await d.cache.runtime.deps.store.commit([{ type: 'putBlob', bytes }])
  const permit = (removals: Removals) => {
    const log = { ...d.cache.runtime.state().log, nextEpoch: 1, winners: [{ ...last, removals }] }
    withState(d, { log })
    return permitDealing(d.cache, Object({ proposal: blobHash(bytes), terms, dealings: [] }))
  }
  const now = configBlock.timestamp
  expect(await permit({ times: [], unknownUntil: 0 })).toMatchObject({ dealer: d.address })
  expect(await permit({ times: [now, now], unknownUntil: 0 })).toBe('removal-limit')
  expect(await permit({ times: [], unknownUntil: now })).toBe('removals-unknown')
})

it('a backed-up share is dealt only after outputs that are requested and known to be genuine', async () => {
  const admission = { leastMembers: 4, newcomerSeconds: 1_000 }
  const set = await begin({ admission, genesis: false })
  const [a, , , d] = set.members
  const honest = await proposalNow(set)
  const { members, configBlock } = honest.terms
  const removed = { address: NON_MEMBER, encryptionKey: ristrettoPublicKey(5n) }
  const first = winnerOf(0, { admission, configBlock, members: [...members, removed] })
  const doubtful = {
    ...winnerOf(1, { admission, configBlock, members }),
    certificate: { signatures: [] },
  }
  const terms = { ...honest.terms, epoch: 2, prev: doubtful.hash }
  const bytes = await proposalOf(a.sim, { ...honest, terms })
  await d.cache.runtime.deps.store.commit([{ type: 'putBlob', bytes }])
  const now = configBlock.timestamp
  const permit = async ({
    times = [now, now],
    unknownUntil = 0,
    latestEpoch = 1,
    from = first,
    verifiedEpoch = -1,
    statuses = ['good', 'good', 'unchecked'],
    constants = first.output.publicShares,
  }) => {
    const winners = [{ ...first, removals: { times, unknownUntil } }, doubtful]
    withState(d, { log: { ...d.cache.runtime.state().log, nextEpoch: 2, winners } })
    d.cache.confirmations = { verifiedEpoch, confirmedEpoch: -1 }
    d.cache.recovery.request = { latestEpoch, shares: [] }
    d.cache.recovery.plan = { after: doubtful.hash, table: from.output, tableHash: HASH, since: 0 }
    const dealings = []
    for (const [i, status] of statuses.entries()) {
      const dealer = members[i]?.address ?? NON_MEMBER
      const { bytes: empty } = dealingOf(dealer, { signer: A })
      const blob = encodeDealing({ ...parseDealing(empty), commitment: constants.slice(i, i + 1) })
      await d.cache.runtime.deps.store.commit([{ type: 'putBlob', bytes: blob }])
      dealings.push({ dealer, hash: blobHash(blob), status })
    }
    const attempt = Object({ proposal: blobHash(bytes), terms, dealings })
    const result = await permitDealing(d.cache, attempt)
    return typeof result === 'string' ? result : result.recoverFrom
  }
  for (const genuine of [
    { times: [] },
    { verifiedEpoch: 1 },
    { from: doubtful },
    { statuses: ['good', 'good', 'good'] },
  ])
    expect(await permit(genuine)).toBe(HASH)
  for (const suspect of [
    {},
    { times: [], unknownUntil: now },
    { statuses: ['good', 'good', 'good'], constants: first.output.publicShares.toReversed() },
  ])
    expect(await permit(suspect)).toBe('recovery-after-unverified-output')
  expect(await permit({ times: [], latestEpoch: 0 })).toBe('recovery-request-ended')
})

it('only an expired leave of the same member that is no older cancels the one that a proposal names', async () => {
  const set = await begin()
  const [{ terms }, d] = [await proposalNow(set), set.members[3]]
  const now = terms.configBlock.timestamp
  const named = { operator: NON_MEMBER, saidAt: 1, notAfter: now + 9, signature: new Uint8Array() }
  const changes = [{}, { saidAt: 1 }, { operator: d.address }, { saidAt: 0 }, { notAfter: now }]
  const refusals = changes.map((change) => {
    withState(d, { leaves: [{ ...named, saidAt: 2, notAfter: now - 1, ...change }] })
    return checkTerms(d.cache, { ...terms, leaves: [named] })
  })
  expect(refusals).toEqual(['cancelled-leave', 'cancelled-leave', undefined, undefined, undefined])
})

it('a key that an accepted proposal has superseded is refused after a restart, even at its URL', async () => {
  const set = await begin()
  const [a, b, c, d] = set.members
  const [outdated, old] = [await proposalOf(c.sim, await proposalNow(set)), b.cache.keys]
  b.cache.keys = await rotateEncryptionKey(b.cache.runtime.deps, old)
  expect(await d.hear(await proposalOf(a.sim, await proposalNow(set)))).toBe('accepted')
  b.cache.keys = old
  const restarted = await copyOf(set, d)
  await restarted.look()
  expect([await restarted.hear(outdated), lastRefusal(set)]).toEqual(['refused', 'superseded-key'])
})

describe('an operator without consent to a DKG', () => {
  it('takes no part in one, warns, and shows the refusal in its status', async () => {
    const world = createWorld({ seed: 1, n: 4, options: { genesis: false, attemptMs: 4_000 } })
    for (const sim of world.nodes.slice(1)) await boot(world, sim)
    world.options = { ...world.options, genesis: true }
    await bootAll(world)
    const failures = () => nodeAt(world, 1).node?.status().failures ?? []
    expect(await runUntil(world, () => failures().length > 0, 120)).toBe(true)
    const failure = { what: 'accept', code: 'no-consent-to-dkg' }
    expect(failures()).toMatchObject([failure])
    expect(world.reports).toContainEqual(
      expect.objectContaining({ level: 'warn', detail: failure }),
    )
    expect(world.chain.entries()).toEqual([])
  })

  it('signs no candidate of an attempt that it stored before', async () => {
    const set = await begin()
    const [a, b, c, d] = set.members
    for (let i = 0; i < 3; i++)
      for (const member of [a, b, c, d]) {
        await member.work('proposeTerms', 'deal', 'check', 'proposeCandidate')
        await member.speak()
      }
    await a.work('proposeCandidate')
    await a.speak()
    set.world.options = { ...set.world.options, genesis: false }
    for (const [member, status] of [
      [await copyOf(set, d), 'bad'],
      [d, 'good'],
    ] as const) {
      await member.look()
      await member.work('checkCandidate')
      expect(attemptOf(member).candidates).toMatchObject([{ status }])
    }
  })
})

it('a step that keeps failing reaches the status, and leaves it when it succeeds', async () => {
  const { world, sealed } = await establish({ seed: 2, n: 4 })
  const { identity, node } = nodeAt(world, 0)
  const { sign } = identity.signer
  identity.signer.sign = () => Promise.reject(new Error('the signer refuses'))
  const isListed = () => node?.status().failures?.some(({ what }) => what === 'deal') === true
  expect(await runUntil(world, isListed, 100)).toBe(true)
  identity.signer.sign = sign
  await goOn(world, sealed, { epochs: 2 })
  expect(isListed()).toBe(false)
})

it('a member whose dealing makes its own share zero is named, and its dealing is left out', async () => {
  const { world, sealed } = await establish({ seed: 1, n: 4, options: { patienceMs: 5_000 } })
  const liar = nodeAt(world, 3)
  corrupt(world, liar, 'deals itself a share of zero')
  await goOn(world, sealed, { who: world.nodes.slice(0, 3) })
  expect(newest(world).output.dealings.map(({ dealer }) => dealer)).not.toContain(addressOf(liar))
  expect(world.reports).toContainEqual(
    expect.objectContaining({ level: 'warn', detail: { member: addressOf(liar) } }),
  )
})
