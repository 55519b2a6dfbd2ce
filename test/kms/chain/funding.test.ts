import { expect, it } from 'vitest'
import { estimateFunding, isBalanceLow } from '../../../kms/chain/funding.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { operatorToml } from '../world.ts'

const GWEI = 10n ** 9n
const ETHER = 10n ** 18n
const yearOf = (epoch: string, members: number) =>
  estimateFunding(
    { balance: ETHER, feePerGas: GWEI },
    parseKmsConfig(operatorToml(undefined, `[epoch]\n${epoch}`)).epoch,
    members,
  ).year

it.each([
  // 365 days of 600 + 120 + 300 + 1200 seconds are 14,205 epochs, of which each of ten posts a tenth.
  ['ten members share the posts of a year', 'reshare_seconds = 600', 10, 0.206],
  ['a lone one pays them all', 'reshare_seconds = 600', 1, 0.653],
  ['changes of members cost as well', 'reshare_seconds = 0\nkey_rotation_seconds = 0', 10, 0.0174],
  // 704 epochs, of which each of four posts a quarter.
  ['key rotation reshares whatever reshare_seconds says', 'reshare_seconds = 2592000', 4, 0.0139],
])('%s', (_name, epoch, members, ether) => {
  expect(yearOf(epoch, members)).toBeCloseTo(ether, 3)
})

it('follows the chain’s price of calldata upwards', () => {
  const { epoch } = parseKmsConfig(operatorToml(undefined, '[epoch]\nreshare_seconds = 600'))
  const at = (gasPerByte: number) =>
    estimateFunding({ balance: ETHER, feePerGas: GWEI, gasPerByte }, epoch, 10).year
  expect([at(16) / at(40), at(64) / at(40)]).toEqual([1, expect.closeTo(1.6)])
})

it('a balance that covers less than a month is low', () => {
  expect(isBalanceLow({ balance: 1, year: 12 })).toBe(false)
  expect(isBalanceLow({ balance: 0.99, year: 12 })).toBe(true)
  expect(isBalanceLow({ balance: 0, year: 0.001 })).toBe(true)
})
