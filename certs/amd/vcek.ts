/**
 * Identifies the VCEK that signed a report, for evidence that lacks it. Kata on bare metal passes
 * no certificate to its guests, and after a firmware update a host may pass that of its earlier TCB.
 *
 * Source: AMD 57230 (VCEK Certificate and KDS Interface Specification).
 * @module
 */
import { bytesToHex, isZero } from '../../sdk/bytes.ts'
import { unlessRefused } from '../../sdk/errors.ts'
import { type CheckLog, createCheckLog } from '../evidence/checks.ts'
import type { SnpProduct, SnpTcb } from '../evidence/types.ts'
import type { SnpTrustAnchors } from './anchors.ts'
import { findLeaf, isTrustedAuthority, type Validity } from './chain.ts'
import { parseSnpReport, productOfCpuid, unpackTcb } from './report.ts'
import { describeTcb, type SnpEvidence } from './verify.ts'

export const AMD_KDS_URL = 'https://kdsintf.amd.com'

/** A chip has one VCEK for each TCB version. `hwid` is lower-case hex. */
export type VcekId = { product: SnpProduct; hwid: string; tcb: SnpTcb }

/** A VCEK certificate that a trusted CA signed. */
export type Vcek = Validity & { id: VcekId; der: Uint8Array }

/**
 * Reads unverified fields. A version 2 report names no product, so it has two candidates.
 * The chip's VCEK of another TCB counts as missing.
 * @returns Nothing if the evidence has any other leaf, or if no lookup can help (VLEK, masked chip ID).
 * @throws EVIDENCE_MALFORMED
 */
export function missingVceks(evidence: SnpEvidence, anchors: SnpTrustAnchors): VcekId[] {
  const [leaf, ...more] = evidence.certificates.filter((der) => !isTrustedAuthority(der, anchors))
  if (leaf === undefined) return candidatesOf(evidence.report, anchors)
  if (more.length > 0) return []
  // The verifier names the fault of a bad leaf or report.
  return unlessRefused(() => replacementsOf(leaf, evidence.report, anchors)) ?? []
}

/** A genuine leaf is cached, so its signature is verified only once. */
function replacementsOf(leaf: Uint8Array, report: Uint8Array, anchors: SnpTrustAnchors): VcekId[] {
  const { id } = openVcek(leaf, anchors)
  return candidatesOf(report, anchors).filter(
    ({ product, hwid, tcb }) =>
      product === id.product && hwid === id.hwid && describeTcb(tcb) !== describeTcb(id.tcb),
  )
}

function candidatesOf(report: Uint8Array, anchors: SnpTrustAnchors): VcekId[] {
  const { signingKey, maskChipKey, chipId, cpuid, packedTcbs } = parseSnpReport(report)
  if (signingKey !== 'VCEK' || maskChipKey || isZero(chipId)) return []
  return [...anchors.keys()]
    .filter((product) => (cpuid ? product === productOfCpuid(cpuid) : product !== 'Turin'))
    .map((product) => ({
      product,
      hwid: bytesToHex(product === 'Turin' ? chipId.subarray(0, 8) : chipId),
      tcb: unpackTcb(packedTcbs.reported, product, 'reported_tcb'),
    }))
}

export function vcekUrl({ product, hwid, tcb }: VcekId, kdsUrl: string = AMD_KDS_URL): string {
  const fmc = tcb.fmc === undefined ? '' : `fmcSPL=${tcb.fmc}&`
  const levels = `blSPL=${tcb.bootloader}&teeSPL=${tcb.tee}&snpSPL=${tcb.snp}&ucodeSPL=${tcb.microcode}`
  return `${kdsUrl.replace(/(?<!\/)\/+$/, '')}/vcek/v1/${product}/${hwid}?${fmc}${levels}`
}

/** A stored format: operators' folders are looked up by this name. */
export function vcekFileName({ product, hwid, tcb }: VcekId): string {
  return `${product.toLowerCase()}-${hwid}-${describeTcb(tcb)}.der`
}

/**
 * Verifies the signature and profile. The caller compares the dates.
 * @throws EVIDENCE_INVALID, EVIDENCE_MALFORMED, INPUT_TOO_LARGE
 */
export function openVcek(der: Uint8Array, anchors: SnpTrustAnchors): Vcek {
  const log: CheckLog = createCheckLog()
  const named = findLeaf(der, anchors)
  log.enforce('snp.leaf-issuer', named !== undefined, {})
  const verified = named.verify()
  log.enforce('snp.leaf-signature', verified !== undefined, {})
  const { hwid, tcb, notBefore, notAfter } = verified.leaf
  log.enforce(
    'snp.leaf-kind-equals-issuer',
    named.kind === 'VCEK' && hwid !== undefined,
    {},
    'the certificate is not a VCEK; a VLEK must come with the evidence',
  )
  return { id: { product: named.product, hwid: bytesToHex(hwid), tcb }, der, notBefore, notAfter }
}
