/**
 * Finds a master key that the set certified in another codec version. The log's rules skip such
 * entries, so without this an operator would take the log for empty and run a second DKG.
 *
 * Anybody can post to the log, so an entry counts only where operators vouch for it:
 * - version 1, by valid signatures of more operators than may be Byzantine;
 * - a newer version, which cannot be verified, by a registered operator having posted it.
 * @module
 */
import { lowerHex } from '../../../sdk/bytes.ts'
import type { Address, OperatorSet } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { MAX_CONFIG_AGE_SECONDS } from '../../../sdk/protocol/log.ts'
import type { Domain, LogEntry } from '../../../sdk/protocol/types.ts'
import type { MembershipPort } from '../ports.ts'
import { type OutputV1, outputHashV1, parseCertifiedV1, signersV1 } from './codec-v1.ts'

/**
 * @param current - The operator set now. Its keys usually suffice, so no archive node is needed.
 * @returns The output of a certified version 1 entry.
 */
export async function certifiedOutputV1(
  { domain, membership }: { domain: Domain; membership: MembershipPort },
  current: OperatorSet,
  entry: LogEntry,
): Promise<OutputV1 | undefined> {
  const certified = parseCertifiedV1(entry.body)
  if (certified === undefined) return undefined
  const { output } = certified
  const isSane =
    output.epoch === entry.epoch &&
    output.configBlock.number < entry.block.number &&
    entry.block.timestamp <= output.postBy &&
    entry.block.timestamp - output.configBlock.timestamp <= MAX_CONFIG_AGE_SECONDS &&
    certified.signatures.length >= thresholdOf(Math.max(1, output.members.length)) &&
    outputHashV1(domain, output) === entry.outputHash
  if (!isSane) return undefined
  const vouches = ({ operators }: OperatorSet): boolean =>
    3 * signersV1(domain, certified, operators).length > operators.length
  if (vouches(current)) return output
  // Junk can name any block, so state that the RPC provider has pruned must not stop the operator.
  const then = await membership.at(output.configBlock).catch(() => undefined)
  return then !== undefined && vouches(then) ? output : undefined
}

/** @param entry - A certified output of another codec version than this program's. */
export function isNewerEntryOfOperator({ operators }: OperatorSet, entry: LogEntry): boolean {
  const accounts = operators.flatMap(({ address, signingKey }): Address[] =>
    signingKey.curve === 'ecdsa' ? [address, signingKey.address] : [address],
  )
  return (
    (entry.body[0] ?? 0) > 1 && accounts.some((one) => lowerHex(one) === lowerHex(entry.poster))
  )
}
