/** Warnings about listed guest images in which the host may be able to run code. @module */
import { hasHardenedBoot, type ImageGuarantees } from '../../certs/evidence/images.ts'

/** The lists of `[attestation]`. */
type ListedImages = {
  measurements: readonly ImageGuarantees[]
  tdx: {
    measurements: readonly (ImageGuarantees & { rtmr0?: unknown })[]
    rtmr0: readonly unknown[]
  }
  azure: { images: readonly ImageGuarantees[] }
  aws: { images: readonly ImageGuarantees[] }
  requireHardenedBoot?: boolean | undefined
}

/** @returns One message for each list with images that enforce initdata, but lack `hardened_boot`. */
export function findUnhardenedImages(attestation: ListedImages): string[] {
  const { measurements, tdx, azure, aws, requireHardenedBoot } = attestation
  const isUnhardened = (image: ImageGuarantees): boolean =>
    image.enforcesInitdata && !hasHardenedBoot(image)
  const lists: Readonly<Record<string, readonly ImageGuarantees[]>> = {
    measurements,
    'tdx.measurements': tdx.measurements,
    'azure.images': azure.images,
    'aws.images': aws.images,
  }
  const effect = requireHardenedBoot
    ? 'their pods are refused (require_hardened_boot)'
    : 'the host may be able to run code in those guests, and their grants carry the mark unhardened-boot'
  const messages = Object.entries(lists).flatMap(([name, images]) => {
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
