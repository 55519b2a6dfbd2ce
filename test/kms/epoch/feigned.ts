/**
 * Dealings of the master key that need no secret. Anybody can choose fewer than t shares, and
 * interpolate the commitment through them and the master public key.
 */
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { sortByAddress } from '../../../sdk/protocol/codec.ts'
import {
  blobHash,
  dealingContext,
  dealingStatement,
  encodeDealing,
  SEALED_SHARE_BYTES,
  sealShare,
} from '../../../sdk/protocol/dealing.ts'
import { isMarked } from '../../../sdk/protocol/ephemeral.ts'
import {
  diffieHellman,
  findRistrettoScalar,
  proveKnowledge,
  ristrettoPublicKey,
} from '../../../sdk/protocol/ristretto.ts'
import { attemptIdOf } from '../../../sdk/protocol/terms.ts'
import type { Output } from '../../../sdk/protocol/types.ts'
import { postForgedOutput } from './coalition.ts'
import {
  evaluateCommitment,
  Fn,
  GROUP,
  msm,
  operatorX,
  parsePoint,
  serializePoint,
} from './group.ts'
import { addressOf } from './scenario-kit.ts'
import type { SimNode, World } from './world.ts'

/** Commits to x + secret · Π (1 − x / root), whose value at each root is that root. */
function commitmentThrough({ mpk, threshold }: Output, holders: readonly Address[]) {
  let factors = [1n]
  for (let i = 0; i < threshold - 1; i++) {
    const holder = holders[i]
    const root = holder === undefined ? BigInt(i + 1) : operatorX(holder)
    const lower = [0n, ...factors]
    factors = [...factors, 0n].map((one, k) => Fn.sub(one, Fn.div(lower[k] ?? 0n, root)))
  }
  const points = [parsePoint(mpk), GROUP.generator]
  return factors.map((factor, k) => msm(points, [factor, k === 1 ? 1n : 0n]))
}

/** @param holders - Fewer than the threshold. Only their shares are valid. */
export async function feignDealings(
  { domain, coalition }: World,
  output: Output,
  dealers: readonly SimNode[],
  holders: readonly SimNode[],
) {
  const valid = holders.map(addressOf)
  const points = commitmentThrough(output, valid)
  const attemptId = attemptIdOf(domain, output)
  const secret = findRistrettoScalar(7n, (point) => !isMarked(point))
  const blobs = new Map<Hash32, Uint8Array>()
  const dealings = []
  for (const sim of sortByAddress(dealers, addressOf)) {
    const dealer = addressOf(sim)
    const shares = output.members.map(({ address: recipient, encryptionKey }) => {
      const shared = valid.includes(recipient) && diffieHellman(secret, encryptionKey)
      return shared
        ? sealShare(GROUP, shared, { attemptId, dealer, recipient }, operatorX(recipient))
        : new Uint8Array(SEALED_SHARE_BYTES)
    })
    const unsigned = {
      ...{ attemptId, dealer, shares, commitment: points.map(serializePoint) },
      ephemeral: ristrettoPublicKey(secret),
      possession: proveKnowledge(secret, dealingContext(attemptId, dealer), 11n),
      constantProof: new Uint8Array(0),
    }
    const signature = coalition.has(dealer)
      ? await sim.identity.signer.sign(dealingStatement(domain, unsigned))
      : new Uint8Array(0)
    const bytes = encodeDealing({ ...unsigned, signature })
    blobs.set(blobHash(bytes), bytes)
    dealings.push({ dealer, hash: blobHash(bytes) })
  }
  const publicShares = output.members.map(({ address }) =>
    serializePoint(evaluateCommitment(points, operatorX(address))),
  )
  return { blobs, dealings, publicShares }
}

/** A forged output from which `holders` derive a share. The coalition serves its dealings. */
export async function postFeignedOutput(
  world: World,
  previous: { hash: Hash32; output: Output },
  committee: readonly SimNode[],
  holders: readonly SimNode[],
  change: Partial<Output> = {},
): Promise<{ hash: Hash32; output: Output }> {
  // Too late to count. It only yields the terms.
  const { output } = await postForgedOutput(world, previous, committee, { ...change, postBy: 0 })
  const dealers = world.nodes.filter((sim) =>
    output.dealings.some(({ dealer }) => dealer === addressOf(sim)),
  )
  const { blobs, ...feigned } = await feignDealings(world, output, dealers, holders)
  for (const { node } of world.nodes.filter((sim) => world.coalition.has(addressOf(sim)))) {
    if (node === undefined) continue
    const { blob } = node.handler
    node.handler.blob = async (hash) => blobs.get(hash) ?? blob(hash)
  }
  return postForgedOutput(world, previous, committee, { ...change, ...feigned })
}
