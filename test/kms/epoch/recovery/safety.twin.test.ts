/** The safety table of docs/explanation/recovery.md, one step of one operator at a time. */
import { beforeAll, describe, expect, it } from 'vitest'
import { readKeyBackup } from '../../../../kms/custody/backup.ts'
import { prepareRecovery } from '../../../../kms/custody/recover.ts'
import { verifyKey } from '../../../../kms/custody/restore.ts'
import { proposeCandidate } from '../../../../kms/epoch/act/certify.ts'
import { deal } from '../../../../kms/epoch/act/deal.ts'
import { loadEncryptionKeys } from '../../../../kms/epoch/memory/own-keys.ts'
import {
  encodeOffer,
  encodeShareTable,
  offerStatement,
  type RecoveryOffer,
  type ShareTable,
  tableRefOf,
} from '../../../../kms/epoch/recovery/messages.ts'
import {
  negotiate,
  receiveOffer,
  recoveryStatus,
} from '../../../../kms/epoch/recovery/negotiate.ts'
import { readRequest, requestWrite } from '../../../../kms/epoch/recovery/request.ts'
import { offeredTable } from '../../../../kms/epoch/recovery/state.ts'
import { parseDealing } from '../../../../sdk/protocol/dealing.ts'
import { lastWinner, type Winner } from '../../../../sdk/protocol/log.ts'
import type { Domain } from '../../../../sdk/protocol/types.ts'
import { createMemoryMedium, openMemoryStore } from '../../../kit/memory-store.ts'
import { hashOf } from '../../../sdk/protocol/kit.ts'
import { backUp } from '../disaster.ts'
import { evaluatePolynomial, GROUP, operatorX, publicShareOf } from '../group.ts'
import { DOMAIN, seededRng } from '../kit.ts'
import { attemptOf, copyOf, type Member, type Members, openMembers, proceed } from '../members.ts'

let set: Members
let latest: Winner

beforeAll(async () => {
  set = await openMembers({ reshareSeconds: 2 })
  const { world, members } = set
  const [first] = members
  await proceed(world, members, () =>
    members.every(({ cache }) => cache.runtime.state().log.winners.length === 1),
  )
  // Nobody deals from here on: copies of the members do, each in its own way.
  for (let turn = 0; turn < 60 && first.cache.runtime.state().attempts.length === 0; turn++) {
    world.clock += 2_000
    world.chain.mine()
    for (const member of members) await member.look()
    await first.work('proposeTerms')
  }
  await first.speak('sendProposal')
  latest = lastWinner(first.cache.runtime.state().log) as Winner
})

async function copy(index = 0): Promise<Member> {
  const member = await copyOf(set, set.members[index] as Member)
  await member.look()
  return member
}

/** Gives the operator a backup of an earlier epoch with this polynomial. */
function withBackup({ cache, address }: Member, polynomial: bigint[], mpk = latest.output.mpk) {
  const shareOf = (operator: `0x${string}`) => evaluatePolynomial(polynomial, operatorX(operator))
  const { members } = latest.output
  const publicShares = members.map((member) => publicShareOf(shareOf(member.address)))
  const table: ShareTable = { epoch: 0, threshold: polynomial.length, mpk, members, publicShares }
  const ref = tableRefOf(table)
  const share = GROUP.serializeScalar(shareOf(address))
  cache.recovery.request = { latestEpoch: latest.output.epoch, shares: [{ table, ref, share }] }
  return { table, ref, share }
}

function withPlan(member: Member, polynomial: bigint[]): Member {
  const { table, ref } = withBackup(member, polynomial)
  member.cache.recovery.plan = { after: latest.hash, table, tableHash: ref.hash, since: 0 }
  return member
}

async function offerOf(
  index: number,
  change: Partial<RecoveryOffer> = {},
  domain: Domain = DOMAIN,
) {
  const { address, sim } = set.members[index] as Member
  const offer = {
    operator: address,
    after: latest.hash,
    tables: [tableRefOf(latest.output)],
    expiresAt: set.world.chain.now(),
    ...change,
  }
  return { ...offer, signature: await sim.identity.signer.sign(offerStatement(domain, offer)) }
}

