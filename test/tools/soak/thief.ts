/** The soak's thief, who keeps every copied signing key and attacks until the run ends. */
import { seededDice } from '../../kms/epoch/kit.ts'
import {
  assertLockedOut,
  copyDisk,
  FORGERIES,
  NUMBERS,
  pushProposal,
  pushRecord,
  type Theft,
} from '../../kms/epoch/thief.ts'
import type { SimNode, World } from '../../kms/epoch/world.ts'

export type Thief = {
  copy(victim: SimNode): void
  /** Asserts I20, and attacks. @returns How many copies have become useless. */
  step(): Promise<number>
}

/** Older copies are still checked, but attacking with all of them would slow a long run down. */
const MAX_ATTACKS = 4

export function createThief(world: World): Thief {
  const dice = seededDice(world.seed, 'thief')
  const pick = <T>(items: readonly T[]): T => items[dice.below(items.length)] as T
  const thefts: Theft[] = []
  const attacks: (() => Promise<void>)[] = []
  return {
    copy: (victim) => {
      const theft = copyDisk(world, victim)
      thefts.push(theft)
      // Some attacks work only if they are repeated, or if the victim does not see them.
      const forgeries = [0, 1].map(() => pick(Object.values(FORGERIES)))
      const number = pick<(world: World) => number>(Object.values(NUMBERS))
      const receivers = world.nodes.filter((sim) => dice.chance(sim === victim ? 0.5 : 0.9))
      attacks.push(async () => {
        const record = await pick(forgeries)(theft, number(world))
        if (dice.chance(0.3)) pushRecord(receivers, record)
        await pushProposal(world, receivers, record, pick(thefts).victim)
      })
    },
    step: async () => {
      const useless = thefts.filter(assertLockedOut).length
      for (const attack of attacks.slice(-MAX_ATTACKS)) await attack()
      return useless
    },
  }
}
