/** Attackers that repeat their steps (`step.ts`) until a run ends. */
import type { PeerHandler } from '../../../../../kms/epoch/ports.ts'
import { toHex } from '../../../../../sdk/bytes.ts'
import { messageKind } from '../../../../../sdk/protocol/codec.ts'
import { ristrettoPublicKey } from '../../../../../sdk/protocol/ristretto.ts'
import { seededRng } from '../../sim-ports.ts'
import type { SimNode, World } from '../../world.ts'
import { encryptionSecretsOf } from '../forge.ts'
import { acknowledge, complain, deal, post, proposeCandidate, signCandidates } from './attempts.ts'
import { dropMessages, impairUrl, register } from './presence.ts'
import { type Attacker, addressOf, type Coalition, type Messages, type Scene } from './scene.ts'
import { isOpenToThief, type Move, type MoveOf, type Step } from './step.ts'
import { proposeTerms, pushRecords, sayLeave, serveKey } from './terms.ts'
import { occasionOf } from './triggers.ts'

/** Apart from its steps, an active member follows the protocol, and a silent one only listens. */
export type Role = 'active member' | 'silent member' | 'thief'

export type Attack = {
  /** Call this before every turn. */
  prepareTurn(): void
  /** From now on, the registry refuses the attackers' transactions. */
  closeRegistry(): void
}

const PERFORM: { [K in Move['kind']]: (scene: Scene, move: MoveOf<K>) => Messages } = {
  'serves a key': serveKey,
  'pushes a record': pushRecords,
  'proposes terms': proposeTerms,
  deals: deal,
  acknowledges: acknowledge,
  complains: complain,
  'proposes a candidate': proposeCandidate,
  signs: signCandidates,
  posts: post,
  'says a leave': sayLeave,
  registers: register,
  'drops messages': dropMessages,
  'impairs its URL': impairUrl,
}

/** A step, how often it was taken, and its last occasion for each receiver. */
type Routine = { step: Step; round: number; occasions: Map<string, unknown> }
type Delivery = { receiver: SimNode; message: Uint8Array }

/** @param onStep - Is called whenever a step is taken. */
export function beginAttack(
  world: World,
  roles: ReadonlyMap<SimNode, Role>,
  steps: readonly Step[],
  onStep: (step: Step) => void,
): Attack {
  const dealsByHand = steps.some(({ move }) => move.kind === 'deals')
  const coalition: Coalition = {
    world,
    rng: seededRng(world.seed, 'attackers'),
    attackers: [...roles].map(([sim, role]) => enlist(world, sim, role, dealsByHand)),
    records: [],
    leaves: new Set(),
    secrets: new Map(),
    dealings: new Map(),
    complaints: new Map(),
    serial: 0,
    mayRegister: true,
  }
  for (const { sim } of coalition.attackers) readSecrets(coalition, sim)
  const routines = steps.map((step): Routine => ({ step, round: 0, occasions: new Map() }))
  const [own, tapped] = [new WeakSet<Uint8Array>(), new WeakSet<PeerHandler>()]

  /** A step's messages go out together, so that no receiver forwards its own to another first. */
  const take = async (isDue: (step: Step) => boolean, receivers = world.nodes): Promise<void> => {
    const responses: unknown[] = []
    try {
      for (const routine of routines.filter(({ step }) => isDue(step))) {
        const deliveries = await makeMoves(coalition, routine, receivers)
        if (deliveries !== undefined) onStep(routine.step)
        for (const { receiver, message } of deliveries ?? []) {
          own.add(message)
          responses.push(receiver.node?.handler.receive(message))
        }
      }
    } catch (error) {
      world.witness.violations.push(`an attack failed: ${(error as Error).stack}`)
    }
    // The attackers can overtake an honest message, but cannot hold it back beyond this turn.
    await Promise.race([
      Promise.all(responses),
      new Promise<void>((run) => world.afterPolls.push(run)),
    ])
  }

  const tap = (sim: SimNode, handler: PeerHandler): void => {
    const { receive } = handler
    tapped.add(handler)
    handler.receive = async (message) => {
      const isDue = ({ when }: Step): boolean => when === `a ${messageKind(message)} is in transit`
      if (!own.has(message) && steps.some(isDue)) await take(isDue, [sim])
      return receive(message)
    }
  }

  const takeTimed = (isEarly: boolean) => (): void =>
    void take((step) => step.isEarly === isEarly && !step.when.endsWith('in transit'))
  return {
    prepareTurn: () => {
      observe(coalition)
      for (const sim of world.nodes)
        if (sim.node && !tapped.has(sim.node.handler)) tap(sim, sim.node.handler)
      world.timers.push({ at: 0, run: takeTimed(true) })
      world.afterPolls.push(takeTimed(false))
    },
    closeRegistry: () => {
      coalition.mayRegister = false
    },
  }
}

