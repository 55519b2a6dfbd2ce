/**
 * Evidence of a simulated Azure confidential VM over a throw-away AMD or Intel: what the
 * Attestation Agent in it would collect.
 *
 * The hardware report is issued by the simulated chip; the attestation key of the vTPM is an
 * RSA-2048 key of this process. Every part can be falsified before or after it is signed.
 * @module
 */
import { constants, type KeyObject, sign } from 'node:crypto'
import type {
  AzureSnpEvidence,
  AzureTdxEvidence,
  TpmQuoteEvidence,
} from '../../certs/azure/agent-json.ts'
import { encodeTdxCollateral, type TdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import { encodeCertificatePem } from '../../certs/x509/pem.ts'
import { bytesToHex, toBase64Url, utf8ToBytes } from '../../sdk/bytes.ts'
import {
  type AzureFields,
  encodeHcl,
  encodeQuote,
  encodeRuntimeData,
  encodeTdReport,
  hashRuntimeData,
  healthyVm,
  readRegisters,
} from '../../toolkit/sim/azure-vm.ts'
import type { SnpAuthority } from './evidence/snp.ts'
import type { SnpReportFields } from './evidence/snp-report.ts'
import type { TdxAuthority, TdxIssueOptions } from './evidence/tdx.ts'
import { createTestRsaKeys } from './rsa-keys.ts'

const MICROSOFT_ID_KEY = new Uint8Array(48).fill(0x1d)

/** Each changes one step of honest issuing. */
export type AzureIssueOptions = {
  /** Edits the runtime data before the hardware signs its hash. */
  editRuntimeData?: (json: string) => string
  /** Edits TPMS_ATTEST before the vTPM signs it. */
  editQuote?: (message: Uint8Array) => Uint8Array
  /** Edits the finished HCL report. */
  editHcl?: (bytes: Uint8Array) => void
  /** Another key than the one in the runtime data. */
  signingKey?: KeyObject
}
export type AzureSnpOptions = AzureIssueOptions & { report?: Partial<SnpReportFields> }
export type AzureTdxOptions = AzureIssueOptions & {
  tdx?: TdxIssueOptions
  /** Changes the TDREPORT, whose MAC no remote verifier can check. */
  editTdReport?: (bytes: Uint8Array) => void
}

export type AzureSnpMachine = {
  issue: (fields?: Partial<AzureFields>, options?: AzureSnpOptions) => Promise<AzureSnpEvidence>
}
export type AzureTdxMachine = {
  issue: (
    fields?: Partial<AzureFields>,
    options?: AzureTdxOptions,
  ) => Promise<AzureTdxEvidence & { collateral: TdxCollateral }>
}

/** The keys of one VM, fixed for its lifetime. */
type Vtpm = { privateKey: KeyObject; publicKey: KeyObject; endorsement: KeyObject }

export function createAzureSnpMachine(authority: SnpAuthority): AzureSnpMachine {
  const vtpm = createVtpm()
  return {
    issue: async (changes = {}, options = {}) => {
      const { fields, runtimeData, reportData } = describe(vtpm, changes, options)
      const { report, certificates } = await authority.issue({
        idKeyDigest: MICROSOFT_ID_KEY,
        reportData,
        ...options.report,
      })
      const hclReport = encodeHcl(fields, 'snp', report, runtimeData)
      options.editHcl?.(hclReport)
      const [vcek = new Uint8Array()] = certificates
      return { version: fields.version, quote: signQuote(vtpm, fields, options), hclReport, vcek }
    },
  }
}

export function createAzureTdxMachine(authority: TdxAuthority): AzureTdxMachine {
  const vtpm = createVtpm()
  return {
    issue: async (changes = {}, options = {}) => {
      const { fields, runtimeData, reportData } = describe(vtpm, changes, options)
      const { quote: tdQuote, collateral } = await authority.issue({
        ...options.tdx,
        report: { reportData, ...options.tdx?.report },
      })
      const tdReport = encodeTdReport(tdQuote)
      options.editTdReport?.(tdReport)
      const hclReport = encodeHcl(fields, 'tdx', tdReport, runtimeData)
      options.editHcl?.(hclReport)
      const quote = signQuote(vtpm, fields, options)
      return { version: fields.version, quote, hclReport, tdQuote, collateral }
    },
  }
}

/** No verifier reads the endorsement key, so all machines share one. */
let endorsement: KeyObject | undefined

function createVtpm(): Vtpm {
  endorsement ??= createTestRsaKeys().publicKey
  return { ...createTestRsaKeys(), endorsement }
}

function describe(vtpm: Vtpm, changes: Partial<AzureFields>, options: AzureIssueOptions) {
  const fields = { ...healthyVm(changes), ...changes }
  const text = encodeRuntimeData(fields, vtpm.publicKey, vtpm.endorsement)
  const runtimeData = utf8ToBytes(options.editRuntimeData?.(text) ?? text)
  return { fields, runtimeData, reportData: hashRuntimeData(runtimeData, fields.hashType) }
}

function signQuote(
  vtpm: Vtpm,
  fields: AzureFields,
  { editQuote, signingKey }: AzureIssueOptions,
): TpmQuoteEvidence {
  const pcrs = readRegisters(fields)
  const honest = encodeQuote(fields, pcrs)
  const message = editQuote?.(honest) ?? honest
  const key = { key: signingKey ?? vtpm.privateKey, padding: constants.RSA_PKCS1_PADDING }
  return { signature: new Uint8Array(sign('sha256', message, key)), message, pcrs }
}

/** The Attestation Agent's response. */
export function encodeAzureSnpJson(evidence: AzureSnpEvidence, padded = false): string {
  const { version, quote, hclReport, vcek } = evidence
  if (version === 0)
    return JSON.stringify({
      quote: encodeIntegers(quote),
      report: [...hclReport],
      vcek: encodeCertificatePem(vcek),
    })
  const encode = (bytes: Uint8Array) => encodeBase64Url(bytes, padded)
  return JSON.stringify({
    version,
    tpm_quote: encodeHex(quote),
    hcl_report: encode(hclReport),
    vcek: encode(vcek),
  })
}

/** Includes the evidence's collateral, if any, which a real agent does not send. */
export function encodeAzureTdxJson(evidence: AzureTdxEvidence, padded = false): string {
  const { version, quote, hclReport, tdQuote, collateral } = evidence
  const beside = collateral === undefined ? {} : { collateral: encodeTdxCollateral(collateral) }
  if (version === 0)
    return JSON.stringify({
      tpm_quote: encodeIntegers(quote),
      hcl_report: [...hclReport],
      td_quote: [...tdQuote],
      ...beside,
    })
  const encode = (bytes: Uint8Array) => encodeBase64Url(bytes, padded)
  return JSON.stringify({
    version,
    tpm_quote: encodeHex(quote),
    hcl_report: encode(hclReport),
    td_quote: encode(tdQuote),
    ...beside,
  })
}

function encodeIntegers({ signature, message, pcrs }: TpmQuoteEvidence) {
  return { signature: [...signature], message: [...message], pcrs: pcrs.map((pcr) => [...pcr]) }
}

function encodeHex({ signature, message, pcrs }: TpmQuoteEvidence) {
  return {
    signature: bytesToHex(signature),
    message: bytesToHex(message),
    pcrs: pcrs.map(bytesToHex),
  }
}

function encodeBase64Url(bytes: Uint8Array, padded: boolean): string {
  const text = toBase64Url(bytes)
  return padded ? text.padEnd(Math.ceil(text.length / 4) * 4, '=') : text
}
