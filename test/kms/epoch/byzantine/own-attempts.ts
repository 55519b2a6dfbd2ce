/** A member that proposes altered terms at every turn, and deals and signs only in those attempts. */

import { checkCommittee, checkTerms } from '../../../../kms/epoch/act/permit.ts'
import { nextCommittee } from '../../../../kms/epoch/rules/state.ts'
import { toHex } from '../../../../sdk/bytes.ts'
import { thresholdOf } from '../../../../sdk/crypto/bls.ts'
import { unlessRefused } from '../../../../sdk/errors.ts'
import { messageKind } from '../../../../sdk/protocol/codec.ts'
import { blobHash } from '../../../../sdk/protocol/dealing.ts'
import { signStatement } from '../../../../sdk/protocol/digest.ts'
import { lastWinner } from '../../../../sdk/protocol/log.ts'
import {
  attemptIdOf,
  NO_ENCRYPTION_KEY,
  type Proposal,
  parseProposal,
  recordsOf,
} from '../../../../sdk/protocol/terms.ts'
import { FORMS, type Forger } from '../mutant-forms.ts'
import { type SimNode, serveBlob, type Tamper, type World } from '../world.ts'
import { type Attacker, proposalOf, sendToAll } from './proposer.ts'

type Attack = { tamper: Tamper; withholds: true; act(): Promise<void> }

/** The proposal that an honest member would make now, if it knew every running member's key. */
export function honestProposal(world: World, { node, identity }: SimNode): Proposal | undefined {
  if (node?.cache === undefined) return undefined
  const { runtime, peerKeys } = node.cache
  const [{ log }, view] = [runtime.state(), runtime.view()]
  const last = lastWinner(log)
  if (!last || !view.operators || view.pending.nextEpoch > log.nextEpoch) return undefined
  const none = { encryptionKey: NO_ENCRYPTION_KEY, sequence: 0, signature: new Uint8Array() }
  const records = nextCommittee(world.options, log, view).map((address) => {
    const owner = world.nodes.find((sim) => sim.identity.info.address === address)
    return { address, ...(owner?.node?.cache?.keys.record ?? peerKeys.get(address) ?? none) }
  })
  if (records.length === 0) return undefined
  const terms = {
    epoch: log.nextEpoch,
    prev: last.hash,
    configBlock: view.operators.block,
    admission: last.output.admission,
    leaves: view.leaves,
    members: records.map(({ address, encryptionKey }) => ({ address, encryptionKey })),
    threshold: thresholdOf(records.length),
  }
  return { terms, records, proposer: identity.info.address, signature: new Uint8Array() }
}

/** @param alter - The signed proposals to try, in order, in the place of an honest one. */
export function proposesInstead(
  { world, sim }: Pick<Attacker, 'world' | 'sim'>,
  alter: (honest: Proposal) => Promise<readonly Uint8Array[]>,
): Attack {
  const own = new Set<string>()
  const propose = async (bytes: Uint8Array): Promise<boolean> => {
    const { terms, proposer } = unlessRefused(() => parseProposal(bytes)) ?? {}
    if (terms === undefined || proposer === undefined) return false
    const attemptId = attemptIdOf(world.domain, terms)
    serveBlob(sim.identity.signer.sign, bytes)
    await sendToAll({ world, sim }, async () => bytes)
    const isOpen = world.nodes.some(({ node }) =>
      node?.cache?.runtime.state().attempts.some((attempt) => attempt.attemptId === attemptId),
    )
    if (!isOpen) return false
    own.add(attemptId)
    // Its own node opens the attempt without the checks that a received proposal gets.
    const event = {
      type: 'proposal' as const,
      attemptId,
      terms,
      proposer,
      proposal: blobHash(bytes),
    }
    await sim.node?.cache?.runtime
      .apply([event], [{ type: 'putBlob', bytes }])
      .catch(() => undefined)
    return true
  }
  return {
    withholds: true,
    tamper: (message) => {
      const kind = messageKind(message) ?? ''
      const isOfAttempt = ['proposal', 'dealing', 'acks', 'candidate', 'signature'].includes(kind)
      return isOfAttempt && !own.has(toHex(message.subarray(2, 34))) ? undefined : message
    },
    act: async () => {
      // Wait until the other nodes have polled the chain in this turn.
      await new Promise<void>((run) => world.afterPolls.push(run))
      const honest = honestProposal(world, sim)
      if (honest === undefined) return
      for (const bytes of await alter(honest)) if (await propose(bytes)) return
    },
  }
}

/**
 * Tries the mutants of an honest proposal (`mutants.ts`), in random order or the shortest first,
 * until one is accepted.
 */
export function proposesMutants({ world, sim }: Attacker): Attack {
  const forge: Forger = (operator, statement) =>
    operator === sim.identity.info.address
      ? signStatement(sim.identity.privateKey, statement)
      : undefined
  /** The first proposal lends its fields, such as keys that have since been replaced. */
  let donor: Uint8Array | undefined
  let made = { name: '', mutants: [] as Uint8Array[] }
  return proposesInstead({ world, sim }, async (honest) => {
    const name = [honest.terms.epoch, ...recordsOf(honest).map(({ sequence }) => sequence)].join()
    if (made.name !== name) {
      const bytes = await proposalOf(sim, honest)
      donor ??= bytes
      const byTerms = new Map<string, Uint8Array>()
      for (const { value } of FORMS.proposal(bytes, [donor], forge)) {
        const mutant = unlessRefused(() => parseProposal(value))
        if (mutant && isPlausible(world, sim, mutant))
          byTerms.set(attemptIdOf(world.domain, mutant.terms), value)
      }
      byTerms.delete(attemptIdOf(world.domain, honest.terms))
      const mutants: Uint8Array[] = []
      for (const value of byTerms.values())
        mutants.splice(world.dice.below(mutants.length + 1), 0, value)
      // Even a refused proposal changes what its receivers know, so the order matters.
      if (world.dice.chance(0.7)) mutants.sort((a, b) => a.length - b.length)
      made = { name, mutants }
    }
    return made.mutants
  })
}

/**
 * Whether the proposal passes the checks that depend only on the chain. To save time, the others
 * are not sent. A check that is missing from the product is missing here too.
 */
function isPlausible({ chain, domain }: World, { node }: SimNode, proposal: Proposal): boolean {
  const { terms } = proposal
  if (node?.cache === undefined || checkTerms(node.cache, terms) !== undefined) return false
  const last = lastWinner(node.cache.runtime.state().log)
  return (
    checkCommittee(domain, proposal, chain.membersAt(terms.configBlock.number), last) === undefined
  )
}
