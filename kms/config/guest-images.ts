/** What the listed guest images mean for an operator's grants. @module */

import { hasHardenedBoot, type ImageGuarantees } from '../../certs/evidence/images.ts'
import { rowOfMethod } from '../../sdk/wire/platforms.ts'
import { guestEntries, isCurrent } from './guests.ts'
import type { KmsConfig } from './operator-toml.ts'

/** @returns Why every request would be refused, with the remedy. */
export function whyAllRequestsAreRefused(
  { attestation, policy }: KmsConfig,
  nowSeconds: number,
): string | undefined {
  if (policy.allowedApps?.length === 0)
    return 'policy.allowed_apps is empty: list apps, or remove it'
  const lists = guestEntries(attestation)
  const { methods, requireHardenedBoot } = attestation
  const allowsAny = attestation.allowSelfAssertedInitdata && !requireHardenedBoot
  const isServed = (image: ImageGuarantees): boolean =>
    requireHardenedBoot ? hasHardenedBoot(image) : allowsAny || image.enforcesInitdata
  const serves = methods.some((method) => {
    // Owner signatures serve no pod, so they count only where nothing else is intended.
    if (method === 'ecdsa') return methods.length === 1
    const row = rowOfMethod(method)
    // Tokens need no listed image.
    if (row === undefined) return true
    if (lists[row.guests].length === 0) return allowsAny
    return lists[row.guests].some((image) => isCurrent(image, nowSeconds) && isServed(image))
  })
  if (serves) return undefined
  const flags = `enforces_initdata = true${requireHardenedBoot ? ' and hardened_boot = true' : ''}`
  return `no guest image is allowed: list an unexpired measurement with ${flags} for an enabled method (docs/how-to/reference-values.md)`
}
