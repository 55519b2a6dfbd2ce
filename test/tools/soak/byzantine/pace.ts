/** Slow machines, latency and stepped finality, for a plan of the family `byzantine`. */
import { thresholdOf } from '../../../../sdk/crypto/bls.ts'
import { pickWith } from '../../../kms/epoch/byzantine/steps/step.ts'
import { MAINNET } from '../../../kms/epoch/mainnet.ts'
import type { World } from '../../../kms/epoch/world.ts'
import { diceOf } from '../plan.ts'
import type { ByzantinePlan } from './plan.ts'

export type Pace = {
  /** About how long the slowest node computes in one attempt. The fastest needs a quarter less. */
  workSeconds: number
  /** The longest delay of a request or a response. A delay ends at a step of the clock. */
  delayMs: number
  /** So many blocks become final at once. */
  finalityStep: number
}

/** Ethereum finalizes 384 seconds at once, and a simulated block takes two. */
export const ETHEREUM_FINALITY_STEP = 192

/** The slowest set that the guarantee covers if an attacker proposes candidates. */
export const MAX_WORK_SECONDS_WITH_CANDIDATES = 3

/** The plan with mainnet's timeouts, on a slow set. */
export function slowDown(plan: ByzantinePlan, pace = drawPace(plan)): ByzantinePlan {
  const windows = { attemptSeconds: MAINNET.attemptMs / 1000, postSeconds: MAINNET.postSeconds }
  return { ...plan, campaign: { ...plan.campaign, ...windows, pace } }
}

function drawPace({ seed, campaign }: ByzantinePlan): Pace {
  const pick = pickWith(diceOf(seed, 'pace'))
  // Work and latency together stay within a timeout, as the guarantee requires.
  const speed = pick([
    { workSeconds: 20, delayMs: 2_000 },
    { workSeconds: 40, delayMs: 2_000 },
    { workSeconds: 50, delayMs: 0 },
  ])

  const hasCandidates = campaign.steps.some(({ move }) => move.kind === 'proposes a candidate')
  const workSeconds = hasCandidates ? MAX_WORK_SECONDS_WITH_CANDIDATES : speed.workSeconds
  return { ...speed, workSeconds, finalityStep: pick([1, ETHEREUM_FINALITY_STEP]) }
}

/** @param n - The number of members. */
export function applyPace(world: World, pace: Pace, n: number): void {
  const { options, chain, nodes } = world
  options.slotMs = MAINNET.slotMs
  options.patienceMs = MAINNET.patienceMs
  options.finalitySeconds += 2 * pace.finalityStep
  chain.finalityStep = pace.finalityStep
  world.delayMs = pace.delayMs

  const slicesPerAttempt = n * (thresholdOf(n) + 6)
  const slowestMs = (1000 * pace.workSeconds) / slicesPerAttempt
  for (const [place, sim] of nodes.entries()) sim.sliceMs = slowestMs * (1 - (place % 4) / 12)
}