/** @param dealsByHand - A receiver keeps a dealer's first dealing, which must not be its node's. */
function enlist(world: World, sim: SimNode, role: Role, dealsByHand: boolean): Attacker {
  const attacker: Attacker = {
    sim,
    isThief: role === 'thief',
    identities: [sim.identity],
    served: new Map(),
    dropped: new Set(),
  }
  world.byzantine.add(addressOf(sim))
  world.coalition.add(addressOf(sim))
  if (attacker.isThief) return attacker
  const isSilent = role === 'silent member'
  sim.rpc = { ...sim.rpc, refuses: isSilent }
  sim.tamper = (message, receiver) => {
    const kind = messageKind(message)
    const isDropped = [kind, 'every kind'].some((of) => attacker.dropped.has(`${receiver} ${of}`))
    return isSilent || isDropped || (dealsByHand && kind === 'dealing') ? undefined : message
  }
  sim.announces = async (requester) =>
    (attacker.served.get(requester) ?? sim.node?.handler.encryptionKey)?.()
  return attacker
}

function readSecrets({ secrets }: Coalition, sim: SimNode): void {
  for (const secret of encryptionSecretsOf(sim))
    secrets.set(toHex(ristrettoPublicKey(secret)), secret)
}

function observe(coalition: Coalition): void {
  const { world, attackers, records, leaves } = coalition
  for (const { sim, isThief } of attackers) if (!isThief) readSecrets(coalition, sim)
  for (const { node } of world.nodes) {
    if (node?.cache === undefined) continue
    const { keys, runtime } = node.cache
    if (!records.includes(keys.record)) records.push(keys.record)
    for (const leave of runtime.state().leaves) leaves.add(leave)
  }
}

function actorsOf({ attackers }: Coalition, { step, round }: Routine): readonly Attacker[] {
  const able = attackers.filter(({ isThief }) => !isThief || isOpenToThief(step.move.kind))
  if (step.by === 'all') return able
  const index = { 'the first': 0, 'the last': able.length - 1, 'each in turn': round }[step.by]
  return able.filter((_, i) => i === index % able.length)
}

/** @returns `undefined` if the step is due for no receiver. */
async function makeMoves(
  coalition: Coalition,
  routine: Routine,
  receivers: readonly SimNode[],
): Promise<Delivery[] | undefined> {
  const { world } = coalition
  const { step, round, occasions } = routine
  const values = new Map<string, unknown>()
  const shared = <T>(name: string, make: () => T): T => {
    if (!values.has(name)) values.set(name, make())
    return values.get(name) as T
  }
  let deliveries: Delivery[] | undefined
  for (const [turn, attacker] of actorsOf(coalition, routine).entries())
    for (const receiver of receivers) {
      const place = world.nodes.indexOf(receiver)
      const move = step.to.includes(place) ? step.move : step.otherwise
      const runtime = receiver.node?.cache?.runtime
      if (move === undefined || runtime === undefined) continue
      const [state, view] = [runtime.state(), runtime.view()]
      const scene = {
        coalition,
        world,
        attacker,
        step,
        round,
        shared,
        receiver,
        place,
        state,
        view,
      }
      const occasion = occasionOf(scene) ?? false
      if (occasion === false || occasions.get(`${turn} ${place}`) === occasion) continue
      occasions.set(`${turn} ${place}`, occasion)
      const messages = await PERFORM[move.kind](scene, move as never)
      deliveries = [...(deliveries ?? []), ...messages.map((message) => ({ receiver, message }))]
    }
  if (deliveries !== undefined) routine.round += 1
  return deliveries
}
