/** What the membership commands need from the chain and from running operators. @module */
import type { OperatorInfo } from '../../sdk/chain/types.ts'
import type { MembershipPort, PeerPort } from '../epoch/ports.ts'
import type { OutputDeps } from './active-output.ts'

export type MembershipDeps = OutputDeps & {
  membership: MembershipPort
  peers: Pick<PeerPort, 'push'>
  /**
   * The health report of an operator's running process, from its registered URL.
   * @throws EigenxError if it does not respond
   */
  fetchReport(self: OperatorInfo): Promise<OperatorReport>
  /** The same for the tenants' delegation keys. An operator joins and leaves all keys together. */
  tenants?: readonly MembershipDeps[]
  /** The same for a delegation key that only other operators have configured. */
  forDelegation?(key: DelegationKey): MembershipDeps
}

export type DelegationKey = { chainId: number; contract: string }

/** The fields of an operator's health report that the membership commands use. */
export type OperatorReport = {
  outputHash: string | null
  shareHeld: boolean
  epoch?: number | null
  /** `null` until the process has read the EpochLog. */
  finality?: object | null
  platforms?: readonly DelegationKey[]
  protocol: {
    latest?: { epoch: number; shareHeld: boolean; threshold?: number | undefined } | undefined
    barred?: boolean | undefined
    newcomers?: readonly string[]
    removals?: { established: readonly string[]; removable: number } | undefined
    leaving: readonly string[]
    waiting: readonly string[]
    nextActivation: number | null
  } | null
}
