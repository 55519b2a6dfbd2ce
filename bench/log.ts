/**
 * RPC calls of those who follow the EpochLog, counted by a provider on loopback that plays five
 * years of Ethereum. The followers are the production code; the clock is simulated.
 *
 * The chain has 12-second blocks, finality every 32 blocks, state for 128 blocks, and one
 * certified entry every 2,220 seconds. Simulated peers serve checkpoints. Counts are per provider,
 * for four operators and with Multicall3 unless a row says otherwise.
 * @module
 */
import { readLatestOutputs } from '../kms/custody/latest-output.ts'
import { PUBLISH_HEAD_MS } from '../kms/start/audit.ts'
import {
  BALANCES_PER_PRICE,
  CHAIN_PROBE_MS,
  FINAL_BLOCKS_PER_HISTORY,
  PROBES_PER_BALANCE,
  PROBES_PER_REGISTRY,
} from '../kms/start/chain-probes.ts'
import { readOperatorSet } from '../sdk/chain/operators.ts'
import { NO_OUTPUT } from '../sdk/protocol/terms.ts'
import { AGED_CONTRACTS, type AgedChain, startAgedChain } from '../test/kit/aged-chain.ts'
import { followAsClient, openFollower, POLL_MS, readerOf } from '../test/kit/aged-follower.ts'
import {
  AGED_DOMAIN,
  blockOfEpoch,
  createAgedLog,
  EPOCHS_A_YEAR,
  epochAt,
} from '../test/kit/aged-log.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'

const FIVE_YEARS = 5 * EPOCHS_A_YEAR
const FINALITY_STEP_MS = 384_000
const DAY_MS = 86_400_000
/** Two epochs, after one finality step in which the operator learns the chain's rhythm. */
const IDLE_POLLS = { warmup: 64, counted: 740 }

type Scenario = Partial<AgedChain> & { epoch?: number; n?: number }

export async function logRows(): Promise<Row[]> {
  const pruned = { isArchive: false }
  const body = new Uint8Array(65_536)
  const junk = Array.from({ length: 1024 }, (_, i) => ({
    block: blockOfEpoch(10) + 1 + (i >> 5),
    epoch: 11,
    hash: NO_OUTPUT,
    body,
  }))
  const calls = async (name: string, scenario: Scenario, follow: typeof join): Promise<Row> => ({
    name,
    value: await measure(scenario, follow),
    unit: 'RPC calls',
    budget: BUDGETS.joinRpcCalls,
  })
  return [
    await calls('joining operator, first day, no archive node', { ...pruned, epoch: 10 }, join),
    await calls('joining operator, five years, no archive node', pruned, join),
    await calls(
      'joining operator, five years, n = 64, no Multicall3',
      { ...pruned, n: 64, hasMulticall: false },
      join,
    ),
    await calls('unpinned pod, five years', {}, boot),
    await calls('unpinned pod after 64 MiB of junk', { epoch: 10, junk }, boot),
    await calls(
      'operator that replays 64 MiB of junk',
      { epoch: 10, junk, endorsing: undefined },
      join,
    ),
    {
      ...(await calls('`kms recover`, five years, no archive node', pruned, recover)),
      budget: BUDGETS.recoverRpcCalls,
    },
    {
      name: 'idle operator, per RPC provider',
      value: await measure(pruned, idle),
      unit: 'RPC calls a day',
      budget: BUDGETS.idleRpcCalls,
      note: 'scaled from two epochs, without its own transactions',
    },
  ]
}

async function measure(
  { epoch = FIVE_YEARS, n = 4, ...settings }: Scenario,
  follow: (chain: AgedChain) => Promise<number>,
): Promise<number> {
  const chain = await startAgedChain(createAgedLog({ n }), blockOfEpoch(epoch) + 170)
  return follow(Object.assign(chain, settings)).finally(chain.stop)
}

/** @returns The calls so far. @throws Error unless the follower has reached the newest epoch. */
function callsToReach(chain: AgedChain, epoch: number | undefined): number {
  if (epoch !== epochAt(chain.latest()))
    throw new Error('the follower did not reach the newest epoch')
  return chain.calls
}

async function join(chain: AgedChain): Promise<number> {
  const { node } = await openFollower(chain)
  await node.tick()
  return callsToReach(chain, node.status().latest?.epoch)
}

async function boot(chain: AgedChain): Promise<number> {
  return callsToReach(chain, (await followAsClient(chain)).log.winners.at(-1)?.output.epoch)
}

async function recover(chain: AgedChain): Promise<number> {
  const reader = readerOf(chain)
  const operatorSet = await readOperatorSet(reader, AGED_CONTRACTS)
  const saved = chain.registeredAt(0).winner(0).output
  const outputs = await readLatestOutputs({ reader, domain: AGED_DOMAIN, operatorSet, saved })
  return callsToReach(chain, outputs?.[1].output.epoch)
}

async function idle(chain: AgedChain): Promise<number> {
  const { node, membership, poster, reader } = await openFollower(chain)
  for (let poll = -IDLE_POLLS.warmup; poll < IDLE_POLLS.counted; poll++) {
    if (poll === 0) chain.calls = 0
    await node.tick()
    // The other periodic readers of `kms serve`: the audit log and the monitor.
    if (poll % (PUBLISH_HEAD_MS / POLL_MS) === 0) await membership.current()
    const probe = poll / Math.floor(CHAIN_PROBE_MS / POLL_MS)
    if (probe % (PROBES_PER_BALANCE * BALANCES_PER_PRICE) === 0) await poster.readWallet()
    else if (probe % PROBES_PER_BALANCE === 0) await poster.readBalance()
    if (probe % PROBES_PER_REGISTRY === 0)
      await readOperatorSet(reader, AGED_CONTRACTS, await reader.latestBlock())
    // The newest block is probed once between two reads of the log.
    if (probe % 2 === 0) await reader.latestBlock()
    chain.now += POLL_MS
  }
  const polled = callsToReach(chain, node.status().latest?.epoch)
  // The history probe is too rare for the counted polls. It takes up to two calls on archive providers.
  const history = (2 * DAY_MS) / (FINAL_BLOCKS_PER_HISTORY * FINALITY_STEP_MS)
  return (polled * DAY_MS) / (IDLE_POLLS.counted * POLL_MS) + history
}
