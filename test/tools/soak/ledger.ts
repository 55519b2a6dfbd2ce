/**
 * Tracks which operators are registered and which are faulty, and so what the protocol must still
 * achieve.
 */

import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { parseCertifiedBody } from '../../../sdk/protocol/output.ts'
import { isAbsent } from '../../../sdk/protocol/terms.ts'
import type { Output } from '../../../sdk/protocol/types.ts'
import { activeHash } from '../../kms/epoch/kit.ts'
import { isFaulty } from '../../kms/epoch/service.ts'
import type { SimNode, World } from '../../kms/epoch/world.ts'

export type Ledger = {
  /** In the operator set on the chain. */
  registered: Set<SimNode>
  /** Operators that announced a leave, with its expiry in Unix seconds. */
  leaves: Map<SimNode, number>
  isLeaving(sim: SimNode): boolean
  /** Currently Byzantine. */
  byzantine: Set<SimNode>
  /** Currently affected by a fault of their own. */
  troubled: Set<SimNode>
  /** Not restarted until their fault ends. */
  heldDown: Set<SimNode>
  /**
   * Lost their state. They count as damaged until they hold the newest share and this many outputs
   * exist.
   */
  damaged: Map<SimNode, number>
  /**
   * Peers may know an encryption key that this node no longer has. Its current key reaches them
   * within two epochs.
   */
  mistaken(sim: SimNode): void
  /**
   * Leave and return at will, so future committees may lack them, until this time (Unix seconds)
   * and number of outputs.
   */
  wandering: Map<SimNode, { until: number; outputs: number }>
  newest(): Hash32 | undefined
  /** A node that holds a share of the newest output and stays. */
  memberAt(index: number): SimNode | undefined
  /** Whether the active and upcoming committees tolerate this node as one more faulty member. */
  mayFail(sim: SimNode): boolean
  /** Whether the others tolerate the current faults without this node. */
  mayWander(sim: SimNode): boolean
  /** Whether this set would tolerate the current faults. */
  mayBecome(coming: ReadonlySet<SimNode>): boolean
  /** Known to be faulty, so convergence does not wait for it. */
  isExcused(sim: SimNode): boolean
  /** Convicted lately, or about to be. */
  isBarred(sim: SimNode): boolean
  /** Its current dealing may get it convicted later, which bars it from dealing for a while. */
  suspect(sim: SimNode): void
  /** Updates which nodes have recovered. */
  review(): void
}

/** Longer than a convicted dealer is barred. */
const BARRED_OUTPUTS = 10

export function createLedger(world: World): Ledger {
  const addressOf = (sim: SimNode): Address => sim.identity.info.address
  /** For each dealer that is or will be convicted, the number of outputs at that time. */
  const barred = new Map<Address, number>()
  const newestOutput = () => world.witness.history.at(-1)
  const isBarred = (sim: SimNode): boolean => {
    const since = barred.get(addressOf(sim))
    return since !== undefined && world.witness.history.length - since <= BARRED_OUTPUTS
  }
  /** Members that the last outputs omit after an injected fault. Any other omission violates I19. */
  const withoutShare = (): ReadonlySet<Address> =>
    new Set(
      [...postedOutputs(world), ...[newestOutput()?.output ?? []].flat()].flatMap(
        ({ members, epoch }) =>
          members
            .filter(isAbsent)
            .map(({ address }) => address)
            .filter((address) => isFaulty(world, address, epoch)),
      ),
    )
  const mayGo = (sim: SimNode): boolean => ledger.wandering.has(sim) || ledger.isLeaving(sim)
  /** Assumes the worst case: every member that may leave has left, except the faulty ones. */
  const canBear = (set: ReadonlySet<SimNode>, one: SimNode | undefined): boolean => {
    const without = withoutShare()
    const fails = (sim: SimNode): boolean =>
      sim === one ||
      ledger.isExcused(sim) ||
      ledger.troubled.has(sim) ||
      isBarred(sim) ||
      without.has(addressOf(sim))
    const left = [...set].filter((sim) => fails(sim) || !mayGo(sim))
    const failing = left.filter(fails)
    return failing.length === 0 || failing.length <= left.length - thresholdOf(left.length)
  }
  /** Under the limits, two established members cannot lose one, and one cannot gain a newcomer. */
  const least = world.options.admission.newcomerSeconds > 0 ? 4 : 1
  const enoughStay = (set: ReadonlySet<SimNode>): boolean =>
    [...set].filter((sim) => !mayGo(sim)).length >= least
  const ledger: Ledger = {
    registered: new Set(),
    leaves: new Map(),
    isLeaving: (sim) => (ledger.leaves.get(sim) ?? 0) >= world.chain.finalTime(),
    byzantine: new Set(),
    troubled: new Set(),
    heldDown: new Set(),
    damaged: new Map(),
    wandering: new Map(),
    mistaken: (sim) => void ledger.damaged.set(sim, world.witness.history.length + 2),
    newest: () => newestOutput()?.hash,
    memberAt: (index) => {
      const members = world.nodes.filter((sim) => isMember(world, sim, ledger))
      return members[index % Math.max(1, members.length)]
    },
    isExcused: (sim) =>
      ledger.byzantine.has(sim) || ledger.damaged.has(sim) || ledger.heldDown.has(sim),
    mayFail: (sim) => {
      const newest = newestOutput()?.output
      // An output that is posted but not final may become active after the operators that it omits
      // have stopped leaving.
      const outputs = [...postedOutputs(world), ...(newest === undefined ? [] : [newest])]
      const made = outputs.map(({ members }) => {
        const addresses = new Set(members.map(({ address }) => address))
        return new Set(world.nodes.filter((other) => addresses.has(addressOf(other))))
      })
      return [...made, ledger.registered].every((set) => canBear(set, sim))
    },
    mayWander: (sim) =>
      ledger.mayBecome(new Set([...ledger.registered].filter((other) => other !== sim))),
    mayBecome: (coming) => enoughStay(coming) && canBear(coming, undefined),
    suspect: (sim) => void barred.set(addressOf(sim), world.witness.history.length),
    isBarred,
    review: () => {
      const newest = ledger.newest()
      const outputs = world.witness.history.length
      for (const [sim, least] of ledger.damaged)
        if (outputs >= least && newest !== undefined && activeHash(world, sim) === newest)
          ledger.damaged.delete(sim)
      for (const [sim, { until, outputs: least }] of ledger.wandering)
        if (world.chain.finalTime() > until && outputs >= least) ledger.wandering.delete(sim)
      for (const dealer of world.witness.convicted.keys())
        barred.set(dealer, world.witness.history.length)
      world.witness.convicted.clear()
    },
  }
  return ledger
}

/** The last posted outputs, final or not. Forged posts can only make the ledger more cautious. */
function postedOutputs(world: World): Output[] {
  return world.chain
    .entries()
    .slice(-3)
    .flatMap(({ body }) => {
      try {
        return [parseCertifiedBody(body).output]
      } catch (error) {
        if (isEigenxError(error)) return []
        throw error
      }
    })
}

function isMember(world: World, sim: SimNode, ledger: Ledger): boolean {
  const newest = world.witness.history.at(-1)?.output
  const { address } = sim.identity.info
  return (
    ledger.registered.has(sim) &&
    !ledger.isLeaving(sim) &&
    (newest === undefined || newest.members.some((member) => member.address === address))
  )
}
