import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import {
  AlgorithmIdentifier,
  BasicConstraints,
  type Certificate,
  Extension,
  Extensions,
  KeyUsage,
} from '@peculiar/asn1-x509'
import { describe, expect, it } from 'vitest'
import { createCheckLog } from '../../../certs/evidence/checks.ts'
import { checkValidity } from '../../../certs/intel/chain.ts'
import { parseIntelCertificate } from '../../../certs/intel/x509.ts'
import { refusalOf } from '../../kit/errors.ts'
import { rewrite } from '../x509/rewrite.ts'
import { invalid, issueTdx, malformed } from './kit.ts'

const issued = issueTdx()
const CONSTRAINTS = '2.5.29.19'
const USAGE = '2.5.29.15'
const ecdsa = (algorithm: string, parameters?: null) =>
  new AlgorithmIdentifier({ algorithm, ...(parameters === undefined ? {} : { parameters }) })
const extension = (extnID: string, value: object, critical = true) =>
  new Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) })
/** An extension in place of the one of the same kind; `undefined` leaves it out. */
const replace =
  (oid: string, ...by: Extension[]) =>
  ({ tbsCertificate: tbs }: Certificate) => {
    tbs.extensions = new Extensions([
      ...(tbs.extensions ?? []).filter(({ extnID }) => extnID !== oid),
      ...by,
    ])
  }

describe('a certificate of Intel', () => {
  it.each<[string, (certificate: Certificate) => unknown, string]>([
    ['version 2', ({ tbsCertificate: t }) => Object.assign(t, { version: 1 }), 'version'],
    [
      'two algorithms',
      (certificate) =>
        Object.assign(certificate, { signatureAlgorithm: ecdsa('1.2.840.10045.4.3.3') }),
      'signatureAlgorithm',
    ],
    [
      'parameters of its algorithm',
      (certificate) => {
        certificate.signatureAlgorithm = ecdsa('1.2.840.10045.4.3.2', null)
        certificate.tbsCertificate.signature = ecdsa('1.2.840.10045.4.3.2', null)
      },
      'signatureAlgorithm',
    ],
    [
      'a unique id of its issuer',
      ({ tbsCertificate: t }) => Object.assign(t, { issuerUniqueID: new ArrayBuffer(1) }),
      'uniqueID',
    ],
    [
      'a unique id of its subject',
      ({ tbsCertificate: t }) => Object.assign(t, { subjectUniqueID: new ArrayBuffer(1) }),
      'uniqueID',
    ],
    ['a shorter subject', ({ tbsCertificate: t }) => t.subject.pop(), 'subject'],
    ['a shorter issuer', ({ tbsCertificate: t }) => t.issuer.pop(), 'issuer'],
    ['no constraints', replace(CONSTRAINTS), 'key usage'],
    ['no usage', replace(USAGE), 'key usage'],
    [
      'constraints that need not be understood',
      replace(CONSTRAINTS, extension(CONSTRAINTS, new BasicConstraints({ cA: true }), false)),
      `extension ${CONSTRAINTS}`,
    ],
    [
      'a usage that need not be understood',
      replace(USAGE, extension(USAGE, new KeyUsage(0x60), false)),
      `extension ${USAGE}`,
    ],
    ['the usage of a signer', replace(USAGE, extension(USAGE, new KeyUsage(3))), 'key usage'],
    [
      'the constraints of a signer',
      replace(CONSTRAINTS, extension(CONSTRAINTS, new BasicConstraints({ cA: false }))),
      'key usage',
    ],
    [
      'no path length',
      replace(CONSTRAINTS, extension(CONSTRAINTS, new BasicConstraints({ cA: true }))),
      'path length',
    ],
  ])('refuses a CA certificate with %s', async (_, edit, field) => {
    const [authority = new Uint8Array()] = (await issued).collateral.pckCrlIssuerChain
    const read = (der: Uint8Array) =>
      refusalOf(() => parseIntelCertificate(der, 'authority', 'platform-ca'))
    expect(read(rewrite(authority, () => undefined))).toBe('accepted')
    expect(read(rewrite(authority, edit))).toMatchObject(malformed(`platform-ca.${field}`))
  })

  it('may have the identifiers and places of its profile, none of them critical', async () => {
    const [authority = new Uint8Array()] = (await issued).collateral.pckCrlIssuerChain
    for (const oid of ['2.5.29.35', '2.5.29.31', '2.5.29.14'])
      for (const critical of [false, true]) {
        const edit = replace(oid, extension(oid, new KeyUsage(1), critical))
        const der = rewrite(authority, edit)
        const outcome = refusalOf(() => parseIntelCertificate(der, 'authority', 'x'))
        if (critical) expect(outcome).toMatchObject(malformed(`x.extension ${oid}`))
        else expect(outcome).toBe('accepted')
      }
  })

  it('is refused above 4 KiB', () => {
    const read = (length: number) =>
      refusalOf(() => parseIntelCertificate(new Uint8Array(length), 'leaf', 'x'))
    expect(read(4096)).toMatchObject(malformed('x.encoding'))
    expect(read(4097)).toMatchObject({ code: 'INPUT_TOO_LARGE' })
  })
})

it('a validity period includes both of its ends', () => {
  const check = (now: number) => () =>
    checkValidity('x', { notBefore: 2, notAfter: 3 }, now, createCheckLog())
  expect([1, 2, 3, 4].map((now) => refusalOf(check(now)))).toEqual([
    invalid('x.validity'),
    'accepted',
    'accepted',
    invalid('x.validity'),
  ])
  expect(check(1)).toThrow('x is not valid yet')
  expect(check(4)).toThrow('x has expired')
})
