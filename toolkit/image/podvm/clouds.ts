/** Everything in which the podVMs of two clouds differ. @module */
import { GUEST_LISTS, PLATFORMS, type PlatformRow } from '../../../sdk/wire/platforms.ts'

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

function fromTable({
  method,
  guests,
  cloudTpm,
  paravisors,
}: PlatformRow): Pick<CloudProfile, 'method' | 'table' | 'bank' | 'hasParavisor'> {
  return {
    method,
    table: GUEST_LISTS[guests].path[0],
    bank: cloudTpm?.hash ?? 'sha256',
    hasParavisor: paravisors !== undefined,
  }
}

export const CLOUDS = {
  aws: {
    ...fromTable(PLATFORMS['aws-snp-nitrotpm']),
    entry: {},
    hasNitroTpm: true,
    provider: { DISABLECVM: 'false', PODVM_INSTANCE_TYPE: 'm6a.large' },
  },
  azure: {
    ...fromTable(PLATFORMS['az-snp-vtpm']),
    entry: { require_secure_boot: false },
    hasNitroTpm: false,
    provider: {
      DISABLECVM: 'false',
      ENABLE_SECURE_BOOT: 'false',
      AZURE_INSTANCE_SIZE: 'Standard_DC2as_v5',
    },
  },
  gcp: {
    ...fromTable(PLATFORMS['gcp-snp-vtpm']),
    entry: {},
    hasNitroTpm: false,
    provider: {
      DISABLECVM: 'false',
      GCP_CONFIDENTIAL_TYPE: 'SEV_SNP',
      GCP_MACHINE_TYPE: 'n2d-standard-2',
    },
  },
} as const satisfies Record<Lowercase<NonNullable<PlatformRow['cloud']>>, CloudProfile>

export type Cloud = keyof typeof CLOUDS
export const CLOUD_NAMES = Object.keys(CLOUDS) as Cloud[]
export const RUNTIME_CLASS = 'kata-remote'
