/**
 * One operator of a large set in a reshare: the real node over a simulated chain. Of the others
 * there is only what they say, made while the clock stands still. It is the member whose turn comes
 * first: it proposes terms and candidate, and posts.
 * @module
 */
import { openEpochNode } from '../kms/epoch/driver.ts'
import { encodeHead } from '../kms/epoch/memory/head-record.ts'
import { EMPTY_STATE } from '../kms/epoch/rules/state.ts'
import type { Write } from '../kms/store/store.ts'
import type { OperatorSet } from '../sdk/chain/types.ts'
import { publicShareOf, randomScalar, serializeScalar, thresholdOf } from '../sdk/crypto/bls.ts'
import { blsGroup } from '../sdk/crypto/group.ts'
import { sharingOver } from '../sdk/crypto/shamir.ts'
import { DEVNET_ADMISSION } from '../sdk/protocol/admission.ts'
import { messageKind } from '../sdk/protocol/codec.ts'
import { blobHash, dealingStatement, encodeDealing } from '../sdk/protocol/dealing.ts'
import {
  acksStatement,
  encodeAcks,
  encodeSignature,
  outputStatement,
  parseAcks,
  parseCandidate,
} from '../sdk/protocol/messages.ts'
import { encodeCertifiedBody, outputHash, parseOutput } from '../sdk/protocol/output.ts'
import { randomRistrettoScalar, ristrettoPublicKey } from '../sdk/protocol/ristretto.ts'
import {
  encodeEncryptionKey,
  encryptionKeyStatement,
  NO_OUTPUT,
  parseProposal,
} from '../sdk/protocol/terms.ts'
import type { Output } from '../sdk/protocol/types.ts'
import { dealUnchecked } from '../test/kms/epoch/byzantine/forge.ts'
import { createWorld, DOMAIN, type Identity, seededRng, turn } from '../test/kms/epoch/kit.ts'
import { depsOf } from '../test/kms/epoch/sim-ports.ts'
import { ownCpuSeconds } from './cpu.ts'

const MAX_TURNS = 200
const rng = seededRng(1, 'others')
const OTHERS_KEY = randomRistrettoScalar(rng)
type Other = Identity & { share: bigint }

export async function measureMember(n: number) {
  const world = createWorld({ seed: n, n, options: { reshareSeconds: 2 } })
  const { shares, output } = shareKey(await world.chain.membership.current())
  const all = world.nodes.map(({ identity }, i): Other => ({ ...identity, share: shares[i] ?? 0n }))
  // The second has the first word in epoch 1.
  const [[, sim], [, own]] = [world.nodes, all]
  if (sim === undefined || own === undefined) throw new RangeError('a set has two members at least')
  const others = all.filter((other) => other !== own)
  const keys = new Map(
    await Promise.all(
      others.map(async (other) => [other.info.address, await keyOf(other)] as const),
    ),
  )
  const heard = new Set<Uint8Array>()
  const sent = { bytes: 0, dealing: 0 }
  const deps = depsOf(world, sim)
  await deps.store.commit(storedBy(own, output))
  const peers = {
    push: async (_peer: unknown, message: Uint8Array) => {
      heard.add(message)
      sent.bytes += message.length
      if (messageKind(message) === 'dealing') sent.dealing = message.length
      return 'accepted' as const
    },
    fetchBlob: async () => undefined,
    fetchEncryptionKey: async ({ address }: Identity['info']) => keys.get(address),
  }
  const node = await openEpochNode({ ...deps, peers }, world.options)
  sim.node = node

  let seconds = 0
  for (let i = 0; i < MAX_TURNS && node.keyRing().outputs.length < 2; i++) {
    const messages = [...heard]
    heard.clear()
    const answers = (await Promise.all(messages.map((message) => answer(others, message)))).flat()
    const begun = ownCpuSeconds()
    for (const message of answers) void node.handler.receive(message)
    await turn(world)
    seconds += ownCpuSeconds() - begun
  }
  const made = node.keyRing().outputs[1]
  if (made === undefined) throw new Error('the reshare left no output')
  return { seconds, bytes: sent.bytes, dealingBytes: sent.dealing, output: made }
}

