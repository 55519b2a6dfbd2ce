/**
 * The findings of `helper doctor` about the pod's evidence: whether it is genuine, whether it
 * passes an operator's default policy, and how it binds the initdata.
 *
 * A pod has no DCAP collateral, so it verifies a TDX quote only as far as that is possible without,
 * and says what is left to the operators. It does not know which guest images and paravisors they
 * allow, so it prints the values that they must list.
 * @module
 */

import { AMD_ANCHORS, type SnpTrustAnchors } from '../../certs/amd/anchors.ts'
import { type VcekId, vcekUrl } from '../../certs/amd/vcek.ts'
import { describeTcb } from '../../certs/amd/verify.ts'
import { INITDATA_PCR } from '../../certs/binding/anchor.ts'
import { listedPcrs } from '../../certs/cloud-tpm/images.ts'
import type { CloudAnchors } from '../../certs/cloud-tpm/types.ts'
import { cloudTpmOf, verifierOf } from '../../certs/cloud-tpm/verifiers.ts'
import type { SnpClaims } from '../../certs/evidence/types.ts'
import { INTEL_ANCHORS, type TdxTrustAnchors } from '../../certs/intel/anchors.ts'
import type { Evidence } from '../../certs/kinds.ts'
import { findMissingVcek, readClaimsWithoutVcek } from '../../certs/missing-vcek.ts'
import { ANCHORS, AWS_METHOD } from '../../certs/platforms.ts'
import {
  appraiseEvidence,
  bindEvidence,
  DEFAULT_EVIDENCE_POLICY,
  INSPECTION_POLICY,
  type PodClaims,
  type PodVmClaims,
  platformOfClaims,
  SECURE_BOOT_OFF,
  type TdClaims,
  verifyInPod,
} from '../../certs/verify.ts'
import type { Initdata } from '../../policy/types.ts'
import { bytesToHex, isZero } from '../../sdk/bytes.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { GUEST_LISTS, PLATFORMS, usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { type DoctorFinding, examine, failureOf } from './finding.ts'

export type TrustAnchors = { snp: SnpTrustAnchors; tdx: TdxTrustAnchors } & CloudAnchors

const VENDOR_ANCHORS: TrustAnchors = { snp: AMD_ANCHORS, tdx: INTEL_ANCHORS }
/** Software in the guest can reset PCRs 16 and 23, and 17 to 22 belong to a dynamic launch. */
const LAST_BOOT_REGISTER = 15

/** @param nowSeconds - Unix seconds, for certificates. */
export function diagnoseEvidence(
  evidence: Evidence,
  initdata: Initdata,
  nowSeconds: number,
  anchors = VENDOR_ANCHORS,
): DoctorFinding[] {
  let claims: PodClaims
  let missing: VcekId | undefined
  try {
    const lookup = findMissingVcek(evidence, anchors.snp)
    if (lookup !== undefined) {
      missing = lookup.ids[0]
      const unverified = { report: lookup.report, product: missing.product }
      claims = readClaimsWithoutVcek(evidence, unverified, anchors, nowSeconds)
    } else claims = verifyInPod(evidence, anchors, nowSeconds)
  } catch (error) {
    return [describeRefusal(error)]
  }
  return [
    ...('hardware' in claims ? describeVm(claims, missing) : describeGuest(claims, missing)),
    examine('appraisal', () => {
      appraiseEvidence(claims, INSPECTION_POLICY, nowSeconds)
      return { state: 'ok', text: APPRAISED['hardware' in claims ? 'vm' : claims.tee] }
    }),
    examine('binding', () => {
      const { binding } = bindEvidence(claims, initdata, DEFAULT_EVIDENCE_POLICY)
      return describeBinding(platformOfClaims(claims), binding !== 'report_data')
    }),
  ]
}

/** The verifier's words for a later version, and for a reserved field that is in use. */
const NEWER_REPORT = /^SNP report( version|: bad reserved|: reserved)/

/** The helper forwards a newer report, and the operators may be newer than this guest. */
function describeRefusal(error: unknown): DoctorFinding {
  if (!isEigenxError(error, 'EVIDENCE_MALFORMED') || !NEWER_REPORT.test(error.shortMessage))
    return failureOf('evidence', error)
  return {
    subject: 'evidence',
    state: 'warn',
    text: `not verified in the pod: ${error.shortMessage}`,
    hint: 'The helper forwards this report. The pod gets its key only from operators whose version supports the host’s firmware.',
  }
}

const APPRAISED = {
  snp: 'passes an operator’s default platform policy (no debugging, no migration agent, VMPL 0)',
  tdx: 'the TD passes an operator’s default policy (no debugging, no migration, no service TD)',
  vm: 'passes an operator’s default platform policy (no debugging, no migration)',
}

function describeEvidence(facts: string, missing: VcekId | undefined): DoctorFinding {
  if (missing === undefined) return { subject: 'evidence', state: 'ok', text: `genuine ${facts}` }
  return {
    subject: 'evidence',
    state: 'warn',
    text: `not verified in the pod, since the host provides no VCEK for its TCB: ${facts}`,
    hint: `Operators fetch or import it: ${vcekUrl(missing)}`,
  }
}

function describeGuest(claims: SnpClaims | TdClaims, missing?: VcekId): DoctorFinding[] {
  if (claims.tee === 'snp') {
    const facts = `${describeSnp(claims)}, measurement ${bytesToHex(claims.measurement)}`
    return [
      describeEvidence(facts, missing),
      ...describeLimits(claims),
      ...describeCloudTpm(claims),
    ]
  }
  const { quoteVersion, tdVersion, mrTd, rtmrs } = claims
  const registers = rtmrs.map((value, index) => `RTMR${index} ${bytesToHex(value)}`)
  const text = `genuine Intel TDX (quote version ${quoteVersion}, TD ${tdVersion}), MRTD ${bytesToHex(mrTd)}, ${registers.join(', ')}`
  return [{ subject: 'evidence', state: 'ok', text }, ...describeLimits(claims)]
}

