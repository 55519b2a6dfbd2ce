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

/** `until` names the start of the last valid day. */
function isValidAt(
  { from = 0, until }: { from?: number | undefined; until?: number | undefined },
  nowSeconds: number,
): boolean {
  return from <= nowSeconds && (until === undefined || nowSeconds < until + 86_400)
}
