/**
 * In which attempts of others an operator takes part. A proposal is what an honest member would
 * name now, with one thing changed, signed by one of the members.
 */
import { describe, expect, it } from 'vitest'
import { rotateEncryptionKey } from '../../../../kms/epoch/memory/own-keys.ts'
import type { EpochOptions } from '../../../../kms/epoch/rules/state.ts'
import type { Address, BlockRef } from '../../../../sdk/chain/types.ts'
import { leaveStatement } from '../../../../sdk/protocol/leave.ts'
import { MAX_CONFIG_AGE_SECONDS } from '../../../../sdk/protocol/log.ts'
import { parseEncryptionKey, parseProposal } from '../../../../sdk/protocol/terms.ts'
import type { Leave, Terms } from '../../../../sdk/protocol/types.ts'
import { proposalOf } from '../byzantine/proposer.ts'
import { createIdentities, DOMAIN } from '../kit.ts'
import {
  attemptOf,
  copyOf,
  type Member,
  type Members,
  openMembers,
  proceed,
  proposalNow,
} from '../members.ts'

const HASH = `0x${'5e'.repeat(32)}` as const

async function begin(options: Partial<EpochOptions> = {}): Promise<Members> {
  const set = await openMembers(options)
  // From here on each new block makes another one final.
  await pass(set, 6)
  return set
}

/** After the first epoch, whose output is settled and shared by all. */
async function untilKey(set: Members): Promise<void> {
  const isDone = ({ cache }: Member) =>
    cache.runtime.state().finalTime >
    (cache.runtime.state().log.winners[0]?.output.activateAt ?? 2e9)
  await proceed(set.world, set.members, () => set.members.every(isDone))
}

async function propose(set: Members, from: Member, terms: Partial<Terms> = {}, left?: Address) {
  const honest = await proposalNow(set)
  const records = honest.records.slice(-(terms.members ?? honest.terms.members).length)
  return proposalOf(from.sim, { ...honest, records, terms: { ...honest.terms, ...terms } }, left)
}

/** Blocks go by until the last final one is so much younger. */
async function pass(set: Members, seconds: number): Promise<void> {
  for (let i = 0; i < seconds / 2; i++) set.world.chain.mine()
  set.world.clock += seconds * 1000
  for (const member of set.members) await member.look()
}

/** Counts the questions to the chain for the operator set of a block. */
function countQuestions({ cache }: Member): { asked: number; answer?: () => Promise<undefined> } {
  const count: ReturnType<typeof countQuestions> = { asked: 0 }
  const { operatorsAt } = cache
  cache.operatorsAt = (block) => {
    count.asked++
    return count.answer?.() ?? operatorsAt(block)
  }
  return count
}

