/**
 * Offline verification of hardware evidence. `amd`, `intel`, `azure`, `aws` and `gcp` hold each vendor's
 * verifier, and `tokens` verifies attestation tokens. They share `x509`, `binding`, `evidence` and
 * `roots`. `kinds.ts` detects the kind of evidence, and `verify.ts` runs the steps for all kinds.
 * `agent` collects this guest's own evidence.
 *
 * This file is the entry `eigenx-tee/verify`: offline verification of hardware evidence, for Node.
 *
 * @example
 * ```ts
 * const nowSeconds = Math.floor(Date.now() / 1000)
 * // An agent's response, the `attestation` of a request, or the bytes of a quote or a report.
 * const evidence = recogniseEvidence(bytes).parse()
 * // A TDX quote needs Intel's collateral, with the evidence or of your own.
 * const bundles = [openCollateral(json, INTEL_ANCHORS, nowSeconds)]
 * const findCollateral = (platform) => newestCollateral(bundles, platform, nowSeconds)
 *
 * const trust = trustVendors({ findCollateral })
 * const claims = verifyEvidence(evidence, trust, DEFAULT_EVIDENCE_POLICY, nowSeconds)
 * appraiseEvidence(claims, DEFAULT_EVIDENCE_POLICY, nowSeconds)
 * ```
 * @module
 */

export { EigenxError, type ErrorCode, isEigenxError } from '../sdk/errors.ts'
export type { InitdataBinding } from '../sdk/wire/secrets.ts'
export { AMD_ANCHORS, parseSnpRoots, type SnpTrustAnchors } from './amd/anchors.ts'
export {
  createSnpRevocationMemory,
  openSnpCrl,
  type SnpCrl,
  type SnpCrlKind,
  type SnpCrlNumbers,
  type SnpRevocationMemory,
} from './amd/crl.ts'
export { missingVceks, type VcekId, vcekUrl } from './amd/vcek.ts'
export { type AttestedData, type VerifyAttestationInput, verifyAttestation } from './attestation.ts'
export { AWS_ANCHORS, type AwsTrustAnchors, parseAwsRoots } from './aws/anchors.ts'
export type { AllowedAwsImage, AwsPolicy } from './aws/policy.ts'
export { verifyNitroTpm } from './aws/verify.ts'
export { azureNonce } from './azure/binding.ts'
export type { AzureClaims } from './azure/types.ts'
export type { BoundInitdata, NamedInitdata } from './binding/launch.ts'
export {
  type ReportDataV1,
  type ReportDataV2,
  reportDataV1,
  reportDataV2,
} from './binding/report-data.ts'
export type { CloudPolicies, CloudRoots } from './cloud-tpm/types.ts'
// biome-ignore lint/performance/noReExportAll: the deprecated names are listed apart
export * from './deprecated/verify.ts'
export type {
  Check,
  Claims,
  CloudTpmClaims,
  NitroTpmClaims,
  SnpClaims,
  SnpProduct,
  TdxClaims,
} from './evidence/types.ts'
export { GCP_ANCHORS, parseGcpRoots } from './gcp/anchors.ts'
export { INTEL_ANCHORS, type TdxTrustAnchors } from './intel/anchors.ts'
export { parseCcel } from './intel/ccel.ts'
export type { TdxCollateral } from './intel/collateral-bundle.ts'
export {
  newestCollateral,
  type OpenedCollateral,
  openCollateral,
  type TdxPlatform,
} from './intel/collateral-choice.ts'
export { checkReplay, type LogEvent, type Rtmrs } from './intel/event-log.ts'
export type { TdxSources } from './intel/verify.ts'
export { type Evidence, type KeptEvidence, recogniseEvidence } from './kinds.ts'
export {
  appraiseEvidence,
  bindEvidence,
  DEFAULT_EVIDENCE_POLICY,
  type EvidencePolicy,
  type EvidenceTrust,
  type PodClaims,
  trustVendors,
  verifyEvidence,
} from './verify.ts'
export { type CrlMemory, createCrlMemory } from './x509/newest-crl.ts'
