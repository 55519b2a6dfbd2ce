/** Each kind of message as the mutator sees it: its fields, and how a forger signs it again. */
import { encodeOffer, offerStatement, parseOffer } from '../../../kms/epoch/recovery/messages.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { auditHeadStatement, encodeAuditHead, parseAuditHead } from '../../../sdk/protocol/audit.ts'
import type { MessageKind } from '../../../sdk/protocol/codec.ts'
import { encodeComplaint, parseComplaint } from '../../../sdk/protocol/complaint.ts'
import { dealingStatement, encodeDealing, parseDealing } from '../../../sdk/protocol/dealing.ts'
import { encodeLeave, leaveStatement, parseLeave } from '../../../sdk/protocol/leave.ts'
import {
  acksStatement,
  candidateStatement,
  encodeAcks,
  encodeCandidate,
  encodeSignature,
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
import { encodeRepudiation, parseRepudiation } from '../../../sdk/protocol/repudiation.ts'
import {
  attemptIdOf,
  encodeEncryptionKey,
  encodeProposal,
  encryptionKeyStatement,
  isAbsent,
  parseEncryptionKey,
  parseProposal,
  proposalStatement,
} from '../../../sdk/protocol/terms.ts'
import type { Domain, Output } from '../../../sdk/protocol/types.ts'
import { type Mutant, mutantsOf } from './mutants.ts'
import { DOMAIN } from './sim-chain.ts'

/** The signature of an operator; `undefined` if the forger lacks its signing key. */
export type Forger = (operator: Address, statement: Uint8Array) => Uint8Array | undefined

/** @returns The encoded mutants. Those that have no encoding are left out. */
export type Mutate = (
  genuine: Uint8Array,
  earlier: readonly Uint8Array[],
  forge: Forger,
) => Mutant<Uint8Array>[]

function form<T>(
  parse: (bytes: Uint8Array) => T,
  encode: (value: T, forge: Forger) => Uint8Array,
): Mutate {
  return (genuine, earlier, forge) =>
    mutantsOf(parse(genuine), earlier.map(parse)).flatMap(({ name, value }) => {
      try {
        return [{ name, value: encode(value, forge) }]
      } catch (error) {
        if (error instanceof RangeError) return []
        throw error
      }
    })
}

/** A message with one signature, by the operator that it names. */
function signed<T extends { signature: Uint8Array }>(
  parse: (bytes: Uint8Array) => T,
  encode: (value: T) => Uint8Array,
  signer: (value: T) => Address,
  statement: (domain: Domain, value: T) => Uint8Array,
): Mutate {
  return form(parse, (value, forge) => {
    const signature = forge(signer(value), statement(DOMAIN, value)) ?? value.signature
    return encode({ ...value, signature })
  })
}

export function certify(output: Output, forge: Forger): Uint8Array {
  const statement = outputStatement(DOMAIN, attemptIdOf(DOMAIN, output), outputHash(DOMAIN, output))
  const signatures = output.members.flatMap(({ address: operator }) => {
    const signature = forge(operator, statement)
    return signature === undefined ? [] : [{ operator, signature }]
  })
  return encodeCertifiedBody({ output, certificate: { signatures } })
}

const operator = (value: { operator: Address }): Address => value.operator

/** A member and its key record are one item, so that they change together. */
const proposal = form(
  (bytes) => {
    const { terms, records, proposer } = parseProposal(bytes)
    const members = terms.members.map((member, i) => ({
      ...member,
      sequence: records[i]?.sequence ?? 0,
      signature: records[i]?.signature ?? new Uint8Array(),
    }))
    return { ...terms, members, proposer }
  },
  ({ proposer, ...terms }, forge) => {
    const records = terms.members.map((member) => {
      if (isAbsent(member)) return { sequence: 0, signature: new Uint8Array() }
      const statement = encryptionKeyStatement(DOMAIN, { ...member, operator: member.address })
      return { ...member, signature: forge(member.address, statement) ?? member.signature }
    })
    const signature = forge(proposer, proposalStatement(DOMAIN, terms, proposer))
    return encodeProposal({ terms, records, proposer, signature: signature ?? new Uint8Array() })
  },
)

const candidate = form(
  (bytes) => {
    const { attemptId, proposer, output } = parseCandidate(bytes)
    return { attemptId, proposer, output: parseOutput(output) }
  },
  (value, forge) => {
    const unsigned = { ...value, output: encodeOutput(value.output) }
    const signature = forge(value.proposer, candidateStatement(DOMAIN, unsigned))
    return encodeCandidate({ ...unsigned, signature: signature ?? new Uint8Array() })
  },
)

export const FORMS = {
  proposal,
  candidate,
  certified: form((bytes) => parseCertifiedBody(bytes).output, certify),
  repudiation: form(parseRepudiation, encodeRepudiation),
  complaint: form(parseComplaint, encodeComplaint),
  dealing: signed(parseDealing, encodeDealing, ({ dealer }) => dealer, dealingStatement),
  acks: signed(parseAcks, encodeAcks, ({ recipient }) => recipient, acksStatement),
  signature: signed(parseSignature, encodeSignature, operator, (domain, { attemptId, output }) =>
    outputStatement(domain, attemptId, output),
  ),
  encryptionKey: signed(parseEncryptionKey, encodeEncryptionKey, operator, encryptionKeyStatement),
  leave: signed(parseLeave, encodeLeave, operator, leaveStatement),
  auditHead: signed(parseAuditHead, encodeAuditHead, operator, auditHeadStatement),
  recoveryOffer: signed(parseOffer, encodeOffer, operator, offerStatement),
} satisfies Partial<Record<MessageKind, Mutate>>
