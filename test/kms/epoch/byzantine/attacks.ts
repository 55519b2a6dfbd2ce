/** The attacks of a Byzantine member on a reshare, by name, for the scenarios and the soak. */
import { equalBytes } from '../../../../sdk/bytes.ts'
import type { Address } from '../../../../sdk/chain/types.ts'
import { messageKind } from '../../../../sdk/protocol/codec.ts'
import { encodeComplaint, makeComplaint } from '../../../../sdk/protocol/complaint.ts'
import { type Dealing, parseDealing } from '../../../../sdk/protocol/dealing.ts'
import { randomScalar } from '../group.ts'
import { seededRng } from '../sim-ports.ts'
import type { SimNode, Tamper, World } from '../world.ts'
import { type Act, actsOnLog } from './chain.ts'
import { fillsPlaces, namesForeignDealings } from './dealings.ts'
import { convictsItself, floodsCandidates, floodsComplaints, takesAllPlaces } from './floods.ts'
import {
  changedBy,
  dealsInstead,
  encryptionSecretsOf,
  forgeDealing,
  signedBy,
  spoilShare,
} from './forge.ts'
import {
  announcesEverNew,
  announcesNoKey,
  announcesToEachAnother,
  leavesAndReturns,
} from './keys.ts'
import { floodsAttempts, proposesTo } from './proposer.ts'
import { dealsZero } from './zero-share.ts'

export type Attack = {
  /** Alters each outgoing message. */
  tamper?: Tamper
  /** Refuses to serve the bodies that it has. */
  withholds?: boolean
  /** Its response to a request for its encryption key. */
  announces?: SimNode['announces']
  /** An additional action on every turn. */
  act?: Act
  /** Undoes its effects on other nodes. */
  end?: () => void
}

type Attacker = { world: World; sim: SimNode; rng: (length: number) => Uint8Array; dice: Dice }
type Dice = World['dice']

export const ATTACKS = {
  /** Sends two valid dealings, each to half of the members. */
  equivocates: (attacker) => {
    const forged = new Map<string, Promise<Dealing>>()
    return {
      tamper: dealsInstead(attacker.sim, async (dealing, receiver) => {
        if (placeOf(attacker.world, receiver) % 2 === 0) return dealing
        const known = forged.get(dealing.attemptId) ?? reforge(attacker, dealing, {})
        forged.set(dealing.attemptId, known)
        return known
      }),
    }
  },
  /** To some of the others. */
  'deals wrong shares': (attacker) => spoilsFor(attacker, () => attacker.dice.chance(0.5)),
  /** To members that are offline. */
  'deals wrong shares to the absent': (attacker) =>
    spoilsFor(attacker, (sim) => sim.node === undefined || sim.hangs),
  /** To a member whose complaint the others do not receive, so that it must go on chain. */
  'deals wrong shares to the silenced': (attacker) => {
    const others = attacker.world.nodes.filter(
      (sim) => sim !== attacker.sim && sim.node !== undefined,
    )
    const victim = others[attacker.dice.below(Math.max(1, others.length))]
    if (victim !== undefined) victim.muted = true
    const end = () => {
      if (victim !== undefined) victim.muted = false
    }
    return { ...spoilsFor(attacker, (sim) => sim === victim), end }
  },
  'deals too high a degree': (attacker) => forges(attacker, { degree: 1 }),
  'deals too low a degree': (attacker) => forges(attacker, { degree: -1 }),
  'deals a stale share': (attacker) => {
    const old = [...(attacker.sim.node?.keyRing().shares ?? [])]
    return forges(attacker, { constant: (prev) => old.findLast(([hash]) => hash !== prev)?.[1] })
  },
  'deals a random constant': (attacker) =>
    forges(attacker, { constant: () => randomScalar(attacker.rng) }),
  'deals itself a share of zero': (attacker) => dealsZero(attacker),
  'withholds bodies': (attacker) => ({
    withholds: true,
    tamper: dealsInstead(attacker.sim, async (dealing) =>
      attacker.dice.chance(0.5) ? dealing : undefined,
    ),
  }),
  'complains falsely': (attacker) => ({ tamper: complainsFalsely(attacker) }),
  'sends garbage': ({ rng }) => ({
    tamper: (message) => {
      const [choice = 0, at = 0] = rng(2)
      if (choice < 60) return rng(200)
      if (choice < 120) return message.slice(0, -1)
      if (choice < 200) return message.map((byte, i) => (i === at % message.length ? ~byte : byte))
      return message
    },
  }),
  'says nothing': () => ({ withholds: true, tamper: () => undefined }),
  'proposes what nobody can check': (attacker) => proposesTo(attacker, 'unavailable'),
  'proposes differently to everyone': (attacker) => proposesTo(attacker, 'different'),
  'proposes nonsense': (attacker) => proposesTo(attacker, 'nonsense'),
  'proposes dealings of other attempts': (attacker) => namesForeignDealings(attacker),
  "fills the others' places": (attacker) => fillsPlaces(attacker),
  'floods with candidates': (attacker) => floodsCandidates(attacker),
  'takes all places for candidates': (attacker) => takesAllPlaces(attacker),
  /** And proves it to only some members. */
  'deals wrong shares to itself': (attacker) =>
    convictsItself(attacker, () => attacker.dice.chance(0.4)),
  'deals wrong shares to itself without end': (attacker) => floodsComplaints(attacker),
  'floods with attempts': (attacker) => floodsAttempts(attacker),
  'spams the log': (attacker) => actsOnLog(attacker),
  'announces a key that is none': (attacker) => announcesNoKey(attacker),
  'announces to each another number': (attacker) => announcesToEachAnother(attacker),
  'announces ever new keys': (attacker) => announcesEverNew(attacker),
  'leaves and returns': (attacker) => leavesAndReturns(attacker),
} satisfies Record<string, (attacker: Attacker) => Attack>

