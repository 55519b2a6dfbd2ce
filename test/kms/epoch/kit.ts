/**
 * A deterministic world for epoch nodes: a chain with finality and reorgs, a lossy network, disks
 * that crash, a virtual clock, and Byzantine members. Nothing sleeps; the same seed gives the same
 * run.
 */

import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import {
  createEpochNode,
  type EpochNode,
  type EpochParts,
  loadEpochParts,
} from '../../../kms/epoch/driver.ts'
import type { EpochOptions } from '../../../kms/epoch/rules/state.ts'
import { toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Address, Hash32, OperatorInfo } from '../../../sdk/chain/types.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import { decryptWithAppKey, encryptForApp } from '../../../sdk/crypto/ibe.ts'
import { recombine } from '../../../sdk/crypto/recombine.ts'
import { DEVNET_ADMISSION } from '../../../sdk/protocol/admission.ts'
import { bn254PublicKey, signBn254 } from '../../../sdk/protocol/bn254.ts'
import { sortByAddress } from '../../../sdk/protocol/codec.ts'
import { signStatement, statementDigest } from '../../../sdk/protocol/digest.ts'
import { publicSharesOf } from '../../../sdk/protocol/output.ts'
import type { Domain, Output } from '../../../sdk/protocol/types.ts'
import { createMemoryMedium } from '../../kit/memory-store.ts'
import { Fn, lagrangeAtZero, operatorX, publicShareOf } from './group.ts'
import { assertInvariants } from './invariants.ts'
import { noteFaults } from './service.ts'
import { ChainDown, createChain, DOMAIN, HEALTHY_RPC } from './sim-chain.ts'
import { Crash, depsOf, seededRng } from './sim-ports.ts'
import {
  createWitness,
  type Dice,
  type Identity,
  keyServiceOf,
  type SimNode,
  type World,
} from './world.ts'

export type { Identity, SimNode, World } from './world.ts'
export { DOMAIN, keyServiceOf, seededRng }

const OPTIONS: EpochOptions = {
  genesis: true,
  admission: DEVNET_ADMISSION,
  postSeconds: 6,
  vetoSeconds: 6,
  finalitySeconds: 4,
  graceSeconds: 20,
  slotMs: 4_000,
  patienceMs: 4_000,
  attemptMs: 40_000,
  reshareSeconds: 0,
  keyRotationSeconds: 0,
}

export function seededDice(seed: number, name: string): Dice {
  const rng = seededRng(seed, name)
  const unit = () => Number(BigInt(toHex(rng(6)))) / 2 ** 48
  return { chance: (p) => p > 0 && unit() < p, below: (limit) => Math.floor(unit() * limit) }
}

type Curve = OperatorInfo['signingKey']['curve']

function createIdentity(index: number, curve: Curve): Identity {
  const privateKey = sha256(utf8ToBytes(`operator ${index}`))
  const publicKey = secp256k1.getPublicKey(privateKey, false)
  const address: Address = toHex(keccak_256(publicKey.subarray(1)).subarray(12))
  const signingKey: OperatorInfo['signingKey'] =
    curve === 'ecdsa'
      ? { curve, address }
      : { curve, ...bn254PublicKey(privateKey.map((byte, i) => (i === 0 ? byte & 0x1f : byte))) }
  const sign = (statement: Uint8Array) =>
    curve === 'ecdsa'
      ? signStatement(privateKey, statement)
      : signBn254(
          privateKey.map((byte, i) => (i === 0 ? byte & 0x1f : byte)),
          statementDigest(statement),
        )
  return {
    info: { address, socket: `http://${index}`, signingKey },
    privateKey,
    signer: { operator: address, sign: async (statement) => sign(statement) },
  }
}

export function createIdentities(n: number, curve: Curve = 'ecdsa'): Identity[] {
  return sortByAddress(
    Array.from({ length: n }, (_, i) => createIdentity(i, curve)),
    (identity) => identity.info.address,
  )
}

