/** The setting `epoch.exact_members`, and the differences between two of its values. Pure. @module */
import { createHash } from 'node:crypto'
import * as z from 'zod'
import type { Address } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import { MAX_MEMBERS } from '../../sdk/protocol/codec.ts'
import { address, LIVE } from './fields.ts'

/** In lower case. `signingKey` is the address of an ECDSA key, or the hash of a BN254 key. */
export type ListedMember = { operator: Address; signingKey: string }
export type MemberList = readonly ListedMember[]

const signingKey = z
  .string()
  .regex(/^0x([0-9a-fA-F]{40}|[0-9a-fA-F]{64})$/, 'expected 0x and 40 or 64 hex digits')
  .toLowerCase()

/** An operator need not list itself: it deals once more when it leaves. */
export const memberListSetting = z
  .array(z.strictObject({ operator: address, signingKey }))
  .min(1)
  .max(MAX_MEMBERS)
  .refine(
    (list) =>
      (['operator', 'signingKey'] as const).every(
        (field) => new Set(list.map((one) => one[field])).size === list.length,
      ),
    'an operator or a signing key is listed twice',
  )
  .optional()
  .meta(LIVE)

/** As the tables of a TOML file, sorted by operator. */
export function memberTables(list: MemberList): { operator: string; signing_key: string }[] {
  return list
    .map(({ operator, signingKey }) => ({ operator, signing_key: signingKey }))
    .sort((a, b) => (a.operator < b.operator ? -1 : 1))
}

/** SHA-256 in hex. The order of the entries does not matter. */
export function hashMemberList(list: MemberList | undefined): string | undefined {
  return (
    list &&
    createHash('sha256')
      .update(JSON.stringify(memberTables(list)))
      .digest('hex')
  )
}

export function describeMember({ operator, signingKey }: ListedMember): string {
  return operator === signingKey ? operator : `${operator} with SIGNING KEY ${signingKey}`
}

/** Lines for the user; none if the lists are equal. A replaced key is a removal and an addition. */
export function describeListChange(before: MemberList | undefined, after: MemberList): string[] {
  const [old, next] = [(before ?? []).map(describeMember), after.map(describeMember)]
  const lines = [
    ...old.filter((one) => !next.includes(one)).map((one) => `removes      member ${one}`),
    ...next.filter((one) => !old.includes(one)).map((one) => `adds         member ${one}`),
  ]
  if (lines.length === 0) return []
  const quorum = ({ length }: MemberList): string => `${thresholdOf(length)} of ${length}`
  return [...lines, `threshold    ${before ? quorum(before) : 'no list'} -> ${quorum(after)}`]
}
