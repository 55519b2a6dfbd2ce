/** The SEV-SNP firmware that starts only what the launch measurement covers. @module */
import { createHash } from 'node:crypto'

/** The name under which the Kata drop-in expects the firmware. */
export const FIRMWARE_FILE = 'eigenx-snp.fd'

/** The SHA-256 of each released build of `eigenx-tee image firmware`, oldest first. */
export const FIRMWARE_BUILDS: readonly string[] = [
  '6a69d6845122e7521c9673133fa70e115619b6ba8b96f643c520ce2794ffad95',
]

export function isHardenedFirmware(bytes: Uint8Array): boolean {
  return FIRMWARE_BUILDS.includes(createHash('sha256').update(bytes).digest('hex'))
}