export function createWorld(input: {
  seed: number
  n: number
  loss?: number
  depth?: number
  options?: Partial<EpochOptions>
  curve?: Curve
  /** Invariants are asserted of the apps' key alone. */
  domain?: Domain
}): World {
  const identities = createIdentities(input.n, input.curve)
  const start = 1_800_000_000
  const world: World = {
    seed: input.seed,
    domain: input.domain ?? DOMAIN,
    chain: createChain(
      identities.map(({ info }) => info),
      input.depth ?? 2,
      start,
    ),
    nodes: identities.map((identity) => ({
      identity,
      medium: createMemoryMedium(),
      node: undefined,
      fuse: Number.POSITIVE_INFINITY,
      crashAt: undefined,
      restarts: 0,
      tamper: undefined,
      withholds: false,
      announces: undefined,
      faultyActions: 0,
      act: undefined,
      isActing: false,
      hangs: false,
      isSlow: false,
      sliceMs: 0,
      isPollLate: false,
      muted: false,
      skewMs: 0,
      frozenAt: undefined,
      diskSpace: Number.POSITIVE_INFINITY,
      rpc: HEALTHY_RPC,
      clockReads: 0,
      seen: '',
    })),
    dice: seededDice(input.seed, 'world'),
    loss: input.loss ?? 0,
    delayMs: 0,
    repeats: 0,
    partition: () => false,
    options: { ...OPTIONS, ...input.options },
    reports: [],
    byzantine: new Set(),
    coalition: new Set(),
    peerTimeoutMs: 5_000,
    unlimited: new Set(),
    overheard: { terms: new Map(), proposal: undefined, candidate: undefined },
    witness: createWitness(),
    clock: start * 1000,
    turnMs: TURN_MS,
    timers: [],
    afterPolls: [],
  }
  return world
}

function countEntries({ cache, outbox, runner }: EpochParts): number {
  const caches = [
    cache.sets,
    cache.peerKeys,
    cache.setLookups,
    cache.seenAttempts,
    cache.verdicts,
    cache.shares,
    cache.acceptedMessages,
    cache.contexts,
  ]
  const others = outbox.size() + runner.waiting() + cache.complaintVerifier.size()
  return caches.reduce((sum, { size }) => sum + size, others)
}

function optionsOf({ options, memberListOf }: World, sim: SimNode): EpochOptions {
  if (memberListOf === undefined) return options
  return {
    ...options,
    get exactMembers() {
      return memberListOf(sim)
    },
  }
}

export async function boot(world: World, sim: SimNode): Promise<void> {
  sim.restarts += 1
  if (sim.fuse <= 0) sim.fuse = Number.POSITIVE_INFINITY
  try {
    const driver = sim.driver ?? { loadEpochParts, createEpochNode }
    const parts = await driver.loadEpochParts(depsOf(world, sim), optionsOf(world, sim))
    sim.node = {
      ...driver.createEpochNode(parts),
      countEntries: () => countEntries(parts),
      cache: parts.cache,
    }
  } catch (error) {
    if (!(error instanceof Crash)) throw error
    sim.node = undefined
  }
}

export function kill(sim: SimNode): void {
  sim.node?.close()
  sim.node = undefined
  sim.restarts += 1
}

const TURN_MS = 500

/**
 * What a node would see at its next poll. Between blocks nothing changes, so it runs only work that
 * is due, as in production. A node with a wrong clock polls on every turn.
 */
function sight({ chain, clock }: World, sim: SimNode): string {
  const isRight = sim.skewMs === 0 && sim.frozenAt === undefined
  return [chain.head(), sim.restarts, sim.rpc.behind, sim.rpc.down, isRight || clock].join()
}

const unfinishedPolls = new WeakMap<EpochNode, unknown>()

/** @returns The poll's error, if it has failed. */
async function poll(world: World, sim: SimNode, node: EpochNode): Promise<unknown> {
  const seen = sight(world, sim)
  const polling =
    unfinishedPolls.get(node) ??
    (seen === sim.seen ? node.nudge() : node.tick().catch((error: unknown) => error))
  const beganEarlier = unfinishedPolls.delete(node)
  await settle()

  // A slow node's poll can wait for its core, and so for a later turn.
  const outcome = await (sim.sliceMs > 0 ? Promise.race([polling, 'unfinished']) : polling)
  sim.seen = outcome === undefined ? seen : ''
  sim.isPollLate = beganEarlier || outcome === 'unfinished'
  if (outcome !== 'unfinished') return outcome
  unfinishedPolls.set(node, polling)
  return undefined
}

