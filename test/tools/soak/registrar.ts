/** Actions of the operator registry's owner, with `network remove` and without it. */
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { collude, postForgedOutput, setRegistry } from '../../kms/epoch/coalition.ts'
import { networkRemove } from '../../kms/epoch/commands.ts'
import { backUp, requestRecovery } from '../../kms/epoch/disaster.ts'
import { boot } from '../../kms/epoch/kit.ts'
import type { SimNode, World } from '../../kms/epoch/world.ts'
import type { Undo, Wait } from './faults.ts'
import type { Ledger } from './ledger.ts'
import { isIn, register } from './membership.ts'
import type { Fault, RegistrarKind } from './plan.ts'

/** @returns How it ends; `undefined` when the set is not at rest, or the fault does not fit it. */
export async function beginRegistrarFault(
  world: World,
  { kind, who }: Fault & { kind: RegistrarKind },
  ledger: Ledger,
): Promise<Undo | undefined> {
  const members = [...ledger.registered]
  const member = ledger.memberAt(who)
  const isAtRest = members.every(
    (sim) =>
      isIn(world, sim) &&
      !ledger.isExcused(sim) &&
      !ledger.isLeaving(sim) &&
      !ledger.wandering.has(sim),
  )
  if (member === undefined || !isAtRest) return undefined
  if (kind === 'removals over the limit') return purge(world, ledger)
  if (kind === 'forged output') return forge(world, member, ledger)
  // Only the command decides whether the removal is safe.
  const remove = async (): Promise<void> => {
    if ((await networkRemove(world, [member])) === undefined) ledger.registered.delete(member)
  }
  if (kind === 'removal by command') return remove
  const replacement = world.nodes.find((sim) => isOutside(world, ledger, sim))
  if (replacement === undefined) return undefined
  ledger.heldDown.add(replacement)
  if (!ledger.mayBecome(new Set([...members, replacement]))) {
    ledger.heldDown.delete(replacement)
    return undefined
  }
  ledger.registered.add(replacement)
  register(world, ledger)
  return async () => {
    await remove()
    ledger.heldDown.delete(replacement)
    ledger.damaged.set(replacement, 0)
  }
}

function isOutside(world: World, ledger: Ledger, sim: SimNode): boolean {
  return (
    sim.node === undefined &&
    !ledger.registered.has(sim) &&
    !ledger.isLeaving(sim) &&
    !isIn(world, sim)
  )
}

/** Deregisters more than a third of the members for a while. They keep running, and would deal. */
function purge(world: World, ledger: Ledger): Undo | undefined {
  const count = Math.floor(ledger.registered.size / 3) + 1
  const [first] = ledger.registered
  const removed = first?.node?.status().removals?.established.slice(0, count) ?? []
  if (removed.length < count) return undefined
  world.chain.members = world.chain.members.filter(({ address }) => !removed.includes(address))
  return () => register(world, ledger)
}

/** Leaves one member registered, which then certifies a successor alone and posts it. */
function forge(world: World, member: SimNode, ledger: Ledger): Undo | undefined {
  const established = member.node?.status().removals?.established ?? []
  if (established.length < 4 || !established.includes(member.identity.info.address))
    return undefined
  setRegistry(world, [member])
  return async () => {
    collude(world, [member])
    const previous = world.witness.history.at(-1)
    const epoch = member.node?.status().nextEpoch ?? 0
    if (previous !== undefined) await postForgedOutput(world, previous, [member], { epoch })
    world.coalition.clear()
    register(world, ledger)
  }
}

/**
 * The registrar removes as many members as the limit allows, and then all but a threshold. It adds
 * its own operators, which forge an output with fewer than half of the members. The members of that
 * output have no share of it, so their administrators run `kms recover`.
 * @returns Whether the output was forged.
 */
export async function forgeBeforeRecovery(
  world: World,
  ledger: Ledger,
  wait: Wait,
): Promise<boolean> {
  const all = [...ledger.registered]
  const members = all.slice(0, thresholdOf(all.length))
  const kept = members.slice(0, thresholdOf(members.length))
  const added = world.nodes
    .filter((sim) => isOutside(world, ledger, sim))
    .slice(0, Math.floor(kept.length / 2))
  const committee = [...kept, ...added]
  const colluding = kept.slice(0, thresholdOf(committee.length) - added.length)
  const status = () => all[0]?.node?.status()
  const isAtRest =
    all.every((sim) => !ledger.isExcused(sim)) &&
    status()?.removals?.established.length === all.length &&
    status()?.removals?.removable === all.length - members.length
  if (!isAtRest || 2 * colluding.length >= members.length) return false
  const newest = () => world.witness.history.at(-1)
  setRegistry(world, members)
  await wait(120, () => newest()?.output.members.length === members.length)
  for (const sim of added) ledger.registered.add(sim)
  for (const sim of added) await boot(world, sim)
  setRegistry(world, committee)
  // An epoch that was already proposed ends.
  await wait(60)
  const previous = newest()
  const isOverLimit = (status()?.removals?.waiting?.until ?? 0) > world.chain.now() + 60
  if (previous !== undefined && isOverLimit) {
    collude(world, [...colluding, ...added])
    const epoch = status()?.nextEpoch ?? 0
    const forged = await postForgedOutput(world, previous, committee, { epoch })
    await wait(20, () => status()?.unverifiedEpoch === epoch)
    for (const sim of kept) {
      await requestRecovery(world, sim, [await backUp(world, sim)], undefined, forged.output)
      await boot(world, sim)
    }
    await wait(30)
    world.coalition.clear()
  }
  for (const sim of added) ledger.registered.delete(sim)
  register(world, ledger)
  return isOverLimit
}
