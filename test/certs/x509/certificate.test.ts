import { createPublicKey } from 'node:crypto'
import { id_mgf1, id_RSASSA_PSS, RsaSaPssParams } from '@peculiar/asn1-rsa'
import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import {
  AlgorithmIdentifier,
  AttributeTypeAndValue,
  AttributeValue,
  BasicConstraints,
  type Certificate,
  Extension,
  KeyUsage,
  RelativeDistinguishedName,
  SubjectPublicKeyInfo,
} from '@peculiar/asn1-x509'
import { describe, expect, it } from 'vitest'
import {
  describeTime,
  isRsa4096,
  parseAmdCertificate,
  readAuthority,
  readPss,
  readTime,
} from '../../../certs/x509/certificate.ts'
import { CERTIFICATE_LIMIT } from '../../../certs/x509/pem.ts'
import { concatBytes, toBase64Url } from '../../../sdk/bytes.ts'
import { refusalOf } from '../../kit/errors.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { malformed } from '../amd/kit.ts'
import { rewrite } from './rewrite.ts'

const HASHES = {
  sha256: '2.16.840.1.101.3.4.2.1',
  sha384: '2.16.840.1.101.3.4.2.2',
  sha512: '2.16.840.1.101.3.4.2.3',
  sha1: '1.3.14.3.2.26',
}
const hashAlgorithm = (hash: keyof typeof HASHES) =>
  new AlgorithmIdentifier({ algorithm: HASHES[hash], parameters: null })

type Pss = { hash: keyof typeof HASHES; maskHash?: keyof typeof HASHES; mask?: string }
function pss({ hash, maskHash = hash, mask = id_mgf1 }: Pss, rest: Partial<RsaSaPssParams> = {}) {
  const parameters = new RsaSaPssParams({
    hashAlgorithm: hashAlgorithm(hash),
    maskGenAlgorithm: new AlgorithmIdentifier({
      algorithm: mask,
      parameters: AsnConvert.serialize(hashAlgorithm(maskHash)),
    }),
    saltLength: { sha256: 32, sha384: 48, sha512: 64, sha1: 20 }[hash],
    ...rest,
  })
  return new AlgorithmIdentifier({
    algorithm: id_RSASSA_PSS,
    parameters: AsnConvert.serialize(parameters),
  })
}

describe('parameters of RSASSA-PSS', () => {
  it.each([
    ['sha256', 32],
    ['sha384', 48],
    ['sha512', 64],
  ] as const)('reads the RSASSA-PSS parameters for %s', (hash, saltLength) => {
    expect(readPss(pss({ hash }))).toEqual({ hash, saltLength })
  })

  it.each<[string, AlgorithmIdentifier]>([
    [
      'another algorithm',
      new AlgorithmIdentifier({ ...pss({ hash: 'sha384' }), algorithm: '1.2' }),
    ],
    ['nothing', new AlgorithmIdentifier({ algorithm: id_RSASSA_PSS })],
    ['SHA-1', pss({ hash: 'sha1' })],
    ['another hash in the mask', pss({ hash: 'sha384', maskHash: 'sha256' })],
    ['another mask', pss({ hash: 'sha384', mask: '1.2.3' })],
    ['another salt', pss({ hash: 'sha384' }, { saltLength: 32 })],
    ['another trailer', pss({ hash: 'sha384' }, { trailerField: 2 })],
    [
      'no hash in the mask',
      pss(
        { hash: 'sha384' },
        { maskGenAlgorithm: new AlgorithmIdentifier({ algorithm: id_mgf1 }) },
      ),
    ],
    [
      'garbage',
      new AlgorithmIdentifier({ algorithm: id_RSASSA_PSS, parameters: Uint8Array.of(5, 0).buffer }),
    ],
  ])('readPss returns undefined for %s', (_, identifier) => {
    expect(readPss(identifier)).toBeUndefined()
  })
})

/** The root of the throw-away authority after a change that nobody signed. */
const rewritten = async (edit: (certificate: Certificate) => unknown) =>
  rewrite((await authorityOf()).certificates.ark, edit)
