/** The SEV-SNP firmware that starts only what the launch measurement covers. @module */
import { createHash } from 'node:crypto'

/** The name under which the Kata drop-in expects the firmware. */
export const FIRMWARE_FILE = 'eigenx-snp.fd'

/** The SHA-256 of each released build of `eigenx-tee image firmware`, oldest first. */
export const FIRMWARE_BUILDS: readonly string[] = [
  '45f8f2998894d5cdec923e57b09e4e03fb0e55342501e478160f5712af914bcf',
]

export function isHardenedFirmware(bytes: Uint8Array): boolean {
  return FIRMWARE_BUILDS.includes(createHash('sha256').update(bytes).digest('hex'))
}