/** A key that all operators of a set share, as an output of epoch 0 that is in force. */
function shareKey({ operators, block }: OperatorSet): { shares: bigint[]; output: Output } {
  const { evaluatePolynomial, randomPolynomial } = sharingOver(blsGroup)
  const threshold = thresholdOf(operators.length)
  const polynomial = randomPolynomial(randomScalar(rng), threshold - 1, rng)
  const shares = operators.map(({ address }) =>
    evaluatePolynomial(polynomial, blsGroup.operatorX(address)),
  )
  const encryptionKey = ristrettoPublicKey(randomRistrettoScalar(rng))
  const output = {
    epoch: 0,
    prev: NO_OUTPUT,
    configBlock: block,
    admission: DEVNET_ADMISSION,
    leaves: [],
    members: operators.map(({ address }) => ({ address, encryptionKey })),
    threshold,
    dealings: operators.map(({ address }) => ({ dealer: address, hash: blobHash(rng(32)) })),
    publicShares: shares.map(publicShareOf),
    mpk: publicShareOf(polynomial[0] ?? 0n),
    postBy: block.timestamp - 3,
    vetoBy: block.timestamp - 2,
    activateAt: block.timestamp - 1,
  }
  return { shares, output }
}

/** What an operator has on its disk after that epoch. */
function storedBy({ share }: Other, output: Output): Write[] {
  const hash = outputHash(DOMAIN, output)
  const certificate = { signatures: [] }
  const body = encodeCertifiedBody({ output, certificate })
  const at = { block: output.configBlock, logIndex: 0 }
  const tenures = new Map(output.members.map(({ address }) => [address, 0]))
  const winner = { output, hash, certificate, body, blob: blobHash(body), at, tenures }
  const head = encodeHead({
    ...EMPTY_STATE,
    log: { ...EMPTY_STATE.log, winners: [winner], nextEpoch: 1 },
    through: output.configBlock.number,
    finalTime: output.configBlock.timestamp,
    shares: [{ output: hash, epoch: 0, status: 'held' }],
  })
  return [
    { type: 'setHead', head },
    { type: 'putBlob', bytes: body },
    {
      type: 'putSecret',
      name: { kind: 'share', epoch: 0, id: hash },
      value: serializeScalar(share),
    },
  ]
}

async function keyOf({ info: { address }, signer }: Other): Promise<Uint8Array> {
  const encryptionKey = ristrettoPublicKey(OTHERS_KEY)
  const unsigned = { operator: address, encryptionKey, sequence: 1 }
  const signature = await signer.sign(encryptionKeyStatement(DOMAIN, unsigned))
  return encodeEncryptionKey({ ...unsigned, signature })
}

/** What the others say to a message: each deals, acknowledges all dealings, and signs. */
async function answer(others: readonly Other[], message: Uint8Array): Promise<Uint8Array[]> {
  const fromEach = (say: (other: Other) => Promise<Uint8Array>) => Promise.all(others.map(say))
  switch (messageKind(message)) {
    case 'proposal': {
      const { terms } = parseProposal(message)
      return fromEach(async ({ info, signer, share }) => {
        const input = {
          domain: DOMAIN,
          terms,
          dealer: info.address,
          seed: rng(32),
          currentShare: share,
          dealerKey: OTHERS_KEY,
        }
        const unsigned = await dealUnchecked(input)
        const signature = await signer.sign(dealingStatement(DOMAIN, unsigned))
        return encodeDealing({ ...unsigned, signature })
      })
    }
    case 'acks': {
      const { attemptId, dealings } = parseAcks(message)
      if (dealings.length <= others.length) return []
      return fromEach(async ({ info, signer }) => {
        const unsigned = { attemptId, recipient: info.address, dealings }
        return encodeAcks({
          ...unsigned,
          signature: await signer.sign(acksStatement(DOMAIN, unsigned)),
        })
      })
    }
    case 'candidate': {
      const { attemptId, output: bytes } = parseCandidate(message)
      const output = outputHash(DOMAIN, parseOutput(bytes))
      return fromEach(async ({ info, signer }) => {
        const signature = await signer.sign(outputStatement(DOMAIN, attemptId, output))
        return encodeSignature({ attemptId, output, operator: info.address, signature })
      })
    }
    default:
      return []
  }
}
