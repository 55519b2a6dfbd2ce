/**
 * `verify`: every check of a hardware report, of an initdata document, or of one against the other,
 * with what was compared and the outcome. Offline.
 * @module
 */

import { sha384 } from '@noble/hashes/sha2.js'
import { DEFAULT_SNP_POLICY } from '../../certs/amd/policy.ts'
import { AWS_ANCHORS } from '../../certs/aws/anchors.ts'
import { verifyNitroTpm } from '../../certs/aws/verify.ts'
import { azureNonce } from '../../certs/azure/binding.ts'
import type { AzureClaims } from '../../certs/azure/types.ts'
import { bindCloudInitdata } from '../../certs/binding/launch.ts'
import { type CheckLog, createCheckLog } from '../../certs/evidence/checks.ts'
import type { Check, Claims } from '../../certs/evidence/types.ts'
import { parseCcel } from '../../certs/intel/ccel.ts'
import { newestCollateral } from '../../certs/intel/collateral-choice.ts'
import { checkReplay } from '../../certs/intel/event-log.ts'
import type { TdxSources } from '../../certs/intel/verify.ts'
import type { KeptEvidence } from '../../certs/kinds.ts'
import { addCertificates } from '../../certs/missing-vcek.ts'
import { AWS_METHOD, PROCESSORS } from '../../certs/platforms.ts'
import {
  appraiseEvidence,
  bindEvidence,
  type EvidencePolicy,
  type EvidenceTrust,
  INSPECTION_POLICY,
  verifyEvidence,
} from '../../certs/verify.ts'
import { parseAnnotation } from '../../policy/initdata/short-form.ts'
import { analyseFiles } from '../../policy/judge/judge.ts'
import type { Initdata } from '../../policy/types.ts'
import { bytesToHex, equalBytes, parseHex, utf8ToBytes } from '../../sdk/bytes.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { CLOUD_TPMS, PLATFORMS } from '../../sdk/wire/platforms.ts'
import { type ExitCode, type Io, UsageError } from '../io.ts'
import { type AppOptions, verifyAppDocument } from './verify-app.ts'
import { decodeEvidence, type GivenFiles, readFiles } from './verify-files.ts'
import { printVerification } from './verify-print.ts'
import {
  type RootsInput,
  readAuthorities,
  readCertificates,
  readCollateral,
  readCrls,
  readEventLog,
  revocationBy,
  trustOf,
} from './verify-sources.ts'
import {
  type InitdataSummary,
  summarise,
  summariseDocument,
  type Verification,
} from './verify-summary.ts'

export type VerifyInput = AppOptions &
  RootsInput & {
    files: readonly string[]
    certificate?: readonly string[]
    reportData?: string
    at?: string
    /** The required privilege level of the report; default 0. */
    vmpl?: number
    /** Files or folders. */
    collateral?: readonly string[]
    crl?: readonly string[]
    eventLog?: string
    /** Prints values in full, and the source of each rule. */
    explain: boolean
  }

const REPORT_DATA_BYTES = 64

export async function verifyFiles(io: Io, input: VerifyInput): Promise<ExitCode> {
  const files = await readFiles(io, input.files)
  if (files.ofApp !== undefined) {
    if ((input.reportData ?? input.eventLog) !== undefined)
      throw new UsageError(
        `--report-data and --event-log do not go with an app's ${files.ofApp.kind}`,
      )
    const nowSeconds = Math.floor(parseDate(input.at, io).getTime() / 1000)
    return verifyAppDocument(io, files.ofApp, input, await readVerifier(io, input, nowSeconds))
  }
  const { verification } = await runVerification(io, input, files)
  if (input.json) io.out(JSON.stringify(verification, null, 2))
  else printVerification(io, verification, input.explain)
  return verification.accepted ? 0 : 1
}

/** The claims of genuine evidence. */
type Opened = { claims?: Claims | AzureClaims | undefined }

export async function runVerification(
  io: Io,
  input: VerifyInput,
  given?: GivenFiles,
): Promise<Opened & { verification: Verification; hasEvidence: boolean }> {
  const at = parseDate(input.at, io)
  const wanted = parseReportData(input.reportData)
  const files = given ?? (await readFiles(io, input.files))
  const { evidence, document } = files
  rejectUnusedOptions(input, files)
  const nowSeconds = Math.floor(at.getTime() / 1000)
  const { claims, ...result } = verifyAll({
    ...files,
    wanted,
    ...(await readVerifier(io, input, nowSeconds)),
  })
  const trust = trustOf(document === undefined ? (evidence?.tee ?? 'snp') : 'document', input)
  const verification: Verification = { ...result, at: at.toISOString(), trust }
  return { verification, claims, hasEvidence: evidence !== undefined }
}

