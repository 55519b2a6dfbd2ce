/** The membership commands' guards, run against a simulated set. Invariant I16 checks what follows. */
import type { MembershipDeps } from '../../../kms/membership/deps.ts'
import { checkRemoval } from '../../../kms/membership/removal.ts'
import { reportStatus } from '../../../kms/telemetry/report.ts'
import { EigenxError, isEigenxError } from '../../../sdk/errors.ts'
import { encodeCertifiedBody } from '../../../sdk/protocol/output.ts'
import { keyServiceOf, ringOf, type SimNode, type World } from './world.ts'

export function commandDeps(world: World): MembershipDeps {
  const reach = ({ address }: { address: string }) => {
    const sim = world.nodes.find(({ identity }) => identity.info.address === address)
    if (sim?.node !== undefined && !sim.hangs) return { sim, node: sim.node }
    throw new EigenxError('AGENT_UNREACHABLE', 'The operator is down.', { endpoint: address })
  }
  return {
    domain: world.domain,
    membership: world.chain.membership,
    sleep: async () => undefined,
    peers: { push: async (peer, message) => reach(peer).node.handler.receive(message) },
    fetchOutput: async (peer) => {
      const active = keyServiceOf(world, reach(peer).sim).activeOutput()
      return active && encodeCertifiedBody(active)
    },
    fetchReport: async (peer) => {
      const { sim, node } = reach(peer)
      const facts = { keys: keyServiceOf(world, sim), epoch: node.status(), chainId: 31337 }
      const process = { startedAtMs: 0, accepting: true }
      return reportStatus({ ...facts, operator: peer.address, node: process }, world.clock)
    },
  }
}

/** `network remove`. @returns The refusal; `undefined` when the operators were removed. */
export async function networkRemove(
  world: World,
  sims: readonly SimNode[],
  deps = commandDeps(world),
): Promise<string | undefined> {
  const registered = world.chain.members.map(({ address }) => address)
  try {
    await checkRemoval(
      deps,
      registered,
      sims.map(({ identity }) => identity.info.address),
    )
  } catch (error) {
    if (isEigenxError(error)) return error.message
    throw error
  }
  deregister(world, sims)
  return undefined
}

/** Takes operators out of the registry as a command does, and has I16 watch the result. */
export function deregister(world: World, sims: readonly SimNode[]): void {
  const { chain, witness } = world
  const gone = sims.map(({ identity }) => identity.info.address)
  chain.members = chain.members.filter(({ address }) => !gone.includes(address))
  const active = witness.history.findLast(({ output }) => output.activateAt * 1000 <= world.clock)
  if (active === undefined) return
  const hasLostShare = (sim: SimNode): boolean =>
    active.output.members.some(({ address }) => address === sim.identity.info.address) &&
    ringOf(sim).shares.size === 0
  const remaining = world.nodes
    .filter((sim) => sim.node !== undefined && !hasLostShare(sim))
    .map(({ identity }) => identity.info.address)
    .filter((operator) => chain.members.some(({ address }) => address === operator))
  witness.commands.push({
    epoch: active.output.epoch,
    at: chain.now(),
    remaining: new Set(remaining),
  })
}
