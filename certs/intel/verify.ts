/**
 * Verifies a TDX quote and evaluates its TCB, offline, with its collateral and pinned Intel roots.
 *
 * Sources: Intel TDX DCAP Quoting Library API (quote format), Intel SGX and TDX PCS API version 4
 * (collateral), Intel SGX PCK Certificate and CRL Profile. `appraiseTdx` then applies the policy.
 * Every claim is read from signed bytes.
 *
 * A quote is signed twice: the platform's PCK signs the quoting enclave's report, which binds the
 * attestation key, which signs the TD's report. ECDSA signatures are malleable, so never detect
 * replays by a quote's bytes or their hash.
 * @module
 */
import { createHash, createPublicKey, type KeyObject } from 'node:crypto'
import { bytesToHex, equalBytes, isZero, toBase64Url } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { type CheckLog, createCheckLog } from '../evidence/checks.ts'
import type { Check, TdReport, TdxClaims, Verified } from '../evidence/types.ts'
import type { CrlMemory } from '../x509/newest-crl.ts'
import type { TdxTrustAnchors } from './anchors.ts'
import { type PckChain, verifyPckChain } from './chain.ts'
import type { TdxCollateral } from './collateral-bundle.ts'
import type { TdxPlatform } from './collateral-choice.ts'
import type { QeIdentity, TcbInfo } from './collateral-json.ts'
import {
  checkPckRevocation,
  type VerifiedCollateral,
  verifyCollateral,
} from './collateral-verify.ts'
import { parseTdxQuote, type QeReport, type TdxQuote } from './quote.ts'
import { evaluateTcb, moduleIdOf, type TcbResult } from './tcb.ts'
import { verifyRaw } from './x509.ts'

/** The sender may include collateral. Verification needs it from there or from `TdxSources`. */
export type TdxEvidence = { quote: Uint8Array; collateral?: TdxCollateral }

/** The verifier's own collateral and revocation state. */
export type TdxSources = {
  /**
   * The operator's own collateral for a platform, which takes precedence over the sender's.
   * @default none
   */
  findCollateral?: (platform: TdxPlatform) => TdxCollateral | undefined
  /**
   * The highest evaluation number that the operator has seen for a platform, and the minimum for
   * the sender's collateral. Intel keeps signing older evaluations, under which an outdated
   * platform passes.
   * @default none
   */
  leastEvaluationNumber?: (platform: TdxPlatform) => number
  /** Keeps the newest CRLs, so that an older one cannot undo a revocation. @default none */
  crls?: CrlMemory
}

/** Vendor id of Intel's quoting enclave. */
export const INTEL_QE_VENDOR = '939a7233f79c4ca9940a0db3957f0607'
/** SGX attribute flags, first byte. */
const SGX_DEBUG = 0x02

/**
 * @param nowSeconds - Unix time at which certificates, CRLs and collateral must be valid.
 * @param trace - Filled with every check in order, also when one of them throws.
 * @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE, EVIDENCE_INVALID; COLLATERAL_UNAVAILABLE where
 *   neither the evidence nor `sources` has collateral for the platform
 */
export function verifyTdx(
  evidence: TdxEvidence,
  anchors: TdxTrustAnchors,
  nowSeconds: number,
  trace: Check[] = [],
  sources: TdxSources = {},
): Verified<TdxClaims> {
  const log: CheckLog = createCheckLog(trace)
  const { quote, chain } = verifyTdxQuote(evidence.quote, anchors, nowSeconds, trace)
  const collateral = findCollateral(evidence, chain, sources, log)
  const verified = verifyCollateral(collateral, anchors, nowSeconds, log, sources.crls)
  const least = sources.leastEvaluationNumber?.(platformOf(chain))
  if (collateral === evidence.collateral && least !== undefined) checkNotOlder(verified, least, log)
  checkPckRevocation(chain, verified, log)
  checkPlatform(chain, verified.tcbInfo, log)
  checkQuotingEnclave(quote.qe.report, verified.qeIdentity, log)
  checkModules(quote.report, verified.tcbInfo, log)
  const result = evaluate(quote, chain, verified, log)
  return { claims: readClaims(quote, chain, verified, result), checks: log.checks }
}

/**
 * The part of `verifyTdx` that needs no collateral. It proves that some enclave on a genuine Intel
 * platform signed this report. It checks neither the enclave's identity nor the TCB, so never grant
 * on its result.
 *
 * @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE, EVIDENCE_INVALID
 */
