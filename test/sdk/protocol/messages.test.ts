import fc from 'fast-check'
import { hashTypedData, recoverAddress } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { describe, expect, it, vi } from 'vitest'
import { checkCommittee, type Refusal } from '../../../kms/epoch/act/permit.ts'
import { concatBytes, toHex, uintBE } from '../../../sdk/bytes.ts'
import type { OperatorInfo } from '../../../sdk/chain/types.ts'
import {
  MAX_MEMBERS,
  MAX_OPERATORS,
  type MessageKind,
  messageKind,
} from '../../../sdk/protocol/codec.ts'
import { encodeComplaint, parseComplaint } from '../../../sdk/protocol/complaint.ts'
import {
  blobHash,
  dealingStatement,
  encodeDealing,
  isDealingOf,
  parseDealing,
} from '../../../sdk/protocol/dealing.ts'
import {
  epochSetId,
  isSignedBy,
  recoverSigner,
  STRUCTS,
  signStatement,
  statementDigest,
} from '../../../sdk/protocol/digest.ts'
import { MAX_SIGNATURE_BYTES } from '../../../sdk/protocol/fields.ts'
import { leaveStatement } from '../../../sdk/protocol/leave.ts'
import {
  acksStatement,
  candidateStatement,
  DEALING_REFS,
  encodeAcks,
  encodeCandidate,
  encodeSignature,
  isAcksOf,
  isCandidateOf,
  isSignatureOf,
  outputStatement,
  parseAcks,
  parseCandidate,
  parseSignature,
} from '../../../sdk/protocol/messages.ts'
import {
  encodeCertifiedBody,
  encodeOutput,
  outputHash,
  parseCertifiedBody,
  parseOutput,
} from '../../../sdk/protocol/output.ts'
import {
  attemptIdOf,
  encodeEncryptionKey,
  encodeProposal,
  encryptionKeyStatement,
  importRoot,
  isEncryptionKeyOf,
  NO_ENCRYPTION_KEY,
  type Proposal,
  parseEncryptionKey,
  parseProposal,
  proposalStatement,
} from '../../../sdk/protocol/terms.ts'
import type { Domain, Output, Terms } from '../../../sdk/protocol/types.ts'
import { certify, DOMAIN, GENESIS, hashOf, INFOS, OPERATORS, type Operator } from './kit.ts'

function operatorAt(index: number): Operator {
  const operator = OPERATORS[index]
  if (operator === undefined) throw new RangeError('no such operator')
  return operator
}

const [first, second] = [operatorAt(0), operatorAt(1)]
const attemptId = attemptIdOf(DOMAIN, GENESIS)
const bytesOf = (length: number, value: number) => new Uint8Array(length).fill(value)

const dealing = {
  attemptId,
  dealer: first.address,
  commitment: [bytesOf(96, 1), bytesOf(96, 2)],
  ephemeral: bytesOf(32, 3),
  possession: bytesOf(64, 4),
  constantProof: bytesOf(64, 5),
  shares: [bytesOf(48, 6)],
  signature: bytesOf(65, 7),
}
const acks = {
  attemptId,
  recipient: first.address,
  dealings: GENESIS.dealings,
  signature: bytesOf(65, 1),
}
const keyRecord = (operator: Operator, sequence = 1) => {
  const member = GENESIS.members.find(({ address }) => address === operator.address)
  const unsigned = {
    operator: operator.address,
    encryptionKey: member?.encryptionKey ?? bytesOf(32, 0),
    sequence,
  }
  return {
    ...unsigned,
    signature: signStatement(operator.privateKey, encryptionKeyStatement(DOMAIN, unsigned)),
  }
}
const termsOf = ({
  epoch,
  prev,
  configBlock,
  admission,
  leaves,
  members,
  threshold,
}: Output): Terms => ({
  epoch,
  prev,
  configBlock,
  admission,
  leaves,
  members,
  threshold,
})
const proposalOf = (terms: Terms): Proposal => ({
  terms,
  records: OPERATORS.map((operator) => {
    const { sequence, signature } = keyRecord(operator)
    return { sequence, signature }
  }),
  proposer: second.address,
  signature: signStatement(second.privateKey, proposalStatement(DOMAIN, terms, second.address)),
})

