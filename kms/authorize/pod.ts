/**
 * Verifies a pod's hardware evidence and its binding to this request. No I/O.
 *
 * In order: verify the evidence, appraise platform and guest against the operator's policy, hash
 * the initdata, compare REPORT_DATA with the request, and find what anchors the initdata.
 * @module
 */

import { effectiveTcb } from '../../certs/amd/tcb-floor.ts'
import type { AzureClaims } from '../../certs/azure/types.ts'
import { reportDataV1, reportDataV2 } from '../../certs/binding/report-data.ts'
import { IMAGE_PCR } from '../../certs/cloud-tpm/images.ts'
import { cloudTpmOf } from '../../certs/cloud-tpm/verifiers.ts'
import type { Claims } from '../../certs/evidence/types.ts'
import { type KeptEvidence, parseWireEvidence } from '../../certs/kinds.ts'
import { ANCHORS, METHODS, type Platform, PROCESSORS } from '../../certs/platforms.ts'
import {
  appraiseEvidence,
  bindEvidence,
  compareReportData,
  platformOfClaims,
  verifyEvidence,
} from '../../certs/verify.ts'
import type { DecodedInitdata } from '../../policy/initdata/parse.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { usesCloudTpm } from '../../sdk/wire/platforms.ts'
import type { SecretsRequest } from '../../sdk/wire/secrets.ts'
import { findListedGuest } from './guest.ts'
import { bindUnparsed, readInitdata } from './initdata.ts'
import { parseRecipientKey } from './rsa.ts'
import type { DecisionTrail } from './trail.ts'
import type { EvidenceDeps, PlatformFacts, VerifiedPod } from './types.ts'

/**
 * @param nowSeconds - Unix seconds, for certificates, collateral and TCB grace periods.
 * @throws EigenxError; `trail.step` names the failed step.
 */
export function verifyPod(
  deps: EvidenceDeps,
  tee: Platform,
  request: SecretsRequest,
  trail: DecisionTrail,
  nowSeconds: number,
  evidence: KeptEvidence = evidenceOf(tee, request),
): VerifiedPod {
  const claims = verifyAndAppraise(deps, evidence, trail, nowSeconds)

  trail.enter('initdata')
  const decoded = readInitdata(deps, request.ccInitData)
  verifyReportData(deps, request, { claims, initdata: decoded }, trail)

  trail.enter('binding')
  const { settings } = deps
  const { bound, initdata } = bindUnparsed(decoded, trail, (named, checks) =>
    bindEvidence(claims, named, settings, checks),
  )
  trail.binding = bound.binding
  trail.guest = findListedGuest(claims, settings)
  if (bound.vouchedBy === 'self') requireSelfAssertedAllowed(settings, ANCHORS[tee], trail)
  if (!bound.imageEnforcesInitdata) trail.marks.push('unvouched-image')
  if (!bound.imageHasHardenedBoot) requireUnhardenedAllowed(settings, trail)
  return { initdata, vouchedBy: bound.vouchedBy, ...factsOf(claims) }
}

export function evidenceOf(tee: Platform, { attestation }: SecretsRequest): KeptEvidence {
  return { tee, parse: () => parseWireEvidence(tee, attestation) }
}

/** Verifies evidence and appraises it against the operator's policy. @throws as `verifyPod` */
export function verifyAndAppraise(
  deps: EvidenceDeps,
  { tee, parse }: KeptEvidence,
  trail: DecisionTrail,
  nowSeconds: number,
): Claims | AzureClaims {
  trail.enter('evidence')
  if (PROCESSORS[tee] === 'tdx' && deps.tdx === undefined) throw notReady(METHODS[tee])
  const trust = { ...deps, tdx: deps.tdx ?? NO_INTEL }
  const claims = verifyEvidence(parse(), trust, deps.settings, nowSeconds, trail.checks)

  trail.enter('appraise')
  appraiseEvidence(claims, deps.settings, nowSeconds, trail.checks, () => {
    trail.marks.push('tcb-grace')
  })
  return claims
}

const NO_INTEL = { anchors: { roots: [] }, sources: {} }

/**
 * Version 2 binds the RSA key's DER, so the key is parsed first. Version 1 binds its PEM text.
 * @throws EigenxError REPORT_DATA_MISMATCH, RSA_KEY_INVALID
 */