describe('a proposal for the first epoch', () => {
  it('is accepted and stored once its block is final here, and accepted again when repeated', async () => {
    const set = await begin()
    const [a, b, , d] = set.members
    const { state, deps } = d.cache.runtime
    const bytes = await propose(set, a)
    expect(await d.hear(bytes)).toBe('accepted')
    expect(attemptOf(d)).toMatchObject({
      proposer: a.address,
      terms: { configBlock: { number: state().through } },
    })
    expect(await deps.store.blob(attemptOf(d).proposal)).toEqual(bytes)
    expect(await d.hear(bytes)).toBe('accepted')
    expect(state().attempts).toHaveLength(1)
    // Each proposer has one at a time.
    await pass(set, 2)
    const count = countQuestions(d)
    expect(await d.hear(await propose(set, a))).toBe('later')
    expect(count.asked).toBe(0)
    expect(await d.hear(await propose(set, b))).toBe('accepted')
    await pass(set, set.world.options.attemptMs / 1000)
    expect(await d.hear(await propose(set, a))).toBe('accepted')
  })

  it.each<[string, string, (terms: Terms) => Partial<Terms>]>([
    ['later', 'an epoch that is not open yet', () => ({ epoch: 1, prev: HASH })],
    [
      'later',
      'a block that is not final here yet',
      ({ configBlock }) => ({ configBlock: { ...configBlock, number: configBlock.number + 1n } }),
    ],
    ['refused', 'another key', () => ({ prev: HASH })],
    [
      'refused',
      'other rules for members',
      () => ({ admission: { leastMembers: 2, newcomerSeconds: 0 } }),
    ],
    ['refused', 'a member too few', ({ members }) => ({ members: members.slice(1) })],
    [
      'refused',
      'a block that the chain does not have',
      ({ configBlock }) => ({ configBlock: { ...configBlock, hash: HASH } }),
    ],
    [
      'refused',
      'another time of its block',
      ({ configBlock }) => ({
        configBlock: { ...configBlock, timestamp: configBlock.timestamp - 1 },
      }),
    ],
  ])('gets the response "%s" if it names %s', async (answer, _name, change) => {
    const set = await begin()
    const [, b, , d] = set.members
    const { terms } = await proposalNow(set)
    expect(await d.hear(await propose(set, b, change(terms)))).toBe(answer)
    expect(d.cache.runtime.state().attempts).toEqual([])
  })

  it.each([0, 1, 2, 4, 255])(
    'gets no dealing if it names a threshold of %i for four members',
    async (threshold) => {
      const set = await begin()
      const [, b, , d] = set.members
      const response = await d.hear(await propose(set, b, { threshold }))
      await d.work('deal')
      const dealings = d.cache.runtime.state().attempts.flatMap((attempt) => attempt.dealings)
      expect([response, dealings]).toEqual(['refused', []])
    },
  )

  it('is refused by an operator whose allowlist lacks a member', async () => {
    const named = createIdentities(4).map(({ info }) => info.address)
    for (const [names, answer] of [
      [named, 'accepted'],
      [named.slice(1), 'refused'],
    ] as const) {
      const set = await begin({ named: names })
      const [a, , , d] = set.members
      expect(await d.hear(await propose(set, a))).toBe(answer)
    }
  })

  it('must name a block that is recent enough for its entry', async () => {
    const set = await begin()
    const [a, , , d] = set.members
    const { block } = await set.world.chain.membership.current()
    await pass(set, MAX_CONFIG_AGE_SECONDS / 2)
    const late = await copyOf(set, d)
    expect(await d.hear(await propose(set, a, { configBlock: block }))).toBe('accepted')
    await pass(set, 2)
    await late.look()
    expect(await late.hear(await propose(set, a, { configBlock: block }))).toBe('refused')
  })

  it('waits while an entry that is not final yet decides its epoch', async () => {
    const set = await openMembers()
    const [a, b, c, d] = set.members
    d.listens = false
    await proceed(set.world, [a, b, c], () => set.world.chain.entries().length > 0)
    await d.look()
    expect(d.cache.runtime.view().pending.winners).toHaveLength(1)
    expect(await d.hear(await propose(set, b))).toBe('later')
  })

  it('an evicted proposal gets "later" while the list of attempts is full', async () => {
    const set = await begin()
    const [a, b, c, d] = set.members
    const messages: Uint8Array[] = []
    for (const proposer of [a, b, c, a, b, c, a]) {
      await pass(set, proposer === a ? set.world.options.attemptMs / 1000 : 2)
      const message = await propose(set, proposer)
      messages.push(message)
      expect(await d.hear(message)).toBe('accepted')
    }
    const [first = new Uint8Array(0)] = messages
    await pass(set, set.world.options.attemptMs / 1000)
    expect(d.cache.runtime.state().attempts).toHaveLength(6)
    expect(await d.hear(first)).toBe('later')
    expect(await d.hear(await propose(set, b))).toBe('accepted')
    // Another proposer may need the same terms.
    expect(await d.hear(await proposalOf(c.sim, parseProposal(first)))).toBe('accepted')
  })
})

describe('reading the operator set that a proposal names', () => {
  const unknown = (set: Members, from: Member, place: number) =>
    proposalNow(set).then(({ terms: { configBlock } }) =>
      propose(set, from, {
        configBlock: { ...configBlock, hash: `0x${`${place}e`.repeat(32)}` },
      }),
    )

  it('the operator set is not read for a proposal with an invalid signature', async () => {
    const set = await begin()
    const [a, b, , d] = set.members
    const count = countQuestions(d)
    const bytes = await propose(set, a)
    expect(await d.hear(bytes.with(-1, (bytes.at(-1) ?? 0) ^ 0x80))).toBe('later')
    const { signer } = b.sim.identity
    const inItsName = { ...a, sim: { ...a.sim, identity: { ...a.sim.identity, signer } } }
    expect(await d.hear(await propose(set, inItsName))).toBe('later')
    expect(count.asked).toBe(0)
  })

  it('the operator set is read once per unknown block, for at most eight blocks per proposer and timeout', async () => {
    const set = await begin()
    const [a, b, , d] = set.members
    await d.cache.operatorsAt((await proposalNow(set)).terms.configBlock)
    const count = countQuestions(d)
    for (let place = 1; place <= 8; place++) {
      const message = await unknown(set, a, place)
      expect(await d.hear(message)).toBe('refused')
      expect(await d.hear(message)).toBe('refused')
    }
    expect(count.asked).toBe(8)
    expect(await d.hear(await unknown(set, a, 9))).toBe('later')
    expect(count.asked).toBe(8)
    expect(await d.hear(await unknown(set, b, 9))).toBe('refused')
    expect(count.asked).toBe(9)
    // For a block that is known here nobody has to be asked.
    expect(await d.hear(await propose(set, a))).toBe('accepted')
    await pass(set, set.world.options.attemptMs / 1000)
    expect(await d.hear(await unknown(set, a, 9))).toBe('refused')
  })

  it('the operator set is read again after a failure, and never twice concurrently', async () => {
    const set = await begin()
    const [a, , , d] = set.members
    const count = countQuestions(d)
    const bytes = await propose(set, a)
    count.answer = () => Promise.reject(new Error('the provider is down'))
    expect(await Promise.all([d.hear(bytes), d.hear(bytes)])).toEqual(['later', 'later'])
    expect(count.asked).toBe(1)
    delete count.answer
    expect(await d.hear(bytes)).toBe('accepted')
  })
})

