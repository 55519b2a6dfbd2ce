/** A registrar and the members that collude with it. They post whatever they can sign. */
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { sortByAddress } from '../../../sdk/protocol/codec.ts'
import { outputStatement } from '../../../sdk/protocol/messages.ts'
import { encodeCertifiedBody, outputHash } from '../../../sdk/protocol/output.ts'
import { attemptIdOf } from '../../../sdk/protocol/terms.ts'
import type { Output } from '../../../sdk/protocol/types.ts'
import type { SimNode, World } from './world.ts'

const addressOf = (sim: SimNode) => sim.identity.info.address

export function collude(world: World, sims: readonly SimNode[]): void {
  for (const sim of sims) world.coalition.add(addressOf(sim))
}

export function setRegistry(world: World, sims: readonly SimNode[]): void {
  world.chain.members = sims.map(({ identity }) => identity.info)
}

/**
 * Posts a successor that nobody dealt, without a veto window, signed by the coalition's members in
 * the committee. It wins if the committee is the final registry and they are a threshold of it.
 */
export async function postForgedOutput(
  world: World,
  previous: { hash: Hash32; output: Output },
  committee: readonly SimNode[],
  change: Partial<Output> = {},
): Promise<{ hash: Hash32; output: Output }> {
  const { domain, chain } = world
  const { block: configBlock } = await chain.membership.current()
  const sorted = sortByAddress(committee, addressOf)
  const keys = new Map(previous.output.members.map((one) => [one.address, one.encryptionKey]))
  const soon = Math.max(chain.now() + 2, previous.output.activateAt + 1)
  const output: Output = {
    ...previous.output,
    epoch: previous.output.epoch + 1,
    prev: previous.hash,
    configBlock,
    leaves: [],
    threshold: thresholdOf(sorted.length),
    members: sorted.map(addressOf).map((address) => ({
      address,
      encryptionKey: keys.get(address) ?? new Uint8Array(32),
    })),
    dealings: previous.output.members.map(({ address }) => ({
      dealer: address,
      hash: `0x${'ee'.repeat(32)}`,
    })),
    publicShares: sorted.map(() => previous.output.mpk),
    postBy: soon,
    vetoBy: soon,
    activateAt: soon,
    ...change,
  }
  const hash = outputHash(domain, output)
  const statement = outputStatement(domain, attemptIdOf(domain, output), hash)
  const signatures = await Promise.all(
    sorted
      .filter((sim) => world.coalition.has(addressOf(sim)))
      .map(async (sim) => ({
        operator: addressOf(sim),
        signature: await sim.identity.signer.sign(statement),
      })),
  )
  world.witness.forged.add(hash)
  const body = encodeCertifiedBody({ output, certificate: { signatures } })
  await chain.log.post({ epoch: output.epoch, prev: output.prev, outputHash: hash, body })
  return { hash, output }
}
