/** Which complaints convict a dealer, and what the proof of its constant is worth. */
import { describe, expect, it } from 'vitest'
import { concatBytes, fromUintBE, uintBE } from '../../../sdk/bytes.ts'
import {
  CURVE_ORDER,
  operatorX,
  parseG2,
  publicShareOf,
  serializeScalar,
} from '../../../sdk/crypto/bls.ts'
import { blsGroup } from '../../../sdk/crypto/group.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import {
  type Complaint,
  encodeComplaint,
  makeComplaint,
  parseComplaint,
  verifyComplaint,
} from '../../../sdk/protocol/complaint.ts'
import {
  type Dealing,
  encodeDealing,
  MAX_DEALING_BYTES,
  proveConstant,
  sealShare,
  verifyConstant,
} from '../../../sdk/protocol/dealing.ts'
import { diffieHellman, ristrettoPublicKey } from '../../../sdk/protocol/ristretto.ts'
import { attemptIdOf } from '../../../sdk/protocol/terms.ts'
import { DOMAIN, GENESIS, hashOf, OPERATORS } from './kit.ts'

const { evaluatePolynomial } = sharingOver(blsGroup)

const [{ address: dealer }, { address: recipient }] = OPERATORS as [
  (typeof OPERATORS)[0],
  (typeof OPERATORS)[0],
]
const attemptId = attemptIdOf(DOMAIN, GENESIS)
const POLYNOMIAL = [5n, 6n, 7n]
const EPHEMERAL = 9n

/** @param error - Is added to the recipient's share. */
function deal(error = 0n): Dealing {
  const shares = GENESIS.members.map(({ address, encryptionKey }) => {
    const share = evaluatePolynomial(POLYNOMIAL, operatorX(address))
    const shared = diffieHellman(EPHEMERAL, encryptionKey) ?? new Uint8Array()
    const route = { attemptId, dealer, recipient: address }
    return sealShare(blsGroup, shared, route, share + (address === recipient ? error : 0n))
  })
  return {
    attemptId,
    dealer,
    commitment: POLYNOMIAL.map(publicShareOf),
    ephemeral: ristrettoPublicKey(EPHEMERAL),
    possession: new Uint8Array(64),
    constantProof: new Uint8Array(64),
    shares,
    signature: new Uint8Array(65),
  }
}
/** The kit gives member i the secret encryption key i + 2. */
function complain(dealing: Dealing, change: Partial<Complaint> = {}, secret = 3n): Complaint {
  const bytes = encodeDealing(dealing)
  const made = makeComplaint({ recipient, secret, dealing, bytes }, 7n)
  const unproven = { recipient, shared: new Uint8Array(32), proof: new Uint8Array(64) }
  return { ...(made ?? unproven), dealing: bytes, ...change }
}
const good = deal()

describe('a complaint', () => {
  it.each<[string, Dealing]>([
    ['a share that does not fit', deal(1n)],
    ['a share that does not open', { ...good, shares: good.shares.map(() => new Uint8Array(48)) }],
    ['no share', { ...good, shares: good.shares.slice(0, 1) }],
    ['an ephemeral key that is no point', { ...good, ephemeral: new Uint8Array(32) }],
    [
      'a commitment of no points',
      { ...good, commitment: POLYNOMIAL.map(() => new Uint8Array(96)) },
    ],
  ])('convicts a dealer of %s', (_name, dealing) => {
    expect(() => verifyComplaint(DOMAIN, GENESIS, complain(dealing))).not.toThrow()
  })

  it.each<[string, Complaint, string]>([
    ['about a good share', complain(good), 'the share is good'],
    ['of no member', complain(deal(1n), { recipient: DOMAIN.avs }), 'not from a member'],
    ["about another's share", complain(deal(1n), { recipient: dealer }), 'not proven'],
    ['of somebody with another key', complain(deal(1n), {}, 4n), 'not proven'],
    ['with another shared value', complain(good, { shared: ristrettoPublicKey(4n) }), 'not proven'],
    ['about another attempt', complain({ ...deal(1n), attemptId: hashOf('x') }), 'another attempt'],
    ['without a dealing', { ...complain(good), dealing: new Uint8Array(9) }, 'another kind'],
  ])('refuses a complaint %s', (_name, complaint, reason) => {
    expect(() => verifyComplaint(DOMAIN, GENESIS, complaint)).toThrow(reason)
  })

  it('can carry the largest dealing', () => {
    const complaint = complain(good, { dealing: new Uint8Array(MAX_DEALING_BYTES) })
    expect(parseComplaint(encodeComplaint(complaint))).toEqual(complaint)
  })
})

describe('the proof of a constant', () => {
  const context = new Uint8Array(3)
  const proof = proveConstant(blsGroup, 7n, context, 3n)
  const verify = (secret: bigint, bytes: Uint8Array, about = context) =>
    verifyConstant(blsGroup, parseG2(publicShareOf(secret)), about, bytes)

  it('verifies only for its constant and context, in one encoding', () => {
    expect(verify(7n, proof)).toBe(true)
    expect(verify(8n, proof)).toBe(false)
    expect(verify(7n, proof, new Uint8Array(4))).toBe(false)
    expect(verify(7n, concatBytes(proof, new Uint8Array(1)))).toBe(false)
    const raised = uintBE(fromUintBE(proof.subarray(32)) + CURVE_ORDER, 32)
    expect(verify(7n, concatBytes(proof.subarray(0, 32), raised))).toBe(false)
  })

  it('is rejected if its commitment is the point at infinity', () => {
    expect(verify(7n, concatBytes(serializeScalar(5n), serializeScalar(35n)))).toBe(false)
  })
})
