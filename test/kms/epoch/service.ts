/**
 * I19: with at most n − t faulty members, every other member holds or can derive its share of every
 * settled output that is still served. So t honest members can serve pods.
 *
 * Only what a test has done to a member makes it faulty. Lacking a share does not, whatever the
 * log or the member's own node says. A member stays faulty until it holds a share of an output that
 * was proposed after its fault ended.
 */
import { equalBytes } from '../../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { openShare, parseDealing } from '../../../sdk/protocol/dealing.ts'
import { diffieHellman } from '../../../sdk/protocol/ristretto.ts'
import { isAbsent } from '../../../sdk/protocol/terms.ts'
import type { Output } from '../../../sdk/protocol/types.ts'
import { encryptionSecretsOf } from './byzantine/forge.ts'
import {
  evaluateCommitment,
  GROUP,
  operatorX,
  parsePoint,
  publicShareOf,
  serializePoint,
} from './group.ts'
import type { SimNode, World } from './world.ts'

const addressOf = (sim: SimNode): Address => sim.identity.info.address

/** Records the faults that are injected now. Called at the start of every turn. */
export function noteFaults(world: World): void {
  const { faults, processes, history } = world.witness
  const newest = history.at(-1)
  for (const sim of world.nodes) {
    const address = addressOf(sim)
    const seat = newest?.output.members.find((member) => member.address === address)
    const wasRestarted = (processes.get(address) ?? sim.restarts) !== sim.restarts
    if (sim.node !== undefined) processes.set(address, sim.restarts)
    const isRegistered = world.chain.members.some((member) => member.address === address)
    if (seat === undefined && !isRegistered && !processes.has(address)) continue
    // A member with a key in the last output needs no message to be included again.
    const mayBeMissed =
      (seat === undefined || isAbsent(seat)) &&
      (world.loss + world.delayMs > 0 ||
        countLinks(world, address, world.chain.members) < world.chain.members.length)
    const isCutOff =
      newest !== undefined &&
      countLinks(world, address, newest.output.members) < newest.output.threshold
    const fault = faults.get(address)
    if (
      wasRestarted ||
      mayBeMissed ||
      isCutOff ||
      isByzantine(world, sim) ||
      isImpaired(world, sim)
    )
      faults.set(address, { at: world.clock, healedEpoch: Number.POSITIVE_INFINITY })
    else if (
      fault &&
      newest &&
      newest.output.configBlock.timestamp * 1000 > fault.at &&
      holds(sim, newest.hash)
    )
      fault.healedEpoch = Math.min(fault.healedEpoch, newest.output.epoch)
  }
}

/** Counts the peers that the member reaches in both directions. A member reaches itself. */
function countLinks(
  { partition }: World,
  member: Address,
  peers: readonly { address: Address }[],
): number {
  return peers.filter(
    ({ address }) =>
      address === member || !(partition(member, address) || partition(address, member)),
  ).length
}

function isByzantine({ coalition }: World, sim: SimNode): boolean {
  return (sim.tamper ?? sim.announces) !== undefined || coalition.has(addressOf(sim))
}

/** Whether the member is down, or cannot rely on its clock, the chain or its attestation. */
function isImpaired({ chain, nodes, proofs }: World, sim: SimNode): boolean {
  const { address, socket, signingKey } = sim.identity.info
  const registered = chain.finalMembers().find((member) => member.address === address)
  const isMisregistered =
    registered !== undefined &&
    (registered.socket !== socket ||
      JSON.stringify(registered.signingKey) !== JSON.stringify(signingKey))
  const key = sim.node?.cache?.keys.record
  return (
    sim.node === undefined ||
    sim.hangs ||
    sim.skewMs !== 0 ||
    sim.frozenAt !== undefined ||
    sim.rpc.down ||
    sim.rpc.refuses ||
    sim.rpc.behind > 0 ||
    chain.stuck ||
    isMisregistered ||
    (key !== undefined &&
      nodes.some((peer) => proofs?.(peer).accepts(key, Number.POSITIVE_INFINITY) === false))
  )
}

/** Whether an injected fault may have cost the member its share of this epoch. */
export function isFaulty({ witness }: World, address: Address, epoch: number): boolean {
  return epoch < (witness.faults.get(address)?.healedEpoch ?? 0)
}

export function assertService(world: World, fail: (what: string) => never): void {
  const { history } = world.witness
  const graceEnd = world.clock / 1000 - world.options.graceSeconds
  const first = history.findLastIndex(({ output }) => output.activateAt <= graceEnd)
  for (const { hash, output } of history.slice(Math.max(0, first))) {
    const honest = world.nodes.filter(
      (sim) =>
        output.members.some(({ address }) => address === addressOf(sim)) &&
        !isFaulty(world, addressOf(sim), output.epoch),
    )
    if (honest.length < output.threshold) continue
    world.witness.served.add(hash)
    const lacking = honest.find((sim) => !holds(sim, hash) && !canDerive(world, sim, output))
    if (lacking !== undefined)
      fail(`I19: ${addressOf(lacking)} has no fault, and no share of epoch ${output.epoch}`)
  }
}

function holds({ medium }: SimNode, hash: Hash32): boolean {
  return [...medium.secrets.values()].some(({ name }) => name.kind === 'share' && name.id === hash)
}

/** Whether every dealing is obtainable, and has a valid share under a key on the member's disk. */
function canDerive({ nodes }: World, sim: SimNode, { members, dealings }: Output): boolean {
  const recipient = addressOf(sim)
  const seat = members.findIndex(({ address }) => address === recipient)
  const disks = nodes.filter(({ withholds }) => !withholds).map(({ medium }) => medium.blobs)
  return dealings.every(({ hash }) => {
    const bytes = disks.find((blobs) => blobs.has(hash))?.get(hash)
    const dealing = bytes && parseDealing(bytes)
    const sealed = dealing?.shares[seat]
    if (dealing === undefined || sealed === undefined) return false
    const commitment = dealing.commitment.map((point) => parsePoint(point))
    const expected = serializePoint(evaluateCommitment(commitment, operatorX(recipient)))
    return encryptionSecretsOf(sim).some((secret) => {
      const shared = diffieHellman(secret, dealing.ephemeral)
      const share = shared && openShare(GROUP, shared, { ...dealing, recipient }, sealed)
      return share !== undefined && equalBytes(publicShareOf(share), expected)
    })
  })
}
