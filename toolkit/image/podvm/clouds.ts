/** Everything in which the podVMs of two clouds differ. @module */

export type CloudProfile = {
  /** The attestation method that operators enable. */
  method: string
  /** The table below `[attestation]` that lists the image. */
  table: string
  /** The bank of PCRs in the cloud's evidence. */
  bank: 'sha256' | 'sha384'
  /** Further settings of the image's entry. */
  entry: Readonly<Record<string, boolean>>
  /** The helper gets its evidence from `nitro-tpm-attest`. */
  hasNitroTpm: boolean
  /** Operators must also list the paravisor's ID key, which the preflight prints. */
  hasParavisor: boolean
  /** `providerConfigs.CLOUD` of the Cloud API Adaptor's chart. */
  provider: Readonly<Record<string, string>>
}

export const CLOUDS = {
  aws: {
    method: 'aws-snp-nitrotpm',
    table: 'aws',
    bank: 'sha384',
    entry: {},
    hasNitroTpm: true,
    hasParavisor: false,
    provider: { DISABLECVM: 'false', PODVM_INSTANCE_TYPE: 'm6a.large' },
  },
  azure: {
    method: 'az-snp-vtpm',
    table: 'azure',
    bank: 'sha256',
    entry: { require_secure_boot: false },
    hasNitroTpm: false,
    hasParavisor: true,
    provider: {
      DISABLECVM: 'false',
      ENABLE_SECURE_BOOT: 'false',
      AZURE_INSTANCE_SIZE: 'Standard_DC2as_v5',
    },
  },
} as const satisfies Record<string, CloudProfile>

export type Cloud = keyof typeof CLOUDS
export const CLOUD_NAMES = Object.keys(CLOUDS) as Cloud[]
export const RUNTIME_CLASS = 'kata-remote'
