/** `delegation publish` and `delegation check`. @module */
import { encodeFunctionData } from 'viem'
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import type { OperatorEndpoint } from '../../helper/quorum/types.ts'
import { type ChainStep, executeSteps, printSteps } from '../../kms/chain/steps.ts'
import { readOperator } from '../../kms/commands/read-operator.ts'
import { pollPastActivation } from '../../kms/membership/active-output.ts'
import { type Hex, toHex } from '../../sdk/bytes.ts'
import { noxComputeAbi } from '../../sdk/chain/abi/nox-compute.ts'
import { readHeads } from '../../sdk/chain/heads.ts'
import { readTenantSettings } from '../../sdk/chain/nox-compute.ts'
import { createChainReader } from '../../sdk/chain/reader.ts'
import { readState } from '../../sdk/chain/release.ts'
import { POINT_BYTES } from '../../sdk/crypto/delegation.ts'
import { refusalAsNothing, unlessRefused } from '../../sdk/errors.ts'
import { sleep } from '../../sdk/http/retry.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'
import { parseCertifiedBody } from '../../sdk/protocol/output.ts'
import {
  type AppChain,
  type ChainOptions,
  readChainConfig,
  readSender,
  type SignerOptions,
  withAppChain,
} from '../chain/app-chain.ts'
import { type ExitCode, type Io, UsageError } from '../io.ts'
import { findConfigError } from '../manager/config.ts'
import { parseTenant } from '../manager/tenant.ts'
import { warnUser } from '../notices.ts'

/** The manager's release, the tenant's name, and the RPC providers of its chain. */
type KeyOptions = ChainOptions & { folder: string; platform: string; rpc: string[] }
export type PublishKeyOptions = SignerOptions & Pick<KeyOptions, 'rpc'>

type Condition = [holds: boolean, text: string]

const OUTPUT = { timeoutMs: 10_000, maxBytes: 256 * 1024 }

export async function publish(io: Io, options: PublishKeyOptions & KeyOptions): Promise<ExitCode> {
  const { key, platform, providers, readContract } = await openPlatform(options)
  const plan = async (): Promise<ChainStep[]> => {
    const { publicKey } = await readContract()
    if (publicKey === undefined)
      throw new UsageError('the contract’s key was changed just now: wait until that is final')
    if (publicKey !== '0x' && publicKey !== key)
      throw new UsageError(
        `the contract names another key, ${publicKey}. Its data can be read with that key alone, and platforms keep data for up to 100 years: have the operators import it`,
      )
    const call = { abi: noxComputeAbi, functionName: 'setKmsPublicKey', args: [key] } as const
    const transaction = {
      to: platform.contract,
      data: encodeFunctionData(call),
      call: 'NoxCompute.setKmsPublicKey',
    }
    const text = `the contract names the operators’ key, ${key}`
    return [{ name: 'key', text, ...(publicKey === key ? {} : { transaction }) }]
  }
  const steps = await plan()
  const { sender, account } = await readSender(options)
  if (account === undefined)
    printSteps(steps, { chainId: platform.chainId, address: sender }, io.out)
  else await executeSteps({ ...providers, account }, { steps, replan: plan, print: io.out })
  return 0
}

export async function check(io: Io, options: KeyOptions): Promise<ExitCode> {
  const look = async () => {
    const opened = await openPlatform(options)
    return { ...opened, versions: await Promise.all(opened.operators.map(opened.fetchVersion)) }
  }
  // An operator may have activated an output that entered the log after this command read it.
  const { config, key, operators, threshold, readContract, versions, logged } =
    await pollPastActivation({ sleep }, look, (seen) =>
      seen.versions.some((version = 0) => version > Math.max(...seen.logged)),
    )
  const { publicKey, gateway } = await readContract()

  // An operator may be one key version behind or ahead.
  const served = versions.map((version) => version !== undefined && logged.includes(version))
  const count = served.filter(Boolean).length
  const needed: Condition[] = [
    [publicKey === key, `the contract names the operators’ key, ${key}`],
    [gateway !== undefined && !/^0x0*$/.test(gateway), 'the contract names a gateway'],
    [count >= threshold, `${count} operators have this key active, ${threshold} are needed`],
    ...(await checkManager(io, config, options)),
  ]

  const each = operators.map(({ address }, i) => [served[i], `operator ${address}`] as const)
  for (const [isSo, text] of [...needed, ...each]) io.out(`${isSo ? 'yes' : 'NO '}  ${text}`)
  return needed.every(([isSo]) => isSo) ? 0 : 1
}

async function checkManager(
  io: Io,
  config: EigenxConfig,
  options: ChainOptions,
): Promise<Condition[]> {
  const error = findConfigError(config)
  const conditions: Condition[] = error ? [[false, `${error.shortMessage}. ${error.hint}`]] : []

  if (config.isStack || config.operators.appController === undefined) {
    warnUser(
      io,
      'cannot tell whether the manager’s app is stopped: its eigenx.toml needs app_id and operators.app_controller',
    )
    return conditions
  }
  return [...conditions, await withAppChain(config, options, checkStarted)]
}

/** Operators apply a stop at once, and a start when its block is final. */
async function checkStarted({ reader, appController, app }: AppChain): Promise<Condition> {
  const heads = await readHeads(reader)
  const [latest, final] = await Promise.all([
    readState(reader, { appController }, app, heads.latest),
    readState(reader, { appController }, app, heads.final),
  ])

  const text = `the manager’s app ${app} is started`
  if (latest.status === 'NONE') return [false, `${text}: it is not deployed`]
  if (latest.status !== 'STARTED') return [false, `${text}: it is ${latest.status} on chain`]
  if (final.status !== 'STARTED') return [false, `${text}: its start is not final yet`]
  return [true, text]
}

async function openPlatform({ folder, platform: name, rpc, ...options }: KeyOptions) {
  const platform = parseTenant(name)
  const config = await readChainConfig(folder, options)
  const view = await createQuorumViewer(config, { delegation: platform })()
  const { domain, operators, threshold, masterPublicKey, tables } = view
  if (domain === undefined) throw new UsageError('these operators have no log of their keys')
  const providers = {
    rpcUrls: rpc,
    quorum: Math.floor(rpc.length / 2) + 1,
    chainId: platform.chainId,
  }
  const readContract = async () => {
    const reader = createChainReader(providers)
    try {
      return await readTenantSettings(reader, platform.contract)
    } finally {
      reader.close()
    }
  }
  const fetchVersion = async ({ address, url }: OperatorEndpoint): Promise<number | undefined> => {
    const response = await readOperator({
      ...OUTPUT,
      peer: `operator ${address}`,
      url: `${url}/v2/output?key=${epochSetId(domain)}`,
    }).catch(refusalAsNothing())
    const { output } =
      unlessRefused(() => parseCertifiedBody(response?.body ?? new Uint8Array())) ?? {}
    return output?.activateAt
  }
  const key = keyOf(masterPublicKey)
  const logged = tables.map(({ version }) => version)
  return {
    config,
    platform,
    providers,
    key,
    operators,
    threshold,
    logged,
    readContract,
    fetchVersion,
  }
}

/** The protocol's point encoding is padded to fit another curve's. */
const keyOf = (mpk: Uint8Array): Hex => toHex(mpk.subarray(0, POINT_BYTES))