function verifyReportData(
  { settings }: EvidenceDeps,
  request: SecretsRequest,
  { claims, initdata }: { claims: Claims | AzureClaims; initdata: DecodedInitdata },
  trail: DecisionTrail,
): void {
  const platform = platformOfClaims(claims)
  const { rsaPubkeyTmp: rsaPem, extraData, freshnessBlock, reportDataVersion: version } = request
  if (version === 2 && freshnessBlock !== undefined) {
    const { spkiDer } = parseRecipientKey(request, trail)
    trail.enter('report-data')
    const { chainId, avs, operatorSetId } = settings.domain
    const expected = reportDataV2({
      tee: PROCESSORS[platform],
      method: METHODS[platform],
      rsaSpkiDer: spkiDer,
      appId: request.appId,
      chainId,
      avs,
      operatorSetId,
      freshnessBlock,
      extraData,
      initdataSha384: initdata.sha384,
    })
    compareReportData(claims, expected, 2, trail.checks)
    return
  }
  trail.enter('report-data')
  // Clients that predate version 2 have no method of a cloud.
  if ('hardware' in claims)
    throw reportDataTooOld('the methods of Azure need report data version 2', version)
  if (usesCloudTpm(platform))
    throw reportDataTooOld(`${platform} needs report data version 2`, version)
  if (!settings.acceptReportDataV1)
    throw reportDataTooOld(
      'this operator does not accept report data version 1',
      1,
      'Set report_data = "v2" in the eigenx.toml of the initdata.',
    )
  const expected = reportDataV1({ rsaPem, extraData, initdataReceived: request.ccInitData })
  compareReportData(claims, expected, 1, trail.checks)
  trail.marks.push('report-data-v1')
  parseRecipientKey(request, trail)
}

/** @throws EigenxError BINDING_TOO_WEAK */
function requireSelfAssertedAllowed(
  { allowSelfAssertedInitdata: allowed }: EvidenceDeps['settings'],
  anchor: string,
  trail: DecisionTrail,
): void {
  trail.expect(
    {
      name: 'operator.self-asserted-initdata',
      source: 'attestation.allow_self_asserted_initdata of this operator',
    },
    allowed,
    { binding: trail.binding ?? 'report_data', allowed },
    () =>
      new EigenxError(
        'BINDING_TOO_WEAK',
        'no known guest image vouches for the initdata',
        { binding: 'self-asserted', required: 'launch' },
        {
          hint: `Boot an image whose measurement the operator lists with enforces_initdata, where ${anchor} holds the initdata digest. Stock images do not qualify.`,
          stage: 'evidence',
        },
      ),
  )
  trail.marks.push('self-asserted-initdata')
}

/** @throws EigenxError EVIDENCE_NOT_ALLOWED */
function requireUnhardenedAllowed(
  { requireHardenedBoot: required }: EvidenceDeps['settings'],
  trail: DecisionTrail,
): void {
  const rule = {
    name: 'operator.hardened-boot',
    source: 'attestation.require_hardened_boot of this operator',
  }
  trail.expect(
    rule,
    !required,
    { hardenedBoot: false, required },
    () =>
      new EigenxError(
        'EVIDENCE_NOT_ALLOWED',
        'the guest image is not listed with hardened_boot, which this operator requires',
        { check: rule.name },
        {
          hint: 'Rebuild and measure the guest, and ask the operators to list it: docs/how-to/reference-values.md#hardened-boot.',
        },
      ),
  )
  trail.marks.push('unhardened-boot')
}

export function factsOf(claims: Claims | AzureClaims): Omit<PlatformFacts, 'method'> {
  const isVm = 'hardware' in claims
  const hardware = isVm ? claims.hardware : claims
  const launched = hardware.tee === 'snp' ? hardware.measurement : hardware.mrTd
  const tpm = hardware.tee === 'snp' ? cloudTpmOf(hardware) : undefined
  // In a cloud, the launch measures only the firmware or the paravisor.
  const pcrs = isVm ? claims.vtpm.pcrs : tpm?.pcrs
  const image = pcrs === undefined ? launched : pcrs[IMAGE_PCR]
  const measurement = image && bytesToHex(image)
  if (hardware.tee === 'tdx')
    return {
      measurement,
      machine: bytesToHex(hardware.leaf.ppid),
      tcbStatus: hardware.tcb.status,
      snpTcb: undefined,
    }
  const { product, tcb, signer, chipId, cspId } = hardware
  const machine = signer === 'VCEK' ? bytesToHex(chipId) : cspId?.toLowerCase()
  const platform = { tcbStatus: 'none', snpTcb: { product, tcb: effectiveTcb(tcb) } }
  if (tpm === undefined) return { measurement, machine, ...platform }
  return { measurement, machine: tpm.instanceId, cloud: tpm.project ?? machine, ...platform }
}

const notReady = (method: string) =>
  new EigenxError(
    'METHOD_NOT_READY',
    'this operator has nothing to verify TDX evidence with',
    { method },
    { stage: 'request' },
  )

const reportDataTooOld = (message: string, version: number, hint?: string) =>
  new EigenxError('REPORT_DATA_MISMATCH', message, { version }, { hint })
