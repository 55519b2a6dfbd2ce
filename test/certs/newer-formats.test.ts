/** Evidence that new firmware writes is either verified or refused by its name. */
import { describe, expect, test } from 'vitest'
import { parseAaSnpEvidence } from '../../certs/amd/agent-json.ts'
import { parseSnpReport } from '../../certs/amd/report.ts'
import { verifySnp } from '../../certs/amd/verify.ts'
import { parseTdReportStruct } from '../../certs/azure/tdreport.ts'
import { appraiseTdx, DEFAULT_TDX_POLICY } from '../../certs/intel/policy.ts'
import { verifyTdx } from '../../certs/intel/verify.ts'
import { encodeAaJson } from '../kit/evidence/agent-json.ts'
import { authorityOf, NOW } from '../kit/snp-authority.ts'
import { issue } from './amd/kit.ts'
import { issueTdx, NOW as TDX_NOW, tdxAuthority } from './intel/kit.ts'

describe('SEV-SNP', async () => {
  const { report } = (await issue({ version: 6 })).evidence
  const json = encodeAaJson(report, null)
  const withBytes = (at: number, ...bytes: number[]): Uint8Array => {
    const copy = Uint8Array.from(report)
    copy.set(bytes, at)
    return copy
  }

  test('version 6 is rebuilt from the JSON of agents with and without extended TCB members', () => {
    const members = '"current_etcb":null,"launch_etcb":null,"committed_etcb":null,'
    for (const text of [json, json.replace('"signature":', `${members}$&`)])
      expect(parseAaSnpEvidence(text).report).toEqual(report)
  })

  test('a later version is named, whatever its layout', () => {
    const message = 'version 7 is newer than this verifier'
    expect(() => parseSnpReport(withBytes(0, 7).fill(1, 4))).toThrow(message)
    expect(() => parseAaSnpEvidence('{"attestation_report":{"version":7,"current":{}}}')).toThrow(
      message,
    )
  })

  test('a later version with the known fields is rebuilt from an agent’s JSON', () => {
    const later = json.replace('"version":6', '"version":7')
    expect(parseAaSnpEvidence(later).report).toEqual(withBytes(0, 7))
  })

  test.each([0x50, 0x5f, 0xc0, 0xcf])('Venice model %i is named', (model) => {
    expect(() => parseSnpReport(withBytes(0x188, 0x1a, model).fill(1, 0x220, 0x22e))).toThrow(
      'AMD Venice',
    )
    const venice = json
      .replace(/"cpuid_fam_id":\d+,"cpuid_mod_id":\d+/, `"cpuid_fam_id":26,"cpuid_mod_id":${model}`)
      .replace(/"(bootloader|microcode)":\d+/g, '"$1":null')
    expect(() => parseAaSnpEvidence(venice)).toThrow('AMD Venice')
  })

  test('a chip-secret VCEK is named', async () => {
    const { evidence } = await issue({ version: 6, signingKey: 2 })
    const { anchors } = await authorityOf()
    expect(() => verifySnp(evidence, anchors, NOW)).toThrow('chip-secret VCEK')
  })
})

describe('a TD 1.5 ex report', () => {
  const extended = {
    vmId: 1,
    tdId: new Uint8Array(32).fill(2),
    deviceInfo: new Uint8Array(48).fill(3),
    serviceTd: new Uint8Array(156),
  }
  const evidenceWith = (serviceTd = extended.serviceTd) =>
    issueTdx({
      version: 5,
      report: { extended: { ...extended, serviceTd } },
      quote: () => ({ bodyType: 4 }),
    })
  const judge = async (evidence: Awaited<ReturnType<typeof issueTdx>>) => {
    const { claims } = verifyTdx(evidence, (await tdxAuthority()).anchors, TDX_NOW)
    appraiseTdx(claims, DEFAULT_TDX_POLICY, TDX_NOW)
    return claims
  }

  test('is accepted, and its last byte is signed', async () => {
    const evidence = await evidenceWith()
    expect(await judge(evidence)).toMatchObject({ tdVersion: '1.5', extended })
    await expect(
      judge({ ...evidence, quote: evidence.quote.with(54 + 884, 1) }),
    ).rejects.toMatchObject({ details: { check: 'tdx.quote-signature' } })
  })

  test.each([
    ['at launch', 0],
    ['later', 100],
  ])('is refused if a service TD was bound %s, although MRSERVICETD is zero', async (_when, at) => {
    await expect(judge(await evidenceWith(extended.serviceTd.with(at, 1)))).rejects.toMatchObject({
      details: { check: 'tdx.policy.service-td' },
    })
  })
})

test('a newer TDREPORT in Azure evidence is named', () => {
  expect(() => parseTdReportStruct(new Uint8Array(1024).with(0, 0x81).with(2, 3))).toThrow(
    'TDREPORT version 3 is newer',
  )
})
