/** Columns of the platform table, and lookups in it. @module */
import {
  type Carrier,
  PLATFORMS,
  type Platform,
  type PlatformRow,
  usesCloudTpm,
} from '../sdk/wire/platforms.ts'

export type { Carrier, Platform, Tee } from '../sdk/wire/platforms.ts'

export const AWS_METHOD = PLATFORMS['aws-snp-nitrotpm'].method

const KEYS = Object.keys(PLATFORMS) as Platform[]

type Column<C extends keyof PlatformRow> = { readonly [P in Platform]: (typeof PLATFORMS)[P][C] }
const column = <C extends keyof PlatformRow>(name: C): Column<C> =>
  Object.fromEntries(KEYS.map((platform) => [platform, PLATFORMS[platform][name]])) as Column<C>

export const METHODS = column('method')
export const PROCESSORS = column('processor')
export const TEE_NAMES = column('name')
export const ANCHORS = column('anchor')

/** @returns `undefined` for a method without hardware evidence, and for `auto`. */
export function platformOf(method: string): Platform | undefined {
  return KEYS.find((platform) => METHODS[platform] === method)
}

/**
 * The platforms by the Attestation Agent's names (kbs-types, enum Tee). Newer agents write
 * `az-snp-vtpm`, and older agents `azsnpvtpm`. No agent reports a cloud TPM.
 */
export const PLATFORMS_BY_TEE: ReadonlyMap<string, Platform> = new Map(
  KEYS.filter((platform) => !usesCloudTpm(platform)).flatMap((platform) =>
    [platform, platform.replaceAll('-', '')].map((name) => [name, platform] as const),
  ),
)

export const carrierOf = (platform: Platform): Carrier => PLATFORMS[platform].carrier
