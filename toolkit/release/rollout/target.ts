/** Where `deploy` starts the pod: a Kubernetes cluster, or the simulator. @module */

import type { Preparation } from '../prepare/prepare.ts'
import type { WalletResult } from './wallet.ts'

export type PodOutcome = {
  /** `applied`: there is no pod start that could be checked. */
  status: 'deployed' | 'applied' | 'no-key' | 'not-ready' | 'interrupted'
  /** One line each. The cluster's text is a `quote`. */
  reasons: readonly string[]
  wallet?: WalletResult
}

export type Target = {
  name: { kind: 'kubernetes'; context: string } | { kind: 'simulator' }
  /** Changes nothing. @returns Why the target would not run the manifest. */
  check: (release: Preparation) => Promise<readonly string[]>
  /** @returns The smallest request, in bytes, among the claims that the release's volume has there. */
  readClaimBytes?: (release: Preparation) => Promise<number | undefined>
  /** Applies the manifest of a release that operators serve, and waits for its pods. */
  start: (release: Preparation, signal: AbortSignal) => Promise<PodOutcome>
}