export function verifyTdxQuote(
  bytes: Uint8Array,
  anchors: TdxTrustAnchors,
  nowSeconds: number,
  trace: Check[] = [],
): { quote: TdxQuote; chain: PckChain } {
  const log: CheckLog = createCheckLog(trace)
  const quote = parseTdxQuote(bytes)
  const vendor = bytesToHex(quote.qeVendorId)
  log.enforce('tdx.qe-vendor', vendor === INTEL_QE_VENDOR, { vendor })
  const chain = verifyPckChain(quote.certificates, anchors, nowSeconds, log)
  checkSignatures(quote, chain, log)
  return { quote, chain }
}

/** Which collateral a quote needs, from its PCK certificate once that is verified. */
export function platformOf(chain: PckChain): TdxPlatform {
  return { fmspc: bytesToHex(chain.sgx.fmspc), pceId: bytesToHex(chain.sgx.pceId) }
}

function checkSignatures(quote: TdxQuote, chain: PckChain, log: CheckLog): void {
  const { qe, attestationKey } = quote
  log.enforce('tdx.qe-report-signature', verifyRaw(qe.signed, qe.signature, chain.leaf.publicKey), {
    pck: chain.leaf.sha256,
  })
  const bound = createHash('sha256').update(attestationKey).update(qe.authData).digest('hex')
  const named = qe.report.reportData
  log.enforce(
    'tdx.attestation-key-binding',
    bytesToHex(named.subarray(0, 32)) === bound && isZero(named.subarray(32)),
    { expected: bound, reported: named },
  )
  const key = readKey(attestationKey)
  log.enforce('tdx.attestation-key', key !== undefined, { key: attestationKey })
  log.enforce('tdx.quote-signature', verifyRaw(quote.signed, quote.signature, key), {
    algorithm: 'ECDSA P-256 with SHA-256',
  })
  const attributes = qe.report.attributes
  log.enforce('tdx.qe-not-debug', ((attributes[0] ?? 0) & SGX_DEBUG) === 0, { attributes })
}

function readKey(point: Uint8Array): KeyObject | undefined {
  const [x, y] = [toBase64Url(point.subarray(0, 32)), toBase64Url(point.subarray(32))]
  try {
    return createPublicKey({ key: { kty: 'EC', crv: 'P-256', x, y }, format: 'jwk' })
  } catch {
    return undefined // off the curve
  }
}

/** Missing collateral does not make the quote invalid, so it has its own error code. */
function noCollateral(fmspc: string): EigenxError<'COLLATERAL_UNAVAILABLE'> {
  return new EigenxError(
    'COLLATERAL_UNAVAILABLE',
    'there is no collateral for this platform',
    { files: `collateral for FMSPC ${fmspc}` },
    {
      hint: "Send Intel's collateral with the quote, or have the operator keep it for this FMSPC.",
    },
  )
}

function findCollateral(
  evidence: TdxEvidence,
  chain: PckChain,
  sources: TdxSources,
  log: CheckLog,
): TdxCollateral {
  const platform = platformOf(chain)
  const own = sources.findCollateral?.(platform)
  const collateral = own ?? evidence.collateral
  const inputs = { ...platform, from: own === undefined ? 'evidence' : 'operator' }
  log.expect('tdx.collateral', collateral !== undefined, inputs, () => noCollateral(platform.fmspc))
  return collateral
}

function checkNotOlder(
  { tcbInfo, qeIdentity }: VerifiedCollateral,
  least: number,
  log: CheckLog,
): void {
  const number = Math.min(tcbInfo.evaluationNumber, qeIdentity.evaluationNumber)
  log.enforce('tdx.collateral.seen-before', number >= least, { number, least })
}

function checkPlatform(chain: PckChain, tcbInfo: TcbInfo, log: CheckLog): void {
  const platform = platformOf(chain)
  log.enforce(
    'tdx.platform-equals-collateral',
    platform.fmspc === tcbInfo.fmspc && platform.pceId === tcbInfo.pceId,
    { ...platform, collateral: `${tcbInfo.fmspc} ${tcbInfo.pceId}` },
  )
}

/**
 * The PCK signs the reports of other Intel enclaves too. Only the TD quoting enclave may attest
 * TDs.
 */
