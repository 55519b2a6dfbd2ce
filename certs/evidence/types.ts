/**
 * What every attestation method returns, and the ordered list of named checks that led there.
 * @module
 */
import type { CloudTpmPlatform } from '../../sdk/wire/platforms.ts'

/** One named check of a verification: data for `verify --explain`, the audit log and refusals. */
export type Check = {
  /** Stable kebab-case name, e.g. `snp.leaf-tcb-equals-reported`. */
  name: string
  result: 'passed' | 'failed' | 'not-applicable'
  /** What was compared, as short public text (hex, numbers, dates, names). Never a secret. */
  inputs: Readonly<Record<string, string>>
  /** Where the rule comes from, e.g. `AMD 56860 Table 23`. */
  source: string
}

export type SnpProduct = 'Milan' | 'Genoa' | 'Turin'

/** TCB by component, each 0..255; `fmc` on Turin only. */
export type SnpTcb = {
  fmc?: number
  bootloader: number
  tee: number
  snp: number
  microcode: number
}

/**
 * The TCB that the signing key was derived for, the running TCB, the committed one, and that at
 * launch.
 */
export type SnpTcbs<T = SnpTcb> = { reported: T; current: T; committed: T; launch: T }

export type FirmwareVersion = { major: number; minor: number; build: number }

/** The launch POLICY word; the booleans are the bits that a verifier may care about. */
export type SnpGuestPolicy = {
  raw: bigint
  abiMajor: number
  abiMinor: number
  debug: boolean
  migrateMa: boolean
  smt: boolean
  singleSocket: boolean
  cxl: boolean
  memAes256Xts: boolean
  raplDisabled: boolean
  ciphertextHiding: boolean
  pageSwapDisabled: boolean
}

/** A published vulnerability that verifying the evidence cannot rule out. */
export type Advisory = { id: string; message: string }

/** The fields that a parsed report and the verified claims share. */
export type SnpFacts = {
  vmpl: number
  guestSvn: number
  /** 48 bytes. */
  measurement: Uint8Array
  /** 64 bytes. */
  reportData: Uint8Array
  /** 32 bytes. */
  hostData: Uint8Array
  /** 64 bytes; all zero under a VLEK. */
  chipId: Uint8Array
  idKeyDigest: Uint8Array
  authorKeyDigest: Uint8Array
  familyId: Uint8Array
  imageId: Uint8Array
  /** The ID block was signed with an author key, so `authorKeyDigest` is valid. */
  authorKeyEnabled: boolean
  /** 32 bytes each; `reportIdMa` is all 0xff where no migration agent is bound. */
  reportId: Uint8Array
  reportIdMa: Uint8Array
  policy: SnpGuestPolicy
  platformInfo: bigint
  /** The running SNP firmware version, and the one below which it cannot be rolled back. */
  firmware: { current: FirmwareVersion; committed: FirmwareVersion }
  /** Combined family, extended model and stepping; report version 3 and up. */
  cpuid?: { family: number; model: number; stepping: number }
  /** u64; report version 5 and up. */
  launchMitigations?: bigint
  currentMitigations?: bigint
}

/** What a cloud's TPM attests about an instance. */
export type CloudTpmClaims = {
  platform: CloudTpmPlatform
  instanceId: string
  /** The number of the project that owns the instance, where the cloud certifies it. */
  project?: string
  zone?: string
  /** The 24 registers of the platform's bank. */
  pcrs: readonly Uint8Array[]
}

/** What the Nitro hypervisor signed about an EC2 instance. */
export type NitroTpmClaims = {
  /** `i-0123456789abcdef0`. */
  instanceId: string
  /** Unix milliseconds. */
  timestamp: number
  /** SHA-384 bank: 24 registers of 48 bytes. */
  pcrs: readonly Uint8Array[]
  userData: Uint8Array | undefined
  nonce: Uint8Array | undefined
  publicKey: Uint8Array | undefined
}

/** Facts read from verified, signed bytes only. */
export type SnpClaims = SnpFacts & {
  tee: 'snp'
  product: SnpProduct
  reportVersion: number
  signer: 'VCEK' | 'VLEK'
  /** CSP_ID of a VLEK. */
  cspId?: string
  tcb: SnpTcbs
  /**
   * The endorsement key certificate of the report; times are Unix seconds. Serial numbers, its own
   * and that of its issuing CA, are lower-case hex without leading zero bytes.
   */
  leaf: {
    sha256: string
    notBefore: number
    notAfter: number
    serial: string
    issuerSerial: string
  }
  advisories: readonly Advisory[]
  /** With the method `aws-snp-nitrotpm`: the verified document that names this report. */
  nitroTpm?: NitroTpmClaims
  /** With another cloud's TPM: the verified quote that names this report. */
  cloudTpm?: CloudTpmClaims
}

