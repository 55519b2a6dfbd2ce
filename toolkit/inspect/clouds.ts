/** The clouds that can obtain an app's key, because they vouch for its guests. Pure. @module */
import { PIN_KEYS } from '../../policy/judge/release.ts'
import { rowOfMethod, usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { pinItems } from '../chain/pins.ts'
import type { Assessed } from './releases.ts'

const VENDORS = { AWS: 'AWS', Azure: 'Microsoft', GCP: 'Google' } as const

/** @param enabled - The operators' methods. A release that pins none admits those that need no opt-in. */
export function listTrustedClouds(
  holders: readonly Assessed[],
  enabled: readonly string[],
): string[] {
  const methods = holders.flatMap(({ release }) => {
    const pinned = pinItems(release?.publicEnv[PIN_KEYS.methods])
    return pinned.length > 0 ? pinned : enabled.filter((method) => !usesCloudTpm(method))
  })
  const clouds = new Set(methods.flatMap((method) => rowOfMethod(method)?.cloud ?? []))
  return [...clouds].map((cloud) => VENDORS[cloud]).sort()
}
