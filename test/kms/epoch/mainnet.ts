/** Simulated operator sets with mainnet's default windows, and thirteen minutes to finality. */
import type { EpochOptions } from '../../../kms/epoch/rules/state.ts'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { setRegistry } from './coalition.ts'
import { activeHash, bootAll, createWorld, runUntil } from './kit.ts'
import type { World } from './world.ts'

export const DAY = 86_400
export const MAINNET_DEPTH = 390
export const MAINNET = {
  admission: ADMISSION,
  postSeconds: 120,
  vetoSeconds: 300,
  finalitySeconds: 1_200,
  graceSeconds: 600,
  slotMs: 5_000,
  patienceMs: 5_000,
  attemptMs: 60_000,
  reshareSeconds: 600,
  keyRotationSeconds: DAY,
} satisfies Partial<EpochOptions>

/** The next clock step: short during an attempt and when an entry becomes final, otherwise long. */
export function mainnetStepMs({ chain, nodes }: World): number {
  const untilFinal = (chain.entries().at(-1)?.block.timestamp ?? 0) - chain.finalTime()
  if (untilFinal > -12) return 1000 * Math.min(120, Math.max(3, untilFinal - 3))
  const phases = nodes.flatMap(({ node }) => node?.status().phase ?? [])
  return phases.every((phase) => phase === 'idle' || phase === 'settling') ? 120_000 : 12_000
}

/** Runs for at most this long, and asserts the invariants after every step. */
export async function runFor(world: World, seconds: number, done = () => false): Promise<boolean> {
  const end = world.clock + seconds * 1000
  while (world.clock < end && !done())
    await runUntil(world, done, 1, undefined, Math.min(end - world.clock, mainnetStepMs(world)))
  return done()
}

/** Advances the clock in one step. */
export async function skip(world: World, seconds: number): Promise<void> {
  await runUntil(world, () => false, 1, undefined, seconds * 1000)
}

/** Starts n operators, and runs a DKG among the first `members` of them. */
export async function establishMainnet(
  n: number,
  members: number = n,
  options: Partial<EpochOptions> = {},
): Promise<World> {
  const world = createWorld({
    seed: 1,
    n,
    depth: MAINNET_DEPTH,
    options: { ...MAINNET, ...options },
  })
  const founders = world.nodes.slice(0, members)
  setRegistry(world, founders)
  await bootAll(world)
  const isActive = () => founders.every((sim) => activeHash(world, sim) !== undefined)
  if (!(await runFor(world, 3_600, isActive))) throw new Error('the DKG did not finish')
  return world
}
