/** A devnet's chain, with its contracts and registered operators: new, or resumed from a folder. @module */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import artifacts from '../../kms/contracts/artifacts.json' with { type: 'json' }
import { tryJson } from '../../sdk/bytes.ts'
import { MULTICALL3 } from '../../sdk/chain/multicall.ts'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { readFileBounded, replacePrivateFile } from '../../sdk/node/files.ts'
import { type Anvil, startAnvil } from './anvil.ts'
import {
  type Devnet as DevnetContracts,
  deployDevnet,
  readMembers,
  registerOperators,
  registryCall,
  send,
} from './contracts/deploy.ts'
import { deployOwnContracts, registrationCalls } from './contracts/own.ts'
import {
  findFreePorts,
  foldersOf,
  isFree,
  type OperatorKeys,
  type OperatorSetup,
  planOperators,
  readOperatorKeys,
} from './operators.ts'
import { saveChain } from './saved-chain.ts'

/** Start-up waits for many blocks. */
const START_BLOCK_TIME_SECONDS = 0.2
/** Operators pay for their posts to the log: 100 ether, in wei. */
const OPERATOR_BALANCE = '0x56bc75e2d63100000'
const MAX_OPERATORS = 30
const SAVED = 'devnet.json'
const CHAIN = 'chain.json'

type Saved = { contracts: DevnetContracts; agentPort: number; operators: readonly SavedOperator[] }
/** The keys are absent if the devnet has a key folder. */
type SavedOperator = Pick<OperatorSetup, 'address' | 'url' | 'port'> & Partial<OperatorKeys>

export type ChainProgress =
  { step: 'chain'; url: string; pid: number } | { step: 'contracts'; contracts: DevnetContracts }

export type PreparedChain = Awaited<ReturnType<typeof prepareChain>>

export async function saveState(
  { chain, contracts, planned, agentPort }: PreparedChain,
  folder: string,
  keyFolder: string,
): Promise<void> {
  await saveChain(contracts, join(folder, CHAIN), async (withPast) => {
    const [packed] = await callAnvil(chain.url, [['anvil_dumpState', [withPast]]])
    return packed
  })

  const listed =
    keyFolder === folder
      ? planned
      : planned.map(({ address, url, port }) => ({ address, url, port }))
  const kept: Saved = { contracts, agentPort, operators: listed }
  await replacePrivateFile(join(folder, SAVED), `${JSON.stringify(kept, null, 2)}\n`)
}

/** A folder without this file holds at most the remains of an interrupted start. */
export async function readSaved(folder: string): Promise<Saved | undefined> {
  const limit = { field: SAVED, maxBytes: 1024 * 1024 }
  const bytes = await readFileBounded(join(folder, SAVED), limit).catch(() => undefined)
  if (bytes !== undefined) return tryJson(bytes) as Saved
  await rm(join(folder, CHAIN), { force: true })
  for (let index = 1; index <= MAX_OPERATORS; index++)
    await rm(join(folder, `operator-${index}`), { recursive: true, force: true })
  return undefined
}

type ChainInput = {
  folder: string
  keyFolder: string
  saved: Saved | undefined
  operators: number
  isOwn: boolean
  gated: boolean | undefined
  cleanup: Cleanup
  report: (progress: ChainProgress) => void
}

