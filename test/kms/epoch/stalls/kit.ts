/** A set with short windows, and the steps with which a member or a thief tries to stall it. */
import { expect } from 'vitest'
import { listedMemberOf } from '../../../../kms/epoch/rules/member-list.ts'
import type { EpochOptions } from '../../../../kms/epoch/rules/state.ts'
import { ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { encodeLeave, leaveStatement } from '../../../../sdk/protocol/leave.ts'
import { ristrettoPublicKey } from '../../../../sdk/protocol/ristretto.ts'
import {
  type EncryptionKeyRecord,
  encodeProposal,
  type Proposal,
  proposalStatement,
} from '../../../../sdk/protocol/terms.ts'
import { createMemoryMedium } from '../../../kit/memory-store.ts'
import { announcementOf, announcesEverNew } from '../byzantine/keys.ts'
import {
  activeHash,
  boot,
  bootAll,
  createIdentities,
  createWorld,
  kill,
  nodeAt,
  runUntil,
  seededRng,
} from '../kit.ts'
import { addressOf, newest } from '../scenario-kit.ts'
import type { SimNode } from '../world.ts'

export const WEEK = 604_800
const STEP_MS = 2_000
const OPTIONS = {
  admission: ADMISSION,
  reshareSeconds: 10,
  slotMs: 1_500,
  patienceMs: 2_000,
  attemptMs: 10_000,
}

export const cacheOf = ({ node }: SimNode) => node?.cache ?? expect.fail('not running')
export const stateOf = (sim: SimNode) => cacheOf(sim).runtime.state()
export const send = ({ node }: SimNode, message: Uint8Array) => void node?.handler.receive(message)

type Attack = () => Promise<void>
type Setup = Partial<EpochOptions> & { spare?: number; hasList?: boolean }
export type TestSet = Awaited<ReturnType<typeof begin>>

/** n members after their DKG, and `spare` running operators that are not registered. */
export async function begin(n: number, { spare = 0, hasList, ...options }: Setup = {}) {
  const world = createWorld({ seed: 1, n: n + spare, options: { ...OPTIONS, ...options } })
  const members = world.nodes.slice(0, n)
  const register = (sims: readonly SimNode[]) => {
    world.chain.members = sims.map(({ identity }) => identity.info)
    if (hasList) world.options.exactMembers = world.chain.members.map(listedMemberOf)
  }
  /** The attack acts at the start of each step, before the nodes' timers. */
  const run = (seconds: number, done = () => false, attack?: Attack) => {
    const between = async () => void (attack && world.timers.push({ at: 0, run: attack }))
    return runUntil(world, done, (seconds * 1000) / STEP_MS, between, STEP_MS)
  }
  const within = async (seconds: number, done: () => boolean, attack?: Attack) =>
    expect(await run(seconds, done, attack), `within ${seconds} s`).toBe(true)
  const silence = (sim: SimNode) => {
    world.byzantine.add(addressOf(sim))
    sim.tamper = () => undefined
  }
  let saidAt = 0
  /** @param seconds - 0 cancels a leave. */
  const signLeave = async ({ identity }: SimNode, seconds: number, at?: number) => {
    saidAt = at ?? Math.max(saidAt + 1, world.chain.now())
    const leave = { operator: identity.info.address, saidAt, notAfter: seconds && saidAt + seconds }
    return { ...leave, signature: await identity.signer.sign(leaveStatement(world.domain, leave)) }
  }
  register(members)
  await bootAll(world)
  await within(200, () => members.every((sim) => activeHash(world, sim)))
  return {
    ...{ world, members, register, run, within, silence, signLeave },
    at: (index: number) => nodeAt(world, index),
    seatOf: (sim: SimNode) =>
      newest(world).output.members.find(({ address }) => address === addressOf(sim)),
    reshares(seconds: number, attack?: Attack, count = 1) {
      const { history } = world.witness
      const target = history.length + count
      return within(seconds, () => history.length >= target, attack)
    },
    async leave(sim: SimNode, seconds: number, receivers = world.nodes, at?: number) {
      const message = encodeLeave(await signLeave(sim, seconds, at))
      for (const receiver of receivers) send(receiver, message)
    },
    serveEverNewKeys(sim: SimNode) {
      silence(sim)
      sim.announces = announcesEverNew({ world, sim, rng: seededRng(1, 'keys') }).announces
    },
    /** These peers get a new key, which `count` selects. The others get no response. */
    serveKeyTo(sim: SimNode, peers: readonly SimNode[], count = () => 2) {
      silence(sim)
      sim.announces = async (requester) =>
        peers.map(addressOf).includes(requester)
          ? announcementOf(sim, ristrettoPublicKey(BigInt(count())), 2e9 + count())
          : undefined
    },
    async loseDisk(sim: SimNode) {
      kill(sim)
      sim.medium = createMemoryMedium()
      await boot(world, sim)
    },
    async replaceSigningKey(sim: SimNode) {
      const { info } = sim.identity
      const taken = world.nodes.map(addressOf)
      const other = createIdentities(9).find((one) => !taken.includes(one.info.address))
      if (other === undefined) throw new Error('no unused identity')
      kill(sim)
      const signer = { ...other.signer, operator: info.address }
      sim.identity = { ...other, signer, info: { ...info, signingKey: other.info.signingKey } }
      register(members)
      await boot(world, sim)
    },
    /** The proposal in the signer's name, with these records and a config block that is `back` blocks older. */
    async forge(
      { identity }: SimNode,
      proposal: Proposal,
      back: number,
      ...named: EncryptionKeyRecord[]
    ) {
      const { operator: proposer, sign } = identity.signer
      const seats = proposal.terms.members.map((member, i) => ({
        ...(proposal.records[i] ?? expect.fail('no record')),
        ...member,
        ...named.find(({ operator }) => operator === member.address),
      }))
      const configBlock = world.chain.blockAt(proposal.terms.configBlock.number - BigInt(back))
      const terms = { ...proposal.terms, members: seats, configBlock }
      const signature = await sign(proposalStatement(world.domain, terms, proposer))
      return encodeProposal({ terms, records: seats, proposer, signature })
    },
  }
}
