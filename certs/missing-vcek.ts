/** Evidence that lacks the VCEK of its report, on every platform with SEV-SNP. @module */
import { unlessRefused } from '../sdk/errors.ts'
import type { SnpTrustAnchors } from './amd/anchors.ts'
import { isTrustedAuthority } from './amd/chain.ts'
import { missingVceks, type VcekId } from './amd/vcek.ts'
import { readUnverifiedClaims, type SnpEvidence } from './amd/verify.ts'
import { parseHclReport } from './azure/hcl.ts'
import { verifyVtpm } from './azure/vtpm.ts'
import type { CloudAnchors } from './cloud-tpm/types.ts'
import { createCheckLog } from './evidence/checks.ts'
import type { SnpProduct } from './evidence/types.ts'
import { type Evidence, hasSnpReport } from './kinds.ts'
import { addCloudTpm, type PodClaims } from './verify.ts'

/** One of the VCEKs `ids` may have signed `report`. */
export type MissingVcek = { report: Uint8Array; ids: readonly [VcekId, ...VcekId[]] }

/** @throws EVIDENCE_MALFORMED */
export function findMissingVcek(
  evidence: Evidence,
  anchors: SnpTrustAnchors,
): MissingVcek | undefined {
  const snp = snpPartOf(evidence)
  const [id, ...others] = snp ? missingVceks(snp, anchors) : []
  return snp && id && { report: snp.report, ids: [id, ...others] }
}

function snpPartOf(evidence: Evidence): SnpEvidence | undefined {
  if (hasSnpReport(evidence)) return evidence
  if (evidence.tee !== 'az-snp-vtpm') return undefined
  const hcl = unlessRefused(() => parseHclReport(evidence.hclReport))
  return hcl?.tee === 'snp' ? { report: hcl.hardware, certificates: [evidence.vcek] } : undefined
}

/** Replaces the evidence's certificates. */
export function withVcek(evidence: Evidence, vcek: Uint8Array): Evidence {
  if (hasSnpReport(evidence)) return { ...evidence, certificates: [vcek] }
  return evidence.tee === 'az-snp-vtpm' ? { ...evidence, vcek } : evidence
}

/** Adds a verifier's own certificates. Their leaf replaces an outdated VCEK. */
export function addCertificates(
  evidence: Evidence,
  given: readonly Uint8Array[],
  anchors: SnpTrustAnchors,
): Evidence {
  const [leaf, ...more] = given.filter((der) => !isTrustedAuthority(der, anchors))
  if (leaf && more.length === 0 && findMissingVcek(evidence, anchors))
    return withVcek(evidence, leaf)
  return hasSnpReport(evidence)
    ? { ...evidence, certificates: [...evidence.certificates, ...given] }
    : evidence
}

/** What the evidence would prove if its report were genuine. Never grant on these claims. */
export function readClaimsWithoutVcek(
  evidence: Evidence,
  { report, product }: { report: Uint8Array; product: SnpProduct },
  anchors: CloudAnchors,
  nowSeconds: number,
): PodClaims {
  const hardware = readUnverifiedClaims(report, product)
  if (evidence.tee === 'az-snp-vtpm') {
    const { tee, version, quote, hclReport } = evidence
    const vm = { version, quote, reportData: hardware.reportData, hcl: parseHclReport(hclReport) }
    return { tee, hardware, ...verifyVtpm(vm, createCheckLog()) }
  }
  return hasSnpReport(evidence) && evidence.tee !== 'snp'
    ? addCloudTpm(hardware, evidence, anchors, nowSeconds, [])
    : hardware
}