/**
 * Advances virtual time by `ms`: mines the blocks that are due, and lets every running node poll
 * and act.
 */
export async function turn(world: World, ms = TURN_MS): Promise<void> {
  world.clock += ms
  world.turnMs = ms
  if (!world.isBenchmark) noteFaults(world)
  for (const sim of world.nodes) sim.clockReads = 0
  while ((world.chain.now() + 2) * 1000 <= world.clock) world.chain.mine()
  const due = world.timers.filter(({ at }) => at <= world.clock)
  world.timers = world.timers.filter(({ at }) => at > world.clock)
  for (const { run } of due) run()
  await settle()
  for (const sim of world.nodes) {
    const { node } = sim
    if (node === undefined) continue
    const error = await poll(world, sim, node)
    const isExpected = error instanceof ChainDown || error instanceof Crash
    if (error !== undefined && !isExpected && node.failure() === undefined) throw error
    if (sim.node !== undefined && node.failure() !== undefined) kill(sim)
    if (sim.act === undefined) continue
    act(world, sim, sim.act)
    await settle()
  }
  for (const run of world.afterPolls.splice(0)) {
    run()
    await settle()
  }
}

/**
 * Does not await the action: its receiver may query other nodes, one of which may hang until the
 * clock advances.
 */
function act(world: World, sim: SimNode, attack: () => Promise<void>): void {
  if (sim.isActing) return
  sim.isActing = true
  attack()
    .catch((error: unknown) => {
      world.witness.violations.push(
        `an attack failed: ${error instanceof Error ? error.stack : error}`,
      )
    })
    .finally(() => {
      sim.isActing = false
    })
}

/**
 * Waits until all work is blocked on the virtual clock. Nodes await only the world's timers, so
 * that is the case once the event loop gets a turn.
 */
function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** The invariants are asserted after every turn. */
export async function runUntil(
  world: World,
  done: () => boolean,
  turns: number,
  between: () => Promise<void> = async () => undefined,
  turnMs = TURN_MS,
): Promise<boolean> {
  for (let i = 0; i < turns; i++) {
    if (done()) return true
    await turn(world, turnMs)
    assertInvariants(world)
    await between()
  }
  return done()
}

/** Between turns: once there is a key, enough of the running nodes serve it, whatever the phase. */
export function serviceWatch(world: World): () => Promise<void> {
  let served = false
  return async () => {
    const services = world.nodes.flatMap((sim) =>
      sim.node === undefined ? [] : [keyServiceOf(world, sim)],
    )
    const activeOutputs = services.map((service) => service.activeOutput())
    const threshold = activeOutputs.find((output) => output !== undefined)?.output.threshold
    if (threshold === undefined) {
      if (served) throw new Error(`seed ${world.seed}: the key is gone`)
      return
    }
    const serving = services.filter((service) => service.active() !== undefined).length
    served ||= serving >= threshold
    if (served && serving < threshold)
      throw new Error(`seed ${world.seed}: ${serving} serve, ${threshold} needed`)
  }
}

export function activeHash(world: World, sim: SimNode): Hash32 | undefined {
  return keyServiceOf(world, sim).active()?.hash
}

/**
 * All of these nodes that have an active version hold shares of one output; t of them open a
 * ciphertext.
 */
