/**
 * The one way of all hardware evidence: recognised in every form, verified, appraised and bound.
 */

import { beforeAll, describe, expect, it } from 'vitest'
import { createSnpRevocationMemory } from '../../certs/amd/crl.ts'
import { azureNonce } from '../../certs/azure/binding.ts'
import type { Check } from '../../certs/evidence/types.ts'
import { type Evidence, type KeptEvidence, recogniseEvidence } from '../../certs/kinds.ts'
import type { Platform } from '../../certs/platforms.ts'
import {
  appraiseEvidence,
  bindEvidence,
  DEFAULT_EVIDENCE_POLICY as DEFAULTS,
  type EvidenceTrust,
  verifyEvidence,
  verifyInPod,
} from '../../certs/verify.ts'
import { concatBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import type { CloudTpmPlatform } from '../../sdk/wire/platforms.ts'
import { SIM_PCK } from '../../toolkit/sim/intel.ts'
import { encodeAzureSnpJson, encodeAzureTdxJson } from '../kit/azure-evidence.ts'
import { refusalOf } from '../kit/errors.ts'
import { authorityOf, NOW } from '../kit/snp-authority.ts'
import { snpVm, tdxVm } from './azure/kit.ts'
import { DAY, invalid, notAllowed } from './intel/kit.ts'
import { makeList } from './x509/crl-kit.ts'

const digest = new Uint8Array(32).fill(0xd1)
const initdata = { algorithm: 'sha256', digest }
const reportData = new Uint8Array(64).fill(7)
const nonce = azureNonce(reportData)

/** AWS has tests of its own. */
type Kind = Exclude<Platform, CloudTpmPlatform>

let trust: EvidenceTrust
/** Each form in which somebody may have kept it, the richest first. */
let forms: Record<Kind, readonly KeptEvidence[]>

beforeAll(async () => {
  const [snp, { machine, authority: intel }] = await Promise.all([authorityOf(), tdxVm()])
  const report = await snp.issue({ reportData, hostData: digest })
  const mrConfigId = concatBytes(digest, new Uint8Array(16))
  const quote = await intel.issue({ report: { reportData, mrConfigId } })
  const vms = { nonce, initdataDigest: digest }
  const text = (json: string) => recogniseEvidence(utf8ToBytes(json))
  forms = {
    snp: [
      recogniseEvidence(report.wire()),
      text(report.aaJson()),
      recogniseEvidence(report.report, report.certificates),
    ],
    tdx: [recogniseEvidence(quote.wire()), text(quote.aaJson()), recogniseEvidence(quote.quote)],
    'az-snp-vtpm': [text(encodeAzureSnpJson(await (await snpVm()).issue(vms)))],
    'az-tdx-vtpm': [text(encodeAzureTdxJson(await machine.issue(vms)))],
  }
  trust = {
    anchors: snp.anchors,
    revocation: { lists: () => [], memory: createSnpRevocationMemory() },
    tdx: { anchors: intel.anchors, sources: { findCollateral: () => quote.collateral } },
  }
}, 60_000)

function first(tee: Kind): Evidence {
  const [kept] = forms[tee]
  if (kept === undefined) throw new Error('no evidence')
  return kept.parse()
}
const KINDS: readonly Kind[] = ['snp', 'tdx', 'az-snp-vtpm', 'az-tdx-vtpm']

describe.each(KINDS)('evidence of the kind %s', (tee) => {
  it('every encoding of the evidence yields the same claims', () => {
    const claims = forms[tee].map((kept) => {
      expect(kept.tee).toBe(tee)
      return verifyEvidence(kept.parse(), trust, DEFAULTS, NOW)
    })
    for (const other of claims) expect(other).toEqual(claims[0])
  })

  it('evidence passes the default policy, and binds only its own initdata', () => {
    const claims = verifyEvidence(first(tee), trust, DEFAULTS, NOW)
    expect(claims.tee).toBe(tee)
    appraiseEvidence(claims, DEFAULTS, NOW, [], () => {
      throw new Error('nothing is old')
    })
    const { binding, vouchedBy } = bindEvidence(claims, initdata, DEFAULTS)
    expect([binding, vouchedBy]).toEqual([
      { snp: 'host_data', tdx: 'mr_config_id', 'az-snp-vtpm': 'pcr8', 'az-tdx-vtpm': 'pcr8' }[tee],
      'self',
    ])
    const other = { ...initdata, digest: digest.with(0, 0) }
    expect(refusalOf(() => bindEvidence(claims, other, DEFAULTS))).toMatchObject({
      code: 'INITDATA_MISMATCH',
    })
  })

  it('verifyInPod accepts evidence only under trusted roots, and its claims pass the default policy', () => {
    const anchors = { snp: trust.anchors, tdx: trust.tdx.anchors }
    const claims = verifyInPod(first(tee), anchors, NOW)
    const trace: Check[] = []
    appraiseEvidence(claims, DEFAULTS, NOW, trace)
    expect(trace.some(({ name }) => name.includes('.policy.'))).toBe(true)
    expect(bindEvidence(claims, initdata, DEFAULTS).binding).not.toBe('report_data')
    const nobody = { snp: new Map(), tdx: { roots: [] } }
    expect(refusalOf(() => verifyInPod(first(tee), nobody, NOW))).toMatchObject({
      code: 'EVIDENCE_INVALID',
    })
  })
})

describe.each(['snp', 'az-snp-vtpm'] as const)('revocation of a chip’s issuing CA, %s', (tee) => {
  const carrying = async (revoked: string[]): Promise<Evidence> => {
    const evidence = first('snp')
    return { ...evidence, crls: [await makeList({ revoked })] } as Evidence
  }

  it('a revocation carried by earlier evidence applies to later evidence', async () => {
    const memory = createSnpRevocationMemory()
    const remembering = { ...trust, revocation: { lists: () => [], memory } }
    const refused = invalid('snp.crl.seen-before')
    const revoked = await carrying(['010001'])
    expect(refusalOf(() => verifyEvidence(revoked, remembering, DEFAULTS, NOW))).toEqual(refused)
    expect(refusalOf(() => verifyEvidence(first(tee), remembering, DEFAULTS, NOW))).toEqual(refused)
  })

  it('a CRL in the evidence does not satisfy a policy that requires one', async () => {
    const strict = { ...DEFAULTS, crl: { required: true, graceSeconds: 0 } }
    const refused = notAllowed('snp.crl.present')
    expect(refusalOf(() => verifyEvidence(first(tee), trust, strict, NOW))).toEqual(refused)
    const harmless = await carrying([])
    expect(refusalOf(() => verifyEvidence(harmless, trust, strict, NOW))).toEqual(refused)
  })
})

describe('grace periods', () => {
  const graced = (claims: ReturnType<typeof verifyEvidence>, policy: typeof DEFAULTS) => {
    let told = 0
    appraiseEvidence(claims, policy, NOW, [], () => void told++)
    return told
  }

  it.each(['snp', 'az-snp-vtpm'] as const)(
    'reports the grace period of a TCB floor for %s',
    (tee) => {
      const claims = verifyEvidence(first(tee), trust, DEFAULTS, NOW)
      const floor = {
        product: 'Milan',
        bootloader: 0,
        tee: 0,
        snp: 99,
        microcode: 0,
        since: NOW - DAY,
        reason: 'test',
      } as const
      const under = (graceDays: number) => ({ ...DEFAULTS, tcbFloors: [{ ...floor, graceDays }] })
      expect(graced(claims, under(2))).toBe(1)
      expect(refusalOf(() => graced(claims, under(1)))).toMatchObject({ code: 'TCB_TOO_OLD' })
    },
  )

  it('reports the grace period of an OutOfDate status, unless the policy allows that status', async () => {
    const { authority } = await tdxVm()
    const components = SIM_PCK.components.map((svn, index) => (index === 0 ? svn - 1 : svn))
    const old = await authority.issue({ sgx: { pceSvn: 11, components } })
    const claims = verifyEvidence({ tee: 'tdx', quote: old.quote }, trust, DEFAULTS, NOW)
    const tdx = { ...DEFAULTS.tdx, graceDays: 36_500 }
    expect(graced(claims, { ...DEFAULTS, tdx })).toBe(1)
    expect(graced(claims, { ...DEFAULTS, tdx: { ...tdx, statuses: ['OutOfDate'] } })).toBe(0)
  })
})
