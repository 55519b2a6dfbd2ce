/**
 * The chain reads that only monitoring needs: the balance, the start of the EpochLog, the registered
 * URLs, and the newest block where nothing else has read it lately. They are spaced to show a fault
 * soon at the least cost in RPC calls.
 * @module
 */

import { readOperatorSet } from '../../sdk/chain/operators.ts'
import { createChainReader } from '../../sdk/chain/reader.ts'
import type { OperatorSet } from '../../sdk/chain/types.ts'
import { estimateFunding, type Wallet } from '../chain/funding.ts'
import { createHistoryProbe, type History } from '../chain/history.ts'
import { asEigenxError } from '../errors.ts'
import { tenantName } from '../telemetry/fields.ts'
import type { Chain } from './chain.ts'
import type { Context } from './context.ts'
import type { Keys } from './keys.ts'

/** The longest pause between two probes; ten polls, if that is shorter. */
export const CHAIN_PROBE_MS = 50_000
const STEPS = 10
/** Probes for each read of the registry: 150 seconds, of the 13 minutes that Ethereum's finality takes. */
export const PROBES_PER_REGISTRY = 3
/** Probes for each read of the balance, whose warning comes a month ahead. */
export const PROBES_PER_BALANCE = 6
/** Balance reads for each read of the gas price. */
export const BALANCES_PER_PRICE = 12
/** Changes of the final block between two history probes: 38 minutes on Ethereum. */
export const FINAL_BLOCKS_PER_HISTORY = 6

export type ChainProbes = {
  /** `undefined` before the first result. */
  history(): History | undefined
  /** The operator set at the latest block, as last read. */
  latestSet(): OperatorSet | undefined
  /** Timestamp of the newest block seen. */
  newestAtSeconds(): number | undefined
  /** Why a tenant's chain cannot be read; `null` before the first result. */
  tenantProblem(tenant: string): string | undefined | null
}

/** @param repeat - Runs `work` until the operator stops, with the pause that it returns. */
export function startChainProbes(
  { config, cleanup }: Context,
  { chain, keys }: { chain: Chain; keys: Keys },
  repeat: (work: () => Promise<number>) => unknown,
): ChainProbes {
  const stepMs = Math.min(config.epoch.pollMs, CHAIN_PROBE_MS / STEPS)
  const { reader, poster, status } = chain

  let newestAt: number | undefined
  let fromLog: number | undefined
  let idleSteps = 0
  repeat(async () => {
    if (status.chain?.newestAtSeconds !== fromLog) {
      fromLog = status.chain?.newestAtSeconds
      newestAt = fromLog
      idleSteps = 0
    } else if (++idleSteps >= STEPS) {
      idleSteps = 0
      newestAt = (await reader.latestBlock().catch(() => undefined))?.timestamp ?? newestAt
    }
    return stepMs
  })

  let latestSet: OperatorSet | undefined
  repeat(async () => {
    const read = await reader
      .latestBlock()
      .then((block) => readOperatorSet(reader, config.contracts, block))
      .catch(() => undefined)
    latestSet = read ?? latestSet
    return (read === undefined ? 1 : PROBES_PER_REGISTRY) * STEPS * stepMs
  })

  let wallet: Wallet | undefined
  let reads = 0
  repeat(async () => {
    const known = wallet
    const read = await (known === undefined || ++reads % BALANCES_PER_PRICE === 0
      ? poster.readWallet()
      : poster.readBalance().then((balance) => ({ ...known, balance }))
    ).catch(() => undefined)
    if (read === undefined) return known === undefined ? stepMs : STEPS * stepMs
    wallet = read
    status.money = (members) => estimateFunding(read, config.epoch, members)
    return PROBES_PER_BALANCE * STEPS * stepMs
  })

  // A provider that has pruned events must not count as one that contradicts the others.
  const historyReader = createChainReader(config.chain)
  cleanup.add(() => historyReader.close())
  const probeHistory = createHistoryProbe(historyReader, config.contracts, keys.apps.domain)
  let history: History | undefined
  const finalBlocks = new Set<bigint | undefined>()
  repeat(async () => {
    finalBlocks.add(status.chain?.finalizedBlock)
    const isDue = finalBlocks.size > FINAL_BLOCKS_PER_HISTORY || status.chainFailure !== undefined
    if (history !== undefined && !isDue) return stepMs
    finalBlocks.clear()
    history = await probeHistory().catch(() => history)
    return STEPS * stepMs
  })

  const problems = new Map<string, string | undefined>()
  for (const tenant of keys.tenants) {
    let failures = 0
    repeat(async () => {
      const problem = await tenant.latestBlock().then(
        () => undefined,
        (error: unknown) => `the chain cannot be read: ${asEigenxError(error).shortMessage}`,
      )
      failures = problem === undefined ? 0 : failures + 1
      // A single failure is checked again before it is reported.
      if (failures === 1) return stepMs
      problems.set(tenantName(tenant), problem)
      return STEPS * stepMs
    })
  }

  return {
    history: () => history,
    latestSet: () => latestSet,
    newestAtSeconds: () => newestAt,
    tenantProblem: (tenant) => (problems.has(tenant) ? problems.get(tenant) : null),
  }
}