const messages: [MessageKind, Uint8Array, (bytes: Uint8Array) => Uint8Array][] = [
  [
    'encryptionKey',
    encodeEncryptionKey(keyRecord(first)),
    (bytes) => encodeEncryptionKey(parseEncryptionKey(bytes)),
  ],
  [
    'proposal',
    encodeProposal(proposalOf(termsOf(GENESIS))),
    (bytes) => encodeProposal(parseProposal(bytes)),
  ],
  ['dealing', encodeDealing(dealing), (bytes) => encodeDealing(parseDealing(bytes))],
  ['acks', encodeAcks(acks), (bytes) => encodeAcks(parseAcks(bytes))],
  [
    'complaint',
    encodeComplaint({
      recipient: first.address,
      shared: bytesOf(32, 1),
      proof: bytesOf(64, 2),
      dealing: bytesOf(9, 3),
    }),
    (bytes) => encodeComplaint(parseComplaint(bytes)),
  ],
  [
    'candidate',
    encodeCandidate({
      attemptId,
      proposer: first.address,
      output: encodeOutput(GENESIS),
      signature: bytesOf(65, 1),
    }),
    (bytes) => encodeCandidate(parseCandidate(bytes)),
  ],
  [
    'signature',
    encodeSignature({
      attemptId,
      output: hashOf('o'),
      operator: first.address,
      signature: bytesOf(65, 1),
    }),
    (bytes) => encodeSignature(parseSignature(bytes)),
  ],
  ['output', encodeOutput(GENESIS), (bytes) => encodeOutput(parseOutput(bytes))],
  [
    'certified',
    certify(GENESIS),
    (bytes) => {
      parseCertifiedBody(bytes)
      return certify(parseCertifiedBody(bytes).output)
    },
  ],
]

describe.each(messages)('a message of kind %s', (kind, bytes, again) => {
  it('round-trips to the same bytes', () => {
    expect(messageKind(bytes)).toBe(kind)
    expect(toHex(again(bytes))).toBe(toHex(bytes))
  })

  it('is refused with anything missing or added, as another kind, and when it is huge', () => {
    const protocolError = expect.objectContaining({ name: 'EigenxError', stage: 'protocol' })
    for (let length = 0; length < bytes.length; length += Math.ceil(bytes.length / 97))
      expect(() => again(bytes.slice(0, length))).toThrow(protocolError)
    expect(() => again(concatBytes(bytes, Uint8Array.of(0)))).toThrow(protocolError)
    expect(() => again(bytes.map((byte, i) => (i === 0 ? 1 : byte)))).toThrow(protocolError)
    expect(() => again(bytes.map((byte, i) => (i === 1 ? byte + 1 : byte)))).toThrow(protocolError)
    expect(() => again(concatBytes(bytes, new Uint8Array(100_000)))).toThrow(protocolError)
  })

  it('throws nothing but protocol errors on random bytes behind its header', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 400 }), (tail) => {
        try {
          again(concatBytes(bytes.slice(0, 2), tail))
        } catch (error) {
          expect(error).toMatchObject({ stage: 'protocol' })
        }
      }),
      { numRuns: 200 },
    )
  })
})

