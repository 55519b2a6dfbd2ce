/** What `kms register` and `kms deregister` do. Loaded only when one of them runs. @module */
import { privateKeyToAccount } from 'viem/accounts'
import { lowerHex, toHex } from '../../sdk/bytes.ts'
import { parseSocket } from '../../sdk/chain/operators.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { type ChainStep, executeSteps, isPending, printSteps } from '../chain/steps.ts'
import { loadKmsConfig } from '../config/load.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { readKeyFile } from '../custody/key-file.ts'
import { type OperatorKeys, readOperatorKeys } from '../custody/signer.ts'
import { usage } from '../errors.ts'
import { warnOfNewSeats } from '../membership/new-seats.ts'
import { planDeregistration, planRegistration, readMembers } from '../membership/registration.ts'
import {
  requireEnoughSharesToJoin,
  requireExcluded,
  requireRunning,
} from '../membership/registration-order.ts'
import { withChain } from './with-chain.ts'

export type RegistrationOptions = {
  config: string
  dryRun: boolean
  force: boolean
  keyFile?: string
}
export type RegisterOptions = RegistrationOptions & { metadataUri: string; allocationDelay: string }

/**
 * @returns The message for the user; nothing for a dry run.
 * @throws EigenxError from planning and sending
 */
export async function register(
  options: RegisterOptions,
  print: Print,
): Promise<string | undefined> {
  const config = await loadKmsConfig(options.config)
  const keys = await readKeys(config, options)
  const allocationDelay = Number(options.allocationDelay)
  if (!Number.isInteger(allocationDelay) || allocationDelay < 0 || allocationDelay > 0xffff_ffff)
    throw usage('--allocation-delay takes a number of blocks.')
  const socket = parseSocket(config.listen.publicUrl ?? '')
  if (socket === undefined)
    throw usage('The configuration names no listen.public_url to register.', 'listen.public_url')
  return withChain(config, async (deps) => {
    const plan = () =>
      planRegistration(deps, keys, { socket, allocationDelay, metadataUri: options.metadataUri })
    const steps = await plan()
    if (!options.force && steps.some(isPending)) await requireRunning(deps, keys, socket)
    if (steps.some((step) => isPending(step) && step.name === 'membership')) {
      const registered = await readMembers(deps, await deps.reader.latestBlock())
      const joining = { address: keys.signer.operator, socket, signingKey: keys.signingKey }
      if (!options.force) await requireEnoughSharesToJoin(deps, registered, joining)
      // Without --force, this operator is known to run.
      const warning = options.force && warnOfNewSeats(registered.length, 1)
      if (warning) process.stderr.write(`${warning}\n`)
    }
    if (options.dryRun) return describe(steps, config, print)
    await send(config, keys, { steps, replan: plan, print })
    return 'Registered. This operator gets a share in the next reshare: `eigenx-tee kms doctor` shows the progress.'
  })
}

/** As `register`. */
export async function deregister(
  options: RegistrationOptions,
  print: Print,
): Promise<string | undefined> {
  const config = await loadKmsConfig(options.config)
  const keys = await readKeys(config, options)
  return withChain(config, async (deps) => {
    const plan = async () => [await planDeregistration(deps, keys.signer.operator)]
    const steps = await plan()
    if (steps.some(isPending) && !options.force) {
      const epoch = await requireExcluded(deps, keys)
      if (!options.dryRun) print(`Epoch ${epoch} is active without this operator.`)
    }
    if (options.dryRun) return describe(steps, config, print)
    await send(config, keys, { steps, replan: plan, print })
    return 'Deregistered. The operator can be stopped.'
  })
}

type Print = (text: string) => void

function describe(
  steps: readonly ChainStep[],
  { chain, operator }: KmsConfig,
  print: Print,
): undefined {
  printSteps(steps, { chainId: chain.chainId, address: operator.address }, print)
}

/**
 * The sender is the key given with --key-file, or else the account that pays for posts. A dry run
 * prints transactions for the operator's own account, whose key may be elsewhere.
 */
async function readKeys(
  config: KmsConfig,
  { keyFile, dryRun }: RegistrationOptions,
): Promise<OperatorKeys> {
  const keys = await readOperatorKeys(config.operator)
  if (dryRun) return { ...keys, account: { ...keys.account, address: config.operator.address } }
  if (keyFile === undefined) return keys
  const key = await readKeyFile(keyFile, { what: 'the sender’s key', field: '--key-file' })
  return { ...keys, account: privateKeyToAccount(toHex(key)) }
}

async function send(
  { chain, operator }: KmsConfig,
  { account }: OperatorKeys,
  work: Parameters<typeof executeSteps>[1],
): Promise<void> {
  const { rpcUrls, quorum, chainId, timeoutMs } = chain
  try {
    await executeSteps({ rpcUrls, quorum, chainId, timeoutMs, account }, work)
  } catch (error) {
    // Another sender is not refused in advance, because EigenLayer lets an operator appoint one.
    if (
      !isEigenxError(error, 'CHAIN_WRITE_FAILED') ||
      lowerHex(account.address) === operator.address
    )
      throw error
    const advice = `The sender is not the operator's account, ${operator.address}. Pass that account's key with --key-file, or submit the output of --dry-run from its wallet.`
    const hint = [error.hint, advice].filter(Boolean).join(' ')
    throw new EigenxError(error.code, error.shortMessage, error.details, { hint, cause: error })
  }
}
