/**
 * The three steps for all hardware evidence: `verifyEvidence` checks that it is genuine,
 * `appraiseEvidence` that a policy accepts its platform and guest, and `bindEvidence` how it binds
 * the initdata.
 *
 * Operators, `eigenx-tee verify` and `helper doctor` all use them, with their own trust anchors and
 * policy. Each step records every check in a trace, and throws at the first that fails.
 * @module
 */

import { type CloudTpmPlatform, PLATFORMS } from '../sdk/wire/platforms.ts'
import { AMD_ANCHORS, type SnpTrustAnchors } from './amd/anchors.ts'
import {
  checkSnpRevocation,
  createSnpRevocationMemory,
  openCarriedSnpCrl,
  type SnpCrl,
  type SnpCrlPolicy,
  type SnpRevocationMemory,
  snpChainOf,
} from './amd/crl.ts'
import { appraiseSnp, DEFAULT_SNP_POLICY, type SnpPolicy } from './amd/policy.ts'
import { appraiseTcbFloor, type SnpTcbFloor } from './amd/tcb-floor.ts'
import { verifySnp } from './amd/verify.ts'
import type { AwsTrustAnchors } from './aws/anchors.ts'
import type { AwsPolicy } from './aws/policy.ts'
import { checkAzureReportData } from './azure/binding.ts'
import { type AzurePolicy, appraiseAzure, DEFAULT_AZURE_POLICY } from './azure/policy.ts'
import type { AzureClaims, AzureGuest } from './azure/types.ts'
import { verifyAzureSnp, verifyAzureTdx, verifyAzureTdxQuote } from './azure/verify.ts'
import {
  type BoundInitdata,
  bindAzureInitdata,
  bindCloudInitdata,
  bindInitdata,
  bindTdxInitdata,
  type NamedInitdata,
} from './binding/launch.ts'
import { checkReportData, type ReportDataVersion } from './binding/report-data.ts'
import type { CloudEvidence } from './cloud-tpm/formats.ts'
import { productsOf } from './cloud-tpm/products.ts'
import type { CloudAnchors, CloudPolicies } from './cloud-tpm/types.ts'
import { cloudPolicyOf, cloudTpmOf, verifierOf } from './cloud-tpm/verifiers.ts'
import { appraise } from './evidence/appraisal.ts'
import type { Check, Claims, SnpClaims, SnpProduct, TdxClaims } from './evidence/types.ts'
import { INTEL_ANCHORS, type TdxTrustAnchors } from './intel/anchors.ts'
import { appraiseTdx, DEFAULT_TDX_POLICY, type TdxPolicy } from './intel/policy.ts'
import { appraiseTd } from './intel/td.ts'
import { platformOf, type TdxSources, verifyTdx, verifyTdxQuote } from './intel/verify.ts'
import type { Evidence } from './kinds.ts'

/** What a verifier knows about certificates that AMD has revoked. */
export type SnpRevocation = {
  /** The verifier's CRLs. A CRL that is verified by this call adds its checks to the trace. */
  lists: (product: SnpProduct, trace: Check[]) => readonly SnpCrl[]
  memory: SnpRevocationMemory
}

/** What TDX quotes are verified with. */
export type TdxTrust = { anchors: TdxTrustAnchors; sources: TdxSources }

/** A verifier's trust anchors, CRLs and collateral. */
export type EvidenceTrust = Omit<CloudAnchors, 'aws'> & {
  /** @default the embedded root of AWS */
  aws?: AwsTrustAnchors | undefined
  anchors: SnpTrustAnchors
  revocation: SnpRevocation
  tdx: TdxTrust
}

/** The roots of AMD, Intel and the clouds, and no revocation lists but those that come with evidence. */
export function trustVendors(sources: TdxSources = {}): EvidenceTrust {
  return {
    anchors: AMD_ANCHORS,
    revocation: { lists: () => [], memory: createSnpRevocationMemory() },
    tdx: { anchors: INTEL_ANCHORS, sources },
  }
}

type HardwarePolicy = { snp: SnpPolicy; tdx: TdxPolicy }

export type EvidencePolicy = HardwarePolicy &
  Omit<CloudPolicies, 'aws'> & {
    /** Listing an image here trusts AWS. */
    aws?: AwsPolicy
    /**
     * For Azure confidential VMs: the policy for the hardware, and that for the paravisor and vTPM.
     */
    azure: HardwarePolicy & { vm: AzurePolicy }
    crl: SnpCrlPolicy
    /** Minimum TCB versions; absent means none. */
    tcbFloors?: readonly SnpTcbFloor[]
  }

const DEFAULT_HARDWARE_POLICY = { snp: DEFAULT_SNP_POLICY, tdx: DEFAULT_TDX_POLICY }

