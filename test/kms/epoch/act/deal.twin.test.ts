/** What an operator proposes and deals, and from what it has on its disk. */
import { describe, expect, it } from 'vitest'
import { deal, shareOf } from '../../../../kms/epoch/act/deal.ts'
import { proposeTerms } from '../../../../kms/epoch/act/propose.ts'
import { importedShareWrite } from '../../../../kms/epoch/import/share.ts'
import { parseDealing } from '../../../../sdk/protocol/dealing.ts'
import { importRoot, isAbsent, NO_OUTPUT } from '../../../../sdk/protocol/terms.ts'
import { openMemoryStore } from '../../../kit/memory-store.ts'
import { evaluatePolynomial, GROUP, operatorX, publicShareOf } from '../group.ts'
import { attemptOf, copyOf, type Member, type Members, openMembers, proceed } from '../members.ts'

const FIRST = { epoch: 0, prev: NO_OUTPUT }

describe('an operator that proposes', () => {
  const unreachable = { fetchEncryptionKey: () => Promise.reject(new Error('down')) }

  it('must have read the operator set, and stores its proposal', async () => {
    const [a] = (await openMembers()).members
    expect(await proposeTerms(a.cache, FIRST)).toBe(false)
    await a.look()
    expect(await proposeTerms(a.cache, FIRST)).toBe(true)
    const { proposal, terms } = attemptOf(a)
    expect(terms).toMatchObject({ threshold: 3, admission: { leastMembers: 1 } })
    expect(terms.members.some(isAbsent)).toBe(false)
    expect(await a.cache.runtime.deps.store.blob(proposal)).toBeDefined()
    expect(await proposeTerms(a.cache, FIRST)).toBe(false)
  })

  it('signs its terms itself if they are open in another member’s name', async () => {
    const [a, b] = (await openMembers()).members
    for (const member of [a, b]) await member.look()
    await proposeTerms(b.cache, FIRST)
    await b.speak('sendProposal')
    const { attemptId } = attemptOf(a)
    expect(await proposeTerms(a.cache, FIRST)).toBe(true)
    expect(a.cache.runtime.state().attempts).toMatchObject([{ attemptId, proposer: a.address }])
  })

  it('waits a while for all encryption keys, then continues with a threshold', async () => {
    const set = await openMembers()
    const {
      world,
      members: [a, b, c, d],
    } = set
    await a.look()
    const { peers } = a.cache.runtime.deps
    const isDown = new Set([d.address])
    a.cache.runtime.deps.peers = {
      ...peers,
      fetchEncryptionKey: (peer) =>
        isDown.has(peer.address)
          ? unreachable.fetchEncryptionKey()
          : peers.fetchEncryptionKey(peer),
    }
    world.clock += world.options.patienceMs - 1
    await expect(proposeTerms(a.cache, FIRST)).rejects.toMatchObject({
      code: 'QUORUM_NOT_REACHED',
      details: { got: 3 },
    })
    world.clock += 1
    isDown.add(c.address)
    a.cache.peerKeys.clear()
    await expect(proposeTerms(a.cache, FIRST)).rejects.toMatchObject({
      code: 'QUORUM_NOT_REACHED',
      details: { got: 2 },
    })
    isDown.delete(c.address)
    // A record that the others would refuse is not named either.
    const forged = { ...d.cache.keys.record, sequence: 2e9 }
    a.cache.peerKeys.set(d.address, forged)
    expect(await proposeTerms(a.cache, FIRST)).toBe(true)
    const absent = attemptOf(a).terms.members.filter(isAbsent)
    expect(absent.map(({ address }) => address)).toEqual([d.address])
    expect(await b.look()).toBeUndefined()
  })
})