describe('keys in a proposal', () => {
  it('may not be omitted or older than this operator knows, and the proposer is sent the newer record', async () => {
    const set = await begin()
    const [a, b, c, d] = set.members
    expect(await d.hear(await propose(set, a, {}, b.address))).toBe('refused')
    const told = a.letters.filter(({ kind }) => kind === 'encryptionKey')
    expect(told.map(({ bytes }) => parseEncryptionKey(bytes).operator)).toEqual([b.address])
    // Now it knows them all, and asks nobody.
    const { peers } = d.cache.runtime.deps
    let asked = 0
    const fetchEncryptionKey = async () => void asked++
    d.cache.runtime.deps.peers = { ...peers, fetchEncryptionKey }
    expect(await d.hear(await propose(set, a))).toBe('accepted')
    expect(asked).toBe(0)
    // An operator that cannot be asked is left out by honest proposers, too.
    const other = await copyOf(set, d, {
      peers: {
        ...peers,
        fetchEncryptionKey: async (peer) =>
          peer.address === c.address ? undefined : peers.fetchEncryptionKey(peer),
      },
    })
    await other.look()
    expect(await other.hear(await propose(set, b, {}, c.address))).toBe('accepted')
    expect(other.cache.peerKeys.has(b.address)).toBe(true)
    expect(other.cache.peerKeys.has(c.address)).toBe(false)
  })

  it('must include this operator’s newest, and a lost one makes it announce a newer key', async () => {
    const set = await begin()
    const [a, b, , d] = set.members
    const before = await propose(set, a)
    const { deps } = d.cache.runtime
    const silent = await copyOf(set, d)
    await silent.look()
    await silent.hear(await propose(set, a, {}, d.address))
    expect(silent.cache.lostSequence).toBe(-1)
    d.cache.keys = await rotateEncryptionKey(deps, d.cache.keys, 0)
    expect(await d.hear(before)).toBe('refused')
    expect(d.cache.lostSequence).toBe(-1)
    expect(await d.hear(await propose(set, a))).toBe('accepted')
    // The disk is gone, and with it the secret of the key that the others know.
    const { sequence } = d.cache.keys.record
    d.sim.medium.secrets.clear()
    const other = await copyOf(set, d)
    await pass(set, 2)
    await other.look()
    expect(await other.hear(await propose(set, b))).toBe('refused')
    expect(other.cache.lostSequence).toBe(sequence)
    expect(await other.hear(await propose(set, b, {}, d.address))).toBe('refused')
    expect(other.cache.lostSequence).toBe(sequence)
  })
})

it('a key without evidence is not dealt to until some peer supplies the evidence', async () => {
  const set = await begin()
  const [a, b, c, d] = set.members
  const asked = new Set<Address>()
  let witness: Address | undefined
  let isProven = false
  const careful = await copyOf(set, d, {
    peerAttestation: {
      refresh: async (peer, { operator }) => {
        if (operator !== a.address) return
        asked.add(peer.address)
        isProven ||= peer.address === witness
      },
      accepts: ({ operator }) => operator !== a.address || isProven,
    },
  })
  await careful.look()
  const proposal = await propose(set, b)
  expect(await careful.hear(proposal)).toBe('later')
  expect([...asked]).toEqual([a, b, c].map(({ address }) => address))
  witness = c.address
  expect(await careful.hear(proposal)).toBe('accepted')
})