describe('recovery offers', () => {
  const send = (to: Member, offer: RecoveryOffer) => receiveOffer(to.cache, encodeOffer(offer))

  it.each<[string, () => Promise<RecoveryOffer>]>([
    ['for another output', () => offerOf(1, { after: hashOf('earlier') })],
    ['that has expired', () => offerOf(1, { expiresAt: set.world.chain.now() - 1 })],
    ['without a table', () => offerOf(1, { tables: [] })],
    ['signed by another member', () => offerOf(1, { operator: set.members[2].address })],
    ['for another chain', () => offerOf(1, {}, { ...DOMAIN, chainId: 1 })],
    ['for another operator set', () => offerOf(1, {}, { ...DOMAIN, operatorSetId: 99 })],
    [
      'for another key',
      () => offerOf(1, {}, { ...DOMAIN, delegation: { chainId: 9, contract: DOMAIN.avs } }),
    ],
    [
      'moved to this output',
      async () => ({ ...(await offerOf(1, { after: hashOf('earlier') })), after: latest.hash }),
    ],
    ['with a later expiry', async () => ({ ...(await offerOf(1)), expiresAt: 2 ** 40 })],
    [
      'with other tables',
      async () => ({
        ...(await offerOf(1)),
        tables: [{ ...tableRefOf(latest.output), hash: hashOf('forged') }],
      }),
    ],
  ])('an offer %s is refused', async (_, make) => {
    const member = await copy()
    expect(send(member, await make())).toBe('refused')
    expect(member.cache.recovery.offers.size).toBe(0)
    expect(send(member, await offerOf(1))).toBe('accepted')
  })

  it('a non-member’s offer is refused, and an offer before the first poll gets "later"', async () => {
    expect(send(await copy(), await offerOf(1, { operator: DOMAIN.avs }))).toBe('refused')
    const starting = await copyOf(set, set.members[0])
    expect(send(starting, await offerOf(1))).toBe('later')
    expect(await negotiate(starting.cache)).toBe(false)
  })

  it('an offer appears in the status of an operator that requested no recovery', async () => {
    const member = await copy()
    expect(recoveryStatus(member.cache)).toBeUndefined()
    const tables = [4, 2].map((epoch) => ({ ...tableRefOf(latest.output), epoch }))
    send(member, await offerOf(1, { tables }))
    expect(recoveryStatus(member.cache)).toEqual({
      requested: false,
      offers: [{ operator: set.members[1].address, oldestEpoch: 2, newestEpoch: 4 }],
      offersNeeded: 3,
      fromEpoch: null,
    })
  })

  it('an older offer does not replace a newer one', async () => {
    const member = await copy()
    const newer = await offerOf(1, { expiresAt: set.world.chain.now() + 60 })
    for (const offer of [await offerOf(1), newer, await offerOf(1)]) send(member, offer)
    expect([...member.cache.recovery.offers.values()]).toEqual([newer])
  })

  it('an offer is refused from a registered operator that is not a member of the latest output', async () => {
    const member = await copy()
    const { runtime } = member.cache
    const state = runtime.state()
    const output = { ...latest.output, members: latest.output.members.slice(0, 3) }
    runtime.state = () => ({ ...state, log: { ...state.log, winners: [{ ...latest, output }] } })
    expect(send(member, await offerOf(3))).toBe('refused')
  })

  describe('selection of a recovery plan', () => {
    async function withOffers(from: number[], mpk?: Uint8Array): Promise<Member> {
      const member = await copy()
      const { ref } = withBackup(member, [1n, 2n, 3n], mpk)
      for (const index of from) send(member, await offerOf(index, { tables: [ref] }))
      await negotiate(member.cache)
      return member
    }

    it('a plan requires a threshold of offers for this master key', async () => {
      expect((await withOffers([1])).cache.recovery.plan).toBeUndefined()
      expect((await withOffers([1, 2])).cache.recovery.plan?.after).toBe(latest.hash)
      expect((await withOffers([1, 2, 3], publicShareOf(1n))).cache.recovery.plan).toBeUndefined()
    })

    it('a plan is reused until the clock is set back, and peers can fetch its share table', async () => {
      const { cache } = await withOffers([1, 2])
      const plan = cache.recovery.plan ?? expect.fail()
      await negotiate(cache)
      expect(cache.recovery.plan).toBe(plan)
      cache.recovery.plan = { ...plan, since: plan.since + 1 }
      await negotiate(cache)
      expect(cache.recovery.plan).toEqual(plan)
      expect(offeredTable(cache.recovery, plan.tableHash)).toEqual(encodeShareTable(plan.table))
      expect(offeredTable(cache.recovery, hashOf('other'))).toBeUndefined()
    })

    it.each(['expires', 'loses its registration'])(
      'a plan is dropped when an offer or its sender %s',
      async (what) => {
        const { cache } = await withOffers([1, 2])
        const view = cache.runtime.view()
        const operators = view.operators && {
          ...view.operators,
          operators: view.operators.operators.filter(
            ({ address }) => address !== set.members[1].address,
          ),
        }
        cache.runtime.setView(
          what === 'expires'
            ? { ...view, latestTime: view.latestTime + 1 }
            : { ...view, operators },
        )
        await negotiate(cache)
        expect(cache.recovery.plan).toBeUndefined()
      },
    )
  })
})

