import { assert, property, string, uint8Array } from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parseAzureSnpEvidence, parseAzureTdxEvidence } from '../../../certs/azure/agent-json.ts'
import { parseHclReport, parseHclRuntimeData } from '../../../certs/azure/hcl.ts'
import { parseTdReportStruct } from '../../../certs/azure/tdreport.ts'
import { parseTpmQuote } from '../../../certs/azure/tpm-quote.ts'
import { encodeCertificatePem } from '../../../certs/x509/pem.ts'
import { toBase64Url } from '../../../sdk/bytes.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { encodeAzureSnpJson, encodeAzureTdxJson } from '../../kit/azure-evidence.ts'
import { refusalOf } from '../../kit/errors.ts'
import { countRuns } from '../../kit/variants.ts'
import { malformed } from '../amd/kit.ts'
import { snpVm, tdxVm } from './kit.ts'

const VERSIONS = [0, 1, 2] as const
type Members = Record<string, unknown>
const issueSnp = async (version: (typeof VERSIONS)[number]) => (await snpVm()).issue({ version })
const issueTdx = async (version: (typeof VERSIONS)[number]) => {
  const { collateral: _, ...evidence } = await (await tdxVm()).machine.issue({ version })
  return evidence
}
const snpText = async (version: (typeof VERSIONS)[number], edit: (data: Members) => Members) =>
  JSON.stringify(edit(JSON.parse(encodeAzureSnpJson(await issueSnp(version)))))

