/** Whether `--fund` pays for an operator's registration. Checked before any gas is spent. @module */
import { formatEther } from 'viem'
import { formatNeededEther } from '../../kms/chain/funding.ts'
import { readBalance, readGasEstimate, requiredBalance } from '../../kms/chain/poster.ts'
import type { KmsConfig } from '../../kms/config/operator-toml.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { type Io, UsageError } from '../io.ts'
import { warnUser } from '../notices.ts'
import { atCurrentFee, readPrices, SEAT_OVERHEAD_GAS, SEAT_PROBE } from './costs.ts'

/**
 * Lower bounds of the gas of joining a set, in percent of `SEAT_PROBE`, before and after Glamsterdam.
 * The first member also creates the set's lists.
 */
const LEAST_JOIN_PERCENT = { first: 78n, later: 60n }

export type Registrations = {
  /** Wei. */
  fund: bigint
  /** The accounts that have yet to register, or `new` if their keys do not exist yet. */
  accounts: readonly Address[] | 'new'
  isEmptySet: boolean
  /** This command sends the registrations. Otherwise the fee and the balances can still change. */
  registersNow: boolean
}

/**
 * Warns if the amount may be too small. Without a gas price or an estimate, nothing is checked.
 * @throws UsageError if this command would fail at a registration, at today's fee
 */
export async function checkFund(
  io: Io,
  config: KmsConfig,
  registrations: Registrations,
): Promise<void> {
  const { fund, accounts, isEmptySet, registersNow } = registrations
  if (accounts !== 'new' && accounts.length === 0) return
  const [prices, probeGas, balances] = await Promise.all([
    readPrices(config),
    readGasEstimate(config.chain, { data: SEAT_PROBE }),
    accounts === 'new'
      ? [0n]
      : Promise.all(accounts.map((account) => readBalance(config.chain, account))),
  ])
  if (prices === undefined || probeGas === undefined) return

  const funded = balances.map((balance) => (balance > fund ? balance : fund))
  const needed = requiredBalance(probeGas + SEAT_OVERHEAD_GAS, prices.maxFeePerGas)
  if (funded.every((balance) => balance >= needed)) return

  const cannotJoin = (percent: bigint) => (balance: bigint) =>
    balance < requiredBalance((probeGas * percent) / 100n, prices.maxFeePerGas)
  const isTooLittle =
    funded.some(cannotJoin(LEAST_JOIN_PERCENT.later)) ||
    (isEmptySet && funded.every(cannotJoin(LEAST_JOIN_PERCENT.first)))

  const problem = `--fund ${formatEther(fund)} ${isTooLittle ? 'cannot' : 'may not'} pay for an operator’s registration ${atCurrentFee(prices)}`
  const remedy = `repeat the command with --fund ${formatNeededEther(needed)} or more`
  if (isTooLittle && registersNow) throw new UsageError(`${problem}: ${remedy}; nothing was sent`)
  warnUser(io, `${problem}: ${remedy}.`)
}