function checkQuotingEnclave(report: QeReport, identity: QeIdentity, log: CheckLog): void {
  const { mrSigner, isvProdId, miscSelect, attributes } = report
  log.enforce('tdx.qe-mrsigner', equalBytes(mrSigner, identity.mrSigner), {
    mrSigner,
    expected: identity.mrSigner,
  })
  log.enforce('tdx.qe-isvprodid', isvProdId === identity.isvProdId, {
    isvProdId,
    expected: identity.isvProdId,
  })
  const { value, mask } = identity.miscSelect
  log.enforce('tdx.qe-miscselect', (miscSelect & mask) >>> 0 === value >>> 0, {
    miscSelect: hex32(miscSelect),
    mask: hex32(mask),
    expected: hex32(value),
  })
  log.enforce(
    'tdx.qe-attributes',
    attributes.every(
      (byte, index) =>
        (byte & (identity.attributes.mask[index] ?? 0)) === identity.attributes.value[index],
    ),
    {
      attributes,
      mask: identity.attributes.mask,
      expected: identity.attributes.value,
    },
  )
}

function checkModules(report: TdReport, tcbInfo: TcbInfo, log: CheckLog): void {
  checkModule('tdx.module-identity', report.teeTcbSvn, report, tcbInfo, log)
  if (report.teeTcbSvn2 === undefined) log.skip('tdx.module-identity-now', { tdVersion: '1.0' })
  else checkModule('tdx.module-identity-now', report.teeTcbSvn2, report, tcbInfo, log)
}

/**
 * Intel's module has an all-zero signer and no attributes; the mask in the collateral is not used
 * by Intel either.
 */
function checkModule(
  name: 'tdx.module-identity' | 'tdx.module-identity-now',
  svn: Uint8Array,
  report: TdReport,
  tcbInfo: TcbInfo,
  log: CheckLog,
): void {
  const id = moduleIdOf(svn)
  const identity =
    id === undefined ? tcbInfo.module : tcbInfo.modules.find((module) => module.id === id)
  const { mrSignerSeam, seamAttributes } = report
  const inputs = {
    module: id ?? 'major version 0',
    mrSignerSeam,
    seamAttributes: seamAttributes.toString(16),
  }
  if (identity === undefined) {
    // Without an identity there is no level either: the status is NotSupported.
    log.skip(name, { ...inputs, collateral: 'does not know this module' })
    return
  }
  log.enforce(
    name,
    equalBytes(mrSignerSeam, identity.mrSigner) &&
      seamAttributes === 0n &&
      isZero(identity.attributes),
    { ...inputs, expected: identity.mrSigner },
  )
}

/** Only computes the status. The policy decides which statuses are acceptable. */
function evaluate(
  quote: TdxQuote,
  chain: PckChain,
  verified: VerifiedCollateral,
  log: CheckLog,
): TcbResult {
  const { teeTcbSvn, teeTcbSvn2 } = quote.report
  const result = evaluateTcb({
    tcbInfo: verified.tcbInfo,
    qeIdentity: verified.qeIdentity,
    sgxComponents: chain.sgx.components,
    pceSvn: chain.sgx.pceSvn,
    teeTcbSvn,
    ...(teeTcbSvn2 === undefined ? {} : { teeTcbSvn2 }),
    qeIsvSvn: quote.qe.report.isvSvn,
  })
  const { tcb, advisories } = result
  log.enforce('tdx.tcb-status', true, {
    status: tcb.status,
    platform: tcb.platform,
    module: tcb.module ?? 'none',
    quotingEnclave: tcb.quotingEnclave,
    current: tcb.current ?? 'none',
    advisories: advisories.join(' '),
  })
  return result
}

function readClaims(
  quote: TdxQuote,
  chain: PckChain,
  verified: VerifiedCollateral,
  { tcb, advisories }: TcbResult,
): TdxClaims {
  const { leaf, sgx } = chain
  return {
    tee: 'tdx',
    quoteVersion: quote.version,
    tdVersion: quote.tdVersion,
    ...platformOf(chain),
    tcb,
    ...quote.report,
    quotingEnclave: { isvSvn: quote.qe.report.isvSvn, mrEnclave: quote.qe.report.mrEnclave },
    leaf: {
      sha256: leaf.sha256,
      notBefore: leaf.notBefore,
      notAfter: leaf.notAfter,
      ppid: sgx.ppid,
      pceSvn: sgx.pceSvn,
      platformInstanceId: sgx.platformInstanceId,
      dynamicPlatform: sgx.dynamicPlatform,
      cachedKeys: sgx.cachedKeys,
      smt: sgx.smt,
    },
    collateralExpires: verified.expires,
    advisories: advisories.map((id) => ({
      id,
      message: 'Intel lists it for the TCB level reached',
    })),
  }
}

const hex32 = (value: number) => (value >>> 0).toString(16).padStart(8, '0')
