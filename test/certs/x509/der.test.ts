import { hexToBytes } from '@noble/hashes/utils.js'
import { AsnConvert } from '@peculiar/asn1-schema'
import { Certificate } from '@peculiar/asn1-x509'
import { expect, it } from 'vitest'
import { AMD_ANCHORS } from '../../../certs/amd/anchors.ts'
import { AWS_ANCHORS } from '../../../certs/aws/anchors.ts'
import { INTEL_ANCHORS } from '../../../certs/intel/anchors.ts'
import { DerReader, TAG } from '../../../certs/x509/der.ts'
import { parseCertificateFields } from '../../../certs/x509/fields.ts'

const time = (tag: string, text: string) =>
  `${tag}${text.length.toString(16).padStart(2, '0')}${Buffer.from(text).toString('hex')}`
const READ = {
  element: (reader: DerReader) => reader.element(TAG.sequence).length,
  flag: (reader: DerReader) => reader.flag(),
  byte: (reader: DerReader) => reader.byte(),
  bits: (reader: DerReader) => reader.bits().length,
  oid: (reader: DerReader) => reader.oid(),
  time: (reader: DerReader) => reader.time(),
}
function read(kind: keyof typeof READ, hex: string): unknown {
  const reader = new DerReader(hexToBytes(hex), () => new Error('refused'))
  const value = READ[kind](reader)
  reader.end()
  return value
}

it.each<[keyof typeof READ, string, unknown]>([
  ['element', `308180047e${'00'.repeat(126)}`, 131],
  ['flag', '', false],
  ['byte', '020200db', 219],
  ['oid', '060a2b060104019c78010308', '1.3.6.1.4.1.3704.1.3.8'],
  ['oid', '06028837', '2.999'],
  ['time', time('17', '500101000000Z'), Date.UTC(1950, 0) / 1000],
  ['time', time('17', '490101000000Z'), Date.UTC(2049, 0) / 1000],
  ['time', time('18', '20500101000000Z'), Date.UTC(2050, 0) / 1000],
])('reads the %s %s', (kind, hex, expected) => {
  expect(read(kind, hex)).toBe(expected)
})

it.each<[string, keyof typeof READ, string]>([
  ['a lone tag', 'element', '30'],
  ['an indefinite length', 'element', '30800000'],
  ['a long form of a short length', 'element', '3081020500'],
  ['a padded length', 'element', `30820080047e${'00'.repeat(126)}`],
  ['a padded length inside', 'element', '3003058100'],
  ['a child longer than its parent', 'element', '3002040100'],
  ['an encoded default', 'flag', '010100'],
  ['a BER true', 'flag', '010101'],
  ['an empty integer', 'byte', '0200'],
  ['unused bits', 'bits', '030201fe'],
  ['a padded arc', 'oid', '06032b8001'],
  ['an unfinished arc', 'oid', '06022b81'],
  ['February 30', 'time', time('17', '260230000000Z')],
  ['a time zone', 'time', time('17', '260101000000+0100')],
  ['fractions of a second', 'time', time('18', '20260101000000.5Z')],
])('refuses %s', (_, kind, hex) => {
  expect(() => read(kind, hex)).toThrow('refused')
})

it('reads the vendors’ roots as the ASN.1 library does', () => {
  const amd = [...AMD_ANCHORS.values()].flat().flatMap(({ ark, ask, asvk }) => [ark, ask, asvk])
  const encoded = (value: unknown) => new Uint8Array(AsnConvert.serialize(value))
  for (const der of [...amd, ...INTEL_ANCHORS.roots, ...AWS_ANCHORS.roots]) {
    const { tbsCertificate: tbs, signatureValue } = AsnConvert.parse(der, Certificate)
    const fields = parseCertificateFields(der, 'root')
    expect(fields).toMatchObject({
      signed: encoded(tbs),
      signature: new Uint8Array(signatureValue),
      subject: encoded(tbs.subject),
      spki: encoded(tbs.subjectPublicKeyInfo),
      notAfter: tbs.validity.notAfter.getTime().getTime() / 1000,
    })
    expect([...fields.extensions].map(([oid, { critical }]) => [oid, critical])).toEqual(
      tbs.extensions?.map(({ extnID, critical }) => [extnID, critical]),
    )
  }
})
