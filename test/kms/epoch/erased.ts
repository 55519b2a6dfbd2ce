/**
 * I10, on disk and in memory. A replaced share may outlast its grace period only while a member
 * cannot confirm its new one, within the limits, or while a forged output is in the log.
 */
import { MAX_KEPT_SHARES } from '../../../kms/epoch/rules/erasure.ts'
import { clockOf, ringOf, type SimNode, type World } from './world.ts'

const addressOf = (sim: SimNode) => sim.identity.info.address

/**
 * A share may be overdue at one check, but not at two: a node can restore an erased share once from
 * its earlier view of the log, and erases it again at its next poll.
 */
export function assertErased(
  world: World,
  sims: readonly SimNode[],
  fail: (what: string) => never,
): void {
  const { witness, clock, options } = world
  const found = sims.map((sim) => overdueOf(world, sim))
  const replaced = found.flatMap((one) => one.replaced)
  const isConfirmable = replaced.length > 0 && canAllConfirm(world)
  const overdue = new Map<string, { since: number; looks: number }>()
  const note = (left: string, allowedMs: number): void => {
    const { since = clock, looks = 0 } = witness.overdue.get(left) ?? {}
    overdue.set(left, { since, looks: looks + 1 })
    if (looks > (allowedMs > 0 ? 3 : 0) && clock - since >= allowedMs) fail(`I10: ${left}`)
  }
  for (const left of found.flatMap((one) => one.forbidden)) note(left, 0)
  // A request that was under way, the next round, and the poll after it.
  const confirmationMs = world.peerTimeoutMs + 2 * options.patienceMs + 4_000
  if (isConfirmable) for (const left of replaced) note(left, confirmationMs)
  witness.overdue = overdue
  for (const sim of sims)
    for (const { name } of diskOf(sim))
      if (name.kind === 'dealer-seed' && name.epoch < (sim.node?.status().nextEpoch ?? 0))
        fail(`I10: ${addressOf(sim)} keeps its seed of epoch ${name.epoch}`)
}

/**
 * Whether every member of the active output has its share, and everybody can request a proof from
 * it.
 */
function canAllConfirm(world: World): boolean {
  const { chain, witness, nodes } = world
  const active = witness.history.findLast(({ output }) => output.activateAt <= chain.finalTime())
  if (active === undefined || (world.checkpoints ?? 'honest') !== 'honest') return false
  const isHealthy = ({ hangs, rpc, skewMs, frozenAt }: SimNode): boolean =>
    !hangs && !rpc.down && rpc.behind === 0 && skewMs === 0 && frozenAt === undefined
  // Operators request proofs for the output that they consider active, at the final set's URLs.
  const seesForgery = (sim: SimNode): boolean =>
    sim.node !== undefined && ringOf(sim).outputs.some(({ hash }) => witness.forged.has(hash))
  return (
    nodes.every(isHealthy) &&
    !nodes.some(seesForgery) &&
    active.output.members.every(({ address }) => {
      const member = nodes.find((sim) => addressOf(sim) === address)
      return (
        member !== undefined &&
        ringOf(member).shares.has(active.hash) &&
        chain.finalMembers().some((one) => one.address === address) &&
        nodes.every((sim) => !world.partition(addressOf(sim), address))
      )
    })
  )
}

/** A follower does not write the store. */
function diskOf({ node, medium }: SimNode) {
  return node?.lease?.().isOurs === false ? [] : [...medium.secrets.values()]
}

function overdueOf(world: World, sim: SimNode): Record<'replaced' | 'forbidden', string[]> {
  const { outputs, shares } = ringOf(sim)
  const { settled, forged } = world.witness
  const stored = diskOf(sim).flatMap(({ name }) => (name.kind === 'share' ? [name] : []))
  // The newest version that has replaced all before it for the whole grace window.
  const floorAt = (seconds: number): number =>
    outputs.findLast(
      ({ hash, output }) =>
        output.activateAt <= seconds - world.options.graceSeconds && !forged.has(hash),
    )?.output.epoch ?? 0
  const now = clockOf(world, sim) / 1000
  const epochs = [...stored, ...[...shares.keys()].flatMap((hash) => settled.get(hash) ?? [])]
  // A status is expensive, and can only lower the floor.
  const floor = epochs.some(({ epoch }) => epoch < floorAt(now))
    ? floorAt(Math.min(now, sim.node?.status().finalTime ?? 0))
    : 0
  const lost = stored.filter(({ epoch, id }) => {
    const winner = outputs.find(({ output }) => output.epoch === epoch)
    return winner !== undefined && winner.hash !== id
  })
  const kept = stored.filter(({ epoch }) => epoch < floor)
  // A member that has no share of the replacing version also keeps the last one that it served.
  const most = MAX_KEPT_SHARES + (stored.some(({ epoch }) => epoch === floor) ? 0 : 1)
  const inMemory = [...shares.keys()].flatMap((hash) => {
    const epoch = settled.get(hash)?.epoch
    return epoch !== undefined && epoch < floor ? [`holds a share of epoch ${epoch} in memory`] : []
  })
  const keeps = ({ epoch, id }: (typeof stored)[number]) => `keeps a share of epoch ${epoch}, ${id}`
  const named = (left: string) => `${addressOf(sim)} ${left}`
  // Confirmations are not stored, so each process of a node gets its own time to collect them.
  const namedWithProcess = (left: string) => `${named(left)} (process ${sim.restarts})`
  return {
    replaced: [...kept.map(keeps), ...inMemory].map(namedWithProcess),
    forbidden: [
      ...lost.map(keeps),
      ...(kept.length > most ? ['keeps too many replaced shares'] : []),
    ].map(named),
  }
}
