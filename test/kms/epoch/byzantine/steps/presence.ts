/** The moves with a member's registration, URL and process. Repeating one takes it back. */
import { boot, createIdentities, kill } from '../../kit.ts'
import type { Identity } from '../../world.ts'
import { addressOf, type Messages, type Scene } from './scene.ts'
import type { MoveOf } from './step.ts'

function otherIdentity({ world, attacker: { sim, identities } }: Scene): Identity {
  const { info } = sim.identity
  const known = identities.find((one) => one.info.signingKey !== info.signingKey)
  if (known !== undefined) return known
  const taken = world.nodes.map(addressOf)
  const unused = createIdentities(2 * taken.length).filter(
    (one) => !taken.includes(one.info.address),
  )
  const other = unused[world.nodes.indexOf(sim)] as Identity
  const identity = {
    ...other,
    info: { ...info, signingKey: other.info.signingKey },
    signer: { ...other.signer, operator: info.address },
  }
  identities.push(identity)
  return identity
}

async function changeRegistration(scene: Scene, { what }: MoveOf<'registers'>): Promise<void> {
  const { chain, options } = scene.world
  const { sim } = scene.attacker
  const entry = chain.members.find(({ address }) => address === addressOf(sim))
  const others = chain.members.filter((one) => one !== entry)
  // The guarantee holds only while the registry and the lists permit a committee.
  const isListed = options.exactMembers !== undefined
  if (what === 'out and in') {
    const staying = others.filter(({ address }) =>
      scene.state.leaves.every(({ operator }) => operator !== address),
    )
    if (entry === undefined) chain.members = [...others, sim.identity.info]
    else if (!isListed && staying.length >= options.admission.leastMembers) chain.members = others
    return
  }
  if (entry === undefined || (what === 'another signing key' && isListed)) return
  const moved = { ...sim.identity.info, socket: `http://moved-${++scene.coalition.serial}` }
  if (what === 'another URL') sim.identity = { ...sim.identity, info: moved }
  if (what === 'another signing key') {
    kill(sim)
    sim.identity = otherIdentity(scene)
    await boot(scene.world, sim)
  }
  const dies = what === 'a dead URL' && entry.socket === sim.identity.info.socket
  const changed = dies ? moved : sim.identity.info
  chain.members = chain.members.map((one) => (one === entry ? changed : one))
}

export async function register(scene: Scene, move: MoveOf<'registers'>): Messages {
  if (scene.coalition.mayRegister)
    await scene.shared(addressOf(scene.attacker.sim), () => changeRegistration(scene, move))
  return []
}

export async function dropMessages(
  { attacker, receiver }: Scene,
  { of }: MoveOf<'drops messages'>,
): Messages {
  const name = `${addressOf(receiver)} ${of}`
  if (!attacker.dropped.delete(name)) attacker.dropped.add(name)
  return []
}

export async function impairUrl(
  { attacker: { sim }, shared }: Scene,
  { how }: MoveOf<'impairs its URL'>,
): Messages {
  sim[how] = shared(`${addressOf(sim)} ${how}`, () => !sim[how])
  return []
}
