/** Accidents of honest operators, with mainnet's windows and daily reshares. */
import { expect, it } from 'vitest'
import { parseCertifiedBody } from '../../../sdk/protocol/output.ts'
import { backUp, destroy, requestRecovery } from './disaster.ts'
import { allActive, assertOneKey, boot, bootAll, kill, nodeAt } from './kit.ts'
import { DAY, establishMainnet, runFor, skip } from './mainnet.ts'
import { addressOf, newest } from './scenario-kit.ts'
import { ringOf, type World } from './world.ts'

async function passDay(world: World): Promise<void> {
  await skip(world, DAY - 1_200)
  await runFor(world, 4_000)
}

it.each(['all members', 'the signers of the last output'])(
  '%s keep the shares of two-day-old snapshots until they have recovered from them',
  async (who) => {
    const world = await establishMainnet(4, 4, { reshareSeconds: DAY })
    const [sealed, first] = [assertOneKey(world), newest(world)]
    const snapshots = new Map(world.nodes.map((sim) => [sim, structuredClone(sim.medium)]))
    await passDay(world)
    await passDay(world)
    const { certificate } = parseCertifiedBody(world.chain.entries().at(-1)?.body ?? expect.fail())
    const signers = certificate.signatures.map(({ operator }) => operator)
    const restored = world.nodes.filter(
      (sim) => who === 'all members' || signers.includes(addressOf(sim)),
    )
    const keepers = () => restored.filter((sim) => ringOf(sim).shares.has(first.hash)).length
    destroy(world, restored, [first.output])
    for (const sim of restored) sim.medium = snapshots.get(sim) ?? expect.fail()
    await bootAll(world)
    for (const seconds of [6, 6, 6, 1_200, 6, 6]) await skip(world, seconds)
    expect(keepers()).toBe(restored.length)

    for (const sim of restored) await requestRecovery(world, sim, [await backUp(world, sim)])
    await bootAll(world)
    expect(await runFor(world, 3_600, allActive(world))).toBe(true)
    assertOneKey(world, sealed)
    expect(await runFor(world, 3_600, () => keepers() === 0)).toBe(true)
  },
)

it.each([
  ['keeps running', false],
  ['restarts daily', true],
])(
  'an operator whose clock was a year ahead for one poll, and that %s, rotates its key daily',
  async (_, restarts) => {
    const world = await establishMainnet(4, 4, { reshareSeconds: DAY })
    const sim = nodeAt(world, 1)
    sim.skewMs = 365 * DAY * 1000
    await skip(world, 6)
    sim.skewMs = 0
    await runFor(world, 8_000)
    const sequence = () => sim.node?.cache?.keys.record.sequence ?? 0
    const keyInUse = () => newest(world).output.members[1]?.encryptionKey
    expect(sequence()).toBeGreaterThan(world.clock / 1000 + 364 * DAY)
    for (let day = 0; day < 2; day++) {
      const [before, key] = [sequence(), keyInUse()]
      if (restarts) {
        kill(sim)
        await boot(world, sim)
      }
      await passDay(world)
      await runFor(world, 4_000)
      expect(sequence()).toBe(before + 1)
      expect(keyInUse()).not.toEqual(key)
    }
  },
)