describe('an operator that deals', () => {
  const dealtBy = (member: Member) => {
    const own = member.cache.runtime
      .state()
      .attempts.at(-1)
      ?.dealings.find(({ dealer }) => dealer === member.address)
    return own?.hash ?? 'nothing'
  }

  it('repeats the same dealing after a crash, and deals only with a stored seed', async () => {
    const set = await openMembers()
    const [a] = set.members
    await a.look()
    await a.work('proposeTerms')
    const [copy, forgetful] = [await copyOf(set, a), await copyOf(set, a)]
    await a.work('deal')
    const after = await copyOf(set, a)
    expect(dealtBy(after)).toBe(dealtBy(a))
    for (const [name, secret] of a.sim.medium.secrets)
      if (secret.name.kind === 'dealer-seed') copy.sim.medium.secrets.set(name, secret)
    for (const member of [copy, forgetful]) {
      await member.look()
      await deal(member.cache, attemptOf(member))
    }
    expect(dealtBy(copy)).toBe(dealtBy(a))
    expect(dealtBy(forgetful)).not.toBe(dealtBy(a))
    const kinds = [...forgetful.sim.medium.secrets.values()].map(({ name }) => name.kind)
    expect(kinds).toEqual(['encryption-key', 'dealt-keys', 'dealer-seed'])
  })

  /** After the first epoch, with an attempt at the second one open. */
  async function beginSecond(set: Members): Promise<void> {
    const { world, members } = set
    const isOpen = ({ cache }: Member) =>
      cache.runtime
        .state()
        .attempts.some(({ terms, dealings }) => terms.epoch === 1 && dealings.length === 4)
    await proceed(world, members, () => members.every(isOpen))
  }

  it('deals its share of the previous output, and nothing if that share is missing', async () => {
    const set = await openMembers({ reshareSeconds: 2 })
    await beginSecond(set)
    const [a] = set.members
    const { log } = a.cache.runtime.state()
    const [first] = log.winners
    if (first === undefined) throw new Error('no key')
    const share = await shareOf(a.cache, first.hash)
    const body = a.sim.medium.blobs.get(dealtBy(a) as `0x${string}`)
    const dealing = parseDealing(body ?? new Uint8Array(0))
    expect(dealing.commitment[0]).toEqual(publicShareOf(share))
    expect(dealing.constantProof).toHaveLength(0)
    const other = await copyOf(set, a)
    await expect(shareOf(other.cache, `0x${'5e'.repeat(32)}`)).rejects.toMatchObject({
      code: 'KEY_SHARE_MISSING',
    })
    for (const [name, secret] of other.sim.medium.secrets)
      if (secret.name.kind === 'share') other.sim.medium.secrets.delete(name)
    await expect(shareOf(other.cache, first.hash)).rejects.toMatchObject({ code: 'STORE_CORRUPT' })
  })

  it('stores no seed if the epoch closes after the checks', async () => {
    const [a] = (await openMembers()).members
    await a.look()
    await a.work('proposeTerms')
    const { runtime } = a.cache
    const { store } = runtime.deps
    const secret: typeof store.secret = async (name) => {
      const { log, through, finalTime } = runtime.state()
      const closed = { log: { ...log, nextEpoch: 1 }, through: through + 1n, finalTime }
      if (name.kind === 'dealer-seed') await runtime.apply([{ type: 'log', ...closed }])
      return store.secret(name)
    }
    runtime.deps.store = { ...store, secret }
    await expect(deal(a.cache, attemptOf(a))).rejects.toThrow('the epoch has closed')
    expect(await store.secretNames('dealer-seed')).toEqual([])
  })

  it('deals its imported share, and a wrong imported share is excluded', async () => {
    const polynomial = [7n, 8n, 9n]
    const mpk = publicShareOf(7n)
    const set = await openMembers({ genesis: false }, ({ medium, identity }, place) => {
      const share = evaluatePolynomial(polynomial, operatorX(identity.info.address))
      void openMemoryStore(medium).commit([
        importedShareWrite(GROUP, place === 2 ? share + 1n : share, mpk),
      ])
    })
    const { world, members } = set
    await proceed(world, members, () =>
      members.every(({ cache }) => cache.runtime.state().log.winners.length === 1),
    )
    const [winner] = members[0].cache.runtime.state().log.winners
    expect(winner?.output).toMatchObject({ mpk, prev: importRoot(mpk) })
    const [a, b, , d] = members
    expect(winner?.output.dealings.map(({ dealer }) => dealer)).toEqual(
      [a, b, d].map(({ address }) => address),
    )
  })
})
