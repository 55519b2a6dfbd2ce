/** What `kms doctor` and `kms deploy-log` do. Loaded only when one of them runs. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import { lowerHex } from '../../sdk/bytes.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import { EigenxError, isEigenxError, refusalAsNothing } from '../../sdk/errors.ts'
import { isLoopbackHost } from '../../sdk/loopback.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { DEVNET_CHAIN_ID } from '../../sdk/protocol/admission.ts'
import { estimateFunding } from '../chain/funding.ts'
import {
  logDeployment,
  requireDeploymentProxy,
  requireEpochLog,
  requireSupportedChain,
} from '../chain/log-contract.ts'
import { createPoster } from '../chain/poster.ts'
import { loadKmsConfig } from '../config/load.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { type OperatorKeys, readOperatorKeys } from '../custody/signer.ts'
import { usage } from '../errors.ts'
import { type ChecklistItem, checkJoin, REGISTER } from '../membership/membership.ts'
import { readMembers } from '../membership/registration.ts'
import { type OrderDeps, requireRunning } from '../membership/registration-order.ts'
import { findWrongSigningKey, USE_REGISTERED_KEY } from '../membership/signing-key.ts'
import { assessGas } from '../telemetry/dependencies.ts'
import { checkCollateral } from './doctor-collateral.ts'
import { checkAllowlist, checkAppRegistry } from './doctor-contracts.ts'
import { checkHeaders } from './doctor-headers.ts'
import { checkDependencies, checkProviders, checkRegisteredUrl } from './doctor-health.ts'
import { checkFinalState, checkHistory, checkLogReading } from './doctor-history.ts'
import { checkService } from './doctor-service.ts'
import { withChain } from './with-chain.ts'

const MAX_POLL_MS = 15_000
const NO_AVS: ChecklistItem = {
  done: false,
  text: 'an AVS is configured',
  next: 'Fill in contracts.avs in operator.toml.',
}

const hasFailed = ({ done, optional }: ChecklistItem): boolean => !done && !optional

/**
 * `kms doctor`: checks every step from a configuration to a first share.
 * @returns The checklist, if every check passes.
 * @throws EigenxError KEY_NOT_READY with the next step
 */
export async function runDoctor(
  configFile: string,
  print: (text: string) => void,
  timeout = '0',
): Promise<string> {
  if (!/^\d{1,7}$/.test(timeout)) throw usage('--timeout takes a number of seconds.', '--timeout')
  const deadline = performance.now() + 1000 * Number(timeout)
  const config = await loadKmsConfig(configFile)
  const keys = await readOperatorKeys(config.operator)
  const steps = await withChain(config, async (deps) => {
    let lastHint = ''
    for (let pauseMs = 1000; ; pauseMs = Math.min(1.5 * pauseMs, MAX_POLL_MS)) {
      const seen = await runChecks(deps, config, keys).catch((error: unknown): ChecklistItem[] => {
        if (!isEigenxError(error) || performance.now() >= deadline) throw error
        return [{ done: false, text: 'the chain can be read', next: error.shortMessage }]
      })
      const failed = seen.find(hasFailed)
      const leftMs = deadline - performance.now()
      if (failed === undefined || leftMs <= 0) return seen
      if (failed.next !== lastHint) print(`waiting  ${failed.next}`)
      lastHint = failed.next
      await sleep(Math.min(pauseMs, leftMs))
    }
  })
  const text = steps
    .map(
      ({ done, optional, text: step }) => `${done ? 'yes ' : optional ? 'warn' : 'no  '} ${step}`,
    )
    .join('\n')
  const firstFailure = steps.find(hasFailed)
  if (firstFailure === undefined) return text
  print(text)
  const hint = firstFailure.next.replace(
    /^eigenx-tee .*/,
    (command) => `${command} --config ${shellWord(configFile)}`,
  )
  throw new EigenxError('KEY_NOT_READY', 'A check failed. Next:', {}, { hint })
}

