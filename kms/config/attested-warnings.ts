/**
 * Warnings about operator attestation that cannot protect a share. None is a refusal: operators that
 * refused such members after an upgrade would stop their set's reshares.
 * @module
 */
import { TEE_NAMES } from '../../certs/platforms.ts'
import { listGuests } from './guests.ts'

const GUIDE = 'docs/how-to/deploy-an-operator.md#operator-attestation'

/** @param measurements - Of `epoch.attested`. */
export function findSharedMeasurements(
  measurements: readonly string[],
  attestation: Parameters<typeof listGuests>[0],
): string[] {
  const ofPods = listGuests(attestation).map(({ registers }) => registers.value ?? registers.mrtd)
  return measurements
    .filter((measurement) => ofPods.includes(measurement))
    .map(
      (measurement) =>
        `epoch.attested.measurements: ${measurement.slice(0, 12)}… is also listed for pods, so any pod in that guest can attest an operator's encryption key. See ${GUIDE}`,
    )
}

/** @param machine - As in the status report, which earlier versions write in the same words. */
export function warnOfTdxMember(machine: { operator: string; shows: string }): string | undefined {
  if (!machine.shows.startsWith(`${TEE_NAMES.tdx}, launched as `)) return undefined
  return `operator ${machine.operator} attests with TDX, where any kernel passes, so its host can read its share. See ${GUIDE}`
}