/**
 * The outcome of Intel's TCB evaluation. `NotSupported`: the collateral has no level that the
 * platform reaches.
 */
export type TdxTcbStatus =
  | 'UpToDate'
  | 'SWHardeningNeeded'
  | 'ConfigurationNeeded'
  | 'ConfigurationAndSWHardeningNeeded'
  | 'OutOfDate'
  | 'OutOfDateConfigurationNeeded'
  | 'TDRelaunchAdvised'
  | 'TDRelaunchAdvisedConfigurationNeeded'
  | 'Revoked'
  | 'NotSupported'

export type TdxTcb = {
  status: TdxTcbStatus
  /** The earliest date of the matched TCB levels, in Unix seconds. */
  date: number
  /**
   * When a better level than the matched one was published, in Unix seconds. Absent if all are
   * current.
   */
  supersededAt?: number
  /**
   * The status of each component. `module` and `current` are present only if the quote has them.
   */
  platform: TdxTcbStatus
  module?: TdxTcbStatus
  quotingEnclave: TdxTcbStatus
  /**
   * TD 1.5: the status with the running module, whereas `status` starts from the module at launch.
   */
  current?: TdxTcbStatus
  /** The tcbEvaluationDataNumber of the TCB info and of the QE identity. */
  evaluationNumbers: { tcbInfo: number; qeIdentity: number }
}

/** What the TDX module states of a TD. Measurements have 48 bytes. */
export type TdReport = {
  /** 16 bytes each: SVNs at launch, and on TD 1.5 those of the module that runs now. */
  teeTcbSvn: Uint8Array
  teeTcbSvn2?: Uint8Array
  mrSeam: Uint8Array
  mrSignerSeam: Uint8Array
  seamAttributes: bigint
  tdAttributes: bigint
  xfam: bigint
  mrTd: Uint8Array
  mrConfigId: Uint8Array
  mrOwner: Uint8Array
  mrOwnerConfig: Uint8Array
  rtmrs: readonly [Uint8Array, Uint8Array, Uint8Array, Uint8Array]
  /** 64 bytes. */
  reportData: Uint8Array
  /** TD 1.5: hash over the service TDs that are bound; zero where none is. */
  mrServiceTd?: Uint8Array
  /** Only in a TD 1.5 ex report. */
  extended?: {
    /** 0, or the nested VM of a partitioned TD for which its L1 VMM requested the report. */
    vmId: number
    /** 32 bytes, new at each launch. */
    tdId: Uint8Array
    /** Hash of the TD's device information. */
    deviceInfo: Uint8Array
    /** The initial and the current service TD, and the platform at launch; zero without SERVTD_EXT. */
    serviceTd: Uint8Array
  }
}

/** Facts read from verified, signed bytes only. */
export type TdxClaims = TdReport & {
  tee: 'tdx'
  quoteVersion: 4 | 5
  tdVersion: '1.0' | '1.5'
  /** Lower-case hex: the kind of platform (6 bytes) and of provisioning enclave (2 bytes). */
  fmspc: string
  pceId: string
  tcb: TdxTcb
  quotingEnclave: { isvSvn: number; mrEnclave: Uint8Array }
  /** The PCK certificate; times are Unix seconds. `platformInstanceId` has 16 bytes. */
  leaf: {
    sha256: string
    notBefore: number
    notAfter: number
    ppid: Uint8Array
    pceSvn: number
    platformInstanceId: Uint8Array
    dynamicPlatform: boolean
    cachedKeys: boolean
    smt: boolean
  }
  /** The earliest expiry of any part of the collateral, in Unix seconds. */
  collateralExpires: number
  /** Intel's advisories for the matched TCB levels. */
  advisories: readonly Advisory[]
}

export type Claims = SnpClaims | TdxClaims

/** The outcome of verifying evidence: claims and the checks, all passed or not applicable. */
export type Verified<C extends Claims = Claims> = { claims: C; checks: readonly Check[] }
