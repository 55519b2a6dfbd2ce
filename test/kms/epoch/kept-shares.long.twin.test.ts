/** A member does not confirm its share. The others keep their old ones for a day and one reshare. */
import { expect, it } from 'vitest'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { collude, setRegistry } from './coalition.ts'
import { boot, kill, nodeAt, runUntil } from './kit.ts'
import { addressOf, epochOf, establish, newest } from './scenario-kit.ts'
import { ringOf, type World } from './world.ts'

const DAY = 86_400

const within = (world: World, seconds: number, done = () => false, stepSeconds = 2) =>
  runUntil(world, done, seconds / stepSeconds, undefined, stepSeconds * 1000)

/** The first four operators reshare while the fourth is down. No refresh is scheduled. */
async function reshareWithoutConfirmation(n: number) {
  const options = { admission: ADMISSION, reshareSeconds: 0 }
  const { world } = await establish({ seed: n, n, options })
  const [before, silent] = [newest(world), nodeAt(world, 3)]
  kill(silent)
  setRegistry(world, world.nodes.slice(0, 4))
  await within(world, 6)
  world.options.reshareSeconds = 2
  expect(await within(world, 100, () => world.chain.entries().length === 2)).toBe(true)
  world.options.reshareSeconds = 0
  await within(world, 100)
  expect(epochOf(world, nodeAt(world, 0))).toBe(1)
  const keepers = () =>
    world.nodes.flatMap((sim, i) => (ringOf(sim).shares.has(before.hash) ? [i] : []))
  return { world, silent, keepers }
}

it('an overdue share is replaced, even if the members propose at different final blocks', async () => {
  const { world, keepers } = await reshareWithoutConfirmation(4)
  // Each member's turn then has another final block.
  world.options.slotMs = 5_000
  await within(world, DAY - 200, undefined, DAY - 200)
  expect(keepers()).toEqual([0, 1, 2])
  await within(world, 900)
  expect(keepers()).toEqual([])
})

it('an overdue share is replaced, even if only one member lacks a confirmation', async () => {
  const { world, silent, keepers } = await reshareWithoutConfirmation(4)
  collude(world, [silent])
  // It responds to every member but the first.
  world.partition = (from, to) => from === addressOf(nodeAt(world, 0)) && to === addressOf(silent)
  await boot(world, silent)
  await within(world, 60)
  expect(keepers()).toEqual([0])
  for (let day = 0; day < 3; day++) {
    await within(world, DAY, undefined, DAY)
    await within(world, 200)
  }
  expect(keepers()).toEqual([])
})

it('a removed operator erases its last share after a day and one reshare', async () => {
  const { world, keepers } = await reshareWithoutConfirmation(5)
  expect(keepers()).toEqual([0, 1, 2, 4])
  world.options.reshareSeconds = DAY / 2
  for (let epoch = 2; epoch <= 7; epoch++) {
    await within(world, DAY / 2, undefined, DAY / 2)
    expect(await within(world, 200, () => epochOf(world, nodeAt(world, 0)) === epoch)).toBe(true)
    await within(world, 40)
  }
  expect(keepers()).toEqual([])
})
