/** The verifier of each cloud TPM. @module */

import { type CloudTpmPlatform, PLATFORMS } from '../../sdk/wire/platforms.ts'
import { AWS_VERIFIER } from '../aws/verify.ts'
import type { CloudTpmClaims, SnpClaims } from '../evidence/types.ts'
import { GCP_VERIFIER } from '../gcp/verify.ts'
import type { CloudEvidence } from './formats.ts'
import { type CloudImage, type CloudTpmPolicy, findImage } from './images.ts'
import type { CloudPolicies, CloudTpmVerifier } from './types.ts'

const VERIFIERS: { [P in CloudTpmPlatform]: CloudTpmVerifier<CloudEvidence<P>> } = {
  'aws-snp-nitrotpm': AWS_VERIFIER,
  'gcp-snp-vtpm': GCP_VERIFIER,
}

export const verifierOf = (platform: CloudTpmPlatform): CloudTpmVerifier<CloudEvidence> =>
  VERIFIERS[platform]

/** The cloud TPM's claims in one form. AWS's claims are published under their own name. */
export function cloudTpmOf({
  cloudTpm,
  nitroTpm,
}: Pick<SnpClaims, 'cloudTpm' | 'nitroTpm'>): CloudTpmClaims | undefined {
  return nitroTpm ? { platform: 'aws-snp-nitrotpm', ...nitroTpm } : cloudTpm
}

export const cloudPolicyOf = (
  platform: CloudTpmPlatform,
  policies: CloudPolicies,
): CloudTpmPolicy => policies[PLATFORMS[platform].cloudTpm.section] ?? { images: [] }

export function findCloudImage(
  { platform, pcrs }: Pick<CloudTpmClaims, 'platform' | 'pcrs'>,
  policies: CloudPolicies,
): CloudImage | undefined {
  return findImage(pcrs, cloudPolicyOf(platform, policies).images, verifierOf(platform).implied)
}
