/** The attestation method and the pins that `init` writes. Pure. @module */

import { isEnabled, listGuests, pinOf } from '../../../kms/config/guests.ts'
import type { KmsConfig } from '../../../kms/config/operator-toml.ts'
import type { Table } from '../../../kms/network/file.ts'
import { CLOUD_NUMBER } from '../../../policy/judge/release.ts'
import { PLATFORMS, rowOfMethod, usesCloudTpm } from '../../../sdk/wire/platforms.ts'
import { UsageError } from '../../io.ts'

/** The pin is a release's opt-in to trusting a cloud's TPM, so such a method has to be named. */
export function chooseMethods(
  { attestation }: KmsConfig,
  wanted?: readonly string[],
): readonly string[] {
  const served: readonly string[] = attestation.methods.filter((method) => method !== 'ecdsa')
  const unknown = wanted?.find((method) => !served.includes(method))
  if (unknown !== undefined)
    throw new UsageError(
      `--method ${unknown}: the network attests with ${served.join(', ') || 'nothing'}`,
    )
  const methods = wanted ?? served.filter((method) => !usesCloudTpm(method))
  if (methods.length > 0 || served.length === 0) return [...new Set(methods)]
  const vendors = served.filter(usesCloudTpm).map((method) => PLATFORMS[method].cloudTpm.vendor)
  throw new UsageError(
    `the network serves only ${served.join(' or ')}, which trusts ${vendors.join(' or ')} with the app's key: to opt in, pass --method ${served.join(' or --method ')}`,
  )
}

/**
 * `attestation.method` of eigenx.toml. The helper never detects a cloud TPM by itself, and a named
 * cloud lets `release prepare` apply that cloud's limits.
 */
export function helperMethod(methods: readonly string[]): string | undefined {
  const [first, ...others] = methods.flatMap((method) => rowOfMethod(method) ?? [])
  if (first?.cloud === undefined) return undefined
  return others.length === 0 || [first, ...others].every((row) => row.cloudTpm)
    ? first.method
    : undefined
}

/** What the network serves today, so that operators cannot widen it for this app later. */
export function pinsOf({ attestation }: KmsConfig, methods: readonly string[]): Table {
  const guests = listGuests(attestation)
  const lists = methods.map((method) =>
    guests.filter(({ platform }) => isEnabled(platform, [method])).map(pinOf),
  )
  // The pin refuses evidence without a measurement, such as a Confidential Space token.
  const isPinnable =
    lists.length > 0 && lists.every((list) => list.length > 0 && !list.includes(undefined))
  return {
    ...(methods.length > 0 && { methods }),
    ...(!attestation.allowSelfAssertedInitdata && { min_binding: 'launch' }),
    ...(attestation.requireHardenedBoot && { refuse_marks: ['unhardened-boot'] }),
    ...(isPinnable && { measurements: [...new Set(lists.flat())] }),
  }
}

/** The pin for `--project`, which excludes the instances of the cloud's other customers. */
export function projectPin(methods: readonly string[], projects: readonly string[] = []): Table {
  const method = methods.find((one) => rowOfMethod(one)?.cloudTpm?.namesProject)
  if (method === undefined) {
    if (projects.length === 0) return {}
    throw new UsageError('--project goes with a --method whose evidence names a project')
  }
  if (methods.length > 1)
    throw new UsageError(
      `--method ${method} pins a project, which would refuse the other methods: pass it alone`,
    )
  if (projects.length === 0 || !projects.every((project) => CLOUD_NUMBER.test(project)))
    throw new UsageError(
      `--method ${method} needs --project with the project's number, not its ID, such as 123456789012`,
    )
  return { machines: [...new Set(projects)] }
}
