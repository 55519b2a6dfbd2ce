/** An operator's account balance, and the estimated gas cost of its epochs. @module */
import { formatEther } from 'viem'
import type { KmsConfig } from '../config/operator-toml.ts'

const YEAR_SECONDS = 365 * 86_400
/**
 * Minimum posts per year in the estimate, for sets that reshare only on membership changes.
 * Registering costs about as much as a month of these.
 */
const MIN_POSTS_PER_YEAR = 120
/**
 * A member's new encryption key starts a reshare, which also covers keys that change at about the
 * same time. Four members that rotate daily make one to four epochs a day.
 */
const KEYS_PER_RESHARE = 2
/** Prague's floor price of calldata (EIP-7623). */
const GAS_PER_BYTE = 40
/** A post is mostly calldata, and most of that describes the members. */
const gasOfPost = (members: number, gasPerByte = GAS_PER_BYTE): number =>
  (35_000 + 11_000 * members) * Math.max(1, gasPerByte / GAS_PER_BYTE)

/** `balance` and `feePerGas` are in wei. `gasPerByte`: the chain's price of calldata, if known. */
export type Wallet = { balance: bigint; feePerGas: bigint; gasPerByte?: number | undefined }

/** In ETH, at the current gas price. */
export type Funding = {
  balance: number
  /** This operator's gas cost per year. Members take turns to post. */
  year: number
}

export function estimateFunding(
  wallet: Wallet,
  epoch: KmsConfig['epoch'],
  members: number,
): Funding {
  const { reshareSeconds, postSeconds, vetoSeconds, activationDelaySeconds } = epoch
  const windows = postSeconds + vetoSeconds + activationDelaySeconds
  const epochsEvery = (seconds: number): number =>
    seconds === 0 ? 0 : YEAR_SECONDS / (seconds + windows)
  const rotationSeconds = epoch.keyRotationSeconds / Math.ceil(members / KEYS_PER_RESHARE)
  const turns = Math.max(epochsEvery(reshareSeconds), epochsEvery(rotationSeconds)) / members
  const post = Number(formatEther(wallet.feePerGas)) * gasOfPost(members, wallet.gasPerByte)
  return {
    balance: Number(formatEther(wallet.balance)),
    year: post * Math.max(MIN_POSTS_PER_YEAR, turns),
  }
}

/** Whether the balance covers less than a month. */
export const isBalanceLow = ({ balance, year }: Funding): boolean => balance < year / 12

export const describeFunding = ({ balance, year }: Funding): string =>
  `has ${ether(balance)}; a year of epochs costs it ${ether(year)} now`

/** An amount to send: rounded up to two digits, and without an exponent. */
export function formatNeededEther(wei: bigint): string {
  const unit = 10n ** BigInt(Math.max(0, String(wei).length - 2))
  return formatEther(((wei + unit - 1n) / unit) * unit)
}

export const ether = (amount: number): string => `${amount.toPrecision(3)} ETH`