describe("the agent's JSON", () => {
  it.each(VERSIONS)('SNP evidence of version %i round-trips through JSON', async (version) => {
    const evidence = await issueSnp(version)
    for (const padded of [false, true])
      expect(parseAzureSnpEvidence(encodeAzureSnpJson(evidence, padded))).toEqual(evidence)
  })

  it.each(VERSIONS)('TDX evidence of version %i round-trips through JSON', async (version) => {
    const evidence = await issueTdx(version)
    for (const padded of [false, true])
      expect(parseAzureTdxEvidence(encodeAzureTdxJson(evidence, padded))).toEqual(evidence)
  })

  it.each(VERSIONS)('TDX evidence of version %i can include collateral', async (version) => {
    const evidence = await (await tdxVm()).machine.issue({ version })
    const text = encodeAzureTdxJson(evidence)
    expect(parseAzureTdxEvidence(text)).toEqual(evidence)
    const broken = { ...JSON.parse(text), collateral: {} }
    expect(refusalOf(() => parseAzureTdxEvidence(JSON.stringify(broken)))).toEqual(
      malformed('collateral.tcb_info'),
    )
  })

  const wrong: [string, 0 | 1 | 2, (data: Members) => Members, string][] = [
    ['another version', 2, (data) => ({ ...data, version: 3 }), 'version'],
    ['version 0 written out', 1, (data) => ({ ...data, version: 0 }), 'version'],
    ['a version as text', 2, (data) => ({ ...data, version: '2' }), 'version'],
    ['a member more', 2, (data) => ({ ...data, more: 1 }), 'evidence'],
    ['the members of another version', 0, (data) => ({ ...data, version: 1 }), 'evidence'],
    ['a TDX member', 2, (data) => ({ ...data, td_quote: '' }), 'evidence'],
    ['no quote', 2, ({ tpm_quote: _, ...data }) => data, 'tpm_quote'],
    ['no HCL report', 2, ({ hcl_report: _, ...data }) => data, 'hcl_report'],
    ['no certificate', 2, ({ vcek: _, ...data }) => data, 'vcek'],
    ['base64 of the other alphabet', 2, (data) => ({ ...data, vcek: '+/+/' }), 'vcek'],
    ['base64 with white space', 2, (data) => ({ ...data, vcek: 'AA AA' }), 'vcek'],
    [
      'PEM where DER is due',
      2,
      (data) => ({ ...data, vcek: '-----BEGIN CERTIFICATE-----' }),
      'vcek',
    ],
    ['DER where PEM is due', 0, (data) => ({ ...data, vcek: 'MIIF' }), 'vcek'],
    ['a member more in version 0', 0, (data) => ({ ...data, more: 1 }), 'evidence'],
    ['no report in version 0', 0, ({ report: _, ...data }) => data, 'report'],
    ['a byte of 256', 0, (data) => ({ ...data, report: [256] }), 'report'],
    ['a negative byte', 0, (data) => ({ ...data, report: [-1] }), 'report'],
    ['a text among the bytes', 0, (data) => ({ ...data, report: ['1'] }), 'report'],
  ]
  it.each(wrong)('refuses JSON with %s', async (_, version, edit, field) => {
    const text = await snpText(version, edit)
    expect(refusalOf(() => parseAzureSnpEvidence(text))).toEqual(malformed(field))
  })

  const wrongQuote: [string, Members, string][] = [
    ['a member more', { more: 1 }, 'tpm_quote'],
    ['a signature of another length', { signature: '00' }, 'tpm_quote.signature'],
    ['upper-case hex', { message: 'FF' }, 'tpm_quote.message'],
    ['hex with 0x', { message: '0xff' }, 'tpm_quote.message'],
    ['half a byte', { message: 'fff' }, 'tpm_quote.message'],
    ['integers', { message: [1] }, 'tpm_quote.message'],
    ['no message', { message: undefined }, 'tpm_quote.message'],
    ['no registers', { pcrs: undefined }, 'tpm_quote.pcrs'],
    ['23 registers', { pcrs: Array(23).fill('00'.repeat(32)) }, 'tpm_quote.pcrs'],
    ['25 registers', { pcrs: Array(25).fill('00'.repeat(32)) }, 'tpm_quote.pcrs'],
    ['short registers', { pcrs: Array(24).fill('00'.repeat(20)) }, 'tpm_quote.pcrs[0]'],
    [
      'a last register that is short',
      { pcrs: [...Array(23).fill('00'.repeat(32)), ''] },
      'tpm_quote.pcrs[23]',
    ],
    ['registers by name', { pcrs: { pcr00: '' } }, 'tpm_quote.pcrs'],
  ]
  it.each(wrongQuote)('refuses JSON with a quote of %s', async (_, members, field) => {
    const text = await snpText(2, (data) => {
      const quote: unknown = data.tpm_quote
      return { ...data, tpm_quote: { ...(typeof quote === 'object' ? quote : {}), ...members } }
    })
    expect(refusalOf(() => parseAzureSnpEvidence(text))).toEqual(malformed(field))
  })

  it('refuses JSON with a duplicate key', async () => {
    const text = (await snpText(2, (data) => data)).replace('{', '{"version":1,')
    expect(refusalOf(() => parseAzureSnpEvidence(text))).toEqual(malformed('evidence'))
  })

  it('the SNP and TDX parsers refuse each other’s evidence', async () => {
    const snp = encodeAzureSnpJson(await issueSnp(2))
    const tdx = encodeAzureTdxJson(await issueTdx(2))
    expect(refusalOf(() => parseAzureTdxEvidence(snp))).toEqual(malformed('evidence'))
    expect(refusalOf(() => parseAzureSnpEvidence(tdx))).toEqual(malformed('evidence'))
  })

  /** Bytes as each version writes them. */
  const write = {
    integers: (length: number) => Array(length).fill(0),
    hex: (length: number) => '00'.repeat(length),
    base64url: (length: number) => toBase64Url(new Uint8Array(length)),
    pem: (length: number) => encodeCertificatePem(new Uint8Array(length)),
  }
  it.each([
    [0, 'quote.message', 512, write.integers],
    [0, 'report', 8192, write.integers],
    [0, 'vcek', 4096, write.pem],
    [1, 'tpm_quote.message', 512, write.hex],
    [2, 'hcl_report', 8192, write.base64url],
    [2, 'vcek', 4096, write.base64url],
  ] as const)('evidence version %i limits %s to %i bytes', async (version, field, limit, form) => {
    const [name = '', member] = field.split('.')
    const parse = async (length: number) => {
      const text = await snpText(version, (data) => {
        const value = form(length)
        return { ...data, [name]: member ? { ...Object(data[name]), [member]: value } : value }
      })
      return refusalOf(() => parseAzureSnpEvidence(text))
    }
    expect(await parse(limit)).toBe('accepted')
    expect(await parse(limit + 1)).toEqual({ code: 'INPUT_TOO_LARGE', details: { field, limit } })
  })

  it('limits the TD quote to 16 KiB', async () => {
    const data: object = JSON.parse(encodeAzureTdxJson(await issueTdx(2)))
    const parse = (length: number) => {
      const text = JSON.stringify({ ...data, td_quote: write.base64url(length) })
      return refusalOf(() => parseAzureTdxEvidence(text))
    }
    expect(parse(16_384)).toBe('accepted')
    const details = { field: 'td_quote', limit: 16_384 }
    expect(parse(16_385)).toEqual({ code: 'INPUT_TOO_LARGE', details })
  })
})

describe('random input', () => {
  const total = (parse: (bytes: Uint8Array) => unknown, maxLength: number) =>
    assert(
      property(uint8Array({ maxLength }), (bytes) => {
        try {
          parse(bytes)
        } catch (error) {
          expect(error).toBeInstanceOf(EigenxError)
        }
      }),
      { numRuns: countRuns(2000) },
    )

  it('is refused with a typed error by every parser', async () => {
    await total(parseTpmQuote, 600)
    await total(parseHclReport, 3000)
    await total(parseHclRuntimeData, 300)
    await total(parseTdReportStruct, 1200)
    for (const parse of [parseAzureSnpEvidence, parseAzureTdxEvidence])
      await assert(
        property(string(), (text) => {
          expect(refusalOf(() => parse(text))).toMatchObject({ code: 'EVIDENCE_MALFORMED' })
        }),
        { numRuns: countRuns(500) },
      )
  })

  it('random bytes after a valid prefix cause only typed errors', async () => {
    const { quote, hclReport } = await issueSnp(2)
    for (const [bytes, parse] of [
      [quote.message, parseTpmQuote],
      [hclReport, parseHclReport],
    ] as const)
      await total(
        (noise) => parse(Uint8Array.of(...bytes.subarray(0, noise.length), ...noise)),
        300,
      )
  })
})