/** An operator's default policy, for tools that inspect evidence. */
export const DEFAULT_EVIDENCE_POLICY: EvidencePolicy = {
  ...DEFAULT_HARDWARE_POLICY,
  azure: { ...DEFAULT_HARDWARE_POLICY, vm: DEFAULT_AZURE_POLICY },
  crl: { required: false, graceSeconds: 0 },
}

/** The default policy for tools that know no image list, and so no exemption from Secure Boot. */
export const INSPECTION_POLICY: EvidencePolicy = {
  ...DEFAULT_EVIDENCE_POLICY,
  azure: { ...DEFAULT_HARDWARE_POLICY, vm: { ...DEFAULT_AZURE_POLICY, requireSecureBoot: false } },
}
export const SECURE_BOOT_OFF =
  'Secure Boot is off, so operators must list this image with require_secure_boot = false.'

/** A quote's claims without Intel's collateral, and so without a TCB status. */
export type TdClaims = Omit<
  TdxClaims,
  'tcb' | 'quotingEnclave' | 'leaf' | 'collateralExpires' | 'advisories'
>
/** The claims that a pod can verify in its own evidence. Operators never grant on them. */
export type PodClaims = SnpClaims | TdClaims | PodVmClaims
export type PodVmClaims = Omit<AzureGuest, 'hardware'> & {
  tee: AzureClaims['tee']
  hardware: SnpClaims | TdClaims
}

/**
 * @param nowSeconds - Unix seconds at which certificates, CRLs and collateral must be valid.
 * @throws EVIDENCE_INVALID, EVIDENCE_MALFORMED, INPUT_TOO_LARGE, COLLATERAL_UNAVAILABLE;
 *   EVIDENCE_NOT_ALLOWED if the policy requires a current revocation list and there is none;
 *   REPORT_DATA_MISMATCH if a cloud TPM names another report
 */
export function verifyEvidence(
  evidence: Evidence,
  trust: EvidenceTrust,
  policy: Pick<EvidencePolicy, 'crl'>,
  nowSeconds: number,
  trace: Check[] = [],
): Claims | AzureClaims {
  const { anchors, tdx } = trust
  const revocation = { ...trust, policy: policy.crl }
  switch (evidence.tee) {
    case 'snp': {
      const { claims } = verifySnp(evidence, anchors, nowSeconds, trace)
      requireNotRevoked(claims, evidence.crls ?? [], revocation, nowSeconds, trace)
      return claims
    }
    case 'tdx':
      return verifyTdx(evidence, tdx.anchors, nowSeconds, trace, tdx.sources).claims
    case 'az-snp-vtpm': {
      const { claims } = verifyAzureSnp(evidence, anchors, nowSeconds, trace)
      requireNotRevoked(claims.hardware, [], revocation, nowSeconds, trace)
      return claims
    }
    case 'az-tdx-vtpm':
      return verifyAzureTdx(evidence, tdx.anchors, nowSeconds, trace, tdx.sources).claims
    default: {
      const { claims } = verifySnp(evidence, anchors, nowSeconds, trace)
      requireNotRevoked(claims, evidence.crls ?? [], revocation, nowSeconds, trace)
      return addCloudTpm(claims, evidence, trust, nowSeconds, trace)
    }
  }
}

/**
 * What a pod can verify of its own evidence, which is everything that needs neither collateral nor
 * CRLs.
 * @throws EVIDENCE_INVALID, EVIDENCE_MALFORMED, INPUT_TOO_LARGE
 */
export function verifyInPod(
  evidence: Evidence,
  anchors: { snp: SnpTrustAnchors; tdx: TdxTrustAnchors } & CloudAnchors,
  nowSeconds: number,
): PodClaims {
  switch (evidence.tee) {
    case 'snp':
      return verifySnp(evidence, anchors.snp, nowSeconds).claims
    case 'tdx':
      return tdClaims(verifyTdxQuote(evidence.quote, anchors.tdx, nowSeconds))
    case 'az-snp-vtpm':
      return verifyAzureSnp(evidence, anchors.snp, nowSeconds).claims
    case 'az-tdx-vtpm': {
      const { hardware, ...vm } = verifyAzureTdxQuote(evidence, anchors.tdx, nowSeconds)
      return { tee: evidence.tee, ...vm, hardware: tdClaims(hardware) }
    }
    default: {
      const { claims } = verifySnp(evidence, anchors.snp, nowSeconds)
      return addCloudTpm(claims, evidence, anchors, nowSeconds, [])
    }
  }
}

/**
 * @param onGrace - Called if the platform's TCB is accepted only because of a grace period.
 * @throws EVIDENCE_NOT_ALLOWED, TCB_TOO_OLD
 */