/** Builds the doctor's checklist, which ends early if the chain cannot be used. `done` means passed. */
async function runChecks(
  deps: OrderDeps & { reader: ChainReader },
  config: KmsConfig,
  keys: OperatorKeys,
): Promise<ChecklistItem[]> {
  const { reader } = deps
  const rpc = await attempt('a quorum of RPC providers responds', () => reader.latestBlock())
  if (!rpc.done) return [rpc, ...checkProviders(reader, config)]

  // The checklist shows this check only if it fails.
  const chainSupport = await attempt('the chain can host the epoch log', () =>
    requireSupportedChain(reader),
  )
  if (!chainSupport.done) return [rpc, chainSupport]

  const setupChecks = await checkSetup(deps, config, keys)
  return [rpc, ...setupChecks]
}

/** Checks the contracts and the signing key, then the operator, unless a failure ends the checklist. */
async function checkSetup(
  deps: OrderDeps & { reader: ChainReader },
  config: KmsConfig,
  keys: OperatorKeys,
): Promise<ChecklistItem[]> {
  // A missing epoch log is listed, but does not end the checklist.
  const logDeployed = await checkEpochLog(deps.reader, config)

  const isAvsUnset = BigInt(config.contracts.avs) === 0n
  if (isAvsUnset) return [logDeployed, NO_AVS]
  const finalityProblems = await checkFinalState(deps.reader, config)
  if (finalityProblems.length > 0) return [logDeployed, ...finalityProblems]

  const operatorSet = await deps.membership
    .current()
    .catch(refusalAsNothing('OPERATOR_SET_INVALID'))
  const wrongKey = findWrongSigningKey(operatorSet, { ...keys, address: config.operator.address })
  if (wrongKey !== undefined)
    return [logDeployed, { done: false, text: wrongKey, next: USE_REGISTERED_KEY }]

  const urlChecks = await checkRegisteredUrl(deps.reader, config, operatorSet)
  return checkOperator(deps, config, keys, logDeployed, urlChecks)
}

/** Checks the operator's process, membership and dependencies, and lists the given results among them. */
async function checkOperator(
  deps: OrderDeps & { reader: ChainReader },
  config: KmsConfig,
  keys: OperatorKeys,
  logDeployed: ChecklistItem,
  urlChecks: readonly ChecklistItem[],
): Promise<ChecklistItem[]> {
  const { reader } = deps
  const running = await checkRunning(deps, config, keys)
  const { keyAvailability, operation, report } = await checkService(deps, config)
  const logReadProblems = logDeployed.done ? await checkLogReading(deps, config, report) : []
  const headerChecks = await checkHeaders(reader, config)

  // An unreadable epoch log ends the checklist, without `keyAvailability` and `operation`.
  if (logReadProblems.length > 0) {
    const providerChecks = checkProviders(reader, config)
    return [
      logDeployed,
      ...urlChecks,
      ...logReadProblems,
      ...headerChecks,
      ...providerChecks,
      running,
    ]
  }

  const { joining, memberCount, isRegistered } = await checkMembership(
    deps,
    config,
    keys,
    keyAvailability,
  )
  const balance = await checkBalance(config, keys, memberCount)
  const { clockAndProviders, otherDependencies } = await checkDependencies(reader, config, report)
  const appRegistryChecks = await checkAppRegistry(reader, config)
  const allowlistChecks = isRegistered ? [] : await checkAllowlist(deps, keys.signer.operator)
  const historyChecks = await checkHistory(reader, config)
  const collateralChecks = await checkCollateral(config)

  // The first failure in this list becomes the user's next step, so causes precede their effects.
  return [
    ...urlChecks,
    ...clockAndProviders,
    logDeployed,
    ...appRegistryChecks,
    ...historyChecks,
    ...headerChecks,
    balance,
    running,
    ...allowlistChecks,
    ...keyAvailability,
    ...joining,
    ...operation,
    ...collateralChecks,
    ...otherDependencies,
  ]
}

/** `joining` has the steps from this operator's registration to its first share. */
async function checkMembership(
  deps: OrderDeps & { reader: ChainReader },
  config: KmsConfig,
  keys: OperatorKeys,
  keyAvailability: readonly ChecklistItem[],
): Promise<{ joining: ChecklistItem[]; memberCount: number; isRegistered: boolean }> {
  // While too few members hold a key, no share of it can be confirmed, so `checkJoin` would
  // wrongly report this operator's share as missing.
  const joinSteps = await checkJoin(deps, keys, {
    withShares: !keyAvailability.some(hasFailed),
    publicUrl: config.listen.publicUrl,
  })
  const members = await readMembers(deps, await deps.reader.latestBlock())
  const isRegistered = members.includes(keys.signer.operator)

  // "Register" is the wrong advice if that is under way, or needs a key that is not here.
  const joining = joinSteps.map((step) =>
    step.next === REGISTER ? { ...step, next: adviseOnRegistration(keys, isRegistered) } : step,
  )
  return { joining, memberCount: members.length, isRegistered }
}

