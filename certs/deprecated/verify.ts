/**
 * This folder keeps the step-by-step exports that `eigenx-tee/verify` had in commit 6951a60, on top
 * of today's verifiers. New code uses `recogniseEvidence`, `verifyEvidence`, `appraiseEvidence` and
 * `bindEvidence`.
 * @module
 */

export {
  /** @deprecated */
  parseAaSnpEvidence,
} from '../amd/agent-json.ts'
export {
  /** @deprecated */
  checkSnpRevocation,
  /** @deprecated */
  openCarriedSnpCrl,
  type SnpChain,
  type SnpCrlPolicy,
  /** @deprecated */
  snpChainOf,
} from '../amd/crl.ts'
export type { FloorVerdict } from '../amd/tcb-floor.ts'
export {
  type SnpEvidence,
  /** @deprecated */
  verifySnp,
} from '../amd/verify.ts'
export {
  /** @deprecated */
  encodeWireSnpEvidence,
  /** @deprecated */
  parseWireSnpEvidence,
} from '../amd/wire.ts'
export {
  type AzureSnpEvidence,
  type AzureTdxEvidence,
  /** @deprecated */
  parseAzureSnpEvidence,
  /** @deprecated */
  parseAzureTdxEvidence,
} from '../azure/agent-json.ts'
export {
  /** @deprecated */
  checkAzureReportData,
} from '../azure/binding.ts'
export type {
  AzureGuest,
  AzureSnpClaims,
  AzureTdxClaims,
  VerifiedAzure,
} from '../azure/types.ts'
export {
  /** @deprecated */
  verifyAzureSnp,
  /** @deprecated */
  verifyAzureTdx,
} from '../azure/verify.ts'
export {
  /** @deprecated */
  checkReportData,
  type ReportDataVersion,
} from '../binding/report-data.ts'
export type {
  Advisory,
  SnpTcb,
  TdReport,
  TdxTcb,
  TdxTcbStatus,
  Verified,
} from '../evidence/types.ts'
export {
  /** @deprecated */
  encodeTdxCollateral,
  /** @deprecated */
  parseTdxCollateral,
} from '../intel/collateral-bundle.ts'
export {
  /** @deprecated */
  replayEvents,
} from '../intel/event-log.ts'
export {
  /** @deprecated */
  parseTdxQuote,
  type QeReport,
  type TdxQuote,
} from '../intel/quote.ts'
export {
  type TdxEvidence,
  /** @deprecated */
  verifyTdx,
} from '../intel/verify.ts'
export type { Crl } from '../x509/crl.ts'
export {
  type AllowedAzureImage,
  type AzurePolicy,
  /** @deprecated */
  appraiseAzure,
  /** @deprecated */
  bindAzureInitdata,
  /** @deprecated */
  DEFAULT_AZURE_POLICY,
} from './azure.ts'
export {
  type DstackLog,
  /** @deprecated */
  parseDstackLog,
} from './dstack-log.ts'
export {
  /** @deprecated */
  EAT_PROFILE,
  type EatClaims,
  type EatResult,
  type EatSubmodule,
  type EatVerdict,
  /** @deprecated */
  toEatClaims,
} from './eat.ts'
export {
  type AgentEvent,
  /** @deprecated */
  agentEvents,
  /** @deprecated */
  checkTdxEventLogs,
  type TdxEventLogs,
  /** @deprecated */
  trimCcel,
} from './event-logs.ts'
export {
  type AllowedMeasurement,
  /** @deprecated */
  appraiseSnp,
  /** @deprecated */
  appraiseTcbFloor,
  /** @deprecated */
  bindInitdata,
  /** @deprecated */
  DEFAULT_SNP_POLICY,
  /** @deprecated */
  parseSnpReport,
  type SnpPolicy,
  type SnpReport,
  type SnpTcbFloor,
} from './snp.ts'
export {
  type AllowedTdxMeasurement,
  /** @deprecated */
  appraiseTdx,
  /** @deprecated */
  bindTdxInitdata,
  /** @deprecated */
  DEFAULT_TDX_POLICY,
  type TdxPolicy,
} from './tdx.ts'
export {
  type AaTdxEvidence,
  /** @deprecated */
  encodeWireTdxEvidence,
  /** @deprecated */
  parseAaTdxEvidence,
  /** @deprecated */
  parseWireTdxEvidence,
  type WireTdxEvidence,
} from './tdx-evidence.ts'