it('an operator neither offers nor keeps its old shares once a later epoch has settled', async () => {
  const member = await copy()
  const { cache } = member
  const { store } = cache.runtime.deps
  const backup = withBackup(member, [1n, 2n, 3n])
  await store.commit([requestWrite(0, [backup])])
  await negotiate(cache)
  expect(await readRequest(store)).toBeDefined()
  const state = cache.runtime.state()
  const successor = { ...latest, hash: hashOf('next'), output: { ...latest.output, epoch: 1 } }
  const log = { ...state.log, winners: [latest, successor] }
  cache.runtime.state = () => ({ ...state, log, finalTime: latest.output.vetoBy })
  await negotiate(cache)
  expect(cache.recovery.offers.size).toBe(0)
  expect(await readRequest(store)).toBeDefined()
  cache.runtime.state = () => ({ ...state, log })
  await negotiate(cache)
  expect([cache.recovery.request, await readRequest(store)]).toEqual([undefined, undefined])
})

describe('in one attempt', () => {
  async function dealingBy(member: Member): Promise<Uint8Array> {
    await deal(member.cache, attemptOf(member))
    const own = attemptOf(member).dealings.find(({ dealer }) => dealer === member.address)
    return member.sim.medium.blobs.get(own?.hash ?? '0x') ?? new Uint8Array(0)
  }

  it('a dealer with one seed uses another polynomial and cipher key for each share', async () => {
    const dealers = [
      await copy(),
      withPlan(await copy(), [1n, 2n, 3n]),
      withPlan(await copy(), [1n, 5n, 7n]),
    ]
    const name = { kind: 'dealer-seed', epoch: 1, id: '' } as const
    const randomness = []
    for (const dealer of dealers) {
      await dealer.cache.runtime.deps.store.commit([
        { type: 'putSecret', name, value: new Uint8Array(32).fill(7) },
      ])
      const { commitment, ephemeral } = parseDealing(await dealingBy(dealer))
      randomness.push(...[...commitment.slice(1), ephemeral].map(String))
    }
    expect(new Set(randomness).size).toBe(9)
  })

  it('a recipient accepts only dealings of the agreed table', async () => {
    const recipient = withPlan(await copy(), [1n, 2n, 3n])
    const dealers = [
      withPlan(await copy(1), [1n, 2n, 3n]),
      withPlan(await copy(2), [1n, 5n, 7n]),
      await copy(3),
    ]
    for (const dealer of dealers) await recipient.hear(await dealingBy(dealer))
    await recipient.work('check')
    expect(attemptOf(recipient).dealings.map(({ status }) => status)).toEqual([
      'good',
      'bad',
      'bad',
    ])
  })

  it('no output is proposed from fewer dealings than the earlier threshold', async () => {
    const polynomial = [1n, 2n, 3n, 4n]
    const proposer = withPlan(await copy(), polynomial)
    for (const index of [1, 2, 3])
      await proposer.hear(await dealingBy(withPlan(await copy(index), polynomial)))
    const attempt = attemptOf(proposer)
    expect(await proposeCandidate(proposer.cache, attempt, attempt.dealings)).toBe(false)
  })

  it('no member signs an output of shares that belong to another master key', async () => {
    const polynomial = [1n, 2n, 3n]
    const proposer = withPlan(await copy(), polynomial)
    for (const index of [1, 2, 3])
      await proposer.hear(await dealingBy(withPlan(await copy(index), polynomial)))
    const attempt = attemptOf(proposer)
    const dealings = attempt.dealings.map(({ dealer, hash }) => ({ dealer, hash }))
    await proposeCandidate(proposer.cache, attempt, dealings)
    await proposer.work('checkCandidate')
    expect(attemptOf(proposer).candidates.map(({ status }) => status)).toEqual(['bad'])
  })
})

