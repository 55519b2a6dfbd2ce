/**
 * The platforms that give hardware evidence, and how each is called where. Whoever only reads a
 * configuration loads no parser with it.
 * @module
 */

export const AWS_METHOD = 'aws-snp-nitrotpm'

/** The attestation method under which operators take the evidence. */
export const METHODS = {
  snp: 'eigenx-snp',
  tdx: 'eigenx-tdx',
  'az-snp-vtpm': 'az-snp-vtpm',
  'az-tdx-vtpm': 'az-tdx-vtpm',
  [AWS_METHOD]: AWS_METHOD,
} as const
export type Platform = keyof typeof METHODS

/** The processor below. */
export type Tee = 'snp' | 'tdx'
export const PROCESSORS = {
  snp: 'snp',
  tdx: 'tdx',
  'az-snp-vtpm': 'snp',
  'az-tdx-vtpm': 'tdx',
  [AWS_METHOD]: 'snp',
} as const satisfies Record<Platform, Tee>

/** As people know them. */
export const TEE_NAMES = {
  snp: 'AMD SEV-SNP',
  tdx: 'Intel TDX',
  'az-snp-vtpm': 'Azure vTPM on AMD SEV-SNP',
  'az-tdx-vtpm': 'Azure vTPM on Intel TDX',
  [AWS_METHOD]: 'AWS NitroTPM with AMD SEV-SNP',
} as const satisfies Record<Platform, string>

/** The field in which a launch can name the initdata. */
export const ANCHORS = {
  snp: 'HOST_DATA',
  tdx: 'MRCONFIGID',
  'az-snp-vtpm': 'PCR 8',
  'az-tdx-vtpm': 'PCR 8',
  [AWS_METHOD]: 'PCR 8',
} as const satisfies Record<Platform, string>

const PLATFORMS = Object.keys(METHODS) as Platform[]

/**
 * @returns `undefined` for a method without hardware evidence, and where the evidence is to tell.
 */
export function platformOf(method: string): Platform | undefined {
  return PLATFORMS.find((platform) => METHODS[platform] === method)
}

/** By the names of the Attestation Agent (kbs-types, enum Tee). */
export const PLATFORMS_BY_TEE: ReadonlyMap<string, Platform> = new Map([
  ['snp', 'snp'],
  ['tdx', 'tdx'],
  ['azsnpvtpm', 'az-snp-vtpm'],
  ['aztdxvtpm', 'az-tdx-vtpm'],
])

/**
 * Where the pod's word is: in the hardware's report, or in the quote of a vTPM, which has room for
 * a digest of it.
 */
export type Carrier = 'report' | 'vtpm'

export function carrierOf(platform: Platform): Carrier {
  return platform === 'az-snp-vtpm' || platform === 'az-tdx-vtpm' ? 'vtpm' : 'report'
}
