/** What founding a network costs, and what a year of it costs in gas and RPC calls. @module */
import { formatEther, formatGwei } from 'viem'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { estimateFunding, ether, type Wallet } from '../../kms/chain/funding.ts'
import { createPoster, readGasEstimate } from '../../kms/chain/poster.ts'
import type { ChainStep } from '../../kms/chain/steps.ts'
import type { KmsConfig } from '../../kms/config/operator-toml.ts'
import type { Hex } from '../../sdk/bytes.ts'
import { refusalAsNothing } from '../../sdk/errors.ts'

/** Ethereum, Sepolia and Hoodi finalize in steps, between which an operator reads little. */
const PACED_CHAINS: readonly number[] = [1, 11_155_111, 560_048]
/** Of an idle operator there, at the default `epoch.poll_ms`: the budget of `npm run bench`. */
const PACED = { callsPerDay: 15_000, pollMs: 6000 }

/**
 * A team's transactions cannot be estimated before the registry exists. So the chain estimates a contract
 * creation that adds as much state as admitting, funding and registering one operator: an account and
 * twelve storage slots. Each part of its code is PUSH1 1, PUSH1 slot, SSTORE.
 */
export const SEAT_PROBE: Hex = `0x${[...'0123456789ab'].map((slot) => `6001600${slot}55`).join('')}`
/** What an operator's four transactions take beyond that probe. */
export const SEAT_OVERHEAD_GAS = 100_000n

type Prices = Omit<Wallet, 'balance'>

/** @returns `undefined` if the providers name no gas price. */
export function readPrices({
  chain,
}: KmsConfig): Promise<(Prices & { maxFeePerGas: bigint }) | undefined> {
  const poster = createPoster({ ...chain, account: privateKeyToAccount(generatePrivateKey()) })
  return poster.readWallet().catch(refusalAsNothing()).finally(poster.close)
}

/**
 * @param seats - How many operators of a team have yet to register.
 * @returns `undefined` if the providers do not estimate one of the transactions.
 */
export async function estimateFounding(
  { chain }: KmsConfig,
  deployments: readonly ChainStep[],
  seats: number,
): Promise<bigint | undefined> {
  const calls = deployments.flatMap(({ transaction }) => transaction ?? [])
  const [seat, ...estimates] = await Promise.all([
    seats === 0 ? 0n : readGasEstimate(chain, { data: SEAT_PROBE }),
    ...calls.map((call) => readGasEstimate(chain, call)),
  ])
  if (seat === undefined || !estimates.every((gas) => gas !== undefined)) return undefined
  return estimates.reduce((sum, gas) => sum + gas, BigInt(seats) * (seat + SEAT_OVERHEAD_GAS))
}

/** @param transfers - Wei that `--fund` gives to the operators. @returns Nothing if nothing is left to pay. */
export function describeFounding(
  gas: bigint | undefined,
  prices: Prices | undefined,
  transfers: bigint,
): string[] {
  if (gas === 0n) return []
  const lines = ['Founding costs:']
  if (gas === undefined) lines.push('  gas  unknown, because the RPC providers give no estimate')
  else {
    const amount = `about ${(Number(gas) / 1e6).toFixed(1)} million`
    const price =
      prices && `, or ${ether(Number(formatEther(gas * prices.feePerGas)))} ${atCurrentFee(prices)}`
    lines.push(`  gas  ${amount}${price ?? ''}`)
  }
  if (transfers > 0n)
    lines.push(`  fund ${formatEther(transfers)} ETH, which goes to the operators`)
  return lines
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
  const cost = `about ${ether(members * year)} ${atCurrentFee(wallet)}`
  if (balance === 0) return cost
  const months = (12 * balance) / year
  return `${cost}; --fund lasts ${months > 120 ? 'over ten years' : `about ${rounded(months)} months`}`
}

export const atCurrentFee = ({ feePerGas }: Prices): string =>
  `at today's ${rounded(Number(formatGwei(feePerGas)))} gwei`

const rounded = (value: number): string =>
  value.toLocaleString('en-US', { maximumSignificantDigits: 2 })
