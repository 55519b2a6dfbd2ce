/**
 * What the attackers know and have when they make a move. They read each node's stored state, its
 * view and its announced key, which every version has, and none of its caches.
 */
import type { NodeState, View } from '../../../../../kms/epoch/rules/state.ts'
import type { Address, BlockRef, Hash32 } from '../../../../../sdk/chain/types.ts'
import type { Rng } from '../../../../../sdk/crypto/scalars.ts'
import type { EncryptionKeyRecord } from '../../../../../sdk/protocol/terms.ts'
import type { Leave } from '../../../../../sdk/protocol/types.ts'
import type { Identity, SimNode, World } from '../../world.ts'
import type { Step } from './step.ts'

export type Attacker = {
  sim: SimNode
  /** A thief has a copy of the member's disk, and the member itself stays honest. */
  isThief: boolean
  /** One for each signing key that it has registered. */
  identities: Identity[]
  /** By requester, what its URL serves in place of its node's key. */
  served: Map<Address, () => Promise<Uint8Array | undefined>>
  /** The messages of its node that it drops, as receiver and kind. */
  dropped: Set<string>
}

/** What the attackers share. */
export type Coalition = {
  world: World
  rng: Rng
  attackers: readonly Attacker[]
  /** Every key record and every leave so far, oldest first. */
  records: EncryptionKeyRecord[]
  leaves: Set<Leave>
  /** Their secret encryption keys, by the public key in hex. */
  secrets: Map<string, bigint>
  /** Their dealings by attempt, dealer and variant, and the complaints that they can make. */
  dealings: Map<string, Uint8Array>
  complaints: Map<Hash32, Uint8Array>
  /** Counts what they number: keys and records. */
  serial: number
  /** Whether the registry still takes their transactions. */
  mayRegister: boolean
}

/** One attacker's move towards one receiver. */
export type Scene = {
  coalition: Coalition
  world: World
  attacker: Attacker
  step: Step
  /** How often the step was taken before. */
  round: number
  /** Makes a value once for all receivers of this round. */
  shared<T>(name: string, make: () => T): T
  receiver: SimNode
  place: number
  state: NodeState
  view: View
}

/** What a move sends to its receiver. */
export type Messages = Promise<readonly Uint8Array[]>

export const addressOf = (sim: SimNode): Address => sim.identity.info.address

export const attackerAt = ({ attackers }: Coalition, address: Address): Attacker | undefined =>
  attackers.find(({ sim }) => addressOf(sim) === address)

/** The attacker with the signing key that the registry had at this block. */
export function signerAt(world: World, { sim, identities }: Attacker, block?: BlockRef): SimNode {
  const set = block ? world.chain.membersAt(block.number) : world.chain.finalMembers()
  const key = set.find(({ address }) => address === addressOf(sim))?.signingKey
  return {
    ...sim,
    identity: identities.find(({ info }) => info.signingKey === key) ?? sim.identity,
  }
}
