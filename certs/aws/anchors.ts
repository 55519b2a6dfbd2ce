/** The roots that a verifier of NitroTPM documents trusts. Never read from evidence. @module */
import { PLATFORMS } from '../../sdk/wire/platforms.ts'
import { parseCloudRoots } from '../cloud-tpm/roots.ts'
import { AWS_ROOTS } from '../roots/aws.ts'

/** DER, compared byte for byte. */
export type AwsTrustAnchors = { roots: readonly Uint8Array[] }

/** The only trust anchors of a production process. */
export const AWS_ANCHORS: AwsTrustAnchors = parseAwsRoots(AWS_ROOTS.map(({ pem }) => pem).join(''))

/** Parses custom roots for a devnet. @throws CONFIG_INVALID */
export function parseAwsRoots(text: string): AwsTrustAnchors {
  return parseCloudRoots(PLATFORMS['aws-snp-nitrotpm'].cloudTpm, text)
}
