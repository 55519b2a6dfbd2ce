/**
 * Sets of real operator processes over a real EVM node, which refresh their shares as often as they
 * can. What they did, and when, their log on the chain tells afterwards: every look costs the same
 * machine time.
 * @module
 */
import { availableParallelism } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { readLogEntries } from '../sdk/chain/epoch-log.ts'
import { createChainReader } from '../sdk/chain/reader.ts'
import { epochSetId } from '../sdk/protocol/digest.ts'
import { parseCertifiedBody } from '../sdk/protocol/output.ts'
import type { Domain } from '../sdk/protocol/types.ts'
import { type Devnet, type DevnetProgress, startDevnet } from '../toolkit/sim/devnet.ts'
import { postWindow } from '../toolkit/sim/operators.ts'
import { BUDGETS, type Budget } from './budgets.ts'
import { UNLIMITED } from './devnet.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

const LEAST_RESHARES = 3

/** Seconds from an activation to the next reshare. */
export type Pace = { apps: number; platform?: number }

type SetOptions = {
  operators: number
  pace: Pace
  /** Seconds until a reshare stands in the log. */
  budget: Budget
}

/** Four operators that do nothing else. */
export function reshareRows(): Promise<Row[]> {
  const pace = { apps: 2 }
  const four = { operators: 4, pace, budget: BUDGETS.smallReshareSeconds }
  return measureSet(four, async (devnet) => {
    const isDone = ({ posted }: Reshare) => Number.isFinite(posted)
    while ((await readReshares(devnet, pace)).apps.filter(isDone).length < LEAST_RESHARES)
      await pause(1_000)
    return []
  })
}

/**
 * The windows for veto and activation are as short as they go: they are waiting, not work, and
 * every operator set chooses its own.
 * @param measure - What else there is to see while the set lives.
 */
export async function measureSet(
  { operators, pace, budget }: SetOptions,
  measure: (devnet: Devnet) => Promise<Row[]>,
): Promise<Row[]> {
  const at = new Map<DevnetProgress['step'], number>()
  const devnet = await startDevnet({
    operators,
    platform: pace.platform !== undefined,
    config: {
      chain: { finality: 'latest' },
      epoch: { veto_seconds: 0, activation_delay_seconds: 0, reshare_seconds: pace.apps },
      ...(pace.platform !== undefined && { delegation: { reshare_seconds: pace.platform } }),
      // A server that stands still is asked all the same.
      limits: { secrets: { ...UNLIMITED, concurrent: 1_000 }, read: UNLIMITED, peer: UNLIMITED },
    },
    onProgress: ({ step }) => at.set(step, performance.now()),
  })
  try {
    const rows = await measure(devnet)
    const { apps, postsAnEpoch } = await readReshares(devnet, pace)
    const since = (step: DevnetProgress['step']) =>
      ((at.get(step) ?? Number.NaN) - (at.get('operators') ?? 0)) / 1000
    const took = apps.map(({ due, posted }) => (posted - due) / 1000).filter(Number.isFinite)
    const beside = pace.platform === undefined ? '' : ', beside the same for a platform’s key'
    const name = `${operators} operator processes`
    return [
      {
        name: `genesis, ${name}, key in force`,
        value: since('genesis'),
        unit: 's',
        note: `in the log after ${since('posted').toFixed(1)} s; post window ${postWindow(operators)} s${beside}`,
      },
      {
        name: `reshare, ${name}, certified output in the log`,
        value: median(took),
        unit: 's',
        budget,
        note: `median of ${took.length}, from the second in which it is due to the end of that of its block${beside}`,
        why: `${operators} processes share ${availableParallelism()} cores, and each checks all ${operators} dealings and the candidate.`,
      },
      {
        name: `${name}: transactions an epoch`,
        value: postsAnEpoch,
        unit: 'transactions',
        budget: BUDGETS.transactionsPerEpoch,
        why: 'Another operator posts when the first one’s entry was not in a block after some seconds.',
      },
      ...rows,
    ]
  } finally {
    await devnet.stop()
  }
}

/**
 * From the beginning of the second in which it was due, by the protocol's own rule, to the end of
 * that of the block with its output; infinity while there is none. Unix milliseconds.
 */
export type Reshare = { due: number; posted: number }

/** Of both keys, with the ones that are under way or come next. */
export async function readReshares({ chain, contracts }: Devnet, pace: Pace) {
  const { chainId, epochLog, platform } = contracts
  const reader = createChainReader({
    rpcUrls: [chain.url],
    quorum: 1,
    chainId,
    finality: 'latest',
    timeoutMs: 60_000,
  })
  const read = async (domain: Domain, restSeconds: number) => {
    const { entries } = await readLogEntries(reader, { epochLog, set: epochSetId(domain) }, 0n)
    const due = new Map(
      entries.map(({ outputHash, body }) => [
        outputHash,
        1000 * (parseCertifiedBody(body).output.activateAt + restSeconds),
      ]),
    )
    const reshares = entries.flatMap(({ prev, block }): Reshare[] => {
      const wasDue = due.get(prev)
      return wasDue === undefined ? [] : [{ due: wasDue, posted: 1000 * (block.timestamp + 1) }]
    })
    const next = [...due.values()].at(-1)
    return {
      reshares: next === undefined ? reshares : [...reshares, { due: next, posted: Infinity }],
      postsAnEpoch: entries.length / new Set(entries.map(({ epoch }) => epoch)).size,
    }
  }
  try {
    const apps = await read(contracts, pace.apps)
    const delegation = { chainId, contract: platform }
    return {
      apps: apps.reshares,
      postsAnEpoch: apps.postsAnEpoch,
      platform:
        pace.platform === undefined
          ? []
          : (await read({ ...contracts, delegation }, pace.platform)).reshares,
    }
  } finally {
    reader.close()
  }
}
