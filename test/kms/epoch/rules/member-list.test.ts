import { expect, it } from 'vitest'
import { describeListChange, hashMemberList } from '../../../../kms/config/member-list.ts'
import { listedMemberOf, matchesList } from '../../../../kms/epoch/rules/member-list.ts'
import { findWrongSigningKey } from '../../../../kms/membership/signing-key.ts'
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

const second: OperatorInfo = { ...bn254('c', 'd'), address: `0x${'cd'.repeat(20)}` }
const rekeyed = { ...listed, signingKey: second.signingKey }
const list = [listed, second].map(listedMemberOf)

it('a member cannot take its seat with the signing key of another member', () => {
  const committee = [address, second.address]
  expect(matchesList(list, committee, [listed, second])).toBe(true)
  expect(matchesList(list, committee, [rekeyed, second])).toBe(false)
})

it('a replaced signing key is a change of the list, and another order is not', () => {
  const replaced = list.with(0, listedMemberOf(bn254('e', 'e')))
  expect(describeListChange(list, replaced).map((line) => line.split(' ')[0])).toEqual([
    'removes',
    'adds',
    'threshold',
  ])
  expect(hashMemberList(replaced)).not.toBe(hashMemberList(list))
  expect(describeListChange(list, list.toReversed())).toEqual([])
  expect(hashMemberList(list.toReversed())).toBe(hashMemberList(list))
})

it.each<[string, boolean, OperatorInfo[]]>([
  ['its own key', false, [second, listed]],
  ['no entry', false, [second]],
  ['another key', true, [{ ...rekeyed, address: `0x${'AB'.repeat(20)}` }]],
])(
  'an operator with %s in the registry reports a wrong signing key: %s',
  (_, isWrong, operators) => {
    expect(findWrongSigningKey({ operators }, listed) !== undefined).toBe(isWrong)
  },
)