it('the largest set fits into messages, also while every registered operator announces a leave', () => {
  const addresses = Array.from({ length: MAX_OPERATORS }, (_, i) =>
    toHex(uintBE(BigInt(i + 1), 20)),
  )
  const signature = new Uint8Array(MAX_SIGNATURE_BYTES)
  const own = addresses.slice(0, MAX_MEMBERS)
  const output: Output = {
    ...GENESIS,
    leaves: addresses.map((operator) => ({ operator, saidAt: 1, notAfter: 2, signature })),
    members: own.map((address) => ({ address, encryptionKey: bytesOf(32, 1) })),
    dealings: own.map((dealer) => ({ dealer, hash: hashOf(dealer) })),
    publicShares: own.map(() => GENESIS.mpk),
  }
  const certificate = { signatures: own.map((operator) => ({ operator, signature })) }
  expect(parseOutput(encodeOutput(output))).toEqual(output)
  expect(parseCertifiedBody(encodeCertifiedBody({ output, certificate })).output).toEqual(output)
  const records = own.map(() => ({ sequence: 1, signature }))
  const proposal = { ...proposalOf(termsOf(output)), records, signature }
  expect(parseProposal(encodeProposal(proposal))).toEqual(proposal)
})

it.each<[string, (length: number) => unknown]>([
  [
    'an announced key',
    (length) =>
      parseEncryptionKey(
        encodeEncryptionKey({ ...keyRecord(first), signature: bytesOf(length, 1) }),
      ),
  ],
  [
    'a proposal',
    (length) =>
      parseProposal(
        encodeProposal({ ...proposalOf(termsOf(GENESIS)), signature: bytesOf(length, 1) }),
      ),
  ],
  [
    'a dealing',
    (length) => parseDealing(encodeDealing({ ...dealing, signature: bytesOf(length, 1) })),
  ],
  ['acks', (length) => parseAcks(encodeAcks({ ...acks, signature: bytesOf(length, 1) }))],
])('a signature in %s has 128 bytes at most', (_name, parse) => {
  expect(() => parse(MAX_SIGNATURE_BYTES)).not.toThrow()
  expect(() => parse(MAX_SIGNATURE_BYTES + 1)).toThrow(/field too long/)
})

it('a number is parsed up to the largest safe integer', () => {
  const largest = Number.MAX_SAFE_INTEGER
  const bytes = encodeOutput({ ...GENESIS, activateAt: largest })
  expect(parseOutput(bytes).activateAt).toBe(largest)
  const more = concatBytes(bytes.slice(0, -8), uintBE(BigInt(largest) + 1n, 8))
  expect(() => parseOutput(more)).toThrow(/number too large/)
})

it('a field of the wrong width is not encoded', () => {
  for (const length of [31, 33])
    expect(() => encodeDealing({ ...dealing, ephemeral: bytesOf(length, 1) })).toThrow(RangeError)
})

describe('lists in messages', () => {
  it.each<[string, () => unknown]>([
    [
      'members out of order',
      () =>
        parseProposal(
          encodeProposal(
            proposalOf({ ...termsOf(GENESIS), members: [...GENESIS.members].reverse() }),
          ),
        ),
    ],
    [
      'leaves out of order',
      () => {
        const leaves = [second, first].map(({ address }) => {
          return { operator: address, saidAt: 1, notAfter: 2, signature: bytesOf(65, 1) }
        })
        parseOutput(encodeOutput({ ...GENESIS, leaves }))
      },
    ],
    [
      'a key record too few',
      () => {
        const proposal = proposalOf(termsOf(GENESIS))
        parseProposal(encodeProposal({ ...proposal, records: proposal.records.slice(1) }))
      },
    ],
    [
      'a member twice',
      () =>
        parseOutput(
          encodeOutput({
            ...GENESIS,
            members: GENESIS.members.map(
              () => GENESIS.members[0] ?? { address: first.address, encryptionKey: bytesOf(32, 1) },
            ),
          }),
        ),
    ],
    [
      'dealers out of order',
      () => parseOutput(encodeOutput({ ...GENESIS, dealings: [...GENESIS.dealings].reverse() })),
    ],
    ['no members', () => parseOutput(encodeOutput({ ...GENESIS, members: [], publicShares: [] }))],
    ['no dealings', () => parseOutput(encodeOutput({ ...GENESIS, dealings: [] }))],
    [
      'a public share too few',
      () => parseOutput(encodeOutput({ ...GENESIS, publicShares: GENESIS.publicShares.slice(1) })),
    ],
    [
      'an acknowledged dealer twice',
      () =>
        parseAcks(encodeAcks({ ...acks, dealings: [...GENESIS.dealings, ...GENESIS.dealings] })),
    ],
    ['signers out of order', () => parseCertifiedBody(certify(GENESIS, [...OPERATORS].reverse()))],
    ['a signer three times', () => parseCertifiedBody(certify(GENESIS, [first, first, first]))],
  ])('are refused with %s', (_name, parse) => {
    expect(parse).toThrow(expect.objectContaining({ stage: 'protocol' }))
  })
})

