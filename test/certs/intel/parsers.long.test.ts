import { type AsnType, fromBER, Integer, Null, ObjectIdentifier, Sequence } from 'asn1js'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parseAaTdxEvidence } from '../../../certs/intel/agent-json.ts'
import { encodeTdxRoots, INTEL_ANCHORS, parseTdxRoots } from '../../../certs/intel/anchors.ts'
import { parseTdxCollateral } from '../../../certs/intel/collateral-bundle.ts'
import { parseQeIdentity, parseTcbInfo } from '../../../certs/intel/collateral-json.ts'
import { encodePckExtension, parsePckExtension } from '../../../certs/intel/pck.ts'
import { parseTdxQuote } from '../../../certs/intel/quote.ts'
import { encodeWireTdxEvidence, parseWireTdxEvidence } from '../../../certs/intel/wire.ts'
import { parseIntelCertificate } from '../../../certs/intel/x509.ts'
import { parseCrl } from '../../../certs/x509/crl.ts'
import { concatBytes, toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import { MAX_ATTESTATION_BYTES } from '../../../sdk/wire/limits.ts'
import { SIM_PCK } from '../../../toolkit/sim/intel.ts'
import { refusalOf } from '../../kit/errors.ts'
import { testProperty } from '../../kit/property.ts'
import { expectTyped } from '../../kit/typed-errors.ts'
import { flipBit } from '../amd/kit.ts'
import { issueTdx, malformed } from './kit.ts'

/** Anything goes but another exception than ours. */
const some = fc.uint8Array({ maxLength: 2000 })
const text = fc.oneof(fc.string({ maxLength: 500 }), fc.json())

describe('parsers on arbitrary input', () => {
  // A UniversalString of one byte: the ASN.1 library throws an error of its own.
  const odd = Uint8Array.of(28, 1, 0)
  testProperty([some], { examples: [[odd]] })(
    'arbitrary bytes parse or give a typed error',
    (bytes) => {
      for (const parse of [
        parseTdxQuote,
        parsePckExtension,
        parseWireTdxEvidence,
        (der: Uint8Array) => parseCrl(der, 'list'),
        (der: Uint8Array) => parseIntelCertificate(der, 'leaf', 'leaf'),
        (der: Uint8Array) => parseIntelCertificate(der, 'authority', 'ca'),
      ])
        expectTyped(() => parse(bytes))
    },
  )

  testProperty([text])('arbitrary text parses or gives a typed error', (input) => {
    for (const parse of [parseTcbInfo, parseQeIdentity, parseTdxCollateral, parseAaTdxEvidence])
      expectTyped(() => parse(input))
    expectTyped(() => parseWireTdxEvidence(utf8ToBytes(input)))
    expectTyped(() => parseTdxRoots(input))
  })
})

const honest = issueTdx({ version: 5, pckCrl: () => ({ revoked: ['01', '02'] }) })

describe('honest bytes that were cut or changed somewhere', () => {
  const places = fc.array(fc.nat(), { minLength: 1, maxLength: 4 })

  const mutations: [string, () => Promise<Uint8Array>, (bytes: Uint8Array) => unknown][] = [
    ['a quote', async () => (await honest).quote, parseTdxQuote],
    [
      'a revocation list',
      async () => (await honest).collateral.pckCrl,
      (der) => parseCrl(der, 'list'),
    ],
    ['an SGX extension', async () => encodePckExtension(SIM_PCK), parsePckExtension],
    [
      'a PCK certificate',
      async () => parseTdxQuote((await honest).quote).certificates[0] ?? new Uint8Array(),
      (der) => parseIntelCertificate(der, 'leaf', 'leaf'),
    ],
    [
      'TCB info',
      async () => utf8ToBytes((await honest).collateral.tcbInfo.text),
      (bytes) => parseTcbInfo(new TextDecoder().decode(bytes)),
    ],
    ['the wire form', async () => (await honest).wire(), parseWireTdxEvidence],
  ]

  for (const [name, make, parse] of mutations)
    testProperty([places, fc.nat()], { numRuns: 200 })(
      `are refused or read: ${name}`,
      async (bits, cut) => {
        const bytes = await make()
        const changed = bits.reduce((all, bit) => flipBit(all, bit % (8 * all.length)), bytes)
        expectTyped(() => parse(changed))
        expectTyped(() => parse(bytes.subarray(0, cut % bytes.length)))
      },
    )
})

describe('a cut quote', () => {
  it('is refused at every length', async () => {
    const { quote } = await honest
    for (let length = 0; length < quote.length; length++)
      expect(refusalOf(() => parseTdxQuote(quote.subarray(0, length)))).toMatchObject({
        code: 'EVIDENCE_MALFORMED',
      })
  })
})

const listOf = (whole: Sequence, index: number): Sequence => {
  const list = pairOf(whole, index)[1]
  if (!(list instanceof Sequence)) throw new Error('no list')
  return list
}
/** Name and value of a part. */
const pairOf = (whole: Sequence, index: number): AsnType[] => {
  const pair = whole.valueBlock.value[index]
  if (!(pair instanceof Sequence)) throw new Error('no pair')
  return pair.valueBlock.value
}

describe('the SGX extension', () => {
  const octets = (length: number) => fc.uint8Array({ minLength: length, maxLength: length })
  const level = fc.integer({ min: 0, max: 255 })

  testProperty([
    fc.record({
      ppid: octets(16),
      components: fc.array(level, { minLength: 16, maxLength: 16 }),
      pceSvn: fc.integer({ min: 0, max: 0xffff }),
      cpuSvn: octets(16),
      pceId: octets(2),
      fmspc: octets(6),
      sgxType: fc.integer({ min: 0, max: 2 }),
      platformInstanceId: octets(16),
      dynamicPlatform: fc.boolean(),
      cachedKeys: fc.boolean(),
      smt: fc.boolean(),
    }),
  ])('reads what it writes', (fields) => {
    expect(parsePckExtension(encodePckExtension(fields))).toEqual(fields)
  })

  it.each<[string, (whole: Sequence) => unknown]>([
    ['less than all', ({ valueBlock }) => valueBlock.value.pop()],
    ['another order', ({ valueBlock }) => valueBlock.value.reverse()],
    ['a part that is no pair', ({ valueBlock }) => valueBlock.value.splice(0, 1, new Null())],
    ['a part without a value', (whole) => pairOf(whole, 0).pop()],
    ['a part with more', (whole) => pairOf(whole, 0).push(new Null())],
    [
      'another name',
      (whole) => pairOf(whole, 0).splice(0, 1, new ObjectIdentifier({ value: '1.2' })),
    ],
    [
      'a PPID that is a number',
      (whole) => pairOf(whole, 0).splice(1, 1, new Integer({ value: 1 })),
    ],
    ['a TCB that is no list', (whole) => pairOf(whole, 1).splice(1, 1, new Null())],
    ['a type that is no number', (whole) => pairOf(whole, 4).splice(1, 1, new Null())],
    [
      'a type that is no ENUMERATED',
      (whole) => pairOf(whole, 4).splice(1, 1, new Integer({ value: 1 })),
    ],
    ['a flag that is no BOOLEAN', (whole) => pairOf(listOf(whole, 6), 0).splice(1, 1, new Null())],
  ])('is refused with %s', (_, edit) => {
    const { result } = fromBER(encodePckExtension(SIM_PCK))
    if (!(result instanceof Sequence)) throw new Error('no sequence')
    edit(result)
    const der = new Uint8Array(result.toBER())
    expect(refusalOf(() => parsePckExtension(der))).toMatchObject({ code: 'EVIDENCE_MALFORMED' })
  })

  it('has one encoding', () => {
    const der = encodePckExtension({ ...SIM_PCK, smt: true })
    expect(parsePckExtension(der).smt).toBe(true)
    for (const other of [der.with(-1, 1), concatBytes(der, Uint8Array.of(0)), Uint8Array.of(5, 0)])
      expect(refusalOf(() => parsePckExtension(other))).toMatchObject({
        code: 'EVIDENCE_MALFORMED',
      })
  })

  it('is refused with any one bit that changes its form', () => {
    const der = encodePckExtension(SIM_PCK)
    for (let bit = 0; bit < 8 * der.length; bit += 7) {
      const flipped = flipBit(der, bit)
      const parsed = refusalOf(() => parsePckExtension(flipped))
      // What is still read has to mean exactly the flipped bytes.
      if (parsed === 'accepted')
        expect(encodePckExtension(parsePckExtension(flipped))).toEqual(flipped)
      else expect(parsed).toMatchObject({ code: 'EVIDENCE_MALFORMED' })
    }
  })

  it.each([
    ['a level above a byte', { components: [256, ...SIM_PCK.components.slice(1)] }],
    ['a negative level', { components: [-1, ...SIM_PCK.components.slice(1)] }],
    ['fifteen levels', { components: SIM_PCK.components.slice(1) }],
    ['a short PPID', { ppid: new Uint8Array(15) }],
    ['a long FMSPC', { fmspc: new Uint8Array(7) }],
    ['an unknown type', { sgxType: 3 }],
    ['a large PCE SVN', { pceSvn: 0x10000 }],
  ])('is refused with %s', (_, lie) => {
    expect(
      refusalOf(() => parsePckExtension(encodePckExtension({ ...SIM_PCK, ...lie }))),
    ).toMatchObject({ code: 'EVIDENCE_MALFORMED' })
  })
})

describe('TDX evidence on the wire', () => {
  it('reads what it writes, raw and in base64', async () => {
    const { quote, collateral } = await honest
    const evidence = { quote, collateral }
    const wire = encodeWireTdxEvidence(evidence)
    expect(parseWireTdxEvidence(wire)).toEqual(evidence)
    expect(parseWireTdxEvidence(utf8ToBytes(toBase64(wire)))).toEqual(evidence)
  })

  it('may be a quote alone', async () => {
    const { quote } = await honest
    expect(parseWireTdxEvidence(encodeWireTdxEvidence({ quote }))).toEqual({ quote })
    const withLogs = { quote: toBase64(quote), collateral: null, event_log: 'AQ', agent_log: 'a' }
    expect(parseWireTdxEvidence(utf8ToBytes(JSON.stringify(withLogs)))).toEqual({ quote })
  })

  it.each([
    ['no quote', '{}', 'quote'],
    ['an empty quote', '{"quote":""}', 'quote'],
    ['a quote in hex digits with a stray one', '{"quote":"abc!"}', 'quote'],
    ['a quote twice', '{"quote":"AAAA","quote":"AAAA"}', 'attestation'],
    ['an unknown member', '{"quote":"AAAA","report":"AAAA"}', 'attestation'],
    ['collateral as text', '{"quote":"AAAA","collateral":"{}"}', 'collateral'],
    ['a list', '["AAAA"]', 'attestation'],
    ['nothing', '', 'attestation'],
  ])('is refused with %s', (_, wire, field) => {
    expect(refusalOf(() => parseWireTdxEvidence(utf8ToBytes(wire)))).toMatchObject(malformed(field))
  })

  it('is bounded', () => {
    const large = new Uint8Array(MAX_ATTESTATION_BYTES + 1).fill(0x20)
    expect(refusalOf(() => parseWireTdxEvidence(large))).toMatchObject({ code: 'INPUT_TOO_LARGE' })
    const limit = 16 * 1024
    for (const read of [
      (text: string) => parseWireTdxEvidence(utf8ToBytes(text)),
      (text: string) => parseAaTdxEvidence(text),
    ]) {
      const quote = (length: number) => JSON.stringify({ quote: toBase64(new Uint8Array(length)) })
      expect(refusalOf(() => read(quote(limit)))).toBe('accepted')
      expect(refusalOf(() => read(quote(limit + 1)))).toEqual({
        code: 'INPUT_TOO_LARGE',
        details: { field: 'quote', limit },
      })
    }
  })
})

describe("the agent's TDX evidence", () => {
  it('returns the quote and drops the event log', async () => {
    const issued = await honest
    expect(parseAaTdxEvidence(issued.aaJson())).toEqual({ quote: issued.quote })
    const withLog = JSON.stringify({ cc_eventlog: 'A'.repeat(512 * 1024), quote: 'BAUG' })
    expect(parseAaTdxEvidence(withLog)).toEqual({ quote: Uint8Array.of(4, 5, 6) })
  })

  it('is bounded', () => {
    const large = JSON.stringify({ quote: 'BAUG', cc_eventlog: 'A'.repeat(1024 * 1024) })
    expect(refusalOf(() => parseAaTdxEvidence(large))).toMatchObject({ code: 'INPUT_TOO_LARGE' })
  })

  it.each([
    ['{"cc_eventlog":null}', 'quote'],
    ['{"quote":7}', 'quote'],
    ['[]', 'evidence'],
  ])('%s is refused', (json, field) => {
    expect(refusalOf(() => parseAaTdxEvidence(json))).toMatchObject(malformed(field))
  })
})

describe('roots of a devnet', () => {
  it('are read as they are written', () => {
    expect(parseTdxRoots(encodeTdxRoots(INTEL_ANCHORS))).toEqual(INTEL_ANCHORS)
  })

  it.each([
    '',
    'text',
    encodeTdxRoots(INTEL_ANCHORS).repeat(4),
    `x${encodeTdxRoots(INTEL_ANCHORS)}`,
  ])('are refused in any other form', (input) => {
    expect(refusalOf(() => parseTdxRoots(input))).toMatchObject({ code: 'CONFIG_INVALID' })
  })
})
