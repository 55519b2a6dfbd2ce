/**
 * Doubtful outputs, and the votes with which the holders of the previous shares repudiate one.
 * See docs/explanation/protocol.md, Erasure and Repudiation.
 * @module
 */
import { concatBytes, utf8ToBytes } from '../bytes.ts'
import type { Address, Hash32 } from '../chain/types.ts'
import { groupOf } from '../crypto/group.ts'
import { unlessRefused } from '../errors.ts'
import { invalidPeerMessage, isSorted, MAX_MEMBERS, message } from './codec.ts'
import { verifyConstant } from './dealing.ts'
import { domainSeparator } from './digest.ts'
import * as field from './fields.ts'
import { publicSharesOf } from './output.ts'
import { establishedMembers } from './removals.ts'
import type { Domain } from './types.ts'
import type { Winner } from './winner.ts'

/** A winner and the one that it follows. */
export type Link = { previous: Winner; successor: Winner }

export type Vote = {
  operator: Address
  /** Unix seconds: the vote does not count in a later block. */
  expiresAt: number
  /** Schnorr proof of knowledge of the operator's share of the previous output. */
  proof: Uint8Array
}

/** Peers send each other one vote. The EpochLog requires a threshold, sorted by operator. */
export type Repudiation = { output: Hash32; votes: readonly Vote[] }

/** `parseRepudiation` checks the format only. It throws PEER_UNAUTHENTICATED. */
export const { encode: encodeRepudiation, parse: parseRepudiation } = message<Repudiation>(
  'repudiation',
  invalidPeerMessage('repudiation'),
  {
    output: field.hash,
    votes: field.list(
      MAX_MEMBERS,
      field.record<Vote>({ operator: field.address, expiresAt: field.u64, proof: field.bytes(64) }),
    ),
  },
)

/** Whether these operators are half of the established members, and so include an honest one. */
export function includesHonestMember(
  { previous, successor }: Link,
  operators: readonly Address[],
): boolean {
  const established = establishedMembers(previous, successor.output.configBlock.timestamp)
  const included = established.filter((member) => operators.includes(member)).length
  return included > 0 && 2 * included >= established.length
}

/** Memoizes {@link doubtfulLinks}, which a node calls after every message. */
const doubtful = new WeakMap<readonly Winner[], readonly Link[]>()

/** The links whose certificate a coalition could have signed alone, oldest first. */
export function doubtfulLinks(winners: readonly Winner[]): readonly Link[] {
  const links = doubtful.get(winners) ?? findDoubtfulLinks(winners)
  doubtful.set(winners, links)
  return links
}

function findDoubtfulLinks(winners: readonly Winner[]): Link[] {
  return winners.flatMap((successor, i) => {
    const previous = winners[i - 1]
    if (previous?.hash !== successor.output.prev) return []
    const signers = successor.certificate.signatures.map(({ operator }) => operator)
    const link = { previous, successor }
    return includesHonestMember(link, signers) ? [] : [link]
  })
}

export function isPartOf(links: readonly Link[], winner: Winner): boolean {
  return links.some(({ previous, successor }) => winner === previous || winner === successor)
}

export function voteContext(
  domain: Domain,
  { previous, successor }: Link,
  { operator, expiresAt }: Omit<Vote, 'proof'>,
): Uint8Array {
  return concatBytes(
    utf8ToBytes('eigenx-tee/repudiation/v1'),
    domainSeparator(domain),
    field.hash.write(previous.hash),
    field.hash.write(successor.hash),
    field.address.write(operator),
    field.u64.write(expiresAt),
  )
}

/** @param at - Chain time, Unix seconds. */
export function isValidVote(domain: Domain, link: Link, vote: Vote, at: number): boolean {
  const group = groupOf(domain)
  const bytes = publicSharesOf(link.previous.output).get(vote.operator)
  if (bytes === undefined || vote.expiresAt < at) return false
  const point = unlessRefused(() => group.parsePoint(bytes))
  return (
    point !== undefined && verifyConstant(group, point, voteContext(domain, link, vote), vote.proof)
  )
}

/** @returns The doubtful link that a post validly repudiates at this time, if there is one. */
export function repudiatedLink(
  domain: Domain,
  winners: readonly Winner[],
  body: Uint8Array,
  at: number,
): Link | undefined {
  const { output, votes = [] } = unlessRefused(() => parseRepudiation(body)) ?? {}
  const link = doubtfulLinks(winners).find(({ successor }) => successor.hash === output)
  const isValid =
    link !== undefined &&
    votes.length >= link.previous.output.threshold &&
    isSorted(votes.map(({ operator }) => operator)) &&
    votes.every((vote) => isValidVote(domain, link, vote, at))
  return isValid ? link : undefined
}
