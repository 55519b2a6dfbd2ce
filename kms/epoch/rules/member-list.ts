/**
 * The exact member list, `epoch.exact_members`: the only committee to which an operator deals.
 *
 * The list covers absent members, because they count towards the threshold. It includes signing keys,
 * because whoever can replace a key in the registry could otherwise take that member's seat.
 * @module
 */
import { keccak_256 } from '@noble/hashes/sha3.js'
import { lowerHex, toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Address, OperatorInfo } from '../../../sdk/chain/types.ts'
import type { ListedMember, MemberList } from '../../config/member-list.ts'

export type { MemberList }

/** How a committee differs from a list. */
export type ListDifference = {
  /** In the committee, but not listed. */
  unlisted: readonly Address[]
  /** Listed, but not in the committee. */
  missing: readonly Address[]
  /** In both, with different signing keys. */
  otherKey: readonly Address[]
}

type Registered = Pick<OperatorInfo, 'address' | 'signingKey'>

/** The address of an ECDSA key, or a hash of both points of a BN254 key. */
export function signingKeyId(key: OperatorInfo['signingKey']): string {
  if (key.curve === 'ecdsa') return lowerHex(key.address)
  return toHex(keccak_256(utf8ToBytes(`${key.g1}${key.g2}`.toLowerCase())))
}

export function listedMemberOf({ address, signingKey }: Registered): ListedMember {
  return { operator: lowerHex(address), signingKey: signingKeyId(signingKey) }
}

/** Whether the operator is listed with this signing key. Without a list, every operator is. */
export function isListed(list: MemberList | undefined, registered: Registered): boolean {
  if (list === undefined) return true
  const { operator, signingKey } = listedMemberOf(registered)
  return list.some((one) => one.operator === operator && one.signingKey === signingKey)
}

/** @param registry - The operator set that has the committee's signing keys. */
export function compareWithList(
  list: MemberList,
  committee: readonly Address[],
  registry: readonly Registered[],
): ListDifference {
  const listed = list.map(({ operator }) => operator)
  // A registry could report an address twice, with two keys.
  const hasListedKey = (member: Address): boolean => {
    const entries = registry.filter(({ address }) => lowerHex(address) === member)
    return entries.length > 0 && entries.every((entry) => isListed(list, entry))
  }
  return {
    unlisted: committee.filter((member) => !listed.includes(member)),
    missing: listed.filter((member) => !committee.includes(member)),
    otherKey: committee.filter((member) => listed.includes(member) && !hasListedKey(member)),
  }
}

/** Whether the committee is exactly the list. Without a list, every committee matches. */
export function matchesList(
  list: MemberList | undefined,
  committee: readonly Address[],
  registry: readonly Registered[],
): boolean {
  if (list === undefined) return true
  return Object.values(compareWithList(list, committee, registry)).flat().length === 0
}
