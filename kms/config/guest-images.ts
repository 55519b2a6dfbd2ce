/** What the listed guest images mean for an operator's grants. @module */
import { hasHardenedBoot, type ImageGuarantees } from '../../certs/evidence/images.ts'
import type { KmsConfig } from './operator-toml.ts'

/** @returns Why every request would be refused, with the remedy. */
export function whyAllRequestsAreRefused(
  { attestation, policy }: KmsConfig,
  nowSeconds: number,
): string | undefined {
  if (policy.allowedApps?.length === 0)
    return 'policy.allowed_apps is empty: list apps, or remove it'
  const images = {
    'eigenx-snp': attestation.measurements,
    'eigenx-tdx': attestation.tdx.measurements,
    'az-snp-vtpm': attestation.azure.images,
    'az-tdx-vtpm': attestation.azure.images,
    'aws-snp-nitrotpm': attestation.aws.images,
  }
  const { methods, requireHardenedBoot } = attestation
  const allowsAny = attestation.allowSelfAssertedInitdata && !requireHardenedBoot
  const isServed = (image: ImageGuarantees): boolean =>
    requireHardenedBoot ? hasHardenedBoot(image) : allowsAny || image.enforcesInitdata
  const serves = methods.some((method) => {
    if (method === 'gcp' || method === 'intel') return true
    // Owner signatures serve no pod, so they count only where nothing else is intended.
    if (method === 'ecdsa') return methods.length === 1
    if (images[method].length === 0) return allowsAny
    return images[method].some((image) => isValidAt(image, nowSeconds) && isServed(image))
  })
  if (serves) return undefined
  const flags = `enforces_initdata = true${requireHardenedBoot ? ' and hardened_boot = true' : ''}`
  return `no guest image is allowed: list an unexpired measurement with ${flags} for an enabled method (docs/how-to/reference-values.md)`
}

/** @returns One message for each list with images that enforce initdata, but lack `hardened_boot`. */
export function findUnhardenedImages(attestation: KmsConfig['attestation']): string[] {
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

/** `until` names the start of the last valid day. */
function isValidAt(
  { from = 0, until }: { from?: number | undefined; until?: number | undefined },
  nowSeconds: number,
): boolean {
  return from <= nowSeconds && (until === undefined || nowSeconds < until + 86_400)
}
