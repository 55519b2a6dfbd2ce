/** What lets a node erase an old share. registrar.long.twin.test.ts has the whole attacks. */
import { describe, expect, it } from 'vitest'
import {
  advance,
  confirm,
  hasHonestDealer,
  isConfirming,
  isImportUnconfirmed,
  isImportUnverified,
  unconfirmedMembers,
} from '../../../../kms/epoch/succession/confirm.ts'
import type { Address } from '../../../../sdk/chain/types.ts'
import { publicShareOf } from '../../../../sdk/crypto/bls.ts'
import type { Winner } from '../../../../sdk/protocol/log.ts'
import { GENESIS } from '../../../sdk/protocol/kit.ts'
import { A, B, C, D, MEMBERS, NON_MEMBER, signedBy, stateOf } from '../rules/kit.ts'
import { dealingOf, NOW, nodeWith, ORIGIN, proofOf, shareOf, successor } from './kit.ts'

const NOTHING = { verifiedEpoch: -1, confirmedEpoch: -1 }

describe('an output that three of four members signed', () => {
  const next = successor([A, B, C])

  it('is confirmed once the fourth has proved its share', async () => {
    const { cache, proofs } = nodeWith([ORIGIN, next])
    expect([isConfirming(cache), unconfirmedMembers(cache)]).toEqual([true, [D]])
    proofs.set(D, proofOf(D, next))
    await confirm(cache)
    expect([isConfirming(cache), unconfirmedMembers(cache)]).toEqual([false, []])
    advance(cache, 'confirmedEpoch', ORIGIN)
    expect(cache.confirmations).toEqual({ ...NOTHING, confirmedEpoch: 1 })
  })

  it.each([
    ['nothing', undefined],
    ['a proof with another share', proofOf(D, next, shareOf(C))],
    ['the proof of another member', proofOf(C, next)],
    ['a proof of its old share', proofOf(D, ORIGIN)],
  ])('an output stays unconfirmed if the fourth member sends %s', async (_, proof) => {
    const { cache, proofs } = nodeWith([ORIGIN, next])
    if (proof) proofs.set(D, proof)
    await confirm(cache)
    expect([cache.confirmations, unconfirmedMembers(cache)]).toEqual([NOTHING, [D]])
  })

  it('an output stays unconfirmed while this node lacks its new share', async () => {
    const winners = [ORIGIN, successor([B, C, D])]
    const { cache } = nodeWith(winners, [ORIGIN])
    await confirm(cache)
    expect([cache.confirmations, unconfirmedMembers(cache)]).toEqual([NOTHING, [A]])
    expect(unconfirmedMembers(nodeWith(winners).cache)).toEqual([])
  })

  it('causes no requests before it is active, or without an old share', () => {
    const early = nodeWith([ORIGIN, successor([D], { activateAt: NOW + 1 })])
    for (const { cache } of [early, nodeWith([ORIGIN, next], [next])])
      expect([isConfirming(cache), unconfirmedMembers(cache)]).toEqual([false, []])
  })
})

describe('an output that one old member signed', () => {
  async function afterProofs(next: Winner, provers: Address[], share = shareOf) {
    const { cache, proofs } = nodeWith([ORIGIN, next])
    for (const one of provers) proofs.set(one, proofOf(one, next, share(one)))
    await confirm(cache)
    return cache.confirmations
  }

  it('is verified by a threshold of proofs, among which a signature does not count', async () => {
    expect(isConfirming(nodeWith([ORIGIN, successor([D])], []).cache)).toBe(true)
    expect(await afterProofs(successor([D]), [B])).toEqual(NOTHING)
    expect(await afterProofs(successor([D]), [B, D])).toEqual({ ...NOTHING, verifiedEpoch: 1 })
  })

  it('is not verified by proofs for public shares that its author made up', async () => {
    const forged = successor([D], { publicShares: MEMBERS.map(() => publicShareOf(5n)) })
    expect(await afterProofs(forged, [B, C, D], () => 5n)).toEqual(NOTHING)
  })

  it.each([false, true])('is not confirmed by its only member (repudiated: %s)', async (isGone) => {
    const alone = { threshold: 1, members: GENESIS.members.slice(3), publicShares: [GENESIS.mpk] }
    const node = nodeWith([ORIGIN, successor([D], alone)], [ORIGIN])
    if (isGone)
      node.onRequest = () => Object.assign(node.state, stateOf([ORIGIN], { finalTime: NOW }))
    await confirm(node.cache)
    expect(node.cache.confirmations).toEqual(NOTHING)
  })

  const own = dealingOf(D)

  it.each([
    ['half of the old members', true, [dealingOf(C), own]],
    ['this node', true, [dealingOf(A)]],
    ['its author alone', false, [own]],
    ['an earlier attempt', false, [dealingOf(C, { of: GENESIS }), own]],
    ['its author under another name', false, [dealingOf(D, { listedAs: C }), own]],
    ['this node, signed by its author', false, [dealingOf(A, { signer: D }), own]],
    ['no old member', false, [dealingOf(NON_MEMBER, { signer: D }), own]],
    ['garbage', false, [{ ...dealingOf(C), bytes: Uint8Array.of(1) }, own]],
  ])('with dealings of %s, hasHonestDealer returns %s', async (_, isGenuine, dealings) => {
    const link = { previous: ORIGIN, successor: successor([D], { dealings }) }
    const { cache, blobs } = nodeWith([ORIGIN, link.successor])
    for (const { hash, bytes } of dealings) blobs.set(hash, bytes)
    expect(await hasHonestDealer(cache, link)).toBe(isGenuine)
  })
})

describe('an imported share', () => {
  const first = (signers: Address[]) => ({
    ...ORIGIN,
    certificate: { signatures: signedBy(...signers) },
  })
  const importer = (winners: Winner[], confirmations = NOTHING, held = winners) => {
    const { cache } = nodeWith(winners, held)
    Object.assign(cache.runtime, { imported: {} })
    return Object.assign(cache, { confirmations })
  }
  const next = successor([A, B, C])
  const CONFIRMED = { ...NOTHING, confirmedEpoch: 1 }

  it('is kept until this node has signed the first output or verified one', () => {
    const unsigned = [first([B, C, D]), next]
    const results = [
      importer(unsigned, CONFIRMED),
      importer([first([A, B, C]), next], CONFIRMED),
      importer(unsigned, { ...CONFIRMED, verifiedEpoch: 0 }),
      nodeWith(unsigned, []).cache,
    ].map((cache) => [isImportUnverified(cache), isConfirming(cache)].join())
    expect(results).toEqual(['true,true', 'false,false', 'false,false', 'false,false'])
  })

  it('is kept until every member has confirmed a share, or a day longer than the first output', () => {
    const laterBy = (seconds: number) =>
      Object.assign(importer([next]), { originReplacedAt: next.output.activateAt - seconds })
    const results = [
      importer([ORIGIN]),
      importer([next]),
      laterBy(86_399),
      laterBy(86_400),
      importer([ORIGIN], { ...NOTHING, confirmedEpoch: 0 }),
      nodeWith([ORIGIN]).cache,
    ].map((cache) => [isImportUnconfirmed(cache), ...unconfirmedMembers(cache)])
    expect(results).toEqual([[true, D], [true, D], [true, D], [false], [false], [false]])
  })
})
