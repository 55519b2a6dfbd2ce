/** An output that has won its epoch in the EpochLog. `log.ts` has the rules. @module */
import type { Hash32 } from '../chain/types.ts'
import type { Tenures } from './admission.ts'
import type { Removals } from './removals.ts'
import type { CertifiedOutput, LogPosition } from './types.ts'

export type Winner = CertifiedOutput & {
  /** The entry's bytes, as others fetch and verify them. */
  body: Uint8Array
  /** The hash by which peers request `body`. */
  blob: Hash32
  at: LogPosition
  tenures: Tenures
  /** For dealers only: decides nothing in the log, and is not part of a checkpoint. */
  removals?: Removals | undefined
}
