/** How a simulated node obtains checkpoints, and how its peers misbehave there. */
import type { CheckpointPort } from '../../../kms/epoch/ports.ts'
import { encodeEndorsement, endorse, parseEndorsement } from '../../../sdk/protocol/checkpoint.ts'
import type { LogPosition } from '../../../sdk/protocol/types.ts'
import { ringOf, type SimNode, type World } from './world.ts'

const firstResponses = new WeakMap<SimNode, Uint8Array>()

export function checkpointsOf(world: World, sim: SimNode): CheckpointPort {
  const { chain } = world
  return {
    // Less than an epoch, so that short outages lead to checkpoints too.
    lagSeconds: world.checkpoints && (world.checkpointLagSeconds ?? 10),
    blockAt: async (number) => chain.blockAt(number),
    scan: async (final, cursor) => {
      const from = cursor?.next ?? 0n
      if (from > final.number) return undefined
      const isInPage = ({ block }: LogPosition): boolean =>
        from <= block.number && block.number <= final.number
      return {
        events: {
          entries: chain.entries().filter(isInPage),
          complaints: chain.complaints().filter(isInPage),
        },
        cursor: { next: final.number + 1n, lastPost: 0n },
      }
    },
    fetch: async ({ address }) => {
      const peer = world.nodes.find(({ identity }) => identity.info.address === address)
      if (peer === undefined || peer.hangs || world.partition(sim.identity.info.address, address))
        return undefined
      const response = await peer.node?.handler.checkpoint?.()
      if (response === undefined || world.checkpoints === 'withheld') return undefined
      if (!firstResponses.has(peer)) firstResponses.set(peer, response)
      if (world.checkpoints === 'stale') return firstResponses.get(peer)
      return world.checkpoints === 'forged' ? forge(world, peer, response) : response
    },
  }
}

/**
 * A checkpoint that would make its reader ignore all further epochs. t - 1 members endorse it with
 * their real shares, and the network puts it into the responses of the others.
 */
function forge({ domain }: World, peer: SimNode, response: Uint8Array): Uint8Array {
  const honest = parseEndorsement(response)
  const { log, sets } = honest.checkpoint
  const forged = { ...honest, checkpoint: { sets, log: { ...log, nextEpoch: 1_000_000 } } }
  const [active] = log.winners
  const share = active && ringOf(peer).shares.get(active.hash)
  const colluders = active?.output.members.slice(0, active.output.threshold - 1) ?? []
  const colludes =
    share !== undefined && colluders.some(({ address }) => address === honest.operator)
  return encodeEndorsement(
    colludes ? endorse(domain, forged, share, (length) => new Uint8Array(length).fill(1)) : forged,
  )
}
