/**
 * The platform table: every platform that produces hardware evidence, described once.
 *
 * The table is plain data, so that the helper and the policy generator load no parser with it. Code
 * that differs by platform is in records that are keyed by these types, where a missing entry is a
 * type error.
 * @module
 */

/** The CPU technology. */
export type Tee = 'snp' | 'tdx'

/** What carries the report data: the hardware report, or a vTPM quote, which holds only its digest. */
export type Carrier = 'report' | 'vtpm'

/**
 * The lists of guest images in operator.toml. `path` is below `[attestation]`, and `pinned` is the
 * register that EIGENX_TEE_MEASUREMENTS is compared with.
 */
export const GUEST_LISTS = {
  snp: { path: ['measurements'], pinned: 'value' },
  tdx: { path: ['tdx', 'measurements'], pinned: 'mrtd' },
  azure: { path: ['azure', 'images'], pinned: 'pcr4' },
  aws: { path: ['aws', 'images'], pinned: 'pcr4' },
  gcp: { path: ['gcp_vtpm', 'images'], pinned: 'pcr4' },
} as const
export type GuestPlatform = keyof typeof GUEST_LISTS

/**
 * A TPM that a cloud's hypervisor runs, outside the TEE. Its method trusts the cloud, so operators
 * and releases both opt in, operators cannot attest with it, and no container may reach the TPM.
 */
type CloudTpmInfo = {
  /** Names the roots, as in `--aws-roots` and `aws_roots_file`. */
  id: string
  name: string
  /** The company that is trusted. */
  vendor: string
  /** The key of its policy in the parsed `[attestation]`. */
  section: string
  /** The member that it adds to the JSON of SEV-SNP evidence. */
  member: string
  /** The PCR bank. */
  hash: 'sha256' | 'sha384'
  /** Its certificate names the project of the instance, which a release should pin. */
  namesProject: boolean
}

type PlatformInfo = {
  /** The attestation method under which operators accept the evidence. */
  method: string
  /** The value of `sim --tee`. */
  shortName: string
  /** The name in messages. */
  name: string
  processor: Tee
  /** The field that holds the initdata's digest. */
  anchor: 'HOST_DATA' | 'MRCONFIGID' | 'PCR 8'
  carrier: Carrier
  guests: GuestPlatform
  /** The cloud whose peer pods attest this way. */
  cloud: 'AWS' | 'Azure' | 'GCP' | undefined
  cloudTpm: CloudTpmInfo | undefined
  /** The setting of `[attestation.azure]` that must list the paravisor. */
  paravisors: string | undefined
}

export const PLATFORMS = {
  snp: {
    method: 'eigenx-snp',
    shortName: 'snp',
    name: 'AMD SEV-SNP',
    processor: 'snp',
    anchor: 'HOST_DATA',
    carrier: 'report',
    guests: 'snp',
    cloud: undefined,
    cloudTpm: undefined,
    paravisors: undefined,
  },
  tdx: {
    method: 'eigenx-tdx',
    shortName: 'tdx',
    name: 'Intel TDX',
    processor: 'tdx',
    anchor: 'MRCONFIGID',
    carrier: 'report',
    guests: 'tdx',
    cloud: undefined,
    cloudTpm: undefined,
    paravisors: undefined,
  },
  'az-snp-vtpm': {
    method: 'az-snp-vtpm',
    shortName: 'azure',
    name: 'Azure vTPM on AMD SEV-SNP',
    processor: 'snp',
    anchor: 'PCR 8',
    carrier: 'vtpm',
    guests: 'azure',
    cloud: 'Azure',
    cloudTpm: undefined,
    paravisors: 'id_key_digests',
  },
  'az-tdx-vtpm': {
    method: 'az-tdx-vtpm',
    shortName: 'azure-tdx',
    name: 'Azure vTPM on Intel TDX',
    processor: 'tdx',
    anchor: 'PCR 8',
    carrier: 'vtpm',
    guests: 'azure',
    cloud: 'Azure',
    cloudTpm: undefined,
    paravisors: 'mrtds',
  },
  'aws-snp-nitrotpm': {
    method: 'aws-snp-nitrotpm',
    shortName: 'aws',
    name: 'AWS NitroTPM with AMD SEV-SNP',
    processor: 'snp',
    anchor: 'PCR 8',
    carrier: 'report',
    guests: 'aws',
    cloud: 'AWS',
    cloudTpm: {
      id: 'aws',
      name: 'NitroTPM',
      vendor: 'AWS',
      section: 'aws',
      member: 'nitro_tpm',
      hash: 'sha384',
      namesProject: false,
    },
    paravisors: undefined,
  },
  'gcp-snp-vtpm': {
    method: 'gcp-snp-vtpm',
    shortName: 'gcp',
    name: 'Google vTPM with AMD SEV-SNP',
    processor: 'snp',
    anchor: 'PCR 8',
    carrier: 'report',
    guests: 'gcp',
    cloud: 'GCP',
    cloudTpm: {
      id: 'gcp',
      name: 'vTPM',
      vendor: 'Google',
      section: 'gcpVtpm',
      member: 'gcp_tpm',
      hash: 'sha256',
      namesProject: true,
    },
    paravisors: undefined,
  },
} as const satisfies Record<string, PlatformInfo>

export type Platform = keyof typeof PLATFORMS
export type PlatformRow = (typeof PLATFORMS)[Platform]
export const PLATFORM_ROWS: readonly PlatformRow[] = Object.values(PLATFORMS)

export type CloudTpm = NonNullable<PlatformRow['cloudTpm']>
/** A platform with a cloud TPM. Its key is also its method. */
export type CloudTpmPlatform = Extract<PlatformRow, { cloudTpm: CloudTpm }>['method']
export const CLOUD_TPMS: readonly CloudTpm[] = PLATFORM_ROWS.flatMap((row) => row.cloudTpm ?? [])

/** @returns `undefined` for a method without hardware evidence, and for `auto`. */
export const rowOfMethod = (method: unknown): PlatformRow | undefined =>
  PLATFORM_ROWS.find((row) => row.method === method)

export const usesCloudTpm = (method: unknown): method is CloudTpmPlatform =>
  rowOfMethod(method)?.cloudTpm !== undefined

/** A record with one entry for each cloud TPM. */
export function byCloudTpm<K extends string, V>(
  toEntry: (tpm: CloudTpm) => readonly [K, V],
): Record<K, V> {
  return Object.fromEntries(CLOUD_TPMS.map(toEntry)) as Record<K, V>
}

/** The RuntimeClass of the Cloud API Adaptor. */
export const PEER_POD_CLASS = 'kata-remote'
