/** The appraisal policy for Compute Engine instances. @module */
import {
  evaluateImage,
  type ImpliedPcrs,
  imageSchema,
  impliedPcrs,
  ownProducts,
} from '../cloud-tpm/images.ts'
import type { CloudGuest } from '../cloud-tpm/types.ts'
import { hexBytes, listOf, onList, optionsOf, rulesFrom } from '../evidence/appraisal.ts'
import { isWindow, WINDOW_ORDER } from '../evidence/images.ts'
import { SEV_SNP_PCR0 } from './firmware.ts'

export const IMPLIED_PCRS: ImpliedPcrs = { ...impliedPcrs('sha256'), 0: SEV_SNP_PCR0 }

const image = imageSchema('sha256')
  .extend({ pcr0: hexBytes(32).optional() })
  .refine(isWindow, WINDOW_ORDER)
const imagesOption = { images: listOf(image, 1024) }

const rule = rulesFrom<CloudGuest>()

export const GCP_RULES = [
  rule('gcp.policy.signer', {}).evaluate((_, { signer }) => ({
    passed: signer === 'VCEK',
    inputs: { signer },
    message: 'the SNP report is not signed by a VCEK, as reports on Compute Engine are',
  })),
  // Unlike the rule for images, this rule also holds where no image is listed.
  rule('gcp.policy.firmware', imagesOption).evaluate(
    ({ images }, { pcrs: [pcr0 = new Uint8Array()] }) => ({
      ...onList('PCR 0', pcr0, [SEV_SNP_PCR0, ...images.flatMap((entry) => entry.pcr0 ?? [])]),
      message: 'PCR 0 does not show a known firmware of an SEV-SNP VM',
      hint: 'If Google has changed its firmware version, operators must list pcr0: docs/how-to/gcp.md.',
    }),
  ),
  rule('gcp.policy.image', imagesOption).evaluate(({ images }, { pcrs }) =>
    evaluateImage(pcrs, images, IMPLIED_PCRS, 'gcp_vtpm'),
  ),
] as const

/** The options of `[attestation.gcp_vtpm]` in docs/reference/operator-toml.md. */
export const gcpOptions = {
  ...optionsOf(GCP_RULES),
  products: ownProducts,
}
