/** What a year of a new network costs in gas and RPC calls. @module */
import { formatGwei } from 'viem'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { estimateFunding, ether, type Wallet } from '../../kms/chain/funding.ts'
import { createPoster } from '../../kms/chain/poster.ts'
import type { KmsConfig } from '../../kms/config/operator-toml.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'

/** Ethereum, Sepolia and Hoodi finalize in steps, between which an operator reads little. */
const PACED_CHAINS: readonly number[] = [1, 11_155_111, 560_048]
/** Of an idle operator there, at the default `epoch.poll_ms`: the budget of `npm run bench`. */
const PACED = { callsPerDay: 15_000, pollMs: 6000 }

type Prices = Omit<Wallet, 'balance'>

/** @returns `undefined` if the providers name no gas price. */
export function readPrices({ chain }: KmsConfig): Promise<Prices | undefined> {
  const poster = createPoster({ ...chain, account: privateKeyToAccount(generatePrivateKey()) })
  return poster.readWallet().catch(refusalAsNothing()).finally(poster.close)
}

/** @param fund - Wei for each operator of a team, whose operators share their providers. */
export function describeCosts(
  { chain, epoch }: KmsConfig,
  prices: Prices | undefined,
  members: number,
  fund: bigint | undefined,
): string[] {
  const isPaced = PACED_CHAINS.includes(chain.chainId) && epoch.pollMs >= PACED.pollMs
  // At worst every poll finds a new final block, and reads the operator set without Multicall3.
  const each = isPaced ? PACED.callsPerDay : ((3 * members + 6) * 86_400_000) / epoch.pollMs
  const day = fund === undefined ? each : members * each
  return [
    `A year of ${members} operators costs:`,
    `  gas  ${prices ? describeGas({ ...prices, balance: fund ?? 0n }, epoch, members) : 'unknown, because the RPC providers name no EIP-1559 gas price'}`,
    `  RPC  ${isPaced ? 'about' : 'up to'} ${rounded((365 * day) / 1e6)} million calls to each provider${fund === undefined ? ' of each operator' : ''} (${rounded(day)} calls a day)${fund === undefined ? '' : ': use paid plans'}`,
  ]
}

function describeGas(wallet: Wallet, epoch: KmsConfig['epoch'], members: number): string {
  const { year, balance } = estimateFunding(wallet, epoch, members)
  const cost = `about ${ether(members * year)} at today's ${rounded(Number(formatGwei(wallet.feePerGas)))} gwei`
  if (balance === 0) return cost
  const months = (12 * balance) / year
  return `${cost}; --fund lasts ${months > 120 ? 'over ten years' : `about ${rounded(months)} months`}`
}

const rounded = (value: number): string =>
  value.toLocaleString('en-US', { maximumSignificantDigits: 2 })
