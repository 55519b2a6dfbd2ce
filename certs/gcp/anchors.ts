/** Google's "EK/AK CA Root", which certifies the vTPMs of Compute Engine. @module */
import { PLATFORMS } from '../../sdk/wire/platforms.ts'
import { parseCloudRoots } from '../cloud-tpm/roots.ts'
import type { CloudRoots } from '../cloud-tpm/types.ts'
import roots from '../roots/google.json' with { type: 'json' }

/** The only trust anchors of a production process. */
export const GCP_ANCHORS: CloudRoots = parseGcpRoots(roots.map(({ pem }) => pem).join(''))

/** Parses custom roots for a devnet. @throws CONFIG_INVALID */
export function parseGcpRoots(pem: string): CloudRoots {
  return parseCloudRoots(PLATFORMS['gcp-snp-vtpm'].cloudTpm, pem)
}
