/**
 * Verifies the output of a pod's `attest`. The app's key authenticates the data, and the hardware
 * evidence identifies the guest.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import * as z from 'zod'
import { type VerifyKeyProofInput, verifyKeyProof } from '../sdk/browser.ts'
import { parseHex, utf8ToBytes } from '../sdk/bytes.ts'
import type { EnvironmentClaim } from '../sdk/client/types.ts'
import { environmentStatement } from '../sdk/crypto/environment-claim.ts'
import { EigenxError } from '../sdk/errors.ts'
import { MAX_ATTESTATION_BYTES } from '../sdk/wire/limits.ts'
import type { AzureClaims } from './azure/types.ts'
import type { BoundInitdata, NamedInitdata } from './binding/launch.ts'
import { reportDataV4 } from './binding/report-data.ts'
import { readAs } from './evidence/evidence-json.ts'
import type { Claims } from './evidence/types.ts'
import { recogniseEvidence } from './kinds.ts'
import { addCertificates } from './missing-vcek.ts'
import {
  appraiseEvidence,
  bindEvidence,
  compareReportData,
  DEFAULT_EVIDENCE_POLICY,
  type EvidencePolicy,
  type EvidenceTrust,
  trustVendors,
  verifyEvidence,
} from './verify.ts'

export type VerifyAttestationInput = {
  /** The app that you expect, exactly as its release spells it. */
  appId: string
  /** 96 bytes, or 192 hex digits, of the app's operators, from a source that you trust. */
  masterPublicKey: Uint8Array | string
  /** The key generation that you trust. Never take it from the attestation. @default 0 */
  generation?: number | undefined
  /** What the pod sent, as parsed JSON. */
  attestation: unknown
  /**
   * The VCEK (DER), where SNP evidence has none or an outdated one: see `missingVceks` and
   * `vcekUrl`.
   * @default none
   */
  certificates?: readonly Uint8Array[]
  /** TDX needs Intel's collateral: `trustVendors({ findCollateral })`. @default trustVendors() */
  trust?: EvidenceTrust
  /**
   * List your guest images here, so that the initdata does not rest on the app's claim alone.
   * @default an operator's default policy
   */
  policy?: EvidencePolicy
  /** The time at which certificates must be valid, in Unix seconds. @default now */
  nowSeconds?: number
}

export type AttestedData = {
  /** The app's data. The evidence is fresh only if you find your own nonce here. */
  data: Uint8Array
  /** The digest of the pod's initdata, which is the pin of its release. */
  initdata: NamedInitdata
  /** What binds the initdata. It is `launch` or `image` only for images that `policy` lists. */
  vouchedBy: BoundInitdata['vouchedBy']
  /**
   * Absent if the helper is too old to state it, or if it was removed in transit. So test for
   * `environment?.mnemonic === 'derived'`.
   */
  environment?: EnvironmentClaim
  /** The processor, its firmware, and the measurement of the guest. */
  claims: Claims | AzureClaims
}

const hex = (pattern: string) =>
  z
    .string()
    .max(2 * 4096)
    .regex(new RegExp(`^([0-9a-f]{2})${pattern}$`))
    .transform((text) => parseHex(text) ?? z.NEVER)
const schema = z.object({
  data: hex('+'),
  evidence: z.string().max(MAX_ATTESTATION_BYTES),
  initdata: z.object({ algorithm: z.string().max(16), digest: hex('{32,64}') }),
  signature: hex('{96}'),
  environment: z
    .object({
      sha256: z.string().max(64),
      mnemonic: z.enum(['derived', 'imported']),
      signature: hex('{96}'),
    })
    .optional(),
})

/**
 * @throws EigenxError APP_ID_MISMATCH if the expected app did not sign it; EVIDENCE_*,
 *   REPORT_DATA_MISMATCH, INITDATA_MISMATCH, TCB_TOO_OLD, COLLATERAL_UNAVAILABLE, INPUT_TOO_LARGE;
 *   POINT_INVALID, REQUEST_INVALID for an invalid master public key
 *
 * @example
 * ```ts
 * const { data, initdata, claims } = verifyAttestation({ appId, masterPublicKey, attestation })
 * ```
 */
export function verifyAttestation(input: VerifyAttestationInput): AttestedData {
  const { appId, trust = trustVendors(), policy = DEFAULT_EVIDENCE_POLICY } = input
  const { nowSeconds = Math.floor(Date.now() / 1000) } = input
  const { data, evidence, initdata, signature, environment } = readAs(
    schema,
    input.attestation,
    'attestation',
  )
  const bytes = utf8ToBytes(evidence)
  const proofs: VerifyKeyProofInput['proof'][] = [
    { kind: 'evidence', key: sha256(bytes), signature },
  ]
  if (environment !== undefined)
    proofs.push({ ...environmentStatement(bytes, environment), signature: environment.signature })
  if (!proofs.every((proof) => verifyKeyProof({ ...input, proof })))
    throw new EigenxError(
      'APP_ID_MISMATCH',
      'the attestation is not signed by this app under this master public key',
      { appId },
    )
  const claims = verifyEvidence(
    addCertificates(recogniseEvidence(bytes).parse(), input.certificates ?? [], trust.anchors),
    trust,
    policy,
    nowSeconds,
  )
  compareReportData(claims, reportDataV4({ appId, initdata, data }), 4)
  appraiseEvidence(claims, policy, nowSeconds)
  const { vouchedBy } = bindEvidence(claims, initdata, policy)
  const claim = environment && { sha256: environment.sha256, mnemonic: environment.mnemonic }
  return { data, initdata, vouchedBy, claims, ...(claim && { environment: claim }) }
}
