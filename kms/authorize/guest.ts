/** Names the guest of verified evidence, for audit records and metrics. No decision depends on it. @module */

import { findAzureImage } from '../../certs/azure/policy.ts'
import type { AzureClaims } from '../../certs/azure/types.ts'
import { cloudTpmOf, findCloudImage } from '../../certs/cloud-tpm/verifiers.ts'
import type { Claims } from '../../certs/evidence/types.ts'
import { findMeasurement } from '../../certs/intel/policy.ts'
import { equalBytes } from '../../sdk/bytes.ts'
import { PLATFORMS } from '../../sdk/wire/platforms.ts'
import { type GuestPlatform, guestName, toGuest } from '../config/guests.ts'
import type { DecisionSettings } from '../config/to-policy.ts'

/** The name comes from the operator's list, so no client can choose it. */
export function findListedGuest(
  claims: Claims | AzureClaims,
  settings: DecisionSettings,
): string | undefined {
  const { snp, tdx, azure } = settings
  const nameOf = (platform: GuestPlatform, entry: Parameters<typeof toGuest>[1] | undefined) =>
    entry && guestName(toGuest(platform, entry))
  if ('hardware' in claims) return nameOf('azure', findAzureImage(claims, azure.vm.images))
  if (claims.tee === 'tdx') return nameOf('tdx', findMeasurement(claims, tdx.measurements))
  const tpm = cloudTpmOf(claims)
  if (tpm) return nameOf(PLATFORMS[tpm.platform].guests, findCloudImage(tpm, settings))
  const listed = snp.measurements.find(({ value }) => equalBytes(value, claims.measurement))
  return nameOf('snp', listed)
}