export function assertOneKey(world: World, sealed?: Sealed, who = world.nodes): Sealed {
  const active = who.flatMap((sim) => {
    const version = sim.node === undefined ? undefined : keyServiceOf(world, sim).active()
    return version === undefined ? [] : [{ operator: sim.identity.info.address, version }]
  })
  const [first] = active
  if (first === undefined) throw new Error(`seed ${world.seed}: no node is active`)
  const { output, hash } = first.version
  for (const { version } of active)
    if (version.hash !== hash) throw new Error(`seed ${world.seed}: two outputs are active`)
  if (active.length < output.threshold)
    throw new Error(`seed ${world.seed}: ${active.length} shares, ${output.threshold} needed`)
  if (world.chain.entriesNamed(hash).length === 0)
    throw new Error(`seed ${world.seed}: the output is not in the log`)
  const secret = sealed ?? seal(output.mpk)
  const holders = active.map(({ operator, version }) => ({ operator, share: version.share }))
  assertOpens(world, output, holders, secret)
  return secret
}

/**
 * The last t and the first t open it: with more than t shares these are different sets. It must
 * also open with Byzantine partial keys among the honest ones.
 * @param byzantine - Operators that return an invalid partial key.
 */
export function assertOpens(
  world: World,
  output: Output,
  holders: readonly { operator: Address; share: bigint }[],
  sealed: Sealed,
  byzantine: ReadonlySet<Address> = new Set(),
): void {
  const { threshold, mpk } = output
  if (DOMAIN.delegation !== undefined) {
    assertHold(world, threshold, holders, sealed)
    return
  }
  const allPartials = holders.map(({ operator, share }) => ({
    operator,
    partial: partialSign(byzantine.has(operator) ? share + 1n : share, APP),
  }))
  const honest = allPartials.filter(({ operator }) => !byzantine.has(operator))
  const subsets = [honest.slice(0, threshold), honest.slice(-threshold)]
  for (const partials of byzantine.size === 0 ? subsets : [...subsets, allPartials]) {
    const { appKey } = recombine({
      appId: APP,
      masterPublicKey: mpk,
      threshold,
      publicShares: publicSharesOf(output),
      partials,
    })
    const opened = decryptWithAppKey({ appKey, appId: APP, ciphertext: sealed.ciphertext })
    if (toHex(opened) !== toHex(PLAINTEXT)) throw new Error(`seed ${world.seed}: wrong plaintext`)
  }
}

/**
 * The key of a second domain opens no envelope of an app: any t shares must add up to the secret
 * of the public key that was there when it was sealed.
 */
function assertHold(
  world: World,
  threshold: number,
  holders: readonly { operator: Address; share: bigint }[],
  { ciphertext: mpk }: Sealed,
): void {
  for (const some of [holders.slice(0, threshold), holders.slice(-threshold)]) {
    const weights = lagrangeAtZero(some.map(({ operator }) => operatorX(operator)))
    const sum = some.reduce((sum, { share }, i) => sum + share * (weights[i] ?? 0n), 0n)
    if (toHex(publicShareOf(Fn.create(sum))) !== toHex(mpk))
      throw new Error(`seed ${world.seed}: the shares are not of the key`)
  }
}

const APP = '0x00000000000000000000000000000000000000aa'
const PLAINTEXT = utf8ToBytes('still readable')
export type Sealed = { ciphertext: Uint8Array }

export function seal(masterPublicKey: Uint8Array): Sealed {
  if (DOMAIN.delegation !== undefined) return { ciphertext: masterPublicKey }
  return { ciphertext: encryptForApp({ masterPublicKey, appId: APP, plaintext: PLAINTEXT }) }
}

export async function bootAll(world: World): Promise<void> {
  for (const sim of world.nodes) if (sim.node === undefined) await boot(world, sim)
}

export const allActive = (world: World) => (): boolean =>
  world.nodes.every((sim) => sim.node !== undefined && activeHash(world, sim) !== undefined)

export function nodeAt(world: World, index: number): SimNode {
  const sim = world.nodes[index]
  if (sim === undefined) throw new RangeError('no such node')
  return sim
}

/** Restarts what crashed after four turns. */
export function reviver(world: World): () => Promise<void> {
  const downFor = new Map<number, number>()
  return async () => {
    for (const [i, sim] of world.nodes.entries()) {
      if (sim.node !== undefined) continue
      const turns = (downFor.get(i) ?? 0) + 1
      downFor.set(i, turns % 4)
      if (turns === 4) await boot(world, sim)
    }
  }
}
