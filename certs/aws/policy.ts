/**
 * The appraisal policy for EC2 instances.
 *
 * A VLEK signs the reports of shared instances, and a VCEK signs those of Dedicated Hosts. Both are
 * accepted, because the NitroTPM document is what proves that the guest runs on AWS.
 * @module
 */
import type * as z from 'zod'
import { evaluateImage, imageSchema, impliedPcrs, ownProducts } from '../cloud-tpm/images.ts'
import type { CloudGuest } from '../cloud-tpm/types.ts'
import { listOf, optionsOf, type PolicyOf, rulesFrom } from '../evidence/appraisal.ts'
import { isWindow, WINDOW_ORDER } from '../evidence/images.ts'

export const IMPLIED_PCRS = impliedPcrs('sha384')

const image = imageSchema('sha384').refine(isWindow, WINDOW_ORDER)
export type AllowedAwsImage = z.output<typeof image>

const rule = rulesFrom<CloudGuest>()

export const AWS_RULES = [
  rule('aws.policy.image', { images: listOf(image, 1024) }).evaluate(({ images }, { pcrs }) =>
    evaluateImage(pcrs, images, IMPLIED_PCRS, 'aws'),
  ),
] as const

export const awsOptions = { ...optionsOf(AWS_RULES), products: ownProducts }
/** The options of `[attestation.aws]` in docs/reference/operator-toml.md. */
export type AwsPolicy = PolicyOf<typeof awsOptions>
