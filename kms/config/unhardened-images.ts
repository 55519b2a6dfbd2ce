/** Warnings about listed guest images in which the host may be able to run code. @module */

import { hasHardenedBoot, type ImageGuarantees } from '../../certs/evidence/images.ts'
import { GUEST_LISTS, GUEST_PLATFORMS, guestEntries } from './guests.ts'

/** @returns One message for each list with images that enforce initdata, but lack `hardened_boot`. */
export function findUnhardenedImages(attestation: Parameters<typeof guestEntries>[0]): string[] {
  const { tdx, requireHardenedBoot } = attestation
  const isUnhardened = (image: ImageGuarantees): boolean =>
    image.enforcesInitdata && !hasHardenedBoot(image)
  const lists = guestEntries(attestation)
  const effect = requireHardenedBoot
    ? 'their pods are refused (require_hardened_boot)'
    : 'the host may be able to run code in those guests, and their grants carry the mark unhardened-boot'
  const messages = GUEST_PLATFORMS.flatMap((platform) => {
    const [name, images] = [GUEST_LISTS[platform].path.join('.'), lists[platform]]
    const { length } = images.filter(isUnhardened)
    return length === 0
      ? []
      : `attestation.${name}: hardened_boot is not set for ${length} of ${images.length} images, so ${effect}`
  })
  const lacksRtmr0 = tdx.measurements.some((one) => isUnhardened(one) && one.rtmr0 === undefined)
  if (lacksRtmr0 && tdx.rtmr0.length === 0)
    messages.push(
      'attestation.tdx.measurements: an image has neither rtmr0 nor hardened_boot, so the host chooses its ACPI tables',
    )
  return messages
}