describe('typed statements', () => {
  const { address: operator } = first
  const { encryptionKey } = keyRecord(first)
  const leave = { operator, saidAt: 5, notAfter: 6 }
  const { signature: _unsigned, ...bare } = dealing
  it.each<[keyof typeof STRUCTS, Uint8Array, Record<string, unknown>]>([
    [
      'EncryptionKey',
      encryptionKeyStatement(DOMAIN, { operator, encryptionKey, sequence: 7 }),
      { operator, encryptionKey: toHex(encryptionKey), sequence: 7n },
    ],
    ['Leave', leaveStatement(DOMAIN, leave), { operator, saidAt: 5n, notAfter: 6n }],
    ['Proposal', proposalStatement(DOMAIN, GENESIS, operator), { attemptId, proposer: operator }],
    [
      'Dealing',
      dealingStatement(DOMAIN, bare),
      { attemptId, dealer: operator, body: blobHash(encodeDealing(dealing).slice(2, -67)) },
    ],
    [
      'Acks',
      acksStatement(DOMAIN, acks),
      { attemptId, recipient: operator, dealings: blobHash(DEALING_REFS.write(acks.dealings)) },
    ],
    [
      'Candidate',
      candidateStatement(DOMAIN, { attemptId, proposer: operator, output: bytesOf(3, 1) }),
      { attemptId, proposer: operator, output: blobHash(bytesOf(3, 1)) },
    ],
  ])('%s equals the EIP-712 encoding of its struct', (primaryType, statement, message) => {
    const fields = STRUCTS[primaryType].replace(/^.*\(|\)$/g, '').split(',')
    const types = {
      [primaryType]: fields.map((field) => {
        const [type = '', name = ''] = field.split(' ')
        return { type, name }
      }),
    }
    const { chainId, epochLog: verifyingContract } = DOMAIN
    const salt = epochSetId(DOMAIN)
    const domain = { name: 'eigenx-tee', version: '1', chainId, verifyingContract, salt }
    expect(toHex(statementDigest(statement))).toBe(
      hashTypedData({ domain, types, primaryType, message }),
    )
  })

  it('are EIP-712: another implementation computes the same and verifies our signatures', async () => {
    const output = hashOf('output')
    const statement = outputStatement(DOMAIN, attemptId, output)
    const digest = statementDigest(statement)
    const typed = {
      domain: {
        name: 'eigenx-tee',
        version: '1',
        chainId: DOMAIN.chainId,
        verifyingContract: DOMAIN.epochLog,
        salt: epochSetId(DOMAIN),
      },
      types: {
        Output: [
          { name: 'attemptId', type: 'bytes32' },
          { name: 'output', type: 'bytes32' },
        ],
      },
      primaryType: 'Output' as const,
      message: { attemptId, output },
    } as const
    expect(toHex(digest)).toBe(hashTypedData(typed))
    const signature = signStatement(first.privateKey, statement)
    const signer = await recoverAddress({ hash: toHex(digest), signature: toHex(signature) })
    expect(signer.toLowerCase()).toBe(first.address)
    const foreign = await privateKeyToAccount(toHex(first.privateKey)).signTypedData(typed)
    expect(foreign).toBe(toHex(signature))
  })

  it('statements differ by chain, contract, AVS, set, struct and attempt', () => {
    const base = { attemptId, recipient: first.address, dealings: GENESIS.dealings }
    const statements = [
      acksStatement(DOMAIN, base),
      acksStatement({ ...DOMAIN, chainId: 2 }, base),
      acksStatement({ ...DOMAIN, epochLog: DOMAIN.avs }, base),
      acksStatement({ ...DOMAIN, avs: DOMAIN.epochLog }, base),
      acksStatement({ ...DOMAIN, operatorSetId: 3 }, base),
      acksStatement(DOMAIN, { ...base, attemptId: hashOf('x') }),
      acksStatement(DOMAIN, { ...base, recipient: second.address }),
      acksStatement(DOMAIN, { ...base, dealings: base.dealings.slice(1) }),
      outputStatement(DOMAIN, attemptId, hashOf('x')),
      proposalStatement(DOMAIN, GENESIS, first.address),
    ].map(toHex)
    expect(new Set(statements).size).toBe(statements.length)
  })

  it('cache a valid signature only for its key, statement and signature', () => {
    const statement = outputStatement(DOMAIN, attemptId, `0x${'5e'.repeat(32)}`)
    const other = outputStatement(DOMAIN, attemptId, `0x${'5f'.repeat(32)}`)
    const signature = signStatement(first.privateKey, statement)
    const flipped = signature.with(40, (signature[40] ?? 0) ^ 1)
    for (let round = 0; round < 2; round++) {
      expect(isSignedBy(first.info, statement, signature)).toBe(true)
      expect(isSignedBy(second.info, statement, signature)).toBe(false)
      expect(isSignedBy(first.info, other, signature)).toBe(false)
      expect(isSignedBy(first.info, statement, flipped)).toBe(false)
      expect(isSignedBy(first.info, statement, signature.subarray(0, 64))).toBe(false)
    }
    // Each verification splits r and s from the recovery byte.
    const parse = vi.spyOn(signature, 'subarray')
    expect(isSignedBy(first.info, statement, signature)).toBe(true)
    expect(parse).not.toHaveBeenCalled()
    expect(isSignedBy(first.info, other, signature)).toBe(false)
    expect(parse).toHaveBeenCalledOnce()
  })

  it('refuse a signature that is high, of another length, with another v, of zeros, or of another member', () => {
    const statement = acksStatement(DOMAIN, acks)
    const good = signStatement(first.privateKey, statement)
    expect(isAcksOf(DOMAIN, first.info, { ...acks, signature: good })).toBe(true)
    expect(isSignedBy(second.info, statement, good)).toBe(false)
    const order = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n
    const s = order - BigInt(toHex(good.subarray(32, 64)))
    const high = concatBytes(
      good.subarray(0, 32),
      Uint8Array.from({ length: 32 }, (_, i) => Number((s >> BigInt(8 * (31 - i))) & 255n)),
      Uint8Array.of(55 - (good[64] ?? 0)),
    )
    for (const bad of [
      high,
      good.subarray(0, 64),
      concatBytes(good, Uint8Array.of(0)),
      good.map((byte, i) => (i === 64 ? byte - 27 : byte)),
      new Uint8Array(65),
    ])
      expect(recoverSigner(statementDigest(statement), bad)).toBeUndefined()
    const bn254 = {
      ...first.info,
      signingKey: { curve: 'bn254' as const, g1: hashOf('a'), g2: hashOf('b') },
    }
    expect(isSignedBy(bn254, statement, good)).toBe(false)
    for (const bare of [
      statementDigest(statement),
      statement.subarray(1),
      concatBytes(statement, Uint8Array.of(0)),
      statement.map((b) => b ^ 1),
    ])
      expect(() => signStatement(first.privateKey, bare)).toThrow(RangeError)
  })
})