/** The trust anchors and collateral for verifying evidence. */
type Verifier = {
  trust: EvidenceTrust
  policy: EvidencePolicy
  /** Those of `--certificate`. */
  certificates: readonly Uint8Array[]
  /** A CCEL that must replay to the registers of a TDX quote. */
  eventLog: Uint8Array | undefined
  /** Unix seconds. */
  nowSeconds: number
}

/**
 * An operator's default policy, except that it accepts outdated hosts: the user wants to know
 * whether the report is genuine.
 */
async function readVerifier(io: Io, input: VerifyInput, nowSeconds: number): Promise<Verifier> {
  const { snp, tdx, ...clouds } = await readAuthorities(io, input)
  const collateral = await readCollateral(io, input.collateral ?? [], tdx, nowSeconds)
  const crls = await readCrls(io, input.crl ?? [])
  const inspection = { ...DEFAULT_SNP_POLICY, minimumReportVersion: 2, vmpls: [input.vmpl ?? 0] }
  const findCollateral: TdxSources['findCollateral'] = (platform) =>
    newestCollateral(collateral, platform, nowSeconds)
  return {
    trust: {
      anchors: snp,
      revocation: revocationBy(crls, snp, nowSeconds),
      tdx: { anchors: tdx, sources: { findCollateral } },
      ...clouds,
    },
    policy: {
      ...INSPECTION_POLICY,
      snp: inspection,
      azure: { ...INSPECTION_POLICY.azure, snp: inspection },
      crl: { required: crls.length > 0, graceSeconds: 0 },
    },
    certificates: await readCertificates(io, input.certificate ?? []),
    eventLog: input.eventLog === undefined ? undefined : await readEventLog(io, input.eventLog),
    nowSeconds,
  }
}

/**
 * Refuses an option that would have no effect, because the user could mistake it for a check that
 * passed.
 */
function rejectUnusedOptions(input: VerifyInput, { evidence, document, ofApp }: GivenFiles): void {
  if (ofApp !== undefined) throw new UsageError(`an app's ${ofApp.kind} has no such form`)
  if ((input.app ?? input.network ?? input.masterPublicKey ?? input.generation) !== undefined)
    throw new UsageError('--app and its options go with the JSON of attest() or proveKey()')
  const tee = evidence?.tee
  const first = (options: Readonly<Record<string, unknown>>) =>
    Object.keys(options).find((name) => options[name] !== undefined)
  const { certificate, collateral, crl, eventLog, reportData, snpRoots, tdxRoots } = input
  const platform = document === undefined ? tee : AWS_METHOD
  for (const tpm of CLOUD_TPMS)
    if (input[`${tpm.id}Roots`] !== undefined && (platform && PLATFORMS[platform].cloudTpm) !== tpm)
      throw new UsageError(`--${tpm.id}-roots goes with ${tpm.vendor} ${tpm.name} evidence`)
  if (tee === undefined) {
    const stray = first({
      '--report-data': reportData,
      '--certificate': certificate,
      '--collateral': collateral,
      '--crl': crl,
      '--event-log': eventLog,
    })
    const needed = document === undefined ? 'an evidence file' : 'the document’s SNP report'
    if (stray !== undefined) throw new UsageError(`${stray} goes with ${needed}`)
    return
  }
  const foreign = first(
    PROCESSORS[tee] === 'snp'
      ? { '--collateral': collateral, '--event-log': eventLog, '--tdx-roots': tdxRoots }
      : { '--certificate': certificate, '--crl': crl, '--snp-roots': snpRoots },
  )
  if (foreign !== undefined)
    throw new UsageError(`${foreign} does not go with evidence of this processor`)
  if (tee === 'az-tdx-vtpm' && eventLog !== undefined)
    throw new UsageError('--event-log: registers of a paravisor’s TD have no log')
}

type Verifiable = Verifier & GivenFiles & { wanted: Uint8Array | undefined }

/** Checks run until one fails. The result keeps the facts that were established before it. */
function verifyAll(input: Verifiable): Opened & Omit<Verification, 'at' | 'trust'> {
  const { policy } = input
  const checks: Check[] = []
  const found: Opened & Pick<Verification, 'evidence' | 'initdata' | 'binding'> = {}
  try {
    const claims = input.evidence === undefined ? undefined : open(input.evidence, input, checks)
    if (claims !== undefined) {
      found.claims = claims
      found.evidence = summarise(claims)
      appraiseEvidence(claims, policy, input.nowSeconds, checks)
      if (input.wanted !== undefined) enforceReportData(claims, input.wanted, checks)
    }
    const { trust, nowSeconds } = input
    const nitroTpm =
      input.document && verifyNitroTpm(input.document, trust.aws ?? AWS_ANCHORS, nowSeconds, checks)
    if (nitroTpm !== undefined) found.evidence = summariseDocument(nitroTpm)
    if (input.initdata !== undefined) {
      const document = parseAnnotation(input.initdata)
      found.initdata = summariseInitdata(document)
      if (claims !== undefined) {
        found.binding = bindEvidence(claims, document, policy, checks).binding
        if (found.binding === 'report_data') enforceReportDataBinding(claims, document, checks)
      }
      if (nitroTpm !== undefined)
        found.binding = bindCloudInitdata(
          { ...nitroTpm, platform: AWS_METHOD },
          document,
          {},
          checks,
        ).binding
      enforcePolicy(found.initdata)
    }
    return { accepted: true, checks, ...found }
  } catch (error) {
    if (!isEigenxError(error)) throw error
    return { accepted: false, checks, ...found, refusal: error.toJSON() }
  }
}

