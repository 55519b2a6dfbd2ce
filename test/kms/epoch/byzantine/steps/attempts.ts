/** The moves within the attempts that a receiver has open, from a dealing to a veto. */
import type { Attempt } from '../../../../../kms/epoch/rules/state.ts'
import { toHex } from '../../../../../sdk/bytes.ts'
import type { Hash32 } from '../../../../../sdk/chain/types.ts'
import { sortByAddress } from '../../../../../sdk/protocol/codec.ts'
import { encodeComplaint, makeComplaint } from '../../../../../sdk/protocol/complaint.ts'
import { blobHash, encodeDealing, parseDealing } from '../../../../../sdk/protocol/dealing.ts'
import { isBarred, lastWinner } from '../../../../../sdk/protocol/log.ts'
import {
  acksStatement,
  encodeAcks,
  encodeSignature,
  type OutputSignature,
  outputStatement,
} from '../../../../../sdk/protocol/messages.ts'
import { encodeCertifiedBody, parseOutput } from '../../../../../sdk/protocol/output.ts'
import type { DealingRef, Terms } from '../../../../../sdk/protocol/types.ts'
import { ringOf, serveBlob } from '../../world.ts'
import { outputOf } from '../dealings.ts'
import { forgeDealing, signedBy, spoilShare } from '../forge.ts'
import { candidateOf } from '../proposer.ts'
import { addressOf, attackerAt, type Messages, type Scene, signerAt } from './scene.ts'
import type { MoveOf } from './step.ts'

async function inAttempts(
  { coalition, state }: Scene,
  which: 'all' | 'its own',
  make: (attempt: Attempt) => Messages,
): Messages {
  const messages: Uint8Array[] = []
  for (const attempt of state.attempts)
    if (which === 'all' || attackerAt(coalition, attempt.proposer))
      messages.push(...(await make(attempt)))
  return messages
}

/** The secret of the key that these terms name for the attacker, if the attackers have it. */
function secretIn({ coalition, attacker }: Scene, terms: Terms | undefined): bigint | undefined {
  const seat = terms?.members.find(({ address }) => address === addressOf(attacker.sim))
  return seat && coalition.secrets.get(toHex(seat.encryptionKey))
}

export function deal(scene: Scene, { shares }: MoveOf<'deals'>): Messages {
  const { coalition, world, attacker, state, step } = scene
  const dealer = addressOf(attacker.sim)
  const last = lastWinner(state.log)?.output
  return inAttempts(scene, 'all', async ({ attemptId, terms }) => {
    const constant = ringOf(attacker.sim).shares.get(terms.prev)
    if (constant === undefined || secretIn(scene, last) === undefined) return []
    const name = [attemptId, dealer, shares === 'others for each' ? scene.place : shares].join()
    const known = coalition.dealings.get(name)
    if (known !== undefined) return [known]
    const own = terms.members.findIndex(({ address }) => address === dealer)
    const other = shares === 'one invalid' ? step.victim % terms.members.length : -1
    const spoilt = shares === 'its own invalid' ? own : other
    const degree = terms.threshold - 1
    const made = forgeDealing({ terms, dealer, constant, degree, rng: coalition.rng })
    const signer = signerAt(world, attacker, own < 0 ? last?.configBlock : terms.configBlock)
    const dealing = await signedBy(signer, { ...made, shares: spoilShare(made.shares, spoilt) })
    const bytes = encodeDealing(dealing)
    coalition.dealings.set(name, bytes)
    if (!attacker.isThief && !attacker.sim.withholds)
      serveBlob(attacker.sim.identity.signer.sign, bytes)
    const secret = spoilt === own ? secretIn(scene, terms) : undefined
    const complaint = secret && makeComplaint({ recipient: dealer, secret, dealing, bytes }, 5n)
    if (complaint) coalition.complaints.set(blobHash(bytes), encodeComplaint(complaint))
    return [bytes]
  })
}

export async function complain(scene: Scene, { where }: MoveOf<'complains'>): Messages {
  const { coalition, world, attacker, state, view } = scene
  const against = (dealings: readonly DealingRef[]): Uint8Array[] =>
    dealings
      .filter(({ dealer }) => dealer === addressOf(attacker.sim))
      .flatMap(({ hash }) => coalition.complaints.get(hash) ?? [])
  const { epoch = 0, dealings = [] } = lastWinner(view.pending)?.output ?? {}
  if (where === 'to the receiver')
    return against([...dealings, ...state.attempts.flatMap((attempt) => attempt.dealings)])
  for (const body of against(dealings))
    await scene.shared('veto', () => world.chain.log.complain({ epoch, body }))
  return []
}

