import { describe, expect, it, vi } from 'vitest'
import type { Check } from '../../../certs/evidence/types.ts'
import * as entry from '../../../certs/index.ts'
import { encodeTdxCollateral } from '../../../certs/intel/collateral-bundle.ts'
import { newestCollateral, reopenCollateral } from '../../../certs/intel/collateral-choice.ts'
import { verifyTdx } from '../../../certs/intel/verify.ts'
import { createCrlMemory } from '../../../certs/x509/newest-crl.ts'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { SIM_BOOT_LOG, SIM_BOOT_RTMRS } from '../../../toolkit/sim/boot-log.ts'
import { SIM_PCK } from '../../../toolkit/sim/intel.ts'
import { refusalOf } from '../../kit/errors.ts'
import { DAY, invalid, issueTdx, NOW, tdxAuthority } from './kit.ts'

describe('honest TDX evidence', () => {
  it.each([
    { version: 4, tdVersion: '1.0' },
    { version: 5, tdVersion: '1.0' },
    { version: 5, tdVersion: '1.5' },
  ] as const)('accepts a version $version quote with a TD $tdVersion report', async (form) => {
    const { anchors } = await tdxAuthority()
    const reportData = new Uint8Array(64).fill(0xda)
    const { claims, checks } = verifyTdx(
      await issueTdx({ ...form, report: { reportData } }),
      anchors,
      NOW,
    )
    expect(claims).toMatchObject({
      tee: 'tdx',
      quoteVersion: form.version,
      tdVersion: form.tdVersion,
      fmspc: bytesToHex(SIM_PCK.fmspc),
      pceId: '0000',
      reportData,
      tcb: { status: 'UpToDate', evaluationNumbers: { tcbInfo: 19, qeIdentity: 19 } },
      advisories: [],
      collateralExpires: NOW + 29 * DAY,
    })
    expect(claims.teeTcbSvn2 === undefined).toBe(form.tdVersion === '1.0')
    expect(checks.every(({ result }) => result !== 'failed')).toBe(true)
    expect(checks.find(({ name }) => name === 'tdx.module-identity-now')?.result).toBe(
      form.tdVersion === '1.0' ? 'not-applicable' : 'passed',
    )
    expect(checks.map(({ name }) => name)).toEqual(
      expect.arrayContaining(['tdx.quote-signature', 'tdx.pck.not-revoked', 'tdx.tcb-status']),
    )
  })

  it('records the same checks when the chain and collateral are cached', async () => {
    // A copy has empty caches.
    const anchors = { ...(await tdxAuthority()).anchors }
    const evidence = await issueTdx()
    const names = () => {
      const trace: Check[] = []
      verifyTdx(evidence, anchors, NOW, trace)
      return trace
    }
    expect(names()).toEqual(names())
  })

  it('says whether something is not valid yet, or no longer', async () => {
    const { anchors } = await tdxAuthority()
    const evidence = await issueTdx()
    const at = (now: number) => () => verifyTdx(evidence, anchors, now)
    expect(at(NOW - 2 * DAY)).toThrow('tdx.pck is not valid yet')
    expect(at(NOW + 8 * 365 * DAY)).toThrow('tdx.pck has expired')
  })

  it('checks expiry even when the chain and collateral are cached', async () => {
    const { anchors } = await tdxAuthority()
    const evidence = await issueTdx()
    verifyTdx(evidence, anchors, NOW)
    const late = () => verifyTdx(evidence, anchors, NOW + 8 * 365 * DAY)
    expect(refusalOf(late)).toEqual(invalid('tdx.pck.validity'))
    expect(refusalOf(() => verifyTdx(evidence, anchors, NOW + 30 * DAY))).toEqual(
      invalid('tdx.tcb-info.validity'),
    )
  })

  it('is refused by anchors of the same names and other keys', async () => {
    const { anchors } = await tdxAuthority('other')
    const evidence = await issueTdx()
    expect(refusalOf(() => verifyTdx(evidence, anchors, NOW))).toEqual(
      invalid('tdx.pck-chain.root'),
    )
  })
})