export type AttackName = keyof typeof ATTACKS
export const ATTACK_NAMES = Object.keys(ATTACKS) as AttackName[]

/**
 * Makes the member run this attack.
 * @returns A function that makes it honest again.
 */
export function corrupt(
  world: World,
  sim: SimNode,
  which: AttackName | ((attacker: Attacker) => Attack),
): () => void {
  const seed = `${world.seed}/${world.clock}/${sim.identity.info.address}`
  const attack: Attack = (typeof which === 'string' ? ATTACKS[which] : which)({
    world,
    sim,
    rng: seededRng(world.seed, seed),
    dice: world.dice,
  })
  world.byzantine.add(sim.identity.info.address)
  installCounted(sim, attack)
  return () => {
    attack.end?.()
    sim.tamper = undefined
    sim.withholds = false
    sim.announces = undefined
    sim.act = undefined
  }
}

/** Counts the attack's faulty actions, except those of `act`, which counts its own. */
function installCounted(sim: SimNode, { tamper, announces, act, withholds }: Attack): void {
  sim.withholds = withholds ?? false
  sim.act = act
  sim.tamper = async (message, receiver) => {
    if (tamper === undefined) return message
    const said = await tamper(message, receiver)
    if (said === undefined || !equalBytes(said, message)) sim.faultyActions += 1
    return said
  }
  sim.announces =
    announces &&
    ((requester) => {
      sim.faultyActions += 1
      return announces(requester)
    })
}

const placeOf = (world: World, address: Address): number =>
  world.nodes.findIndex((sim) => sim.identity.info.address === address)

/**
 * A forged replacement for the attacker's dealing; `undefined` if it lacks the attempt or a share.
 */
function reforge(
  { world, sim, rng }: Attacker,
  dealing: Dealing,
  change: { degree?: number; constant?: (prev: string) => bigint | undefined },
): Promise<Dealing> {
  const terms = world.overheard.terms.get(dealing.attemptId)
  const share = terms === undefined ? undefined : sim.node?.keyRing().shares.get(terms.prev)
  if (terms === undefined || share === undefined) return Promise.resolve(dealing)
  const constant = change.constant === undefined ? share : change.constant(terms.prev)
  const degree = Math.max(0, terms.threshold - 1 + (change.degree ?? 0))
  return signedBy(
    sim,
    forgeDealing({
      terms,
      dealer: sim.identity.info.address,
      constant: constant ?? share,
      degree,
      rng,
    }),
  )
}

function forges(attacker: Attacker, change: Parameters<typeof reforge>[2]): Attack {
  const forged = new Map<string, Promise<Dealing>>()
  return {
    tamper: dealsInstead(attacker.sim, (dealing) => {
      const known = forged.get(dealing.attemptId) ?? reforge(attacker, dealing, change)
      forged.set(dealing.attemptId, known)
      return known
    }),
  }
}

/** Everybody gets the same dealing, in which the shares of the chosen victims are wrong. */
function spoilsFor(attacker: Attacker, isVictim: (sim: SimNode) => boolean): Attack {
  const { world, sim } = attacker
  const spoilt = new Map<string, Promise<Dealing>>()
  const spoil = (dealing: Dealing): Promise<Dealing> => {
    const members = world.overheard.terms.get(dealing.attemptId)?.members ?? []
    const shares = members.reduce<readonly Uint8Array[]>((kept, { address }, i) => {
      const victim = world.nodes[placeOf(world, address)]
      return victim !== undefined && victim !== sim && isVictim(victim) ? spoilShare(kept, i) : kept
    }, dealing.shares)
    return changedBy(sim, dealing, { shares })
  }
  return {
    tamper: dealsInstead(sim, (dealing) => {
      const known = spoilt.get(dealing.attemptId) ?? spoil(dealing)
      spoilt.set(dealing.attemptId, known)
      return known
    }),
  }
}

/**
 * Replaces every other acknowledgement with a complaint that has a wrong secret, or is about a
 * valid dealing.
 */
function complainsFalsely({ world, sim, rng, dice }: Attacker): Tamper {
  return async (message) => {
    if (messageKind(message) !== 'acks' || dice.chance(0.5)) return message
    const bodies = world.nodes.flatMap(({ medium }) => [...medium.blobs.values()])
    const dealings = bodies.filter((body) => messageKind(body) === 'dealing')
    const bytes = dealings[dice.below(Math.max(1, dealings.length))]
    if (bytes === undefined) return message
    const [choice = 0, foreign = 0] = rng(2)
    const own = choice < 128 ? encryptionSecretsOf(sim).at(-1) : undefined
    const secret = own ?? BigInt(foreign + 2)
    const recipient = sim.identity.info.address
    const made = makeComplaint({ recipient, secret, dealing: parseDealing(bytes), bytes }, 5n)
    if (made === undefined) return message
    const body = encodeComplaint(made)
    const epoch = (sim.node?.status().nextEpoch ?? 1) - 1
    if (dice.chance(0.3)) await world.chain.log.complain({ epoch, body })
    return body
  }
}
