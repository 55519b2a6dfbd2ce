/** `network allow`, `remove` and `transfer`: what the owner of an operator registry does. @module */
import { formatEther } from 'viem'
import { readBalance } from '../../../kms/chain/poster.ts'
import type { Step } from '../../../kms/chain/steps.ts'
import { withChain } from '../../../kms/commands/with-chain.ts'
import { outputInForce } from '../../../kms/membership/active-output.ts'
import { readMembers } from '../../../kms/membership/registration.ts'
import { allowlistSteps, ownershipStep, readOwnership } from '../../../kms/network/registries.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { refusalAsNothing, requestInvalid } from '../../../sdk/errors.ts'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { readSender, type SignerOptions } from '../app-chain.ts'
import type { Io } from '../io.ts'
import { sendSteps, type Unsigned } from '../send.ts'
import { type NetworkChain, type NetworkOptions, readNetwork, withNetworkChain } from './open.ts'

export type OwnerOptions = NetworkOptions & SignerOptions
export type Administered = Unsigned | { status: 'done'; steps: readonly string[] }

/** @param options.fund - Wei that each account should have. */
export function allowOperators(
  io: Io,
  given: readonly Address[],
  options: OwnerOptions & { fund?: bigint },
): Promise<Administered> {
  const operators = [...new Set(given)]
  const { fund } = options
  return administer(io, options, async (chain) => [
    ...(await allowlistSteps(chain.reader, chain.config.contracts.avs, operators, 'allowOperator')),
    ...(fund === undefined
      ? []
      : await Promise.all(operators.map((one) => fundingStep(chain, one, fund)))),
  ])
}

export function removeOperators(
  io: Io,
  given: readonly Address[],
  options: OwnerOptions & { force?: boolean },
): Promise<Administered> {
  const operators = [...new Set(given)]
  return administer(io, options, async (chain) => {
    if (options.force !== true) await demandEnoughLeft(chain, operators)
    return allowlistSteps(chain.reader, chain.config.contracts.avs, operators, 'removeOperator')
  })
}

export function transferRegistry(
  io: Io,
  to: Address,
  options: OwnerOptions,
): Promise<Administered> {
  return administer(io, options, async ({ reader, config: { contracts } }, sender) => [
    ownershipStep(contracts.avs, await readOwnership(reader, contracts.avs), { sender, to }),
  ])
}

async function administer(
  io: Io,
  options: OwnerOptions,
  plan: (chain: NetworkChain, sender: Address) => Promise<Step[]>,
): Promise<Administered> {
  const network = await readNetwork(io, options.network)
  const sender = await readSender(options)
  return withNetworkChain<Administered>(network, options.rpcUrl, async (chain) => {
    const { owner } = await readOwnership(chain.reader, chain.config.contracts.avs)
    const replan = (): Promise<Step[]> => plan(chain, sender.sender)
    const steps = await replan()
    const hint = (from: Address): string =>
      `The registry's owner is ${owner}. The sender, ${from}, also needs ETH for gas.`
    const unsigned = await sendSteps(io, chain.config.chain, sender, { steps, replan, hint })
    return unsigned ?? { status: 'done', steps: steps.map(({ text }) => text) }
  })
}

async function fundingStep({ config }: NetworkChain, to: Address, wanted: bigint): Promise<Step> {
  const value = wanted - (await readBalance(config.chain, to))
  return {
    name: `fund ${to}`,
    text: `${to} has at least ${formatEther(wanted)} ETH`,
    ...(value > 0n && {
      transaction: { to, value, data: '0x' as const, call: 'a transfer of ETH' },
    }),
  }
}

/** A reshare needs four members, and a threshold of those that hold a share now. */
async function demandEnoughLeft(
  { config }: NetworkChain,
  leaving: readonly Address[],
): Promise<void> {
  const { members, active } = await withChain(config, async (deps) => {
    const set = await deps.membership.current().catch(refusalAsNothing('OPERATOR_SET_INVALID'))
    return {
      members: await readMembers(deps, await deps.reader.latestBlock()),
      active: set && (await outputInForce(deps, set))?.output,
    }
  })
  const staying = members.filter((member) => !leaving.includes(member))
  if (staying.length === members.length) return
  if (active === undefined && members.length < ADMISSION.leastMembers) return
  const holders = active?.members.filter(({ address }) => staying.includes(address)) ?? staying
  const needed = active?.threshold ?? thresholdOf(members.length)
  if (staying.length >= ADMISSION.leastMembers && holders.length >= needed) return
  throw requestInvalid(
    'remove',
    `${staying.length} operators would remain, ${holders.length} of them with a key share. A reshare needs ${ADMISSION.leastMembers} operators and ${needed} shares.`,
    {
      hint: 'Let a replacement join first, and remove one operator per reshare. --force removes them anyway.',
    },
  )
}