describe('leaving operators', () => {
  async function leaveOf(
    { sim, address }: Member,
    saidAt: number,
    seconds: number,
  ): Promise<Leave> {
    const leave = { operator: address, saidAt, notAfter: seconds === 0 ? 0 : saidAt + seconds }
    return { ...leave, signature: await sim.identity.signer.sign(leaveStatement(DOMAIN, leave)) }
  }

  it('get no share once their leave is known, and are not omitted after cancelling it', async () => {
    const set = await begin()
    const [a, b, c, d] = set.members
    const { block } = await set.world.chain.membership.current()
    const said = await leaveOf(a, block.timestamp, 600)
    const { terms } = await proposalNow(set)
    const without = { members: terms.members.slice(1), leaves: [said], threshold: 2 }
    expect(await d.hear(await propose(set, b, without))).toBe('accepted')
    expect(d.cache.runtime.state().leaves).toEqual([said])
    await pass(set, 2)
    expect(await d.hear(await propose(set, c))).toBe('refused')
    // Its newer wish to go changes nothing about one that names the older.
    const again = await leaveOf(a, block.timestamp + 1, 600)
    await d.cache.runtime.apply([{ type: 'leave', leave: again }])
    const informed = await copyOf(set, d)
    await informed.look()
    expect(informed.cache.runtime.view().leaves).toEqual([again])
    expect(await informed.hear(await propose(set, c, without))).toBe('accepted')
    const back = await leaveOf(a, block.timestamp + 2, 0)
    await d.cache.runtime.apply([{ type: 'leave', leave: back }])
    await pass(set, 2)
    expect(await d.hear(await propose(set, c, without))).toBe('refused')
    expect(await d.hear(await propose(set, c))).toBe('accepted')
  })
})

describe('a proposal for the next epoch', () => {
  it('follows the last output and a block that is no older than its own', async () => {
    const set = await openMembers({ reshareSeconds: 10 })
    const { block: first } = await set.world.chain.membership.current()
    await pass(set, 10)
    await untilKey(set)
    await pass(set, 20)
    const [a, b, , d] = set.members
    const [winner] = d.cache.runtime.state().log.winners
    const old: BlockRef | undefined = winner?.output.configBlock
    if (old === undefined) throw new Error('no key')
    expect(await d.hear(await propose(set, a, { epoch: 0 }))).toBe('refused')
    expect(await d.hear(await propose(set, a, { prev: HASH }))).toBe('refused')
    expect(await d.hear(await propose(set, a, { configBlock: first }))).toBe('refused')
    expect(await d.hear(await propose(set, a, { configBlock: old }))).toBe('accepted')
    expect(await d.hear(await propose(set, b))).toBe('accepted')
  })

  it('is accepted when it is due by chain time, or when a member has a new key', async () => {
    const set = await openMembers({ reshareSeconds: 101 })
    await untilKey(set)
    const [a, b, c, d] = set.members
    const activateAt = d.cache.runtime.state().log.winners[0]?.output.activateAt ?? 0
    const { options } = set.world
    // A few seconds before its time, by the newest block.
    const dueAt = activateAt + options.reshareSeconds - options.postSeconds
    expect(dueAt % 2).toBe(0)
    await pass(set, dueAt - 2 - set.world.chain.now())
    expect(await d.hear(await propose(set, a))).toBe('later')
    set.world.options = { ...options, reshareSeconds: 0 }
    const never = await copyOf(set, d)
    const { keys, runtime } = b.cache
    b.cache.keys = await rotateEncryptionKey(runtime.deps, keys, 0)
    const urgent = await propose(set, b)
    const restarted = await copyOf(set, d)
    expect(await restarted.hear(urgent)).toBe('later')
    await restarted.look()
    expect(await restarted.hear(urgent)).toBe('accepted')
    b.cache.keys = keys
    await pass(set, 2)
    expect(set.world.chain.now()).toBe(dueAt)
    await never.look()
    expect(await never.hear(await propose(set, c))).toBe('later')
    expect(await d.hear(await propose(set, a))).toBe('accepted')
  })
})

it('a proposal is verified with the signing key that its proposer had at the config block', async () => {
  const set = await begin()
  const [a, b, , d] = set.members
  const { block } = await set.world.chain.membership.current()
  const before = [
    await propose(set, a, { configBlock: block }),
    await propose(set, b, { configBlock: block }),
  ]
  await d.cache.operatorsAt(block)
  // The first one registers another key, the second one goes.
  const [, other] = createIdentities(5)
  set.world.chain.members = set.world.chain.members
    .filter(({ address }) => address !== b.address)
    .map((info) =>
      info.address === a.address && other ? { ...info, signingKey: other.info.signingKey } : info,
    )
  await pass(set, 10)
  for (const message of before) expect(await d.hear(message)).toBe('accepted')
})
