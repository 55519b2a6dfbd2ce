/** The wire format of each cloud TPM. Apart from the verifiers, which the helper does not need. @module */

import { type CloudTpmPlatform, usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { AWS_FORMAT } from '../aws/wire.ts'
import { GCP_FORMAT } from '../gcp/wire.ts'
import type { CloudTpmFormat } from './types.ts'

const FORMATS = { 'aws-snp-nitrotpm': AWS_FORMAT, 'gcp-snp-vtpm': GCP_FORMAT } satisfies Record<
  CloudTpmPlatform,
  unknown
>

export type CloudEvidence<P extends CloudTpmPlatform = CloudTpmPlatform> = ReturnType<
  (typeof FORMATS)[P]['parse']
>

export const formatOf = (platform: CloudTpmPlatform): CloudTpmFormat<CloudEvidence> =>
  FORMATS[platform]

export const isCloudEvidence = (evidence: { tee: string }): evidence is CloudEvidence =>
  usesCloudTpm(evidence.tee)
