/** Destroys every disk, then runs `kms recover` with backups that are some epochs old. */
import { canRecoverFrom, dealersNeeded, isMemberOf } from '../../../kms/epoch/recovery/plan.ts'
import { MAX_KEPT_SHARES } from '../../../kms/epoch/rules/erasure.ts'
import { createMemoryMedium } from '../../kit/memory-store.ts'
import { backUp, destroy, requestRecovery } from '../../kms/epoch/disaster.ts'
import { boot } from '../../kms/epoch/kit.ts'
import type { World } from '../../kms/epoch/world.ts'
import type { Wait } from './faults.ts'
import type { Ledger } from './ledger.ts'
import { type Copies, copyOf } from './losses.ts'

/**
 * @param wait - If given, the volumes are copied now, and restored after more epochs than shares are
 * kept for. The operators run from those copies, and then recover with what is left on them.
 * @returns False, with nothing done, if an epoch is in flight or the backups would not suffice.
 */
export async function beginDisaster(
  world: World,
  ledger: Ledger,
  copies: Copies,
  wait?: Wait,
): Promise<boolean> {
  if (wait !== undefined) {
    for (const sim of world.nodes) copies.set(sim, copyOf(sim.medium))
    const target = world.witness.history.length + MAX_KEPT_SHARES + 3
    const isIdle = () => [...ledger.registered].every(({ node }) => node?.status().phase === 'idle')
    await wait(900, () => world.witness.history.length >= target && isIdle())
  }
  const latest = world.witness.history.at(-1)?.output
  const members = [...ledger.registered]
  const isCalm = members.every(
    (sim) => ['idle', 'opening'].includes(sim.node?.status().phase ?? '') && !ledger.isExcused(sim),
  )
  // Only shares of a forged output's predecessor can repudiate it, and these backups are older.
  const { chain, witness } = world
  const isForgeryOpen = [...witness.forged].some(
    (hash) => chain.entriesNamed(hash).length === 0 || chain.entries().at(-1)?.outputHash === hash,
  )
  if (latest === undefined || !isCalm || isForgeryOpen) return false
  const backups = await Promise.all(
    members.map(async (sim) => ({
      sim,
      saved: await backUp(world, { ...sim, medium: copies.get(sim) ?? createMemoryMedium() }),
    })),
  )
  const shares = backups.flatMap(({ saved }) => saved.shares)
  const dealers = members.filter((sim) => !ledger.isBarred(sim)).length
  const isCommon = shares.some(
    ({ hash, output }) =>
      canRecoverFrom(output, latest) &&
      dealers >= dealersNeeded(output, latest) &&
      shares.filter((share) => share.hash === hash).length === members.length,
  )
  if (!isCommon || !members.every(({ identity }) => isMemberOf(latest, identity.info.address)))
    return false
  // Operators with recent volumes need no recovery.
  if (wait && shares.some(({ output }) => output.epoch >= latest.epoch - 1)) return false
  destroy(
    world,
    world.nodes,
    shares.map(({ output }) => output),
  )
  if (wait !== undefined) {
    for (const sim of members) {
      sim.medium = copyOf(copies.get(sim) ?? sim.medium)
      await boot(world, sim)
    }
    await wait(20)
    // A volume that was copied during an epoch also yields that epoch's share.
    for (const backup of backups) backup.saved = await backUp(world, backup.sim)
    destroy(
      world,
      [],
      backups.flatMap(({ saved }) => saved.shares.map(({ output }) => output)),
    )
  }
  for (const { sim, saved } of backups) await requestRecovery(world, sim, [saved])
  return true
}
