import { bls12_381 } from '@noble/curves/bls12-381.js'
import { describe, expect, it } from 'vitest'
import type { DealingPermit } from '../../../../kms/epoch/act/permit.ts'
import {
  type AttemptContext,
  checkDealings,
  checkOutput,
  combineShares,
  computePublicShares,
  type OpenedDealing,
} from '../../../../kms/epoch/arithmetic/check-dealings.ts'
import { makeDealing } from '../../../../kms/epoch/arithmetic/make-dealing.ts'
import { concatBytes, fromUintBE, toHex, uintBE } from '../../../../sdk/bytes.ts'
import { thresholdOf } from '../../../../sdk/crypto/bls.ts'
import { DEVNET_ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { makeComplaint, verifyComplaint } from '../../../../sdk/protocol/complaint.ts'
import {
  blobHash,
  type Dealing,
  dealingStatement,
  encodeDealing,
  isDealingOf,
  openShare,
  proveConstant,
  sealShare,
  verifyConstant,
} from '../../../../sdk/protocol/dealing.ts'
import { proveEphemeral } from '../../../../sdk/protocol/ephemeral.ts'
import { outputHash } from '../../../../sdk/protocol/output.ts'
import {
  diffieHellman,
  randomRistrettoScalar,
  ristrettoPublicKey,
} from '../../../../sdk/protocol/ristretto.ts'
import {
  attemptIdOf,
  importRoot,
  NO_OUTPUT,
  operatorsByAddress,
} from '../../../../sdk/protocol/terms.ts'
import type { Output, Terms } from '../../../../sdk/protocol/types.ts'
import { findOffSubgroupG2 } from '../../../sdk/crypto/points.ts'
import { dealUnchecked, ephemeralSecretsOf } from '../byzantine/forge.ts'
import {
  add,
  Fn,
  GROUP,
  lagrangeAtZero,
  operatorX,
  parsePoint,
  publicShareOf,
  serializePoint,
  serializeScalar,
} from '../group.ts'
import { createIdentities, DOMAIN, type Identity, seededRng } from '../kit.ts'

const work = { domain: DOMAIN, rng: seededRng(1, 'work'), pause: async () => undefined }
const identities = createIdentities(5)
const secrets = identities.map((_, i) => randomRistrettoScalar(seededRng(i, 'ek')))

function termsFor(
  members: readonly number[],
  previous?: { epoch: number; hash: `0x${string}` },
): Terms {
  return {
    epoch: previous === undefined ? 0 : previous.epoch + 1,
    prev: previous?.hash ?? NO_OUTPUT,
    configBlock: { number: 7n, hash: `0x${'07'.repeat(32)}`, timestamp: 1000 },
    admission: DEVNET_ADMISSION,
    leaves: [],
    members: members.map((i) => ({
      address: identityAt(i).info.address,
      encryptionKey: ristrettoPublicKey(secrets[i] ?? 1n),
    })),
    threshold: thresholdOf(members.length),
  }
}

function identityAt(index: number): Identity {
  const identity = identities[index]
  if (identity === undefined) throw new RangeError('no such operator')
  return identity
}

function contextFor(terms: Terms, self: number, previous?: Output): AttemptContext {
  return {
    domain: DOMAIN,
    terms,
    attemptId: attemptIdOf(DOMAIN, terms),
    previous,
    dealers: operatorsByAddress(identities.map(({ info }) => info)),
    self: identityAt(self).info.address,
    decryptionKey: secrets[self],
    certified: false,
  }
}

/** By dealer and ephemeral key, so that a dealer can prove a dealing that it has changed. */
const ephemerals = new Map<string, ReturnType<typeof ephemeralSecretsOf>>()

async function signed(dealer: number, changed: Omit<Dealing, 'signature'>): Promise<Dealing> {
  const own = ephemerals.get(`${changed.dealer}/${toHex(changed.ephemeral)}`)
  const unsigned = own ? { ...changed, possession: proveEphemeral(changed, own) } : changed
  const signature = await identityAt(dealer).signer.sign(dealingStatement(DOMAIN, unsigned))
  return { ...unsigned, signature }
}

async function dealing(input: Omit<Parameters<typeof dealUnchecked>[0], 'dealerKey'>) {
  const dealerKey = secrets[identities.findIndex(({ info }) => info.address === input.dealer)] ?? 1n
  const made = await dealUnchecked({ ...input, dealerKey })
  ephemerals.set(`${made.dealer}/${toHex(made.ephemeral)}`, ephemeralSecretsOf(made, [dealerKey]))
  return made
}

async function dealFor(terms: Terms, dealer: number, currentShare?: bigint): Promise<Dealing> {
  const unsigned = await dealing({
    domain: DOMAIN,
    terms,
    dealer: identityAt(dealer).info.address,
    seed: new Uint8Array(32).fill(dealer + 1),
    ...(currentShare === undefined ? {} : { currentShare }),
  })
  return signed(dealer, unsigned)
}

async function openAll(
  context: AttemptContext,
  dealings: readonly Dealing[],
): Promise<OpenedDealing[]> {
  const verdicts = await checkDealings(work, context, dealings)
  return verdicts.map((verdict) => {
    if (verdict.verdict !== 'good') throw new Error(JSON.stringify(verdict))
    return verdict.opened
  })
}

function outputOf(
  terms: Terms,
  dealings: readonly Dealing[],
  table: Pick<Output, 'publicShares' | 'mpk'>,
): Output {
  return {
    ...terms,
    ...table,
    dealings: dealings.map((dealing) => ({
      dealer: dealing.dealer,
      hash: blobHash(encodeDealing(dealing)),
    })),
    postBy: 2000,
    vetoBy: 2010,
    activateAt: 2020,
  }
}

const genesisTerms = termsFor([0, 1, 2, 3])
const genesisDealings = await Promise.all([0, 1, 2, 3].map((i) => dealFor(genesisTerms, i)))
const opened = await Promise.all(
  [0, 1, 2, 3].map((self) => openAll(contextFor(genesisTerms, self), genesisDealings)),
)
const genesis = outputOf(
  genesisTerms,
  genesisDealings,
  await computePublicShares(work, genesisTerms, opened[0] ?? []),
)
const shares = opened.map((mine) => combineShares(GROUP, genesisTerms, mine) ?? 0n)

describe('makeDealing', () => {
  it('gives the same bytes for the same seed and terms, other bytes for other terms', async () => {
    const input = { domain: DOMAIN, dealer: identityAt(0).info.address, seed: new Uint8Array(32) }
    const first = await dealing({ ...input, terms: genesisTerms })
    expect(await dealing({ ...input, terms: genesisTerms })).toEqual(first)
    const other = await dealing({ ...input, terms: { ...genesisTerms, epoch: 1 } })
    expect(toHex(other.ephemeral)).not.toBe(toHex(first.ephemeral))
    expect(toHex(other.commitment[0] ?? first.ephemeral)).not.toBe(
      toHex(first.commitment[0] ?? first.ephemeral),
    )
  })

  it('yields to the event loop after the ephemeral key, every point and every share', async () => {
    let pauses = 0
    const input = { domain: DOMAIN, dealer: identityAt(0).info.address, seed: new Uint8Array(32) }
    const permit = { ...input, terms: genesisTerms } as unknown as DealingPermit
    await makeDealing(permit, { ...input, dealerKey: 1n }, async () => {
      pauses++
    })
    expect(pauses).toBe(1 + genesisTerms.threshold + genesisTerms.members.length)
  })

  it('shares no randomness between two secrets that are dealt with one seed', async () => {
    const terms = { ...genesisTerms, prev: `0x${'01'.repeat(32)}` as const }
    const input = {
      domain: DOMAIN,
      terms,
      dealer: identityAt(0).info.address,
      seed: new Uint8Array(32),
    }
    const made = [
      await dealing({ ...input, currentShare: 5n }),
      await dealing({ ...input, currentShare: 6n }),
      await dealing({ ...input, currentShare: 6n, imported: true }),
    ]
    const points = made.flatMap((one) => [one.ephemeral, ...one.commitment.slice(1)].map(toHex))
    expect(new Set(points).size).toBe(points.length)
  })

  it('refuses a genesis with a share and a reshare without one', async () => {
    const input = { domain: DOMAIN, dealer: identityAt(0).info.address, seed: new Uint8Array(32) }
    await expect(dealing({ ...input, terms: genesisTerms, currentShare: 5n })).rejects.toThrow(
      RangeError,
    )
    await expect(
      dealing({ ...input, terms: { ...genesisTerms, prev: `0x${'01'.repeat(32)}` } }),
    ).rejects.toThrow(RangeError)
  })

  it('keeps a dealing for thirty operators under five kilobytes', async () => {
    const everybody = createIdentities(30)
    const terms: Terms = {
      ...genesisTerms,
      members: everybody.map(({ info }) => ({
        address: info.address,
        encryptionKey: ristrettoPublicKey(3n),
      })),
      threshold: thresholdOf(30),
    }
    const made = await dealing({
      domain: DOMAIN,
      terms,
      dealer: terms.members[0]?.address ?? '0x',
      seed: new Uint8Array(32),
    })
    expect(encodeDealing({ ...made, signature: new Uint8Array(65) }).length).toBeLessThan(5_000)
  })
})

/** The same point, one coordinate written p larger. */
function alias(point: Uint8Array): Uint8Array {
  const { ORDER } = bls12_381.fields.Fp
  const c0 = fromUintBE(point.subarray(48)) + ORDER
  return concatBytes(point.subarray(0, 48), uintBE(c0, 48))
}

describe('checkDealings', () => {
  it.each<[string, string, (dealing: Dealing) => Partial<Dealing>]>([
    [
      'one point too many',
      'wrong degree',
      ({ commitment }) => ({ commitment: [...commitment, ...commitment.slice(0, 1)] }),
    ],
    [
      'one point too few',
      'wrong degree',
      ({ commitment }) => ({ commitment: commitment.slice(1) }),
    ],
    ['no commitment', 'wrong degree', () => ({ commitment: [] })],
    [
      'a missing ciphertext',
      'wrong number of shares',
      ({ shares: sealed }) => ({ shares: sealed.slice(1) }),
    ],
    [
      'bytes that are no point',
      'a commitment is no valid point',
      ({ commitment }) => ({ commitment: commitment.map(() => new Uint8Array(96).fill(9)) }),
    ],
    [
      'the point at infinity',
      'a commitment is no valid point',
      ({ commitment }) => ({
        commitment: commitment.map((point, i) =>
          i === 1 ? Uint8Array.of(0xc0, ...new Uint8Array(95)) : point,
        ),
      }),
    ],
    ...(
      [
        ['a point outside the subgroup', () => findOffSubgroupG2()],
        ['a point that is not written canonically', alias],
      ] satisfies [string, (point: Uint8Array) => Uint8Array][]
    ).map(([name, spoil]): [string, string, (dealing: Dealing) => Partial<Dealing>] => [
      name,
      'a commitment is no valid point',
      ({ commitment }) => ({
        commitment: commitment.map((point, i) => (i === 2 ? spoil(point) : point)),
      }),
    ]),
    ...[new Uint8Array(32), new Uint8Array(32).fill(255)].map(
      (ephemeral): [string, string, (dealing: Dealing) => Partial<Dealing>] => [
        `an ephemeral key that is ${ephemeral[0] === 0 ? 'the identity' : 'no point'}`,
        'no proof of the ephemeral key',
        () => ({ ephemeral }),
      ],
    ),
    [
      'no proof of its constant',
      'wrong constant term',
      () => ({ constantProof: new Uint8Array(0) }),
    ],
    [
      'a proof of another constant',
      'wrong constant term',
      () => ({ constantProof: genesisDealings[1]?.constantProof ?? new Uint8Array(0) }),
    ],
    [
      "another dealer's ephemeral key",
      'no proof of the ephemeral key',
      () => ({
        ephemeral: genesisDealings[1]?.ephemeral ?? new Uint8Array(32),
        possession: genesisDealings[1]?.possession ?? new Uint8Array(64),
      }),
    ],
    ['another attempt', 'another attempt', () => ({ attemptId: `0x${'11'.repeat(32)}` })],
  ])('identifies a dealing with %s among valid ones', async (_name, reason, change) => {
    const base = genesisDealings[0]
    if (base === undefined) throw new Error('no dealing')
    const bad = await signed(0, { ...base, ...change(base) })
    const verdicts = await checkDealings(work, contextFor(genesisTerms, 2), [
      ...genesisDealings.slice(1),
      bad,
    ])
    expect(verdicts.slice(0, 3).every(({ verdict }) => verdict === 'good')).toBe(true)
    expect(verdicts[3]).toEqual({ verdict: 'bad', reason })
  })

  it('identifies two dealers whose errors cancel', async () => {
    const wrongBy = async (dealer: number, error: bigint): Promise<Dealing> => {
      const base = genesisDealings[dealer] as Dealing
      const shared = diffieHellman(secrets[2] ?? 1n, base.ephemeral) ?? new Uint8Array(32)
      const route = {
        attemptId: base.attemptId,
        dealer: base.dealer,
        recipient: identityAt(2).info.address,
      }
      const share = openShare(GROUP, shared, route, base.shares[2] ?? new Uint8Array(0)) ?? 0n
      const sealed = sealShare(GROUP, shared, route, Fn.create(share + error))
      return signed(dealer, { ...base, shares: base.shares.with(2, sealed) })
    }
    const verdicts = await checkDealings(work, contextFor(genesisTerms, 2), [
      await wrongBy(0, 5n),
      await wrongBy(1, Fn.ORDER - 5n),
      ...genesisDealings.slice(2),
    ])
    expect(verdicts.map(({ verdict }) => verdict)).toEqual(['badShare', 'badShare', 'good', 'good'])
  })

  it('rejects a proof of the constant term that its own challenge cancels', () => {
    const [constant = new Uint8Array(96)] = genesisDealings[0]?.commitment ?? []
    const proof = proveConstant(GROUP, 7n, new Uint8Array(0), 3n)
    const point = parsePoint(publicShareOf(7n))
    expect(verifyConstant(GROUP, point, new Uint8Array(0), proof)).toBe(true)
    expect(verifyConstant(GROUP, parsePoint(constant), new Uint8Array(0), proof)).toBe(false)
    const cancelled = concatBytes(serializeScalar(5n), serializeScalar(35n))
    expect(verifyConstant(GROUP, point, new Uint8Array(0), cancelled)).toBe(false)
  })

  it('attributes a dealing to the dealer that it names', async () => {
    const [base] = genesisDealings as [Dealing]
    const [own, other] = [identityAt(0).info, identityAt(1).info]
    expect(isDealingOf(DOMAIN, own, base)).toBe(true)
    const inAnothersName = await signed(0, { ...base, dealer: other.address })
    expect(isDealingOf(DOMAIN, own, inAnothersName)).toBe(false)
    expect(isDealingOf(DOMAIN, other, inAnothersName)).toBe(false)
  })

  it('rejects a dealing signed by another operator', async () => {
    const base = genesisDealings[0]
    if (base === undefined) throw new Error('no dealing')
    const [verdict] = await checkDealings(work, contextFor(genesisTerms, 2), [
      await signed(1, base),
    ])
    expect(verdict).toEqual({ verdict: 'bad', reason: 'not signed by a dealer' })
  })

  it('identifies the one invalid share in a batch, and its complaint verifies for everyone', async () => {
    const base = genesisDealings[0]
    if (base === undefined) throw new Error('no dealing')
    // The share of member 3 in place of member 2's, properly encrypted to member 2: it opens, but
    // does not fit.
    const swapped: Terms = {
      ...genesisTerms,
      members: [0, 1, 2, 3].map((i) => ({
        address: identityAt(i).info.address,
        encryptionKey: ristrettoPublicKey(secrets[2] ?? 1n),
      })),
    }
    const foreign = await dealing({
      domain: DOMAIN,
      terms: { ...swapped, threshold: 3 },
      dealer: base.dealer,
      seed: new Uint8Array(32).fill(77),
    })
    const bad = await signed(0, {
      ...base,
      shares: base.shares.map((share, i) => (i === 2 ? (foreign.shares[2] ?? share) : share)),
    })
    const context = contextFor(genesisTerms, 2)
    const verdicts = await checkDealings(work, context, [bad, ...genesisDealings.slice(1)])
    expect(verdicts.map(({ verdict }) => verdict)).toEqual(['badShare', 'good', 'good', 'good'])
    const accuse = (dealing: Dealing) =>
      makeComplaint(
        {
          recipient: context.self,
          secret: secrets[2] ?? 1n,
          dealing,
          bytes: encodeDealing(dealing),
        },
        99n,
      )
    const complaint = accuse(bad)
    const unfounded = accuse(base)
    if (complaint === undefined || unfounded === undefined) throw new Error('no complaint')
    expect(() => verifyComplaint(DOMAIN, genesisTerms, complaint)).not.toThrow()
    expect(() => verifyComplaint(DOMAIN, genesisTerms, unfounded)).toThrow(/the share is good/)
    // The same proof says nothing about another dealing, recipient or value.
    expect(() =>
      verifyComplaint(DOMAIN, genesisTerms, { ...complaint, dealing: encodeDealing(base) }),
    ).toThrow()
    expect(() =>
      verifyComplaint(DOMAIN, genesisTerms, {
        ...complaint,
        recipient: identityAt(1).info.address,
      }),
    ).toThrow(/not proven/)
    expect(() =>
      verifyComplaint(DOMAIN, genesisTerms, { ...complaint, shared: ristrettoPublicKey(4n) }),
    ).toThrow(/not proven/)
    expect(() => verifyComplaint(DOMAIN, { ...genesisTerms, epoch: 5 }, complaint)).toThrow(
      /another attempt/,
    )
  })
})

describe('checkOutput', () => {
  it('gives every member the share that matches its public share', async () => {
    for (const self of [0, 1, 2, 3]) {
      const share = await checkOutput(
        work,
        contextFor(genesisTerms, self),
        genesis,
        opened[self] ?? [],
      )
      expect(share).toBe(shares[self])
      expect(toHex(publicShareOf(share ?? 0n))).toBe(
        toHex(genesis.publicShares[self] ?? new Uint8Array()),
      )
    }
  })

  it.each<[string, (output: Output) => Partial<Output>]>([
    [
      'a public share changed',
      ({ publicShares }) => ({
        publicShares: publicShares.map((point, i) => (i === 3 ? publicShareOf(12n) : point)),
      }),
    ],
    [
      'two public shares swapped',
      ({ publicShares: [a, b, ...rest] }) => ({
        publicShares: [b ?? new Uint8Array(96), a ?? new Uint8Array(96), ...rest],
      }),
    ],
    [
      'two public shares moved by opposite amounts',
      ({ publicShares }) => ({
        publicShares: publicShares.map((point, i) =>
          i === 1 || i === 2
            ? serializePoint(
                add(parsePoint(point), parsePoint(publicShareOf(i === 1 ? 9n : Fn.ORDER - 9n))),
              )
            : point,
        ),
      }),
    ],
    ['another master public key', () => ({ mpk: publicShareOf(12n) })],
    ['a dealing left out', ({ dealings }) => ({ dealings: dealings.slice(1) })],
    ['too few dealings', ({ dealings }) => ({ dealings: dealings.slice(2) })],
    ['another threshold', () => ({ threshold: 2 })],
    ['another epoch', () => ({ epoch: 3 })],
  ])('refuses an output with %s', async (_name, change) => {
    const output = { ...genesis, ...change(genesis) }
    const used = (opened[0] ?? []).slice(-output.dealings.length)
    await expect(checkOutput(work, contextFor(genesisTerms, 0), output, used)).rejects.toThrow(
      /output of the epoch is invalid/,
    )
  })
})

it.each<[string, Partial<Output>]>([
  ['a public share too many', { publicShares: [...genesis.publicShares, genesis.mpk] }],
  ['a public share too few', { publicShares: genesis.publicShares.slice(1) }],
  ['bytes that are no point', { publicShares: genesis.publicShares.with(2, new Uint8Array(96)) }],
  [
    'one wrong dealer among good ones',
    { dealings: genesis.dealings.with(1, { dealer: `0x${'ee'.repeat(20)}`, hash: '0x' }) },
  ],
])('an output with %s is rejected even if it is certified', async (_name, change) => {
  for (const certified of [false, true]) {
    const context = { ...contextFor(genesisTerms, 0), certified }
    const checked = checkOutput(work, context, { ...genesis, ...change }, opened[0] ?? [])
    await expect(checked).rejects.toMatchObject({ code: 'CANDIDATE_INVALID' })
  }
})

describe('a late node', () => {
  const terms = termsFor([0, 1, 2], { epoch: 0, hash: outputHash(DOMAIN, genesis) })
  const reshare = async () => {
    const dealings = await Promise.all([0, 1, 2].map((i) => dealFor(terms, i, shares[i])))
    const mine = await openAll(contextFor(terms, 1, genesis), dealings)
    return {
      dealings,
      output: outputOf(terms, dealings, await computePublicShares(work, terms, mine)),
    }
  }
  /** Without the output before, and without the keys of those who dealt. */
  const late = { ...contextFor(terms, 1), dealers: new Map(), certified: true }

  it('derives its share of a certified output without the previous output', async () => {
    const { dealings, output } = await reshare()
    const mine = await openAll(late, dealings)
    await expect(checkOutput(work, late, output, mine)).resolves.toBeTypeOf('bigint')
    const uncertified = await checkDealings(work, { ...late, certified: false }, dealings)
    expect(uncertified.map(({ verdict }) => verdict)).toEqual(['bad', 'bad', 'bad'])
  })

  it('without its decryption key gets no share, and can verify the rest', async () => {
    const { dealings, output } = await reshare()
    const keyless = { ...late, decryptionKey: undefined }
    const seen = await openAll(keyless, dealings)
    expect(seen.map(({ share }) => share)).toEqual([undefined, undefined, undefined])
    await expect(checkOutput(work, keyless, output, seen)).resolves.toBeUndefined()
    const stranger = { ...late, self: identityAt(4).info.address }
    const strange = await openAll(stranger, dealings)
    await expect(checkOutput(work, stranger, output, strange)).resolves.toBeUndefined()
  })
})

it('no share is derived from only some of the dealings', () => {
  const [first, ...rest] = opened[0] ?? []
  if (first === undefined) throw new Error('no dealing')
  expect(
    combineShares(GROUP, genesisTerms, [{ ...first, share: undefined }, ...rest]),
  ).toBeUndefined()
})

it('a share that cannot be decrypted is identified among valid ones', async () => {
  const [base, ...rest] = genesisDealings as [Dealing, ...Dealing[]]
  const closed = await signed(0, { ...base, shares: base.shares.with(2, new Uint8Array(48)) })
  const verdicts = await checkDealings(work, contextFor(genesisTerms, 2), [closed, ...rest])
  expect(verdicts.map(({ verdict }) => verdict)).toEqual(['badShare', 'good', 'good', 'good'])
})

it('verification yields to the event loop after every point, dealing and sum', async () => {
  let pauses = 0
  const counted = { ...work, pause: async () => void pauses++ }
  const context = contextFor(genesisTerms, 0)
  await checkDealings(counted, context, genesisDealings)
  const { threshold, members } = genesisTerms
  // Each dealing: its points, its constant, itself. Then a sum of twelve points, ten at a time.
  expect(pauses).toBe(members.length * (threshold + 2) + 1)
  pauses = 0
  await checkOutput(counted, context, genesis, opened[0] ?? [])
  // The coefficients, the table's points, the two sides of its test, and the end.
  expect(pauses).toBe(threshold + members.length + 2)
})

it('an output is verified against its dealings in their order', async () => {
  const swapped = [...(opened[0] ?? [])].reverse()
  const checked = checkOutput(work, contextFor(genesisTerms, 0), genesis, swapped)
  await expect(checked).rejects.toThrow(/not those of the attempt/)
})

describe('an import', () => {
  it.each([
    ['is of the key that its attempt names', genesis.mpk, true],
    ['is refused when its shares belong to another', publicShareOf(12n), false],
  ])('%s', async (_name, mpk, expected) => {
    const terms = { ...termsFor([0, 1, 2, 3]), prev: importRoot(mpk) }
    const dealings = await Promise.all(
      [0, 1, 2].map(async (i) => {
        const unsigned = await dealing({
          domain: DOMAIN,
          terms,
          dealer: identityAt(i).info.address,
          seed: new Uint8Array(32).fill(i + 1),
          currentShare: shares[i] ?? 1n,
          imported: true,
        })
        return signed(i, unsigned)
      }),
    )
    const context = contextFor(terms, 0)
    const mine = await openAll(context, dealings)
    const output = outputOf(terms, dealings, await computePublicShares(work, terms, mine))
    const checked = checkOutput(work, context, output, mine)
    if (expected) await expect(checked).resolves.toBeTypeOf('bigint')
    else await expect(checked).rejects.toThrow(/imported shares do not belong/)
  })
})

describe('reshare', () => {
  it('moves the key from four members to five without one old dealer, and invalidates the old shares', async () => {
    const terms = termsFor([0, 1, 2, 3, 4], { epoch: 0, hash: outputHash(DOMAIN, genesis) })
    const dealings = await Promise.all([0, 2, 3].map((i) => dealFor(terms, i, shares[i])))
    const views = await Promise.all(
      [0, 1, 2, 3, 4].map((self) => openAll(contextFor(terms, self, genesis), dealings)),
    )
    const output = outputOf(terms, dealings, await computePublicShares(work, terms, views[1] ?? []))
    expect(toHex(output.mpk)).toBe(toHex(genesis.mpk))
    const fresh: bigint[] = []
    for (const self of [0, 1, 2, 3, 4])
      fresh.push(
        (await checkOutput(work, contextFor(terms, self, genesis), output, views[self] ?? [])) ??
          0n,
      )
    expect(publicShareOf(atZero([4, 2, 1, 0].map((i) => [i, fresh[i] ?? 0n])))).toEqual(genesis.mpk)
    expect(
      publicShareOf(atZero([4, 2, 1, 0].map((i) => [i, (i === 2 ? shares[2] : fresh[i]) ?? 0n]))),
    ).not.toEqual(genesis.mpk)
  })

  it('refuses an output that follows from its dealings, but changes the master key', async () => {
    const terms = termsFor([0, 1, 2], { epoch: 0, hash: outputHash(DOMAIN, genesis) })
    // A recovery from the table of another key: each dealing is valid for that table.
    const foreign = [11n, 12n, 13n]
    const recoverFrom = {
      ...genesis,
      publicShares: foreign.map(publicShareOf),
      members: terms.members,
    }
    const indexOf = (i: number) =>
      terms.members.findIndex(({ address }) => address === identityAt(i).info.address)
    const dealings = await Promise.all([0, 1, 2].map((i) => dealFor(terms, i, foreign[indexOf(i)])))
    const context = { ...contextFor(terms, 1, genesis), recoverFrom }
    const opened = await openAll(context, dealings)
    const output = outputOf(terms, dealings, await computePublicShares(work, terms, opened))
    await expect(checkOutput(work, context, output, opened)).rejects.toThrow(
      /another master public key/,
    )
  })

  it('refuses a dealer that deals anything but its current share, and one dealing too few', async () => {
    const terms = termsFor([0, 1, 2], { epoch: 0, hash: outputHash(DOMAIN, genesis) })
    const wrong = await dealFor(terms, 0, 12345n)
    const good = await Promise.all([1, 2].map((i) => dealFor(terms, i, shares[i])))
    const context = contextFor(terms, 1, genesis)
    const verdicts = await checkDealings(work, context, [wrong, ...good])
    expect(verdicts.map(({ verdict }) => verdict)).toEqual(['bad', 'good', 'good'])
    // A proof belongs to fresh secrets: a dealing has one form.
    const [first] = good as [Dealing]
    const proven = await signed(1, { ...first, constantProof: new Uint8Array(64) })
    const [verdict] = await checkDealings(work, context, [proven])
    expect(verdict).toEqual({ verdict: 'bad', reason: 'wrong constant term' })
    // Two dealings are enough for the new threshold (2 of 3), but not for the old degree (3 of 4).
    const two = await openAll(context, good)
    const output = outputOf(terms, good, await computePublicShares(work, terms, two))
    await expect(checkOutput(work, context, output, two)).rejects.toThrow(
      /not those of the attempt/,
    )
  })
})

function atZero(points: readonly (readonly [number, bigint])[]): bigint {
  const lambdas = lagrangeAtZero(points.map(([i]) => operatorX(identityAt(i).info.address)))
  return points.reduce((sum, [, share], i) => Fn.create(sum + share * (lambdas[i] ?? 0n)), 0n)
}