const attribute = (type: string, value: string) =>
  new RelativeDistinguishedName([
    new AttributeTypeAndValue({ type, value: new AttributeValue({ utf8String: value }) }),
  ])

describe('a certificate of AMD', () => {
  it('is read as it is written', async () => {
    expect(parseAmdCertificate(await rewritten(() => {}), 'ark')).toMatchObject({
      subject: 'ARK-Milan',
      issuer: 'ARK-Milan',
    })
  })

  it.each<[string, (certificate: Certificate) => unknown, string]>([
    ['version 2', ({ tbsCertificate: tbs }) => Object.assign(tbs, { version: 1 }), 'version'],
    [
      'two algorithms',
      (certificate) => Object.assign(certificate, { signatureAlgorithm: pss({ hash: 'sha512' }) }),
      'signatureAlgorithm',
    ],
    [
      'SHA-512',
      (certificate) => {
        certificate.signatureAlgorithm = pss({ hash: 'sha512' })
        certificate.tbsCertificate.signature = pss({ hash: 'sha512' })
      },
      'signatureAlgorithm',
    ],
    [
      'a short signature',
      (certificate) => Object.assign(certificate, { signatureValue: new ArrayBuffer(511) }),
      'signatureValue',
    ],
    [
      'a unique id of its issuer',
      ({ tbsCertificate: tbs }) => Object.assign(tbs, { issuerUniqueID: new ArrayBuffer(1) }),
      'uniqueID',
    ],
    [
      'a unique id of its subject',
      ({ tbsCertificate: tbs }) => Object.assign(tbs, { subjectUniqueID: new ArrayBuffer(1) }),
      'uniqueID',
    ],
    ['a shorter subject', ({ tbsCertificate: tbs }) => tbs.subject.pop(), 'subject'],
    ['a shorter issuer', ({ tbsCertificate: tbs }) => tbs.issuer.pop(), 'issuer'],
    [
      'a longer subject',
      ({ tbsCertificate: tbs }) => tbs.subject.push(attribute('2.5.4.12', 'Dr.')),
      'subject',
    ],
    [
      'an attribute twice',
      ({ tbsCertificate: tbs }) => tbs.subject.push(...tbs.subject.slice(0, 1)),
      'subject',
    ],
    [
      'two attributes in one',
      ({ tbsCertificate: { subject } }) =>
        subject.splice(0, 2, new RelativeDistinguishedName(subject.slice(0, 2).flat())),
      'subject',
    ],
    [
      'an attribute beside another',
      ({ tbsCertificate: { subject } }) => subject[0]?.push(...attribute('2.5.4.12', 'Dr.')),
      'subject',
    ],
    ...['2.5.4.6', '2.5.4.7', '2.5.4.8', '2.5.4.10', '2.5.4.11'].map(
      (type): [string, (certificate: Certificate) => unknown, string] => [
        `another ${type}`,
        ({ tbsCertificate: { subject } }) => {
          const at = subject.findIndex(([one]) => one?.type === type)
          subject[at] = attribute(type, 'XX')
        },
        'subject',
      ],
    ),
    [
      'no common name',
      ({ tbsCertificate: { subject } }) => {
        const at = subject.findIndex(([one]) => one?.type === '2.5.4.3')
        subject[at] = attribute('2.5.4.12', 'Dr.')
      },
      'subject',
    ],
    [
      'a key of no algorithm',
      ({ tbsCertificate: { subjectPublicKeyInfo: key } }) =>
        Object.assign(key, { algorithm: new AlgorithmIdentifier({ algorithm: '1.2.3' }) }),
      'publicKey',
    ],
    [
      'an extension twice',
      ({ tbsCertificate: tbs }) => {
        const extension = new Extension({ extnID: '1.2.3', extnValue: new OctetString([5, 0]) })
        tbs.extensions?.push(extension, extension)
      },
      'extension 1.2.3 twice',
    ],
  ])('is refused with %s', async (_, edit, field) => {
    const der = await rewritten(edit)
    expect(refusalOf(() => parseAmdCertificate(der, 'ark'))).toEqual(malformed(`ark.${field}`))
  })

  it('is refused with a byte behind it', async () => {
    const der = concatBytes(await rewritten(() => {}), Uint8Array.of(0))
    expect(refusalOf(() => parseAmdCertificate(der, 'ark'))).toEqual(malformed('ark.encoding'))
  })

  it('is refused above 4 KiB, before it is read', () => {
    const read = (length: number) =>
      refusalOf(() => parseAmdCertificate(new Uint8Array(length), 'x'))
    expect(read(CERTIFICATE_LIMIT)).toEqual(malformed('x.encoding'))
    expect(read(CERTIFICATE_LIMIT + 1)).toMatchObject({ code: 'INPUT_TOO_LARGE' })
  })
})