function describeCloudTpm(claims: SnpClaims): DoctorFinding[] {
  const tpm = cloudTpmOf(claims)
  if (tpm === undefined) {
    if (!claims.cspId?.endsWith('.amazonaws.com')) return []
    const text = 'not used: on AWS the SNP report measures only firmware, not the guest image'
    const hint = `To prove the image, set attestation.method = "${AWS_METHOD}" (docs/how-to/aws.md).`
    return [{ subject: 'nitrotpm', state: 'warn', text, hint }]
  }
  const { platform, instanceId, project, pcrs } = tpm
  const { cloudTpm, guests } = PLATFORMS[platform]
  const values = listedPcrs(verifierOf(platform).implied).map(
    (at) => `PCR${at} ${bytesToHex(pcrs[at] ?? new Uint8Array())}`,
  )
  return [
    {
      subject: cloudTpm.name.toLowerCase(),
      state: 'ok',
      text: `genuine document of instance ${instanceId}${project ? ` in project ${project}` : ''}: ${values.join(', ')}`,
      hint: `Operators must list this image (attestation.${GUEST_LISTS[guests].path.join('.')}).`,
    },
  ]
}

/** The vTPM attests the guest, and the hardware attests the paravisor that hosts the vTPM. */
function describeVm({ hardware, vtpm, vm }: PodVmClaims, missing?: VcekId): DoctorFinding[] {
  const [processor, paravisor] =
    hardware.tee === 'snp'
      ? [describeSnp(hardware), `id key ${bytesToHex(hardware.idKeyDigest)}`]
      : [`Intel TDX (quote version ${hardware.quoteVersion})`, `MRTD ${bytesToHex(hardware.mrTd)}`]
  const registers = vtpm.pcrs.flatMap((value, index) =>
    index <= LAST_BOOT_REGISTER && index !== INITDATA_PCR && !isZero(value)
      ? [`PCR${index} ${bytesToHex(value)}`]
      : [],
  )
  const finding = describeEvidence(`${processor} below an Azure paravisor, ${paravisor}`, missing)
  return [
    // The preflight's script reads these fields in their order.
    { ...finding, hint: finding.hint ?? 'Operators must list this paravisor (attestation.azure).' },
    ...describeLimits(hardware),
    {
      subject: 'vtpm',
      state: 'ok',
      text: `its quote holds: ${registers.join(', ')}`,
      ...(!vm.secureBoot && { hint: SECURE_BOOT_OFF }),
    },
  ]
}

const describeSnp = ({ product, tcb }: SnpClaims) =>
  `AMD SEV-SNP (${product}), TCB ${describeTcb(tcb.reported)}`

/** Warnings about what the evidence does not prove, or what cannot be verified in the pod. */
function describeLimits(hardware: SnpClaims | TdClaims): DoctorFinding[] {
  if (hardware.tee === 'snp')
    return hardware.advisories.map(({ id, message }) => ({
      subject: 'evidence',
      state: 'warn',
      text: `advisory ${id}: ${message}`,
    }))
  const { fmspc, pceId } = hardware
  return [
    {
      subject: 'evidence',
      state: 'warn',
      text: `its TCB is not appraised here: that needs Intel’s collateral for FMSPC ${fmspc}, PCE id ${pceId}`,
      hint: 'This helper sends none: the operators must keep it (attestation.tdx.collateral_dir).',
    },
  ]
}

function describeBinding(
  tee: Evidence['tee'],
  isAnchored: boolean,
): Omit<DoctorFinding, 'subject'> {
  if (usesCloudTpm(tee))
    return {
      state: 'ok',
      text: `PCR 8 of the ${PLATFORMS[tee].cloudTpm.name} was extended once, with the digest of this initdata`,
      hint: `Operators grant on it where they list the image with enforces_initdata, and the release names ${tee} in EIGENX_TEE_METHODS.`,
    }
  const field = ANCHORS[tee]
  if (field === 'PCR 8')
    return isAnchored
      ? {
          state: 'ok',
          text: 'PCR 8 was extended with the digest of this initdata, by the agent in the guest',
          hint: 'Operators grant on it where they know the paravisor and list the registers above with enforces_initdata. Stock images also boot without initdata: for them operators must allow self-asserted initdata, and the release must say EIGENX_TEE_MIN_BINDING=report_data.',
        }
      : {
          state: 'warn',
          text: 'PCR 8 is zero: only the nonce of the quote names this initdata, and any guest of the image can claim any initdata',
          hint: 'Use a guest image whose agent extends PCR 8; else operators must allow self-asserted initdata, and the release must say EIGENX_TEE_MIN_BINDING=report_data.',
        }
  return isAnchored
    ? {
        state: 'ok',
        text: `${field} is the digest of this initdata`,
        hint: 'Operators grant on it where they list the measurement above with enforces_initdata. Stock images also boot without initdata: for them operators must allow self-asserted initdata, and the release must say EIGENX_TEE_MIN_BINDING=report_data.',
      }
    : {
        state: 'warn',
        text: `${field} is zero: only REPORT_DATA names this initdata, and any guest on such hardware can claim any initdata`,
        hint: 'Operators must allow self-asserted initdata, and the release must say EIGENX_TEE_MIN_BINDING=report_data.',
      }
}
