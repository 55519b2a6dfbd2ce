/** What each cloud supplies for its TPM. @module */
import type { CloudTpm } from '../../sdk/wire/platforms.ts'
import type { Finding } from '../evidence/appraisal.ts'
import type { Rule, RuleName } from '../evidence/checks.ts'
import type { Check, CloudTpmClaims, SnpClaims, SnpProduct } from '../evidence/types.ts'
import type { CloudTpmPolicy, ImpliedPcrs } from './images.ts'

/** Root certificates in DER. */
export type CloudRoots = { roots: readonly Uint8Array[] }
/** The roots by cloud, such as `aws`. An absent entry stands for the embedded root. */
export type CloudAnchors = { [Id in CloudTpm['id']]?: CloudRoots | undefined }
/** The policies by section, such as `aws`. Listing an image trusts that cloud. */
export type CloudPolicies = { [Section in CloudTpm['section']]?: CloudTpmPolicy }

/** The claims that a cloud's rules appraise. */
export type CloudGuest = Pick<SnpClaims, 'signer'> & Pick<CloudTpmClaims, 'pcrs'>

/** The wire format of a cloud's evidence. @throws EVIDENCE_MALFORMED, INPUT_TOO_LARGE */
export type CloudTpmFormat<Evidence> = {
  parse(attestation: Uint8Array): Evidence
  encode(evidence: Evidence): Uint8Array
  /** Verifies nothing. */
  readPcrs(evidence: Evidence): readonly Uint8Array[]
}

export type CloudTpmVerifier<Evidence> = {
  anchors: CloudRoots
  /** Verifies the TPM's part of the evidence, and that it names the SNP report. */
  verify(
    evidence: Evidence,
    anchors: CloudRoots,
    nowSeconds: number,
    trace: Check[],
  ): Pick<SnpClaims, 'cloudTpm' | 'nitroTpm'>
  rules: readonly (Rule & {
    evaluate: (policy: CloudTpmPolicy, guest: CloudGuest) => Finding | readonly Finding[]
  })[]
  implied: ImpliedPcrs
  /** The default of the section's own `products`. Without it, `attestation.products` applies. */
  ownProducts?: readonly SnpProduct[]
  /** The check of PCR 8. */
  initdataRule: RuleName | Rule
}