/** @returns The fields that can be changed after the first operator has signed. */
function unsignedFields<T extends object>(
  message: T,
  others: T,
  statementOf: (message: T) => Uint8Array,
  isOf: (domain: Domain, operator: OperatorInfo, message: T & { signature: Uint8Array }) => boolean,
): string[] {
  const signed = { ...message, signature: signStatement(first.privateKey, statementOf(message)) }
  expect(isOf(DOMAIN, first.info, signed)).toBe(true)
  expect(isOf(DOMAIN, second.info, signed)).toBe(false)
  return Object.entries(others)
    .filter(([name, value]) => isOf(DOMAIN, first.info, { ...signed, [name]: value }))
    .map(([name]) => name)
}

describe('signed fields', () => {
  const other = hashOf('other')
  const signedAcks = { attemptId, recipient: first.address, dealings: GENESIS.dealings }
  const otherAcks = { attemptId: other, recipient: second.address, dealings: [] }
  const statementOfAcks = (message: typeof signedAcks) => acksStatement(DOMAIN, message)
  const output = encodeOutput(GENESIS)
  const { signature: _none, ...unsigned } = dealing

  it('the signature of acks covers every field', () => {
    expect(unsignedFields(signedAcks, otherAcks, statementOfAcks, isAcksOf)).toEqual([])
  })

  it('the signature of a candidate covers every field', () => {
    expect(
      unsignedFields(
        { attemptId, proposer: first.address, output },
        { attemptId: other, proposer: second.address, output: output.slice(1) },
        (message) => candidateStatement(DOMAIN, message),
        isCandidateOf,
      ),
    ).toEqual([])
  })

  it('the signature of a dealing covers every field', () => {
    expect(
      unsignedFields(
        unsigned,
        {
          attemptId: other,
          dealer: second.address,
          commitment: dealing.commitment.slice(1),
          ephemeral: bytesOf(32, 9),
          possession: bytesOf(64, 9),
          constantProof: bytesOf(64, 9),
          shares: [],
        },
        (message) => dealingStatement(DOMAIN, message),
        isDealingOf,
      ),
    ).toEqual([])
  })

  it('the signature of an output covers every field except the operator', () => {
    expect(
      unsignedFields(
        { attemptId, output: other, operator: first.address },
        { attemptId: other, output: attemptId, operator: second.address },
        (message) => outputStatement(DOMAIN, message.attemptId, message.output),
        isSignatureOf,
      ),
    ).toEqual(['operator'])
  })
})