it('a request offers the shares of a store that is in use, and leaves that store as it is', async () => {
  const { address: operator, cache } = await copy()
  const { store, rng } = cache.runtime.deps
  const saved = { domain: DOMAIN, encryptionKeys: [], shares: [], imported: undefined }
  const input = { operator, saved, latest: latest.output, rng, nowSeconds: 0 }
  await expect(prepareRecovery(store, { ...input, epoch: 1 })).rejects.toThrow(
    'no share of epoch 1',
  )
  const head = await store.head()
  await store.commit((await prepareRecovery(store, { ...input, epoch: 0 })).writes)
  expect((await readRequest(store))?.shares.map(({ ref }) => ref)).toEqual([
    tableRefOf(latest.output),
  ])
  expect(await store.head()).toEqual(head)
  const name = { kind: 'recovery', epoch: 0, id: '' } as const
  await store.commit([{ type: 'putSecret', name, value: Uint8Array.of(1) }])
  await expect(readRequest(store)).rejects.toMatchObject({ code: 'STORE_CORRUPT' })
})

describe('a forged backup', () => {
  const request = async (change: object = {}) => {
    const { address: operator, sim } = set.members[0]
    const store = openMemoryStore(createMemoryMedium())
    const saved = await backUp(set.world, sim)
    const entropy = { rng: seededRng(1, 'recover'), nowSeconds: 0 }
    const input = { operator, saved, latest: { ...latest.output, ...change }, ...entropy }
    await store.commit((await prepareRecovery(store, input)).writes)
    return store
  }

  it('does not choose the key to which new shares are encrypted', async () => {
    const { runtime, keys } = set.members[0].cache
    const { record } = await loadEncryptionKeys({ ...runtime.deps, store: await request() })
    expect(record.encryptionKey).not.toEqual(keys.record.encryptionKey)
    expect(record.sequence).toBeGreaterThan(keys.record.sequence)
  })

  it('is refused if its share is not that of its output', async () => {
    const { address: operator, cache } = set.members[0]
    const backup = await readKeyBackup(cache.runtime.deps.store, DOMAIN)
    const shares = backup.shares.map((one) => ({ ...one, share: GROUP.serializeScalar(1n) }))
    expect(() => verifyKey({ operator, domain: DOMAIN }, { ...backup, shares })).toThrow(
      'a share does not match its output',
    )
  })

  it('is refused if it is of another master key, a retired member or too few members', async () => {
    await expect(request({ mpk: publicShareOf(1n) })).rejects.toThrow('another master key')
    const { members } = latest.output
    await expect(request({ members: members.slice(1) })).rejects.toThrow('not a member')
    await expect(request({ members: members.slice(0, 2) })).rejects.toThrow('too few members')
  })
})
