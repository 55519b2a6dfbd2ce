import { describe, expect, it, vi } from 'vitest'
import { rotateEncryptionKey } from '../../../../kms/epoch/memory/own-keys.ts'
import { learnEncryptionKeys } from '../../../../kms/epoch/receive/peer-keys.ts'
import { isBackedByUrls } from '../../../../kms/epoch/receive/served-proposals.ts'
import { blobHash } from '../../../../sdk/protocol/dealing.ts'
import {
  type EncryptionKeyRecord,
  encodeProposal,
  parseProposal,
  proposalStatement,
} from '../../../../sdk/protocol/terms.ts'
import { DOMAIN } from '../kit.ts'
import { copyOf, openMembers, proceed, proposalNow } from '../members.ts'
import { forgeRecord, THIEF_KEY } from '../thief.ts'
import { serveBlob } from '../world.ts'

async function begin() {
  const set = await openMembers()
  const [a, b, , d] = set.members
  for (let i = 0; i < 3; i++) set.world.chain.mine()
  for (const member of set.members) await member.look()
  await learnEncryptionKeys(d.cache)
  /** Signed by `a`, with this record of `a`. No URL serves it. */
  const naming = async (record: EncryptionKeyRecord) => {
    const honest = await proposalNow(set)
    const members = honest.terms.members.with(0, { ...record, address: a.address })
    const terms = { ...honest.terms, members }
    const signature = await a.sim.identity.signer.sign(proposalStatement(DOMAIN, terms, a.address))
    return encodeProposal({ ...honest, terms, records: honest.records.with(0, record), signature })
  }
  const rotate = async () => {
    a.cache.keys = await rotateEncryptionKey(a.cache.runtime.deps, a.cache.keys)
    return a.cache.keys.record
  }
  return { set, a, b, d, naming, rotate }
}

describe('a proposal', () => {
  it('renumbers a key only once some member serves the proposal', async () => {
    const { a, b, d, naming } = await begin()
    const { encryptionKey, sequence } = a.cache.keys.record
    const bytes = await naming(await forgeRecord(a.sim, encryptionKey, 4e9))
    const hear = async () => [await d.hear(bytes), d.cache.peerKeys.get(a.address)?.sequence]
    expect(await hear()).toEqual(['later', sequence])
    serveBlob(b.sim.identity.signer.sign, bytes)
    expect(await hear()).toEqual(['accepted', 4e9])
  })

  it('opens a dispute only once its proposer serves the proposal', async () => {
    const { set, a, b, d, naming } = await begin()
    const bytes = await naming(await forgeRecord(a.sim, THIEF_KEY, a.cache.keys.record.sequence))
    const hear = async () => [await d.hear(bytes), d.cache.round.disputes.size]
    expect(await hear()).toEqual(['later', 0])
    expect(set.world.reports.at(-1)?.detail?.refusal).toBe('proposal-not-served')
    serveBlob(b.sim.identity.signer.sign, bytes)
    expect(await hear()).toEqual(['later', 0])
    serveBlob(a.sim.identity.signer.sign, bytes)
    expect(await hear()).toEqual(['later', 1])
  })

  it('is not backed by a registered operator outside its committee', async () => {
    const { set, a, b, d, naming } = await begin()
    const bytes = await naming(await forgeRecord(a.sim, THIEF_KEY, 4e9))
    const hash = blobHash(serveBlob(b.sim.identity.signer.sign, bytes))
    const whole = parseProposal(bytes)
    const alone = { ...whole, terms: { ...whole.terms, members: whole.terms.members.slice(0, 1) } }
    const results = [whole, alone].map((one) =>
      isBackedByUrls(d.cache, one, hash, set.world.chain.members),
    )
    expect(await Promise.all(results)).toEqual([true, false])
  })

  it('is not backed by the records that a restarted node has stored', async () => {
    const { set, a, d, naming, rotate } = await begin()
    await proceed(set.world, set.members, () => d.cache.runtime.state().log.winners.length === 1)
    const bytes = await naming(a.cache.keys.record)
    await rotate()
    const { cache } = await copyOf(set, d)
    expect(
      await isBackedByUrls(cache, parseProposal(bytes), blobHash(bytes), set.world.chain.members),
    ).toBe(false)
  })

  it('with a key that its proposer saw first costs one request, for that key', async () => {
    const { d, naming, rotate } = await begin()
    const { peers } = d.cache.runtime.deps
    const requests = [vi.spyOn(peers, 'fetchEncryptionKey'), vi.spyOn(peers, 'fetchBlob')]
    expect(await d.hear(await naming(await rotate()))).toBe('accepted')
    expect(requests.map(({ mock }) => mock.calls.length)).toEqual([1, 0])
  })

  it('opens a dispute about a member that responds with a newer key', async () => {
    const { a, d, naming, rotate } = await begin()
    const bytes = serveBlob(a.sim.identity.signer.sign, await naming(await rotate()))
    await rotate()
    expect(await d.hear(bytes)).toBe('later')
    expect([...d.cache.round.disputes.keys()]).toEqual([a.address])
  })

  it('in the receiver’s own name is not stored, so the receiver’s URL never serves it', async () => {
    const { a, d, naming } = await begin()
    const bytes = await naming(a.cache.keys.record)
    expect([await a.hear(bytes), await d.hear(bytes)]).toEqual(['later', 'accepted'])
    expect(await a.cache.runtime.deps.store.blob(blobHash(bytes))).toBeUndefined()
  })
})
