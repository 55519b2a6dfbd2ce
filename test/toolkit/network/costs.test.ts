import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { describeCosts } from '../../../toolkit/network/costs.ts'
import { operatorToml } from '../../kms/world.ts'

const config = parseKmsConfig(operatorToml(undefined, '[epoch]\nreshare_seconds = 86400'))
const costsOn = (chainId: number, fund?: bigint) =>
  describeCosts(
    { ...config, chain: { ...config.chain, chainId } },
    { feePerGas: 5n * 10n ** 9n },
    4,
    fund,
  ).join('\n')

it('a team’s year on Ethereum costs what the production guide says', () => {
  const guide = readFileSync(new URL('../../../docs/how-to/production.md', import.meta.url), 'utf8')
  const costs = costsOn(1, 2n * 10n ** 17n)
  expect(costs).toContain("0.278 ETH at today's 5 gwei; --fund lasts about 35 months")
  for (const figure of ['22 million calls', '60,000 calls a day', 'paid plans'])
    for (const text of [costs, guide]) expect(text).toContain(figure)
})

it('independent operators do not share providers, and other chains take more calls', () => {
  expect(costsOn(1)).toContain('of each operator (15,000 calls a day)')
  expect(costsOn(137, 1n)).toMatch(/up to .*1,000,000 calls a day/)
})