async function checkEpochLog(reader: ChainReader, config: KmsConfig): Promise<ChecklistItem> {
  const { epochLog } = config.contracts
  const log = await attempt(`the epoch log is at ${epochLog}`, () =>
    requireEpochLog(reader, epochLog),
  )
  // `deploy-log` helps only if it would deploy to the configured address.
  if (!log.done && epochLog === logDeployment(epochLog).address)
    log.next = 'eigenx-tee kms deploy-log'
  return log
}

async function checkRunning(
  deps: OrderDeps,
  config: KmsConfig,
  keys: OperatorKeys,
): Promise<ChecklistItem> {
  const { publicUrl = 'no listen.public_url' } = config.listen
  const running = await attempt(`the process responds at ${publicUrl}`, () =>
    requireRunning(deps, keys, publicUrl),
  )
  running.next =
    config.listen.publicUrl === undefined
      ? 'Set listen.public_url in operator.toml.'
      : `Run \`eigenx-tee kms serve\`, and let ${publicUrl} lead to it.`
  return running
}

/** @param isRegistered - At the newest block, which may not be final. */
function adviseOnRegistration(keys: OperatorKeys, isRegistered: boolean): string {
  const { operator } = keys.signer
  if (isRegistered) return 'Wait: the registration counts once its block is final.'
  if (lowerHex(keys.account.address) === operator) return REGISTER
  return `On the machine that has the key of the account ${operator}, run \`${REGISTER}\` with --key-file. That account needs ETH too.`
}

/** A check that passes unless `work` throws. The error's message becomes the next step. */
async function attempt(text: string, work: () => Promise<unknown>): Promise<ChecklistItem> {
  try {
    await work()
    return { done: true, text, next: '' }
  } catch (error) {
    if (!isEigenxError(error)) throw error
    return { done: false, text, next: [error.shortMessage, error.hint].filter(Boolean).join(' ') }
  }
}

async function checkBalance(
  { chain, epoch }: KmsConfig,
  { account }: OperatorKeys,
  members: number,
): Promise<ChecklistItem> {
  const poster = createPoster({ ...chain, account })
  try {
    const gas = assessGas(estimateFunding(await poster.readWallet(), epoch, Math.max(1, members)))
    const [url = ''] = chain.rpcUrls
    const isLocal = chain.chainId === DEVNET_CHAIN_ID && isLoopbackHost(new URL(url).hostname)
    return {
      done: gas.state === 'ok',
      text: `${account.address} ${gas.summary}`,
      next:
        // Only a local URL is safe to print: others may hold an API key.
        isLocal
          ? `curl ${shellWord(url)} -H 'content-type: application/json' -d '{"jsonrpc":"2.0","id":1,"method":"anvil_setBalance","params":["${account.address}","0xde0b6b3a7640000"]}'`
          : gas.action,
    }
  } finally {
    poster.close()
  }
}

/** @returns The message for the user. */
export async function deployLog(configFile: string): Promise<string> {
  const config = await loadKmsConfig(configFile)
  const { account } = await readOperatorKeys(config.operator)
  const { address, transaction } = logDeployment(config.contracts.epochLog)
  return withChain(config, async ({ reader }) => {
    await requireSupportedChain(reader)
    const isDeployed = async () => (await attempt('', () => requireEpochLog(reader, address))).done
    if (await isDeployed()) return `The epoch log of this chain is at ${address} already.`
    await requireDeploymentProxy(reader)
    const poster = createPoster({ ...config.chain, account })
    try {
      await poster.send(transaction, 'the epoch log')
    } catch (error) {
      // Another account may have deployed it concurrently.
      if (!(await isDeployed())) throw error
    } finally {
      poster.close()
    }
    // A load-balanced provider may show the receipt some seconds before the new state.
    for (let seconds = 0; seconds < 12 && !(await isDeployed()); seconds++) await sleep(1000)
    await requireEpochLog(reader, address)
    return `The epoch log of this chain is at ${address}.`
  })
}
