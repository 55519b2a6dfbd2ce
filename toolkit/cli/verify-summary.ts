/** The result of `verify`: for evidence, for initdata, and for the binding between them. @module */

import type { AzureClaims } from '../../certs/azure/types.ts'
import type { Check, Claims, NitroTpmClaims } from '../../certs/evidence/types.ts'
import { SECURE_BOOT_OFF } from '../../certs/verify.ts'
import type { Finding } from '../../policy/types.ts'
import { bytesToHex, isZero } from '../../sdk/bytes.ts'
import type { EigenxErrorJson } from '../../sdk/errors.ts'
import type { InitdataBinding } from '../../sdk/wire/secrets.ts'
import type { Trust } from './verify-sources.ts'

/** What `--json` prints. */
export type Verification = {
  accepted: boolean
  /** ISO 8601: the time for which certificates were checked. */
  at: string
  trust: Trust
  checks: readonly Check[]
  evidence?: EvidenceSummary
  initdata?: InitdataSummary
  binding?: InitdataBinding
  refusal?: EigenxErrorJson
}

export type InitdataSummary = {
  algorithm: string
  encoding: string
  sha384: string
  files: readonly string[]
  findings: readonly Finding[]
}

export type EvidenceSummary = ReturnType<typeof summarise | typeof summariseDocument>

export function summarise(claims: Claims | AzureClaims) {
  if (!('hardware' in claims)) return summariseHardware(claims)
  const { tee, vm, vtpm } = claims
  const hardware = summariseHardware(claims.hardware)
  return {
    tee,
    vm: vm.id,
    secureBoot: vm.secureBoot,
    console: vm.consoleEnabled,
    /** extraData of the quote. */
    nonce: bytesToHex(vtpm.nonce),
    /** Registers that are not zero. */
    pcrs: Object.fromEntries(
      vtpm.pcrs.flatMap((value, index) => (isZero(value) ? [] : [[index, bytesToHex(value)]])),
    ),
    hardware,
    advisories: [
      ...hardware.advisories,
      ...(vm.secureBoot ? [] : [{ id: 'no-secure-boot', message: SECURE_BOOT_OFF }]),
    ],
  }
}

const DOCUMENT_ONLY = {
  id: 'document-only',
  message:
    'A NitroTPM document alone does not show SEV-SNP. Operators also need the report that its user_data names.',
}

/** Of a NitroTPM document without its SNP report. */
export function summariseDocument(claims: NitroTpmClaims) {
  return { tee: 'nitrotpm', ...summariseNitroTpm(claims), advisories: [DOCUMENT_ONLY] } as const
}

function summariseNitroTpm({ instanceId, timestamp, pcrs, userData, nonce }: NitroTpmClaims) {
  return {
    instanceId,
    /** ISO 8601. */
    signedAt: new Date(timestamp).toISOString(),
    ...(userData && { userData: bytesToHex(userData) }),
    ...(nonce && { nonce: bytesToHex(nonce) }),
    pcrs: bootRegisters(pcrs),
  }
}

/** The registers that are not zero. Nothing in a boot extends PCR 16 to 23. */
function bootRegisters(pcrs: readonly Uint8Array[]): Record<string, string> {
  const boot = [...pcrs.slice(0, 16).entries()].filter(([, value]) => !isZero(value))
  return Object.fromEntries(boot.map(([index, value]) => [index, bytesToHex(value)]))
}

function summariseHardware(claims: Claims) {
  const { tee, advisories } = claims
  const reportData = bytesToHex(claims.reportData)
  if (tee === 'snp') {
    const { product, reportVersion, signer, cspId, vmpl, measurement, hostData, tcb } = claims
    return {
      tee,
      product,
      reportVersion,
      signer: cspId === undefined ? signer : `${signer} of ${cspId}`,
      vmpl,
      measurement: bytesToHex(measurement),
      reportData,
      hostData: bytesToHex(hostData),
      tcb: tcb.reported,
      ...(claims.nitroTpm && { nitroTpm: summariseNitroTpm(claims.nitroTpm) }),
      ...(claims.cloudTpm && {
        cloudTpm: { ...claims.cloudTpm, pcrs: bootRegisters(claims.cloudTpm.pcrs) },
      }),
      advisories,
    }
  }
  return {
    tee,
    quoteVersion: claims.quoteVersion,
    tdVersion: claims.tdVersion,
    fmspc: claims.fmspc,
    tcbStatus: claims.tcb.status,
    /** ISO 8601: when the collateral expires. */
    collateralExpires: new Date(1000 * claims.collateralExpires).toISOString(),
    mrTd: bytesToHex(claims.mrTd),
    rtmrs: claims.rtmrs.map((value) => bytesToHex(value)),
    reportData,
    mrConfigId: bytesToHex(claims.mrConfigId),
    advisories,
  }
}