describe('collateral', () => {
  it('looks up the operator’s collateral by FMSPC and PCE ID', async () => {
    const { anchors } = await tdxAuthority()
    const { quote, collateral } = await issueTdx()
    const findCollateral = vi.fn(() => collateral)
    expect(verifyTdx({ quote }, anchors, NOW, [], { findCollateral }).claims.tcb.status).toBe(
      'UpToDate',
    )
    expect(findCollateral).toHaveBeenCalledWith({ fmspc: bytesToHex(SIM_PCK.fmspc), pceId: '0000' })
  })

  it('the operator’s collateral takes precedence over the sender’s', async () => {
    const { anchors } = await tdxAuthority()
    const { quote, collateral } = await issueTdx()
    const old = await issueTdx({ at: NOW - 60 * DAY })
    const sources = { findCollateral: () => old.collateral }
    expect(refusalOf(() => verifyTdx({ quote, collateral }, anchors, NOW, [], sources))).toEqual(
      invalid('tdx.tcb-info.validity'),
    )
  })

  it('does not look up collateral for a quote under an untrusted root', async () => {
    const { anchors } = await tdxAuthority('other')
    const { quote } = await issueTdx()
    const findCollateral = vi.fn(() => undefined)
    expect(refusalOf(() => verifyTdx({ quote }, anchors, NOW, [], { findCollateral }))).toEqual(
      invalid('tdx.pck-chain.root'),
    )
    expect(findCollateral).not.toHaveBeenCalled()
  })

  it('refuses the sender’s collateral below the operator’s minimum evaluation number', async () => {
    const { anchors } = await tdxAuthority()
    const { quote, collateral } = await issueTdx()
    const { collateral: mixed } = await issueTdx({
      qeIdentity: (json) => ({ ...json, tcbEvaluationDataNumber: 18 }),
    })
    const verify = (sent: typeof collateral, least: number, own?: typeof collateral) =>
      refusalOf(() =>
        verifyTdx({ quote, collateral: sent }, anchors, NOW, [], {
          leastEvaluationNumber: () => least,
          findCollateral: () => own,
        }),
      )
    expect(verify(collateral, 19)).toBe('accepted')
    expect(verify(collateral, 20)).toEqual(invalid('tdx.collateral.seen-before'))
    expect(verify(mixed, 19)).toEqual(invalid('tdx.collateral.seen-before'))
    expect(verify(collateral, 20, mixed)).toBe('accepted')
  })

  it('records where it came from, and a module that it does not know', async () => {
    const { anchors } = await tdxAuthority()
    const { quote, collateral } = await issueTdx({
      report: { teeTcbSvn: new Uint8Array(16).with(1, 9) },
    })
    for (const [from, own] of [
      ['evidence', undefined],
      ['operator', collateral],
    ] as const) {
      const sources = { findCollateral: () => own }
      const { checks } = verifyTdx({ quote, collateral }, anchors, NOW, [], sources)
      const find = (name: string) => checks.find((check) => check.name === name)
      expect(find('tdx.collateral')?.inputs.from).toBe(from)
      expect(find('tdx.module-identity')?.result).toBe('not-applicable')
    }
  })

  it('picks unexpired collateral by evaluation number, then by issue date', async () => {
    const { anchors } = await tdxAuthority()
    const long = () => ({ notBefore: NOW - 60 * DAY })
    const open = async (number: number, at = NOW, identity = number) => {
      const { collateral } = await issueTdx({
        at,
        certificates: { tcbSigner: long, platformCa: long },
        tcbInfo: (json) => ({ ...json, tcbEvaluationDataNumber: number }),
        qeIdentity: (json) => ({ ...json, tcbEvaluationDataNumber: identity }),
      })
      const text = JSON.stringify(encodeTdxCollateral(collateral))
      return reopenCollateral(text, anchors, NOW)
    }
    const [old, early, next, past] = [
      await open(18),
      await open(19, NOW - DAY),
      await open(19, NOW, 17),
      await open(20, NOW - 40 * DAY),
    ]
    const { fmspc, pceId } = next
    const newest = (now: number) =>
      newestCollateral([old, past, early, next], { fmspc, pceId }, now)
    expect(next.leastEvaluationNumber).toBe(17)
    expect(newest(NOW)).toBe(next.collateral)
    expect(newest(NOW - 12 * DAY)).toBe(past.collateral)
    expect(newest(past.expiresAt)).not.toBe(past.collateral)
    expect(newestCollateral([next], { fmspc, pceId: 'ffff' }, NOW)).toBeUndefined()
    expect(newestCollateral([next], { fmspc: 'ff', pceId }, NOW)).toBeUndefined()
  })

  it('missing collateral gives COLLATERAL_UNAVAILABLE', async () => {
    const { anchors } = await tdxAuthority()
    const { quote } = await issueTdx()
    expect(refusalOf(() => verifyTdx({ quote }, anchors, NOW))).toMatchObject({
      code: 'COLLATERAL_UNAVAILABLE',
    })
  })
})

