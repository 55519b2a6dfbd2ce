/**
 * The ETH of a team's operator. The owner funds the account, which pays for the registration and
 * passes the rest to the signing key, which pays for reshares. So no amount depends on a gas
 * estimate, which would be out of date by the time a Safe has signed.
 * @module
 */
import { formatEther } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { ether } from '../../kms/chain/funding.ts'
import { createPoster, readBalance, readGasEstimate } from '../../kms/chain/poster.ts'
import type { ChainStep } from '../../kms/chain/steps.ts'
import type { KmsConfig } from '../../kms/config/operator-toml.ts'
import { readMembers } from '../../kms/membership/registration.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, isEigenxError, refusalAsNothing } from '../../sdk/errors.ts'
import { type Io, UsageError } from '../io.ts'
import { noteUser, warnUser } from '../notices.ts'
import { fundingStep } from './administer.ts'
import type { NetworkChain } from './open.ts'
import type { KeyedSeat } from './team-accounts.ts'
import { addressOf, hasSeparateAccount, type TeamOperator } from './team-values.ts'

/** Of a transfer to a Safe. */
const LEAST_GAS = 40_000n
/** How many times today's fee a transfer may pay. */
const FEE_MARGIN = 3n
/** 0.001 ETH. Every account keeps some of its reserve, which is not worth a note. */
const NOTABLE_WEI = 10n ** 15n

const describeWei = (wei: bigint): string => ether(Number(formatEther(wei)))

/** @param wanted - Wei. After the registration both addresses count, so a repeated command does not pay twice. */
export async function seatFundingStep(
  chain: NetworkChain,
  seat: TeamOperator,
  wanted: bigint,
): Promise<ChainStep> {
  const { reader, config } = chain
  const { address, signingKey } = seat
  if (!hasSeparateAccount(seat)) return fundingStep(chain, address, wanted)
  const { contracts } = config
  const members = await readMembers({ reader, contracts }, await reader.latestBlock())
  if (!members.includes(address)) return fundingStep(chain, address, wanted)
  const missing = wanted - (await readBalance(config.chain, address))
  return {
    ...(await fundingStep(chain, addressOf(signingKey), missing)),
    text: `${address} and its signing key together have at least ${formatEther(wanted)} ETH`,
  }
}

/** Call it after the registration. @throws UsageError if the signing key could not pay for a reshare */
export async function fundSigningKey(
  io: Io,
  config: KmsConfig,
  { seat, accountKey }: KeyedSeat,
): Promise<void> {
  if (!hasSeparateAccount(seat)) return
  const payer = addressOf(seat.signingKey)
  const value = await sendSurplus(config, accountKey, payer).catch((cause: unknown) => {
    if (!isEigenxError(cause, 'CHAIN_WRITE_FAILED')) throw cause
    const hint = `Run the same command again: the ETH is safe in the account ${seat.address}.`
    throw new EigenxError(cause.code, cause.shortMessage, cause.details, { hint, cause })
  })
  if (value > 0n)
    io.out(
      `sent  ${describeWei(value)} to ${payer}, which pays for the reshares of operator ${seat.number}`,
    )
  else if ((await readBalance(config.chain, payer)) === 0n)
    throw new UsageError(
      `--fund: the registration of operator ${seat.number} left nothing for its reshares; repeat the command with more`,
    )
}

/**
 * Returns the ETH of a removed operator before its signing key is deleted. A failure only warns: a
 * thief who uses a key must not be able to hold up the replacement.
 */
export async function refund(
  io: Io,
  config: KmsConfig,
  { seat, accountKey }: { seat: TeamOperator; accountKey: string | undefined },
  to: Address,
): Promise<void> {
  const empty = async (key: string, holder: string): Promise<void> => {
    const from = addressOf(key)
    try {
      const value = await sendSurplus(config, key, to)
      if (value > 0n) io.out(`sent  ${describeWei(value)} of ${from} back to ${to}`)
    } catch (error) {
      if (!isEigenxError(error)) throw error
      warnUser(io, `${from} keeps its ETH (${error.shortMessage}). ${holder} still has its key.`)
    }
  }
  await empty(seat.signingKey, 'Its Secret in the cluster')
  if (!hasSeparateAccount(seat)) return
  if (accountKey !== undefined) return empty(accountKey, 'The file of --account-key')
  const left = (await readBalance(config.chain, seat.address).catch(refusalAsNothing())) ?? 0n
  if (left >= NOTABLE_WEI)
    noteUser(
      io,
      `the account ${seat.address} keeps ${describeWei(left)}, because --account-key leads to no file with its key. Any wallet can import that key.`,
    )
}

/** @returns The wei that were sent. */
async function sendSurplus({ chain }: KmsConfig, key: string, to: Address): Promise<bigint> {
  const poster = createPoster({ ...chain, account: privateKeyToAccount(`0x${key}`) })
  try {
    const transfer = { to, data: '0x' as const }
    // With EIP-8037, the first transfer to an address also pays for the new account's state.
    const [{ balance, feePerGas }, gas = 0n] = await Promise.all([
      poster.readWallet(),
      readGasEstimate(chain, { ...transfer, from: addressOf(key), value: 1n }),
    ])
    const reserve = FEE_MARGIN * (gas > LEAST_GAS ? gas : LEAST_GAS) * feePerGas
    // Rollups add a fee for data, which is not in the gas price.
    const value = balance - reserve - balance / 1000n
    if (value <= 0n) return 0n
    await poster.send({ ...transfer, value }, 'a transfer of ETH')
    return value
  } finally {
    poster.close()
  }
}
