/**
 * The dependencies and intermediate results of a decision. Only types, so that the files of this
 * folder need not import each other.
 * @module
 */
import type { Vcek, VcekId } from '../../certs/amd/vcek.ts'
import type { BoundInitdata } from '../../certs/binding/launch.ts'
import type { SnpProduct, SnpTcb } from '../../certs/evidence/types.ts'
import type { TokenProvider } from '../../certs/tokens/claims.ts'
import type { TokenKey } from '../../certs/tokens/jwks.ts'
import type { EvidenceTrust } from '../../certs/verify.ts'
import type { Initdata } from '../../policy/types.ts'
import type { Hex } from '../../sdk/bytes.ts'
import type { Address, AppDecision, Hash32 } from '../../sdk/chain/types.ts'
import type { DecisionSettings } from '../config/to-policy.ts'
import type { KeyService, PartialKeys } from '../epoch/key-versions.ts'
import type { TokenUses } from '../tokens/uses.ts'

/**
 * Takes a slot for each holder, such as an app and a machine.
 * @returns A function that frees them.
 * @throws OVERLOADED
 */
export type ConcurrencyQuota = (holders: readonly string[]) => () => void

/** The chain queries of a decision. Each makes its own reads at one pinned block. */
export type ChainQueries = {
  /** @throws APP_*, RELEASE_*, CHAIN_* */
  decideApp: (app: Address) => Promise<AppDecision>
  /** In lower case. @throws APP_UNKNOWN, CHAIN_* */
  adminsOf: (app: Address) => Promise<readonly Address[]>
  /** Whether the contract accepts the signature as its own (EIP-1271). @throws CHAIN_* */
  isSignedByContract: (contract: Address, digest: Hash32, signature: Hex) => Promise<boolean>
  /** @throws EVIDENCE_STALE, CHAIN_* */
  requireFresh: (block: Hash32) => Promise<void>
}

/** What verifying hardware evidence needs. `tdx` is present if a TDX method is enabled. */
export type EvidenceDeps = Omit<EvidenceTrust, 'tdx'> &
  Partial<Pick<EvidenceTrust, 'tdx'>> & {
    settings: DecisionSettings
    findVcek?: FindVcek
    /** Who is charged for a KDS fetch: the client's address, or a peer operator's. */
    caller?: string
    /** Counts further requests against the rate limit of `caller`. */
    charge?: (caller: string, requests: number) => void
  }

export type VcekLookup = { vcek: Vcek } | { reason: string; isTemporary: boolean }
/** @param ids - Candidates, read from the unverified report. */
export type FindVcek = (
  ids: readonly VcekId[],
  report: Uint8Array,
  caller: string,
) => Promise<VcekLookup>

/** What the methods `gcp` and `intel` need. Present if one of them is enabled. */
export type TokenDeps = {
  /** @throws METHOD_NOT_READY */
  keys: (provider: TokenProvider) => readonly TokenKey[]
  /** Called when a token names an unknown signing key. */
  missed: (provider: TokenProvider) => void
  uses: TokenUses
}

export type DecisionDeps = EvidenceDeps & {
  chain: ChainQueries
  /** `KeyService.sign`, which a worker thread calls asynchronously. */
  keys: { sign(...args: Parameters<KeyService['sign']>): PartialKeys | Promise<PartialKeys> }
  tokens?: TokenDeps
  /** Counted in the main thread, so a worker thread calls it asynchronously. */
  quota?: (
    ...holders: Parameters<ConcurrencyQuota>
  ) => ReturnType<ConcurrencyQuota> | Promise<ReturnType<ConcurrencyQuota>>
}

/** Go's two env texts: the sealed one, and the public one before it is encoded. */
export type ReleaseEnv = { encryptedEnv: string; publicEnv: Readonly<Record<string, string>> }

/** The properties of a platform that a release can restrict. */
export type PlatformFacts = {
  method: string
  /** MEASUREMENT, MRTD, or in a cloud PCR 4, as lower-case hex. `undefined` for a token. */
  measurement: string | undefined
  /**
   * CHIP_ID or PPID as lower-case hex, or the lower-case CSP_ID of the cloud that signs for its
   * chips; with a cloud TPM the instance ID. `undefined` where the evidence names no machine.
   */
  machine: string | undefined
  /** Where `machine` is an instance: its project, its region's CSP_ID, or its Dedicated Host's chip. */
  cloud?: string | undefined
  /** Intel's TCB status. `none`: not a TDX platform. `unknown`: the evidence does not show it. */
  tcbStatus: string | 'none' | 'unknown'
  /** Of SEV-SNP platforms: the lower of REPORTED_TCB and LAUNCH_TCB. */
  snpTcb: { product: SnpProduct; tcb: SnpTcb } | undefined
}

/** Initdata whose hash the evidence binds. Parsing is costly, so it waits for the release's pins. */
export type AttestedInitdata = Pick<Initdata, 'sha384' | 'toml'> & {
  /** @throws EigenxError INITDATA_INVALID, INITDATA_MISMATCH */
  parse: () => Initdata
}

/** What a pod's verified evidence proves. */
export type VerifiedPod = Omit<PlatformFacts, 'method'> & {
  initdata: AttestedInitdata
  /** What anchors the initdata. `self` needs the operator's permission and the release's opt-in. */
  vouchedBy: BoundInitdata['vouchedBy']
}
