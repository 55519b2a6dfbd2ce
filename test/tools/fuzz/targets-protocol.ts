/**
 * The threshold protocol's messages.
 * @module
 */

import { readLogLine } from '../../../kms/audit/check.ts'
import {
  encodeOffer,
  encodeShareTable,
  parseOffer,
  parseShareTable,
  tableRefOf,
} from '../../../kms/epoch/recovery/messages.ts'
import { parseHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { publicShareOf } from '../../../sdk/crypto/bls.ts'
import { canonicalJson } from '../../../sdk/json.ts'
import { encodeAuditHead, parseAuditHead } from '../../../sdk/protocol/audit.ts'
import {
  type Endorsement,
  encodeEndorsement,
  parseEndorsement,
} from '../../../sdk/protocol/checkpoint.ts'
import { encodeComplaint, parseComplaint } from '../../../sdk/protocol/complaint.ts'
import { encodeDealing, parseDealing } from '../../../sdk/protocol/dealing.ts'
import { signStatement } from '../../../sdk/protocol/digest.ts'
import {
  encodeLeave,
  isActiveLeaveOf,
  leaveStatement,
  parseLeave,
} from '../../../sdk/protocol/leave.ts'
import {
  acksStatement,
  encodeAcks,
  encodeCandidate,
  encodeSignature,
  isAcksOf,
  parseAcks,
  parseCandidate,
  parseSignature,
} from '../../../sdk/protocol/messages.ts'
import {
  encodeCertifiedBody,
  encodeOutput,
  parseCertifiedBody,
  parseOutput,
  verifyCertificate,
} from '../../../sdk/protocol/output.ts'
import { encodeRepudiation, parseRepudiation } from '../../../sdk/protocol/repudiation.ts'
import {
  attemptIdOf,
  encodeEncryptionKey,
  encodeProposal,
  operatorsByAddress,
  parseEncryptionKey,
  parseProposal,
} from '../../../sdk/protocol/terms.ts'
import { AGED_DOMAIN, blockAt, blockOfEpoch, createAgedLog } from '../../kit/aged-log.ts'
import {
  certify,
  DOMAIN,
  GENESIS,
  hashOf,
  INFOS,
  OPERATORS,
  type Operator,
  successorOf,
} from '../../sdk/protocol/kit.ts'
import { canonical, ofText, stable, type Target, verifier } from './kit.ts'

const first = OPERATORS[0] as Operator
const attemptId = attemptIdOf(DOMAIN, GENESIS)
const filled = (length: number, value: number) => new Uint8Array(length).fill(value)
const NOW = 2_000

const dealing = {
  attemptId,
  dealer: first.address,
  commitment: [publicShareOf(11n), publicShareOf(22n)],
  ephemeral: GENESIS.members[0]?.encryptionKey ?? filled(32, 0),
  possession: filled(64, 4),
  constantProof: filled(64, 5),
  shares: OPERATORS.map((_, i) => filled(48, i)),
  signature: filled(65, 7),
}
const leave = { operator: first.address, saidAt: NOW, notAfter: NOW + 600 }
const signedLeave = {
  ...leave,
  signature: signStatement(first.privateKey, leaveStatement(DOMAIN, leave)),
}
const acks = { attemptId, recipient: first.address, dealings: GENESIS.dealings }
const signedAcks = {
  ...acks,
  signature: signStatement(first.privateKey, acksStatement(DOMAIN, acks)),
}
const TOKENS = [attemptId, first.address, ...OPERATORS.map(({ address }) => address)]
  .map((hex) => parseHex(hex) ?? filled(1, 0))
  .concat([
    Uint8Array.of(0),
    Uint8Array.of(0xff),
    filled(8, 0xff),
    filled(8, 0),
    Uint8Array.of(0, 65),
    filled(2, 0xff),
  ])
const message = <T>(
  name: string,
  seeds: readonly T[],
  encode: (value: T) => Uint8Array,
  parse: (bytes: Uint8Array) => T,
): Target => ({
  name: `message-${name}`,
  seeds: () => seeds.map(encode),
  dictionary: TOKENS,
  prepare: () => canonical(parse, encode),
  cost: 1,
})

const auditHead = {
  ...{ operator: first.address, records: 7, hash: hashOf('r'), receiptKey: hashOf('k') },
  ...{ signedAt: NOW, signature: filled(65, 1) },
}
const auditRecord = {
  ...{ place: 1, previous: hashOf('p'), time: '2026-12-18T03:12:05.120Z', marks: ['a'] },
  ...{ operator: first.address, app: first.address, method: 'eigenx-snp', verdict: 'granted' },
  ...{ caller: '127.0.0.1', release: { image: 'sha256:11', block: '5' }, machine: 'c1' },
}
const inLog = JSON.stringify({ event: 'audit', record: auditRecord })

const endorsement = (): Endorsement => ({
  operator: first.address,
  through: 7n,
  proof: filled(64, 1),
  checkpoint: {
    log: createAgedLog().stateAt(blockOfEpoch(1)),
    sets: [{ ...AGED_DOMAIN, block: blockAt(1), operators: INFOS }],
  },
})

const table = {
  epoch: 3,
  threshold: 1,
  mpk: new Uint8Array(96),
  members: [{ address: first.address }],
  publicShares: [new Uint8Array(96)],
}
const offer = {
  operator: first.address,
  after: auditHead.hash,
  tables: [tableRefOf(table)],
  expiresAt: 1_800_000_000,
  signature: auditHead.signature,
}

const repudiation = {
  output: offer.after,
  votes: [{ operator: offer.operator, expiresAt: offer.expiresAt, proof: new Uint8Array(64) }],
}

export const PROTOCOL_TARGETS: readonly Target[] = [
  message('share-table', [table], encodeShareTable, parseShareTable),
  message('repudiation', [repudiation], encodeRepudiation, parseRepudiation),
  message('recovery-offer', [offer], encodeOffer, parseOffer),
  {
    ...message('checkpoint', [], encodeEndorsement, parseEndorsement),
    seeds: () => [encodeEndorsement(endorsement())],
  },
  message('audit-head', [auditHead], encodeAuditHead, parseAuditHead),
  {
    name: 'audit-log-line',
    seeds: () =>
      [inLog, JSON.stringify({ log: `${inLog}\n` }), `2026-12-18T03:00:00Z stdout F ${inLog}`].map(
        utf8ToBytes,
      ),
    dictionary: ['"record":', '"log":', '"MESSAGE":', '{', '"place":', '1e999', '"__proto__":'],
    prepare: () => stable(ofText(readLogLine), (record) => utf8ToBytes(canonicalJson(record))),
    cost: 1,
  },
  message('leave', [signedLeave], encodeLeave, parseLeave),
  message('dealing', [dealing], encodeDealing, parseDealing),
  message('acks', [signedAcks], encodeAcks, parseAcks),
  message(
    'complaint',
    [
      {
        recipient: first.address,
        shared: filled(32, 1),
        proof: filled(64, 2),
        dealing: encodeDealing(dealing),
      },
    ],
    encodeComplaint,
    parseComplaint,
  ),
  message(
    'candidate',
    [
      {
        attemptId,
        proposer: first.address,
        output: encodeOutput(GENESIS),
        signature: filled(65, 1),
      },
    ],
    encodeCandidate,
    parseCandidate,
  ),
  message(
    'signature',
    [{ attemptId, output: hashOf('o'), operator: first.address, signature: filled(65, 1) }],
    encodeSignature,
    parseSignature,
  ),
  message('output', [GENESIS, successorOf(GENESIS)], encodeOutput, parseOutput),
  message(
    'certified',
    [GENESIS, successorOf(GENESIS)].map((o) => parseCertifiedBody(certify(o))),
    encodeCertifiedBody,
    parseCertifiedBody,
  ),
  message(
    'encryption-key',
    [
      {
        operator: first.address,
        encryptionKey: dealing.ephemeral,
        sequence: 1,
        signature: filled(65, 1),
      },
    ],
    encodeEncryptionKey,
    parseEncryptionKey,
  ),
  message(
    'proposal',
    [
      {
        terms: termsOf(),
        records: OPERATORS.map((_, i) => ({ sequence: i, signature: filled(65, i) })),
        proposer: first.address,
        signature: filled(65, 9),
      },
    ],
    encodeProposal,
    parseProposal,
  ),
  {
    name: 'leave-signed',
    seeds: () => [encodeLeave(signedLeave)],
    dictionary: TOKENS,
    prepare: (seeds) =>
      verifier(seeds, (bytes) => {
        const read = parseLeave(bytes)
        return INFOS.some((info) => isActiveLeaveOf(DOMAIN, info, read, NOW))
          ? [read.operator, read.notAfter]
          : undefined
      }),
    cost: 10,
  },
  {
    name: 'acks-signed',
    seeds: () => [encodeAcks(signedAcks)],
    dictionary: TOKENS,
    prepare: (seeds) =>
      verifier(seeds, (bytes) => {
        const { signature: _, ...read } = parseAcks(bytes)
        return INFOS.some((info) => isAcksOf(DOMAIN, info, { ...read, signature: _ }))
          ? read
          : undefined
      }),
    cost: 10,
  },
  {
    name: 'certificate',
    seeds: () => [certify(GENESIS), certify(successorOf(GENESIS))],
    dictionary: TOKENS,
    prepare: (seeds) =>
      verifier(seeds, (body) => {
        const { output, certificate } = parseCertifiedBody(body)
        verifyCertificate({ domain: DOMAIN, output, certificate }, operatorsByAddress(INFOS))
        return output
      }),
    cost: 10,
  },
]

function termsOf() {
  const { epoch, prev, configBlock, admission, leaves, members, threshold } = GENESIS
  return { epoch, prev, configBlock, admission, leaves, members, threshold }
}
