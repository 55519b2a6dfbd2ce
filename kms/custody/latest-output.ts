/**
 * Finds the latest output from the end of the EpochLog, for `kms restore` and `kms recover`.
 * docs/explanation/recovery.md says why that is sound, and why an operator cannot start from it.
 * @module
 */
import { equalBytes, lowerHex } from '../../sdk/bytes.ts'
import {
  createSpan,
  type Post,
  readLogHead,
  readPageBefore,
  toEvents,
} from '../../sdk/chain/log-pages.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import type { OperatorInfo, OperatorSet } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import { unlessRefused } from '../../sdk/errors.ts'
import { parseComplaint } from '../../sdk/protocol/complaint.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'
import { claimsOf, inChainOrder, type LogEvents } from '../../sdk/protocol/log.ts'
import { parseCertifiedBody } from '../../sdk/protocol/output.ts'
import { parseRepudiation } from '../../sdk/protocol/repudiation.ts'
import { countSigners } from '../../sdk/protocol/signers.ts'
import type { CertifiedOutput, Domain, Output } from '../../sdk/protocol/types.ts'

/** Beyond this much junk at the end of the log, the caller replays it. */
const MAX_POSTS = 256

export type LatestInput = {
  reader: ChainReader
  domain: Domain
  /** The operator set at the final block. */
  operatorSet: OperatorSet
  /** The newest output of which the backups hold a share. */
  saved: Output
}

/**
 * @returns The latest final output's predecessor, and that output. `undefined` if a replay is
 * needed.
 * @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED
 */
export async function readLatestOutputs(
  input: LatestInput,
): Promise<readonly [CertifiedOutput, CertifiedOutput] | undefined> {
  const { reader, domain, operatorSet } = input
  const source = { epochLog: domain.epochLog, set: epochSetId(domain) }
  const access = { reader, source, span: createSpan() }
  const posts: Post[] = []
  let next = (await readLogHead(access, operatorSet.block)).lastBlock
  while (next > 0n) {
    posts.unshift(...(await readPageBefore(access, 0n, next)))
    const found = lastTwo(input, await toEvents(reader, posts.slice(-MAX_POSTS)))
    if (found === 'contested') return undefined
    if (found !== undefined) return isHonestlyCertified(found[1], input) ? found : undefined
    if (posts.length >= MAX_POSTS) return undefined
    next = posts[0]?.previousBlock ?? 0n
  }
  return undefined
}

/**
 * The newest timely entry that a registered operator signed, and its predecessor, if no complaint
 * or competing entry follows the predecessor.
 * @returns `undefined` if the predecessor is further back.
 */
function lastTwo(
  { domain, operatorSet }: LatestInput,
  events: LogEvents,
): readonly [CertifiedOutput, CertifiedOutput] | 'contested' | undefined {
  let latest: CertifiedOutput | undefined
  for (const { entry, complaint } of inChainOrder(events).reverse()) {
    const parsers = [parseComplaint, parseRepudiation]
    if (complaint && parsers.some((parse) => unlessRefused(() => parse(complaint.body))))
      return 'contested'
    // Malformed or late: it cannot win, whatever came before.
    if (entry === undefined || claimsOf(domain, [entry]).length === 0) continue
    const claim = { ...parseCertifiedBody(entry.body), hash: entry.outputHash }
    if (claim.hash === latest?.output.prev) return [claim, latest]
    if (countSigners(domain, claim, operatorSet.operators) === 0) continue
    if (latest !== undefined && claim.hash !== latest.hash) return 'contested'
    latest ??= claim
  }
  return undefined
}

/** Whether the certificate is valid, and includes an honest member. */
function isHonestlyCertified(
  latest: CertifiedOutput,
  { domain, operatorSet, saved }: LatestInput,
): boolean {
  const { output, certificate } = latest
  const registeredOf = ({ members }: Output): OperatorInfo[] =>
    operatorSet.operators.filter((operator) =>
      members.some(({ address }) => address === lowerHex(operator.address)),
    )
  const signers = countSigners(domain, latest, registeredOf(output))
  const faultsOf = (n: number): number => n - thresholdOf(n)
  return (
    equalBytes(output.mpk, saved.mpk) &&
    output.epoch >= saved.epoch &&
    signers === certificate.signatures.length &&
    signers > faultsOf(operatorSet.operators.length) &&
    countSigners(domain, latest, registeredOf(saved)) > faultsOf(saved.members.length)
  )
}
