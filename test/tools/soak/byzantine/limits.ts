/** The times that the guarantee of liveness states, and its exception. */
import type { EpochOptions } from '../../../../kms/epoch/rules/state.ts'
import { toHex } from '../../../../sdk/bytes.ts'
import type { SimNode, World } from '../../../kms/epoch/world.ts'

export type Limits = {
  /** Seconds from the moment at which an epoch is due, until its entry is in the log. */
  entry: number
  /** Seconds from that moment, until an output is settled. */
  reshare: number
  /** Reshares until a leave or a change of the registry has taken effect. */
  resharesPerChange: number
  /** Reshares until a member that lost its disk has a share again. */
  resharesPerLostDisk: number
}

/** Members sign a candidate whose windows end up to this much later than their own would. */
const MAX_STRETCH_SECONDS = 600

/** For n members, of which ⌊n/3⌋ are faulty. */
export function limitsOf(options: EpochOptions, n: number): Limits {
  const { attemptMs, postSeconds, vetoSeconds, finalitySeconds } = options
  const faults = Math.floor(n / 3)
  const entry = ((16 + 32 * faults) * attemptMs) / 1000
  const windows = postSeconds + vetoSeconds + finalitySeconds + MAX_STRETCH_SECONDS
  return {
    entry,
    // Each faulty dealer can void one entry, and is then barred.
    reshare: (faults + 1) * (entry + windows),
    // A change may miss the epoch that is under way, and the next if it is not final by then.
    resharesPerChange: 3,
    // The epoch that is under way, four that may pass over the new key, and one round of turns.
    resharesPerLostDisk: 5 + n,
  }
}

/**
 * Whether a member of the last output has registered another signing key, would hold the only spare
 * share, and withholds its encryption key from some honest members, but from at most n − t.
 */
export function isExceptedStall({ chain, witness }: World, honest: readonly SimNode[]): boolean {
  const last = witness.history.at(-1)?.output
  if (last === undefined) return false
  const before = chain.membersAt(last.configBlock.number)
  const rekeyed = chain.members.filter(({ address, signingKey }) =>
    before.some((one) => one.address === address && one.signingKey !== signingKey),
  )
  const tolerance = last.members.length - last.threshold
  if (rekeyed.length < tolerance) return false
  return rekeyed.some(({ address }) => {
    const known = honest
      .flatMap(({ node }) => node?.cache?.runtime.view().keys.get(address) ?? [])
      .map((key) => toHex(key))
    const lacking = known.map((key) => honest.length - known.filter((one) => one === key).length)
    return lacking.some((count) => count > 0 && count <= tolerance)
  })
}