describe('a CA certificate', () => {
  const CONSTRAINTS = '2.5.29.19'
  const USAGE = '2.5.29.15'
  const constraints = (fields: Partial<BasicConstraints>, critical = true) => ({
    critical,
    value: new Uint8Array(AsnConvert.serialize(new BasicConstraints(fields))),
  })
  const usage = (bits: number) => ({
    critical: true,
    value: new Uint8Array(AsnConvert.serialize(new KeyUsage(bits))),
  })
  const [SIGNS_CERTIFICATES, SIGNS_LISTS] = [0x20, 0x40]

  it('readAuthority requires CA constraints and key usage, and returns the path length', async () => {
    const root = parseAmdCertificate(await rewritten(() => {}), 'ark')
    const read = (...extensions: [string, { critical: boolean; value: Uint8Array }][]) =>
      readAuthority({ ...root, extensions: new Map(extensions) }, 'ark')
    const both = SIGNS_CERTIFICATES | SIGNS_LISTS
    const honest = constraints({ cA: true, pathLenConstraint: 0 })
    expect(read([CONSTRAINTS, honest], [USAGE, usage(both)])).toEqual({ pathLength: 0 })
    expect(read([CONSTRAINTS, constraints({ cA: true })], [USAGE, usage(both)])).toEqual({
      pathLength: undefined,
    })
    for (const extensions of [
      [[USAGE, usage(both)]],
      [[CONSTRAINTS, honest]],
      [
        [CONSTRAINTS, constraints({ cA: true }, false)],
        [USAGE, usage(both)],
      ],
      [
        [CONSTRAINTS, constraints({ cA: false })],
        [USAGE, usage(both)],
      ],
      [
        [CONSTRAINTS, honest],
        [USAGE, usage(SIGNS_LISTS)],
      ],
    ] as [string, { critical: boolean; value: Uint8Array }][][])
      expect(refusalOf(() => read(...extensions))).toEqual(malformed('ark.authority extensions'))
  })
})

it('the keys of AMD are of one size each', () => {
  const rsa = (bytes: number, e = 'AQAB') => {
    const n = toBase64Url(new Uint8Array(bytes).fill(0xff))
    return createPublicKey({ key: { kty: 'RSA', n, e }, format: 'jwk' })
  }
  expect([rsa(512), rsa(256), rsa(512, 'Aw')].map(isRsa4096)).toEqual([true, false, false])
  const spki = rsa(512).export({ format: 'der', type: 'spki' })
  const info = AsnConvert.parse(spki, SubjectPublicKeyInfo)
  info.algorithm = new AlgorithmIdentifier({ algorithm: id_RSASSA_PSS })
  const der = Buffer.from(AsnConvert.serialize(info))
  expect(isRsa4096(createPublicKey({ key: der, format: 'der', type: 'spki' }))).toBe(false)
})

it('refuses an invalid date as a malformed validity', () => {
  expect(refusalOf(() => readTime(() => Number.NaN, 'x'))).toEqual(malformed('x.validity'))
  expect(readTime(() => 1999, 'x')).toBe(1)
  expect([describeTime(0), describeTime(Number.NaN)]).toEqual(['1970-01-01T00:00:00.000Z', 'NaN'])
})