describe('a revocation that was once seen', () => {
  it('cannot be hidden by an older list that is still in date', async () => {
    const { anchors } = await tdxAuthority()
    const before = await issueTdx({ pckCrl: () => ({ thisUpdate: NOW - 2 * DAY }) })
    const after = await issueTdx({ pckCrl: () => ({ revoked: ['55'] }) })
    const crls = createCrlMemory()
    expect(verifyTdx(before, anchors, NOW, [], { crls }).claims.tcb.status).toBe('UpToDate')
    for (const evidence of [after, before])
      expect(refusalOf(() => verifyTdx(evidence, anchors, NOW, [], { crls }))).toEqual(
        invalid('tdx.pck.not-revoked'),
      )
    expect(verifyTdx(before, anchors, NOW).claims.tcb.status).toBe('UpToDate')
  })

  it('a cached CRL with a higher number wins over one with a later date', async () => {
    const { anchors } = await tdxAuthority()
    const higher = await issueTdx({
      pckCrl: () => ({ number: 2, thisUpdate: NOW - 3 * DAY, revoked: ['55'] }),
    })
    const crls = createCrlMemory()
    const honest = await issueTdx()
    for (const evidence of [higher, honest])
      expect(refusalOf(() => verifyTdx(evidence, anchors, NOW, [], { crls }))).toEqual(
        invalid('tdx.pck.not-revoked'),
      )
  })
})

it('a revoked Platform CA is refused, also where the collateral has a newer one of the same key', async () => {
  const { anchors } = await tdxAuthority()
  const { quote } = await issueTdx({ certificates: { platformCa: () => ({ serial: '77' }) } })
  const { collateral } = await issueTdx({ rootCrl: () => ({ revoked: ['77'] }) })
  expect(refusalOf(() => verifyTdx({ quote, collateral }, anchors, NOW))).toEqual(
    invalid('tdx.pck-platform-ca.not-revoked'),
  )
})

describe('the entry eigenx-tee/verify', () => {
  it('goes from the bytes of an agent and a bundle to a verdict, as its example says', async () => {
    const { anchors } = await tdxAuthority()
    const report = { rtmrs: SIM_BOOT_RTMRS }
    const issued = await issueTdx({ report, eventLog: SIM_BOOT_LOG })
    const bundle = JSON.stringify(encodeTdxCollateral(issued.collateral))

    const evidence = entry.recogniseEvidence(utf8ToBytes(issued.aaJson())).parse()
    const bundles = [entry.openCollateral(bundle, anchors, NOW)]
    const sources: entry.TdxSources = {
      findCollateral: (platform) => entry.newestCollateral(bundles, platform, NOW),
    }
    const vendors = entry.trustVendors(sources)
    const policy = entry.DEFAULT_EVIDENCE_POLICY
    expect(refusalOf(() => entry.verifyEvidence(evidence, vendors, policy, NOW))).toEqual(
      invalid('tdx.pck-chain.root'),
    )
    const trust = { ...vendors, tdx: { anchors, sources } }
    const claims = entry.verifyEvidence(evidence, trust, policy, NOW)
    entry.appraiseEvidence(claims, policy, NOW)
    if (claims.tee !== 'tdx') throw new Error('not of a TD')
    expect(entry.checkReplay(entry.parseCcel(SIM_BOOT_LOG), claims.rtmrs)).toHaveLength(4)
    expect(refusalOf(() => entry.openCollateral(bundle, entry.INTEL_ANCHORS, NOW))).toMatchObject({
      code: 'EVIDENCE_INVALID',
    })
  })
})