describe('checkCommittee', () => {
  const terms = termsOf(GENESIS)
  it('accepts the set of the block with every key signed, also with a member that announced none', () => {
    expect(checkCommittee(DOMAIN, proposalOf(terms), INFOS, undefined)).toBeUndefined()
    const members = terms.members.map((member, i) =>
      i === 3 ? { ...member, encryptionKey: NO_ENCRYPTION_KEY } : member,
    )
    const proposal = proposalOf({ ...terms, members })
    const records = proposal.records.map((record, i) =>
      i === 3 ? { sequence: 0, signature: new Uint8Array(0) } : record,
    )
    expect(checkCommittee(DOMAIN, { ...proposal, records }, INFOS, undefined)).toBeUndefined()
  })

  it.each([
    ['a number', { sequence: 1, signature: new Uint8Array(0) }],
    ['a signature', { sequence: 0, signature: bytesOf(65, 1) }],
  ])('refuses %s for a member without a key', (_name, record) => {
    const members = terms.members.with(3, {
      address: operatorAt(3).address,
      encryptionKey: NO_ENCRYPTION_KEY,
    })
    const proposal = proposalOf({ ...terms, members })
    const verify = () =>
      checkCommittee(
        DOMAIN,
        { ...proposal, records: proposal.records.with(3, record) },
        INFOS,
        undefined,
      )
    expect(verify()).toBe('key-signature')
  })

  it.each<[string, Refusal, () => Refusal | undefined]>([
    [
      'a member too few',
      'wrong-threshold',
      () =>
        checkCommittee(
          DOMAIN,
          proposalOf({ ...terms, members: terms.members.slice(1) }),
          INFOS,
          undefined,
        ),
    ],
    [
      'a set that grew',
      'wrong-members',
      () => checkCommittee(DOMAIN, proposalOf(terms), INFOS.slice(1), undefined),
    ],
    [
      'a proposer who is no member',
      'proposer-signature',
      () =>
        checkCommittee(DOMAIN, { ...proposalOf(terms), proposer: DOMAIN.avs }, INFOS, undefined),
    ],
    [
      "another proposer's signature",
      'proposer-signature',
      () =>
        checkCommittee(DOMAIN, { ...proposalOf(terms), proposer: first.address }, INFOS, undefined),
    ],
    [
      'an encryption key that its member did not sign',
      'key-signature',
      () =>
        checkCommittee(
          DOMAIN,
          proposalOf({
            ...terms,
            members: terms.members.map((member) => ({
              ...member,
              encryptionKey: terms.members[0]?.encryptionKey ?? NO_ENCRYPTION_KEY,
            })),
          }),
          INFOS,
          undefined,
        ),
    ],
    [
      'a key for a member that announced none: whoever chose it would read that share',
      'key-signature',
      () => {
        const proposal = proposalOf(terms)
        const none = { sequence: 0, signature: new Uint8Array(0) }
        return checkCommittee(
          DOMAIN,
          { ...proposal, records: proposal.records.with(3, none) },
          INFOS,
          undefined,
        )
      },
    ],
    [
      'records in another order',
      'key-signature',
      () =>
        checkCommittee(
          DOMAIN,
          { ...proposalOf(terms), records: [...proposalOf(terms).records].reverse() },
          INFOS,
          undefined,
        ),
    ],
    [
      'another chain',
      'wrong-members',
      () => checkCommittee({ ...DOMAIN, chainId: 5 }, proposalOf(terms), INFOS, undefined),
    ],
  ])('refuses %s', (_name, refusal, verify) => {
    expect(verify()).toBe(refusal)
  })

  it('verifies a key announcement’s signer, key and sequence number', () => {
    const record = keyRecord(first, 4)
    expect(isEncryptionKeyOf(DOMAIN, first.info, record)).toBe(true)
    expect(isEncryptionKeyOf(DOMAIN, second.info, record)).toBe(false)
    expect(isEncryptionKeyOf(DOMAIN, first.info, { ...record, sequence: 5 })).toBe(false)
    expect(isEncryptionKeyOf({ ...DOMAIN, operatorSetId: 9 }, first.info, record)).toBe(false)
  })

  it.each([0, 0xff])('refuses 32 bytes of %i as a key, even if signed', (byte) => {
    const unsigned = { ...keyRecord(first, 4), encryptionKey: new Uint8Array(32).fill(byte) }
    const signature = signStatement(first.privateKey, encryptionKeyStatement(DOMAIN, unsigned))
    expect(isEncryptionKeyOf(DOMAIN, first.info, { ...unsigned, signature })).toBe(false)
  })
})

it('the ids of attempts, outputs and imported keys never change, since operators compare them', () => {
  expect([attemptId, outputHash(DOMAIN, GENESIS), importRoot(GENESIS.mpk)]).toMatchInlineSnapshot(`
    [
      "0xb812c98ba29e84cd3b0ee69bfadc411b6c5c9789f681cf1dc2abe10338cccba7",
      "0xb128c4dde54f19eb9aa51bd136ca3f2dfcdd8ee4bf44c2313d61486045d99eaf",
      "0xacfe41ac1d520f846dc5c50a969032e2e6c004130766ad7275d031b0b39fd6a9",
    ]
  `)
})
