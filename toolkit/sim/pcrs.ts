/** The PCRs of a simulated podVM. @module */
import { INITDATA_PCR } from '../../certs/binding/anchor.ts'
import { IMAGE_PCR } from '../../certs/cloud-tpm/images.ts'
import { type Bank, extendedPcr, measuredPcr, SEPARATOR } from '../../certs/cloud-tpm/pcr.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import type { Launch } from './certificates.ts'

/** An empty `digest` simulates an image that does not measure its initdata. */
export function launchPcrs(
  bank: Bank,
  { digest, measurement, pcrs }: Omit<Launch, 'debug'>,
): Uint8Array[] {
  if (pcrs !== undefined) return [...pcrs]
  return Array.from({ length: 24 }, (_, index) => {
    if (index === IMAGE_PCR)
      return measurement ?? measuredPcr(bank, 'a simulated unified kernel image')
    if (index === INITDATA_PCR && digest.length > 0) return extendedPcr(bank, digest)
    if (index < INITDATA_PCR) return measuredPcr(bank, SEPARATOR)
    // PCR 17 to 22 start with all bits set.
    return measuredPcr(bank).fill(index >= 17 && index <= 22 ? 0xff : 0)
  })
}

/** One PCR of the default image, in hex. */
export const simulatedPcr = (bank: Bank, index: number): string =>
  bytesToHex(launchPcrs(bank, { digest: new Uint8Array() })[index] ?? new Uint8Array())
