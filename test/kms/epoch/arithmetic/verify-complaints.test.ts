/** What a false complaint costs whom. */
import { beforeAll, describe, expect, it } from 'vitest'
import { createComplaintVerifier } from '../../../../kms/epoch/arithmetic/verify-complaints.ts'
import { thresholdOf } from '../../../../sdk/crypto/bls.ts'
import { DEVNET_ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { type Complaint, makeComplaint } from '../../../../sdk/protocol/complaint.ts'
import { type Dealing, encodeDealing } from '../../../../sdk/protocol/dealing.ts'
import { randomRistrettoScalar, ristrettoPublicKey } from '../../../../sdk/protocol/ristretto.ts'
import { NO_OUTPUT } from '../../../../sdk/protocol/terms.ts'
import type { Terms } from '../../../../sdk/protocol/types.ts'
import { dealUnchecked, spoilShare } from '../byzantine/forge.ts'
import { createIdentities, DOMAIN, seededRng } from '../kit.ts'

/** Large enough for a commitment that is checked in more than one piece. */
const N = 16
const identities = createIdentities(N)
const secrets = identities.map((_, i) => randomRistrettoScalar(seededRng(i, 'ek')))
const terms: Terms = {
  epoch: 0,
  prev: NO_OUTPUT,
  configBlock: { number: 7n, hash: `0x${'07'.repeat(32)}`, timestamp: 1000 },
  admission: DEVNET_ADMISSION,
  leaves: [],
  members: identities.map(({ info }, i) => ({
    address: info.address,
    encryptionKey: ristrettoPublicKey(secrets[i] ?? 1n),
  })),
  threshold: thresholdOf(N),
}
const FALSE_ACCUSER = 3
const HONEST = 4
let good: Dealing
let spoilt: Dealing

beforeAll(async () => {
  const dealer = terms.members[0]?.address ?? '0x'
  const seed = new Uint8Array(32).fill(1)
  const unsigned = await dealUnchecked({ domain: DOMAIN, terms, dealer, seed, dealerKey: 1n })
  good = { ...unsigned, signature: new Uint8Array(65) }
  spoilt = { ...good, shares: spoilShare(good.shares, HONEST) }
})

function complaintOf(member: number, dealing: Dealing, nonce = 7n): Complaint {
  const made = makeComplaint(
    {
      recipient: terms.members[member]?.address ?? '0x',
      secret: secrets[member] ?? 1n,
      dealing,
      bytes: encodeDealing(dealing),
    },
    nonce,
  )
  if (made === undefined) throw new Error('no complaint')
  return made
}

function openCourt() {
  const work = { pauses: 0, atOnce: 0, most: 0 }
  const verifier = createComplaintVerifier({
    domain: DOMAIN,
    rng: seededRng(1, 'verifier'),
    pause: async () => {
      work.pauses += 1
      work.atOnce += 1
      work.most = Math.max(work.most, work.atOnce)
      await new Promise(setImmediate)
      work.atOnce -= 1
    },
  })
  return { verifier, work }
}

describe('a false complaint', () => {
  it('is verified in slices, and once per accuser and attempt', async () => {
    const { verifier, work } = openCourt()
    expect(await verifier.verify(terms, complaintOf(FALSE_ACCUSER, good), good)).toBe('false')
    // Each point of the commitment, and their sum in two pieces.
    expect(work.pauses).toBeGreaterThan(terms.threshold)
    const { pauses } = work
    expect(await verifier.verify(terms, complaintOf(FALSE_ACCUSER, good), good)).toBe('ignored')
    expect(await verifier.verify(terms, complaintOf(FALSE_ACCUSER, good, 8n), good)).toBe('ignored')
    const other = { ...good, signature: new Uint8Array(65).fill(1) }
    expect(await verifier.verify(terms, complaintOf(FALSE_ACCUSER, other), other)).toBe('ignored')
    expect(work.pauses).toBe(pauses)
    expect(verifier.size()).toBe(1)
    verifier.retain(new Set([good.attemptId]))
    expect(verifier.size()).toBe(1)
    verifier.retain(new Set())
    expect(verifier.size()).toBe(0)
  })

  it('that is sent many times concurrently is verified once, one slice at a time', async () => {
    const { verifier, work } = openCourt()
    const [first, ...others] = Array.from({ length: 8 }, (_, i) =>
      verifier.verify(terms, complaintOf(FALSE_ACCUSER, good, BigInt(i + 2)), good),
    )
    expect(await first).toBe('false')
    const { pauses } = work
    expect(await Promise.all(others)).toEqual(Array(7).fill('ignored'))
    expect(work.pauses).toBe(pauses)
    expect(work.most).toBe(1)
  })

  it('silences no other member, including one that it impersonates', async () => {
    const { verifier } = openCourt()
    expect(await verifier.verify(terms, complaintOf(FALSE_ACCUSER, good), good)).toBe('false')
    const forged = { ...complaintOf(HONEST, good), proof: new Uint8Array(64).fill(1) }
    await expect(verifier.verify(terms, forged, good)).rejects.toMatchObject({
      code: 'COMPLAINT_INVALID',
    })
    const replayed = {
      ...complaintOf(FALSE_ACCUSER, good),
      recipient: terms.members[HONEST]?.address ?? '0x',
    }
    await expect(verifier.verify(terms, replayed, good)).rejects.toMatchObject({
      code: 'COMPLAINT_INVALID',
    })
    expect(verifier.size()).toBe(1)
    expect(await verifier.verify(terms, complaintOf(HONEST, spoilt), spoilt)).toBe('valid')
  })

  it('leaves its accuser one further complaint about each dealing that this node holds', async () => {
    const { verifier, work } = openCourt()
    expect(await verifier.verify(terms, complaintOf(HONEST, good), good)).toBe('false')
    expect(await verifier.verify(terms, complaintOf(HONEST, spoilt), spoilt)).toBe('ignored')
    expect(await verifier.verify(terms, complaintOf(HONEST, spoilt), spoilt, '0xa')).toBe('valid')
    expect(await verifier.verify(terms, complaintOf(HONEST, good), good, '0xb')).toBe('false')
    const { pauses } = work
    expect(await verifier.verify(terms, complaintOf(HONEST, good, 8n), good, '0xb')).toBe('ignored')
    expect(work.pauses).toBe(pauses)
  })

  it('a complaint is valid if the share decrypts but fails verification, and false if it verifies', async () => {
    const { verifier } = openCourt()
    const commitment = [...good.commitment.slice(0, -1), good.commitment[0] ?? new Uint8Array(96)]
    const unfit = { ...good, commitment }
    expect(await verifier.verify(terms, complaintOf(HONEST, unfit), unfit)).toBe('valid')
    const noPoints = { ...good, commitment: good.commitment.map(() => new Uint8Array(96)) }
    expect(await verifier.verify(terms, complaintOf(HONEST, noPoints), noPoints)).toBe('valid')
    expect(await verifier.verify(terms, complaintOf(HONEST, good), good)).toBe('false')
  })
})
