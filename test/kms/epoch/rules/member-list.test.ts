import { expect, it } from 'vitest'
import { listedMemberOf, matchesList } from '../../../../kms/epoch/rules/member-list.ts'
import type { OperatorInfo } from '../../../../sdk/chain/types.ts'

const address = `0x${'ab'.repeat(20)}` as const
const bn254 = (g1: string, g2: string): OperatorInfo => ({
  address,
  socket: '',
  signingKey: { curve: 'bn254', g1: `0x${g1.repeat(128)}`, g2: `0x${g2.repeat(256)}` },
})
const listed = bn254('a', 'b')

it.each<[string, boolean, OperatorInfo[]]>([
  ['the listed key in upper case', true, [{ ...bn254('A', 'B'), address: `0x${'AB'.repeat(20)}` }]],
  ['another G1 point', false, [bn254('c', 'b')]],
  ['another G2 point', false, [bn254('a', 'c')]],
  ['another curve', false, [{ ...listed, signingKey: { curve: 'ecdsa', address } }]],
  ['a second key for the address', false, [listed, bn254('c', 'c')]],
  ['no entry', false, []],
])('a registry with %s matches the list: %s', (_, matches, registry) => {
  expect(matchesList([listedMemberOf(listed)], [address], registry)).toBe(matches)
})