export function appraiseEvidence(
  claims: Claims | AzureClaims | PodClaims,
  policy: Omit<EvidencePolicy, 'crl'>,
  nowSeconds: number,
  trace: Check[] = [],
  onGrace: () => void = () => {},
): void {
  const isVm = 'hardware' in claims
  const hardware = isVm ? claims.hardware : claims
  const rules = isVm ? policy.azure : policy
  if (hardware.tee === 'snp') {
    const tpm = cloudTpmOf(hardware)
    appraiseSnp(hardware, tpm ? snpPolicyFor(tpm.platform, policy) : rules.snp, trace)
    const { tcbFloors } = policy
    if (tcbFloors !== undefined) {
      const floor = appraiseTcbFloor(hardware, tcbFloors, nowSeconds, trace)
      if (floor.status === 'grace') onGrace()
    }
    if (tpm !== undefined) {
      const guest = { signer: hardware.signer, pcrs: tpm.pcrs }
      appraise(verifierOf(tpm.platform).rules, cloudPolicyOf(tpm.platform, policy), guest, trace)
    }
  } else if (isEvaluated(hardware)) {
    const { status } = hardware.tcb
    appraiseTdx(hardware, rules.tdx, nowSeconds, trace)
    if (!rules.tdx.statuses.some((allowed) => allowed === status)) onGrace()
  } else appraiseTd(hardware, rules.tdx, trace)
  if (isVm) appraiseAzure(claims, policy.azure.vm, trace)
}

/**
 * The policy for the SNP report under a cloud TPM: the listed PCRs replace the
 * launch measurements. Without listed images, attaching a TPM's evidence relaxes nothing.
 */
function snpPolicyFor(
  platform: CloudTpmPlatform,
  policy: Pick<EvidencePolicy, 'snp'> & CloudPolicies,
): SnpPolicy {
  if (cloudPolicyOf(platform, policy).images.length === 0) return policy.snp
  return {
    ...policy.snp,
    measurements: [],
    products: productsOf(platform, policy.snp.products, policy),
  }
}

/** @throws INITDATA_MISMATCH when the launch anchored different initdata */
export function bindEvidence(
  claims: Claims | AzureClaims | PodClaims,
  initdata: NamedInitdata,
  policy: Pick<EvidencePolicy, 'snp' | 'tdx' | 'azure' | keyof CloudPolicies>,
  trace: Check[] = [],
): BoundInitdata {
  if ('hardware' in claims) return bindAzureInitdata(claims, initdata, policy.azure.vm, trace)
  const tpm = claims.tee === 'snp' && cloudTpmOf(claims)
  if (tpm) return bindCloudInitdata(tpm, initdata, policy, trace)
  return claims.tee === 'snp'
    ? bindInitdata(claims, initdata, policy.snp.measurements, trace)
    : bindTdxInitdata(claims, initdata, policy.tdx.measurements, trace)
}

/**
 * Verifies that the evidence carries exactly this report data.
 * @param expected - 64 bytes
 * @throws REPORT_DATA_MISMATCH
 */
export function compareReportData(
  claims: Claims | AzureClaims,
  expected: Uint8Array,
  version: ReportDataVersion,
  trace: Check[] = [],
): void {
  if ('hardware' in claims) checkAzureReportData(claims, expected, version, trace)
  else checkReportData(claims.reportData, expected, version, trace)
}

/** The kind of evidence that gave these claims. */
export function platformOfClaims(claims: Claims | AzureClaims | PodClaims): Evidence['tee'] {
  return (claims.tee === 'snp' && cloudTpmOf(claims)?.platform) || claims.tee
}

/** Verifies the cloud TPM's part of the evidence, and adds it to the claims of the SNP report. */
export function addCloudTpm(
  claims: SnpClaims,
  evidence: CloudEvidence,
  anchors: CloudAnchors,
  nowSeconds: number,
  trace: Check[],
): SnpClaims {
  const verifier = verifierOf(evidence.tee)
  const roots = anchors[PLATFORMS[evidence.tee].cloudTpm.id] ?? verifier.anchors
  return { ...claims, ...verifier.verify(evidence, roots, nowSeconds, trace) }
}

const isEvaluated = (td: TdClaims | TdxClaims): td is TdxClaims => 'tcb' in td

/**
 * A CRL from the sender can add revocations, but never counts as the current CRL that a policy
 * requires.
 */
function requireNotRevoked(
  claims: SnpClaims,
  carried: readonly Uint8Array[],
  verifier: Pick<EvidenceTrust, 'anchors' | 'revocation'> & { policy: SnpCrlPolicy },
  nowSeconds: number,
  trace: Check[],
): void {
  const { anchors, policy, revocation } = verifier
  const { lists, memory } = revocation
  const { product } = claims
  for (const der of carried)
    memory.learn(product, openCarriedSnpCrl({ product, der }, anchors, nowSeconds, trace))
  const held = lists(product, trace)
  checkSnpRevocation(snpChainOf(claims), held, policy, nowSeconds, trace, memory)
}

function tdClaims({ quote, chain }: ReturnType<typeof verifyTdxQuote>): TdClaims {
  const { version: quoteVersion, tdVersion, report } = quote
  return { tee: 'tdx', quoteVersion, tdVersion, ...platformOf(chain), ...report }
}