function goodDealings({ dealings }: Attempt): DealingRef[] {
  const good = dealings.filter(({ status }) => status === 'good')
  const byDealer = new Map(good.map(({ dealer, hash }) => [dealer, { dealer, hash }]))
  return sortByAddress([...byDealer.values()], ({ dealer }) => dealer)
}

export function acknowledge(scene: Scene, { attempts }: MoveOf<'acknowledges'>): Messages {
  const { world, attacker } = scene
  return inAttempts(scene, attempts, async (attempt) => {
    const { operator, sign } = signerAt(world, attacker, attempt.terms.configBlock).identity.signer
    const acks = {
      attemptId: attempt.attemptId,
      recipient: operator,
      dealings: goodDealings(attempt),
    }
    return [encodeAcks({ ...acks, signature: await sign(acksStatement(world.domain, acks)) })]
  })
}

export function proposeCandidate(scene: Scene, move: MoveOf<'proposes a candidate'>): Messages {
  const { coalition, world, attacker, receiver, state } = scene
  const { postSeconds, vetoSeconds, finalitySeconds } = world.options
  return inAttempts(scene, 'all', async (attempt) => {
    const { attemptId, terms, needed } = attempt
    const usable = goodDealings(attempt).filter(({ dealer }) => !isBarred(state.log, dealer, terms))
    const held = (move.dealings === 'fewest' ? usable.slice(-needed) : usable).flatMap(
      ({ hash }) => {
        const bytes = receiver.medium.blobs.get(hash)
        return bytes ? [{ hash, dealing: parseDealing(bytes) }] : []
      },
    )
    if (held.length < needed) return []
    const sim = signerAt(world, attacker, terms.configBlock)
    const output = await scene.shared(held.map(({ hash }) => hash).join(), () =>
      outputOf({ world, sim, rng: coalition.rng }, terms, held),
    )
    const dealings = output.dealings.map((one, i) =>
      i === 0 && move.dealings === 'one unavailable' ? { ...one, hash: attemptId } : one,
    )
    const postBy = Math.ceil(world.clock / 1000 + move.window * postSeconds)
    const vetoBy = postBy + vetoSeconds + (move.isDifferentForEach ? scene.place : 0)
    const windows = { postBy, vetoBy, activateAt: vetoBy + finalitySeconds }
    return [await candidateOf(sim, attemptId, { ...output, dealings, ...windows })]
  })
}

async function signatureOf(
  { world, attacker }: Scene,
  { attemptId, terms }: Attempt,
  output: Hash32,
): Promise<OutputSignature> {
  const { operator, sign } = signerAt(world, attacker, terms.configBlock).identity.signer
  const signature = await sign(outputStatement(world.domain, attemptId, output))
  return { attemptId, output, operator, signature }
}

export function signCandidates(scene: Scene, { attempts }: MoveOf<'signs'>): Messages {
  return inAttempts(scene, attempts, (attempt) =>
    Promise.all(
      attempt.candidates.map(async ({ hash }) =>
        encodeSignature(await signatureOf(scene, attempt, hash)),
      ),
    ),
  )
}

/** Completes a certificate with the attackers' signatures, which no honest member need have seen. */
export function post(scene: Scene, { attempts }: MoveOf<'posts'>): Messages {
  const { coalition, world, receiver } = scene
  return inAttempts(scene, attempts, async (attempt) => {
    const { epoch, prev, members, threshold } = attempt.terms
    for (const { hash, blob, signatures: seen } of attempt.candidates) {
      const own = await Promise.all(
        coalition.attackers.map((attacker) => signatureOf({ ...scene, attacker }, attempt, hash)),
      )
      const signatures = members.flatMap(
        ({ address }) => [...seen, ...own].find(({ operator }) => operator === address) ?? [],
      )
      const bytes = receiver.medium.blobs.get(blob)
      if (!bytes || signatures.length < threshold || world.chain.entriesNamed(hash).length > 0)
        continue
      const body = encodeCertifiedBody({ output: parseOutput(bytes), certificate: { signatures } })
      await scene.shared('post', () =>
        world.chain.log.post({ epoch, prev, outputHash: hash, body }),
      )
    }
    return []
  })
}
