/** Seeded kills, cuts and takeovers of a peer pod's disk: see `world.ts`. */
import { expect, it } from 'vitest'
import { readEnvironment } from '../../../../sdk/environment.ts'
import { createWorld, type Sabotage, type SimulatedGuest, useWorld } from './world.ts'

const SEED = Number(readEnvironment('EIGENX_TEE_TEST_SEED') ?? 1)
const FAULTS = 300

useWorld()

/** Ends at the first violation. */
async function injectFaults(sabotage: Sabotage) {
  const world = createWorld(SEED, sabotage)
  const { random, run } = world
  let guests: SimulatedGuest[] = [world.addGuest()]
  const holder = (): SimulatedGuest | undefined => guests.findLast(({ isMounted }) => isMounted)
  const restartServer = (losesCache: boolean) => async (): Promise<void> => {
    world.stopServer(losesCache)
    await run(random(6000))
    world.startServer()
  }
  const cutOff = async (ms: number): Promise<void> => {
    const guest = holder() ?? { isCut: false }
    guest.isCut = true
    await run(ms)
    guest.isCut = false
  }
  const withRival = (fault: () => unknown) => async (): Promise<void> => {
    if (guests.every(({ state }) => state.held !== undefined)) guests.push(world.addGuest())
    await fault()
  }
  const faults = [
    restartServer(false),
    restartServer(true),
    async () => world.resetConnections(),
    async () => holder()?.restart(),
    () => cutOff(random(25_000)),
    withRival(() => cutOff(30_000 + random(15_000))),
    withRival(async () => {
      const victim = holder()
      victim?.kill()
      guests = guests.filter((one) => one !== victim)
      await run(35_000)
    }),
    // The lease expires under a holder that is still writing.
    withRival(async () => {
      for (let jumps = 0; jumps < 8; jumps++) {
        world.advanceServerClock(60_000)
        await cutOff(500)
      }
    }),
  ]
  world.startServer()
  for (let count = 0; count < FAULTS && world.violations.length === 0; count++) {
    await run(random(8000))
    world.claim.isSlow = random(3) === 0
    await faults[random(faults.length)]?.()
    for (const { state, kill } of guests) if (state.lost !== undefined) kill()
    guests = guests.filter(({ state }) => state.lost === undefined)
  }
  world.claim.isSlow = false
  await run(60_000)
  const { writes } = world.counts
  await run(10_000)
  const mounted = guests.filter(({ isMounted }) => isMounted).length
  return { ...world, mounted, isWriting: world.counts.writes > writes }
}

it(`loses no acknowledged write in ${FAULTS} faults, and ends with one guest writing`, async () => {
  const { violations, counts, mounted, isWriting } = await injectFaults({})
  expect({ violations, mounted, isWriting }).toEqual({
    violations: [],
    mounted: 1,
    isWriting: true,
  })
  expect(counts.holders).toBeGreaterThan(50)
  expect(Math.min(counts.writes, counts.reads)).toBeGreaterThan(1000)
})

it('notices a claim that ignores O_DSYNC', async () => {
  expect((await injectFaults({ ignoresDsync: true })).violations).not.toEqual([])
})

it('notices a server that cannot tell its guests apart', async () => {
  expect((await injectFaults({ sharesSession: true })).violations).not.toEqual([])
})
