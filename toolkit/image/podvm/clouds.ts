/** Everything in which the podVMs of two clouds differ. @module */
import type { SnpProduct } from '../../../certs/evidence/types.ts'
import { GUEST_LISTS, PLATFORMS, type PlatformRow } from '../../../sdk/wire/platforms.ts'

/** A cloud's SEV-SNP hosts with one kind of processor. */
export type Hosts = {
  processor: SnpProduct
  /** What these hosts are known to report. It excludes older hosts, and does not mean "patched". */
  minimumTcb: { snp: number; microcode: number }
  /** The first is the default. The Adaptor refuses a pod that fits none. */
  instanceTypes: readonly string[]
  warning?: string
}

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
  /** A pod's resolver can have the metadata service's address, so that address must stay in the cluster. */
  hasDnsAtMetadata: boolean
  /** `providerConfigs.CLOUD` of the Cloud API Adaptor's chart. */
  provider: Readonly<Record<string, string>>
  /** The provider's settings for the default instance type, and for the list of all. */
  typeSettings: readonly [one: string, all: string]
  /** The first applies without `--processor`. */
  hosts: readonly [Hosts, ...Hosts[]]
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

export const MILAN_ON_AZURE =
  'A Milan chip’s secrets can be extracted in software, and on Azure only the chip signs the evidence. So one such chip, anywhere, could obtain every app’s key.'

const VCPUS = [2, 4, 8, 16]

export const CLOUDS = {
  aws: {
    ...fromTable(PLATFORMS['aws-snp-nitrotpm']),
    entry: {},
    hasNitroTpm: true,
    hasDnsAtMetadata: false,
    provider: { DISABLECVM: 'false' },
    typeSettings: ['PODVM_INSTANCE_TYPE', 'PODVM_INSTANCE_TYPES'],
    hosts: [
      {
        processor: 'Milan',
        minimumTcb: { snp: 29, microcode: 222 },
        instanceTypes: ['m6a.large', 'm6a.xlarge', 'm6a.2xlarge', 'm6a.4xlarge'],
      },
    ],
  },
  azure: {
    ...fromTable(PLATFORMS['az-snp-vtpm']),
    entry: { require_secure_boot: false },
    hasNitroTpm: false,
    hasDnsAtMetadata: false,
    provider: {
      DISABLECVM: 'false',
      ENABLE_SECURE_BOOT: 'false',
    },
    typeSettings: ['AZURE_INSTANCE_SIZE', 'AZURE_INSTANCE_SIZES'],
    hosts: [
      {
        processor: 'Milan',
        minimumTcb: { snp: 24, microcode: 219 },
        instanceTypes: VCPUS.map((count) => `Standard_DC${count}as_v5`),
        warning: `Standard_DC2as_v5 has a Milan processor. ${MILAN_ON_AZURE} Build with --processor Genoa, which selects Standard_DC2as_v6.`,
      },
      {
        processor: 'Genoa',
        minimumTcb: { snp: 23, microcode: 84 },
        instanceTypes: VCPUS.map((count) => `Standard_DC${count}as_v6`),
      },
    ],
  },
  gcp: {
    ...fromTable(PLATFORMS['gcp-snp-vtpm']),
    entry: {},
    hasNitroTpm: false,
    hasDnsAtMetadata: true,
    provider: {
      DISABLECVM: 'false',
      GCP_CONFIDENTIAL_TYPE: 'SEV_SNP',
    },
    typeSettings: ['GCP_MACHINE_TYPE', 'GCP_INSTANCE_TYPES'],
    hosts: [
      {
        processor: 'Milan',
        minimumTcb: { snp: 29, microcode: 222 },
        instanceTypes: VCPUS.map((count) => `n2d-standard-${count}`),
      },
    ],
  },
} as const satisfies Record<Lowercase<NonNullable<PlatformRow['cloud']>>, CloudProfile>

export type Cloud = keyof typeof CLOUDS
export const CLOUD_NAMES = Object.keys(CLOUDS) as Cloud[]