function open(
  kept: KeptEvidence,
  { trust, policy, certificates, eventLog, nowSeconds }: Verifier,
  checks: Check[],
): Claims | AzureClaims {
  const evidence = addCertificates(kept.parse(), certificates, trust.anchors)
  const claims = verifyEvidence(evidence, trust, policy, nowSeconds, checks)
  if (eventLog !== undefined && claims.tee === 'tdx')
    checkReplay(parseCcel(eventLog), claims.rtmrs, checks)
  return claims
}

/** REPORT_DATA; on Azure, the nonce of the vTPM's quote, which is derived from it. */
const reportedBy = (claims: Claims | AzureClaims) =>
  'vtpm' in claims ? claims.vtpm.nonce : claims.reportData

function enforceReportData(
  claims: Claims | AzureClaims,
  wanted: Uint8Array,
  checks: Check[],
): void {
  const reportData = reportedBy(claims)
  const expected = 'vtpm' in claims ? azureNonce(wanted) : wanted
  const rule = { name: 'report-data.equals-demanded', source: '--report-data' }
  const inputs = { report: reportData, demanded: expected }
  const refusal = () =>
    new EigenxError('REPORT_DATA_MISMATCH', 'REPORT_DATA differs from --report-data', {
      version: 0,
    })
  const log: CheckLog = createCheckLog(checks)
  log.expect(rule, equalBytes(reportData, expected), inputs, refusal)
}

/**
 * The launch does not bind the initdata, so REPORT_DATA must at least contain its digest:
 * version 2 puts 32 bytes of the TOML's digest into its upper half, version 1 hex of 16 bytes of
 * the digest of the document as received.
 */
function enforceReportDataBinding(
  claims: Claims | AzureClaims,
  document: Initdata,
  checks: Check[],
): void {
  const half = reportedBy(claims).subarray(REPORT_DATA_BYTES / 2)
  const asVersion2 = document.sha384.subarray(0, REPORT_DATA_BYTES / 2)
  const asVersion1 = utf8ToBytes(bytesToHex(sha384(document.received).subarray(0, 16)))
  const passed = equalBytes(half, asVersion2) || equalBytes(half, asVersion1)
  const source = 'docs/explanation/protocol.md, REPORT_DATA'
  const log: CheckLog = createCheckLog(checks)
  log.expect(
    { name: 'report-data.names-initdata', source },
    passed,
    { reportDataUpperHalf: half, sha384: document.sha384 },
    () =>
      new EigenxError(
        'INITDATA_MISMATCH',
        'neither the launch nor REPORT_DATA names this initdata',
        { anchor: 'report_data' },
        { hint: 'The vTPM of an Azure VM anchors initdata only in PCR 8.' },
      ),
  )
}

/** What operators refuse unless the release pins the whole document. */
function enforcePolicy(initdata: InitdataSummary): void {
  const excess = initdata.findings.filter((finding) => finding.severity === 'refuse')
  if (excess.length === 0) return
  throw new EigenxError(
    'POLICY_TOO_PERMISSIVE',
    'the policy in the initdata admits more than the image of a release',
    { findings: excess.map(({ code, path, message }) => ({ code, path, message })) },
    {
      hint: 'Only a release that pins this exact initdata could be served. `eigenx-tee policy explain` lists what it admits.',
    },
  )
}

export function isEvidence(bytes: Uint8Array): boolean {
  return decodeEvidence(bytes) !== undefined
}

export function parseDate(text: string | undefined, io: Io): Date {
  if (text === undefined) return io.now()
  const date = new Date(text)
  if (!/^\d{4}-\d{2}-\d{2}/.test(text) || Number.isNaN(date.getTime()))
    throw new UsageError('--at: expected a date such as 2026-05-01 or 2026-05-01T12:00:00Z')
  return date
}

function parseReportData(text: string | undefined): Uint8Array | undefined {
  if (text === undefined) return undefined
  const bytes = parseHex(text, REPORT_DATA_BYTES)
  if (bytes === undefined) throw new UsageError('--report-data: expected 64 bytes as hex')
  return bytes
}

function summariseInitdata(document: Initdata): InitdataSummary {
  return {
    algorithm: document.algorithm,
    encoding: document.encoding,
    sha384: bytesToHex(document.sha384),
    files: Object.keys(document.data),
    findings: analyseFiles(document.data).findings,
  }
}
