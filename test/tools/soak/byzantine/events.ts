/** What honest members and the registrar do during an attack, and what each then waits for. */
import { listedMemberOf } from '../../../../kms/epoch/rules/member-list.ts'
import { encodeLeave, leaveStatement, MAX_LEAVE_SECONDS } from '../../../../sdk/protocol/leave.ts'
import type { Output } from '../../../../sdk/protocol/types.ts'
import { createMemoryMedium } from '../../../kit/memory-store.ts'
import type { Attack } from '../../../kms/epoch/byzantine/steps/attack.ts'
import { addressOf } from '../../../kms/epoch/byzantine/steps/scene.ts'
import { boot, kill } from '../../../kms/epoch/kit.ts'
import { ringOf, type SimNode, type World } from '../../../kms/epoch/world.ts'
import { isIn } from '../membership.ts'
import type { SlotEvent } from './plan.ts'

export type Cast = {
  world: World
  attack: Attack
  attackers: readonly SimNode[]
  /** The honest members that have not left. */
  honest: SimNode[]
  /** Operators that were never registered. */
  spares: SimNode[]
  /** Honest members whose leave is complete. They are still registered, and switched off. */
  departed: SimNode[]
}

export type Goal = { isReached(): boolean; end?(): Promise<void> }

const newestOutput = ({ witness }: World): Output => witness.history.at(-1)?.output as Output

export const holdsNewest = ({ witness }: World, sim: SimNode): boolean =>
  ringOf(sim).shares.has(witness.history.at(-1)?.hash ?? '0x')

export function isLeaving(sim: SimNode): boolean {
  const leaves = sim.node?.cache?.runtime.view().leaves ?? []
  return leaves.some(({ operator }) => operator === addressOf(sim))
}

/** @returns `undefined` if the event would exceed n − t faults, or the rules do not permit it. */
export async function beginEvent(cast: Cast, { kind, who }: SlotEvent): Promise<Goal | undefined> {
  const { world, honest, attackers } = cast
  const sim = honest[who % honest.length] as SimNode
  const { epoch } = newestOutput(world)
  if (kind === 'refresh') return { isReached: () => true }
  if (kind === 'leave') return leave(cast, sim)
  if (kind === 'join') return changeRegistry(cast, 1, [])
  if (kind === 'replacement') {
    cast.attack.closeRegistry()
    return changeRegistry(cast, attackers.length, attackers)
  }
  const seated = attackers.filter((one) => isIn(world, one) || cast.spares.length > 0).length
  if (3 * (seated + 1) > honest.length + seated) return undefined
  kill(sim)
  if (kind === 'outage')
    return { isReached: () => newestOutput(world).epoch > epoch, end: () => boot(world, sim) }
  sim.medium = createMemoryMedium()
  await boot(world, sim)
  return { isReached: () => holdsNewest(world, sim) }
}

function editLists({ options }: World, come: readonly SimNode[], go: readonly SimNode[]): void {
  options.exactMembers &&= [
    ...options.exactMembers.filter(({ operator }) => !go.map(addressOf).includes(operator)),
    ...come.map(({ identity }) => listedMemberOf(identity.info)),
  ]
}

async function changeRegistry(cast: Cast, count: number, go: readonly SimNode[]): Promise<Goal> {
  const { world } = cast
  const come = cast.spares.splice(0, count)
  for (const sim of come) await boot(world, sim)
  world.chain.members = [
    ...world.chain.members.filter(({ address }) => !go.map(addressOf).includes(address)),
    ...come.map(({ identity }) => identity.info),
  ]
  editLists(world, come, go)
  cast.honest.push(...come)
  return {
    isReached: () =>
      come.every((sim) => holdsNewest(world, sim)) && !go.some((sim) => isIn(world, sim)),
  }
}

async function leave(cast: Cast, sim: SimNode): Promise<Goal | undefined> {
  const { world, honest, attackers } = cast
  const { chain, options } = world
  const isPermitted = (): boolean =>
    newestOutput(world).members.filter(({ address }) =>
      chain.members.some((one) => one.address === address),
    ).length > options.admission.leastMembers
  if (!isPermitted() || honest.length - 1 < 2 * attackers.length) return undefined
  const say = async (seconds: number): Promise<void> => {
    const { operator, sign } = sim.identity.signer
    const said = { operator, saidAt: chain.now(), notAfter: seconds && chain.now() + seconds }
    const signature = await sign(leaveStatement(world.domain, said))
    await sim.node?.handler.receive(encodeLeave({ ...said, signature }))
  }
  await say(MAX_LEAVE_SECONDS)
  editLists(world, [], [sim])
  return {
    // An attacker may leave first, so that too few would remain. The member then cancels its leave.
    isReached: () => !isIn(world, sim) || !isPermitted(),
    end: async () => {
      if (isIn(world, sim)) return say(0)
      cast.departed.push(...honest.splice(honest.indexOf(sim), 1))
      kill(sim)
    },
  }
}
