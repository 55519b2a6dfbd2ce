/** What a proposer could gain by a proposal that is nearly right: each row changes one thing. */
import { describe, expect, it } from 'vitest'
import { checkCommittee } from '../../../kms/epoch/act/permit.ts'
import { signStatement } from '../../../sdk/protocol/digest.ts'
import {
  encodeProposal,
  encryptionKeyStatement,
  importRoot,
  isEncryptionKeyOf,
  isOrigin,
  NO_ENCRYPTION_KEY,
  type Proposal,
  parseProposal,
  proposalStatement,
} from '../../../sdk/protocol/terms.ts'
import type { Terms } from '../../../sdk/protocol/types.ts'
import { DOMAIN, GENESIS, hashOf, INFOS, OPERATORS } from './kit.ts'

const [first, second] = OPERATORS
if (first === undefined || second === undefined) throw new Error('no operators')

const NONE = { sequence: 0, signature: new Uint8Array() }
const LAST = OPERATORS.length - 1
/** The last member announced no key. */
const TERMS: Terms = {
  ...GENESIS,
  members: GENESIS.members.map((member, i) =>
    i === LAST ? { ...member, encryptionKey: NO_ENCRYPTION_KEY } : member,
  ),
}

function propose(terms: Terms = TERMS, ofLast: Proposal['records'][number] = NONE): Proposal {
  const records = OPERATORS.map(({ address, privateKey }, i) => {
    const { encryptionKey = NO_ENCRYPTION_KEY } = terms.members[i] ?? {}
    const record = { operator: address, encryptionKey, sequence: 1 }
    const signature = signStatement(privateKey, encryptionKeyStatement(DOMAIN, record))
    return i === LAST ? ofLast : { sequence: 1, signature }
  })
  const statement = proposalStatement(DOMAIN, terms, second?.address ?? DOMAIN.avs)
  const signature = signStatement(second?.privateKey ?? new Uint8Array(), statement)
  return { terms, records, proposer: second?.address ?? DOMAIN.avs, signature }
}
const refused = expect.objectContaining({ code: 'PEER_UNAUTHENTICATED' })

describe('a proposal with a member that announced no key', () => {
  it('accepts a proposal with a member that announced no key', () => {
    expect(checkCommittee(DOMAIN, propose(), INFOS, undefined)).toBeUndefined()
  })

  it.each([
    ['a number: what it announced later would be old', { ...NONE, sequence: 5 }],
    ['a signature that nobody checks', { ...NONE, signature: new Uint8Array(65) }],
  ])('is refused when the empty record has %s', (_name, record) => {
    expect(checkCommittee(DOMAIN, propose(TERMS, record), INFOS, undefined)).toBe('key-signature')
  })

  it('is refused without records', () => {
    const bare = { ...propose(), records: [] }
    expect(checkCommittee(DOMAIN, bare, INFOS, undefined)).toBe('key-signature')
  })

  it('is valid only for the terms that were signed', () => {
    const terms = { ...TERMS, epoch: TERMS.epoch + 1 }
    expect(checkCommittee(DOMAIN, { ...propose(), terms }, INFOS, undefined)).toBe(
      'proposer-signature',
    )
  })
})

describe('the bytes of a proposal', () => {
  const { records } = propose()

  it.each([
    ['a record too few: the last member would have no key to check', records.slice(1)],
    ['a record too many', [...records, NONE]],
  ])('are refused with %s', (_name, changed) => {
    const bytes = encodeProposal({ ...propose(), records: changed })
    expect(() => parseProposal(bytes)).toThrow(refused)
  })

  it('are refused with one leave twice', () => {
    const leave = { operator: first.address, saidAt: 1, notAfter: 2, signature: new Uint8Array(65) }
    const bytes = encodeProposal(propose({ ...TERMS, leaves: [leave, leave] }))
    expect(() => parseProposal(bytes)).toThrow(refused)
  })
})

it('a key that an operator announces in another’s name is refused', () => {
  const [{ encryptionKey = NO_ENCRYPTION_KEY } = {}] = GENESIS.members
  const record = { operator: second.address, encryptionKey, sequence: 1 }
  const signature = signStatement(first.privateKey, encryptionKeyStatement(DOMAIN, record))
  for (const { info } of OPERATORS)
    expect(isEncryptionKeyOf(DOMAIN, info, { ...record, signature })).toBe(false)
})

it.each([
  ['a fresh key', GENESIS.prev, true],
  ['the import of the key that it carries', importRoot(GENESIS.mpk), true],
  ['the import of another key', importRoot(new Uint8Array(96)), false],
  ['an output that nobody knows', hashOf('other'), false],
])('the first output of a log may be %s: %s -> %s', (_name, prev, expected) => {
  expect(isOrigin({ prev, mpk: GENESIS.mpk })).toBe(expected)
})