/** Starts the node, deploys the contracts, and registers the operators before they run. */
export async function prepareChain(input: ChainInput) {
  const { folder, keyFolder, saved, operators, isOwn, gated, cleanup, report } = input
  const [chainPort = 0, agentPort = 0, ...ports] = await planPorts(saved, operators)
  const stateFile = saved && join(folder, CHAIN)
  const chain = await startAnvil({
    port: chainPort,
    gated,
    folder: join(folder, 'old-states'),
    stateFile,
    blockTime: START_BLOCK_TIME_SECONDS,
  })
  cleanup.add(() => chain.stop())
  report({ step: 'chain', url: chain.url, pid: chain.pid })
  if (saved !== undefined)
    return goOn({ folder, keyFolder, saved, chain, ports, agentPort, report })

  const planned = planOperators(folder, ports, keyFolder)
  await installMulticall(chain.url)
  const standIns = await deployDevnet({ rpcUrl: chain.url, canonicalLog: true })
  const contracts = isOwn
    ? await deployOwnContracts(
        standIns,
        planned.map(({ address }) => address),
      )
    : standIns
  report({ step: 'contracts', contracts })

  await callAnvil(
    chain.url,
    planned.map(({ address }) => ['anvil_setBalance', [address, OPERATOR_BALANCE]]),
  )
  if (isOwn)
    for (const { signingKey, url } of planned)
      await send(chain.url, signingKey, registrationCalls(contracts, signingKey, url))
  else
    await registerOperators(
      contracts,
      planned.map(({ address, url }) => ({ address, socket: url, signingKey: { address } })),
    )
  return { chain, contracts, planned, agentPort, members: planned.map(({ address }) => address) }
}

/** As on public chains. Without it, each operator makes 3n + 3 calls at every poll. */
async function installMulticall(url: string): Promise<void> {
  const [code] = await callAnvil(url, [['eth_call', [{ data: artifacts.Multicall.bytecode }]]])
  await callAnvil(url, [['anvil_setCode', [MULTICALL3, code]]])
}

/** The ports of the chain, the agent and the operators. Saved ports are reused if they are free. */
async function planPorts(saved: Saved | undefined, operators: number): Promise<number[]> {
  if (saved === undefined) return findFreePorts(2 + operators)
  const { contracts, agentPort } = saved
  const before = [Number(new URL(contracts.rpcUrl).port), agentPort]
  for (const { port } of saved.operators) before.push(port)
  const others = await findFreePorts(before.length)
  return Promise.all(
    before.map(async (port, index) => ((await isFree(port)) ? port : (others[index] ?? 0))),
  )
}

type SavedChain = {
  folder: string
  keyFolder: string
  saved: Saved
  chain: Anvil
  ports: readonly number[]
  agentPort: number
  report: ChainInput['report']
}

/** Advances the chain's clock, which stopped when the chain was saved. */
async function goOn({ folder, keyFolder, saved, chain, ports, agentPort, report }: SavedChain) {
  const contracts = { ...saved.contracts, rpcUrl: chain.url }
  report({ step: 'contracts', contracts })
  const planned = await Promise.all(
    saved.operators.map(async (setup, index): Promise<OperatorSetup> => {
      const { address, signingKey, storeKey } = setup
      const port = ports[index] ?? setup.port
      const folders = foldersOf(index, folder, keyFolder)
      const keys =
        signingKey && storeKey
          ? { signingKey, storeKey }
          : await readOperatorKeys(folders.keyFolder)
      return { address, port, url: `http://127.0.0.1:${port}`, ...folders, ...keys }
    }),
  )
  await callAnvil(chain.url, [['evm_setTime', [Date.now()]]])
  // An operator may have left since the first start.
  const members = await readMembers(contracts)
  const moved = planned.filter(
    ({ address, url }, index) => members.includes(address) && url !== saved.operators[index]?.url,
  )
  for (const { address, url, signingKey } of moved)
    await send(chain.url, signingKey, [registryCall(contracts, 'updateSocket', [address, url])])
  // The node serves no calls at blocks from before the restart, so the final block must be newer.
  await callAnvil(chain.url, [['anvil_mine', ['0x3']]])
  return { chain, contracts, planned, agentPort, members }
}

type AnvilCall = readonly [method: string, params: readonly unknown[]]

export async function callAnvil(url: string, calls: readonly AnvilCall[]): Promise<unknown[]> {
  // JSON-RPC 2.0, section 6: an empty batch is an error.
  if (calls.length === 0) return []
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(
      calls.map(([method, params], id) => ({ jsonrpc: '2.0', id, method, params })),
    ),
  })
  const text = await response.text()
  if (!response.ok || text.includes('"error"'))
    throw new Error(`anvil refused: ${text.slice(0, 200)}`)
  return (JSON.parse(text) as { result: unknown }[]).map(({ result }) => result)
}
