/**
 * The invariants that must hold after every step of a simulated run, under any network, disk and
 * member faults:
 *
 * - I1: an output is in the log, and follows from the dealings that it names, all of its own
 *   attempt.
 * - I2: each dealing of an output reshares the dealer's share of the previous output: its constant
 *   term is that dealer's public share.
 * - I3: an output has at least t_old dealings by members of the previous one, and its table has
 *   exactly the new threshold's degree.
 * - I4: the master public key never changes.
 * - I5: a threshold of the members signed an output before any node accepts it.
 * - I6: an honest member persists what a message commits it to before sending it (`promises.ts`).
 * - I7: each epoch has one winner, winners form a chain, and no epoch number is reused.
 * - I8: for a given time, a node serves the share of the version that was active then, or refuses.
 * - I9: some reachable member has every body of the newest output.
 * - I10: replaced shares and closed epochs' dealing seeds are erased from disk and memory after the
 *   grace window, and no share earlier (`erased.ts`).
 * - I14: an output has the minimum number of members, and no more newcomers than the Byzantine
 *   members that it tolerates. It omits no other registered operator that is not leaving.
 * - I15: no honest operator deals under a lowered threshold, or to members that break the removal
 *   limit (`dealing-limits.ts`).
 * - I16: after a command has removed operators, a threshold of running, registered members has a
 *   share of every output that still counts on the removed ones (`commands.ts`).
 * - I17: fewer than t members cannot compute what an operator deals (`secrecy.ts`).
 * - I18: the honest operators hold a threshold of shares from which the set can continue
 *   (`survival.ts`).
 * - I19: with at most n − t injected faults, t honest members hold or can derive their shares of
 *   every settled output (`service.ts`).
 * - I20, in runs with a thief: a stolen encryption key goes out of use (`thief.ts`).
 *
 * Three more are properties of whole runs. I11: every member ends at the newest output, including
 * those that had no share to deal (lost disks, newcomers). I12: the above holds with clocks that
 * are off by an hour, stop or jump. I13: I4 holds whichever epochs a node missed.
 *
 * Curve arithmetic is done once for each output and each share, so a step costs only comparisons.
 */
import { equalBytes } from '../../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { accusedDealing, parseComplaint, verifyComplaint } from '../../../sdk/protocol/complaint.ts'
import {
  outputHash,
  parseCertifiedBody,
  verifyCertificate,
  verifyOutput,
} from '../../../sdk/protocol/output.ts'
import { isAbsent, isOrigin, operatorsByAddress } from '../../../sdk/protocol/terms.ts'
import type { LogComplaint, LogEntry, Output } from '../../../sdk/protocol/types.ts'
import { assertErased } from './erased.ts'
import { GROUP, publicShareOf } from './group.ts'
import { assertService } from './service.ts'
import { DOMAIN } from './sim-chain.ts'
import { assertSurvival } from './survival.ts'
import { assertObtainable, assertTranscripts } from './transcripts.ts'
import { clockOf, keyServiceOf, ringOf, type SimNode, type World } from './world.ts'

/**
 * Throws if an invariant is broken. Every node that can reach the chain must have polled it at the
 * current time.
 */
export function assertInvariants(world: World): void {
  const fail = (what: string): never => {
    throw new Error(`seed ${world.seed}, at ${world.clock}: ${what}`)
  }
  const running = world.nodes.filter((sim) => sim.node !== undefined)
  for (const sim of running) assertHistory(world, sim, fail)
  assertSurvival(world, fail)
  assertTranscripts(world, (output) => previousOf(world, output), fail)
  assertObtainable(world, fail)
  for (const sim of running) {
    assertShares(world, sim, fail)
    assertVersions(world, sim, fail)
  }
  assertErased(world, running, fail)
  assertPromises(world, fail)
  assertCommands(world, fail)
  assertConvictions(world, fail)
  assertService(world, fail)
  world.witness.looks += 1
}

type Fail = (what: string) => never

const addressOf = (sim: SimNode): Address => sim.identity.info.address

/** I3, I4, I5, I7 over the settled outputs that a node counts. */
function assertHistory(world: World, sim: SimNode, fail: Fail): void {
  const { settled, winners } = world.witness
  const { outputs } = ringOf(sim)
  for (const [i, { output, hash }] of outputs.entries()) {
    if (world.witness.forged.has(hash)) continue
    const known = winners.get(output.epoch)
    if (known !== undefined && known !== hash) fail(`I7: two winners of epoch ${output.epoch}`)
    const before = outputs[i - 1]
    if (before !== undefined && output.prev !== before.hash)
      fail('I7: a winner does not follow the one before')
    const verified = settled.get(hash) ?? admit(world, hash, fail)
    if (!equalBytes(verified.mpk, output.mpk)) fail('I4: a node counts another output by that name')
  }
  const last = outputs.at(-1)?.output
  // A reopened epoch number stays open, and `status` is expensive, so only every eighth step checks
  // it.
  if (last === undefined || world.witness.looks % 8 > 0) return
  const next = sim.node?.status().nextEpoch ?? 0
  if (next <= last.epoch) fail('I7: the number of a winner is open again')
}

/**
 * Verifies an output from its log entry and the previous one, independently of any node's state.
 */
function admit(world: World, hash: Hash32, fail: Fail): Output {
  const { history, settled, winners, unread } = world.witness
  const output = verified(world, hash, fail)
  const newest = history.at(-1)
  if (newest !== undefined && output.epoch <= newest.output.epoch)
    fail(`I7: a winner of epoch ${output.epoch} comes after one of epoch ${newest.output.epoch}`)
  settled.set(hash, output)
  winners.set(output.epoch, hash)
  history.push({ hash, output })
  assertMembers(world, output, fail)
  unread.push(hash)
  return output
}

/**
 * I14, from the entries of all outputs so far. A member that missed an output is a newcomer again.
 */
function assertMembers(world: World, output: Output, fail: Fail): void {
  const { admission, members, leaves, threshold, configBlock } = output
  const { history } = world.witness
  const cameAt = (address: Address): number => {
    const isMissing = ({ output: { members } }: { output: Output }) =>
      members.every((member) => member.address !== address)
    const first = history.findLastIndex(isMissing) + 1
    const [entry] = first === 0 ? [] : world.chain.entriesNamed(history[first]?.hash ?? '0x')
    return entry?.block.timestamp ?? 0
  }
  const isNew = (address: Address) =>
    cameAt(address) + admission.newcomerSeconds > configBlock.timestamp
  const addresses = members.map(({ address }) => address)
  const newcomers = admission.newcomerSeconds === 0 ? [] : addresses.filter(isNew)
  if (members.length < admission.leastMembers) fail('I14: too few members')
  if (newcomers.length > members.length - threshold)
    fail(`I14: ${newcomers.length} newcomers among ${members.length} members`)
  const leaving = new Set(leaves.map(({ operator }) => operator))
  const left = world.chain
    .membersAt(configBlock.number)
    .filter(({ address }) => !leaving.has(address) && !addresses.includes(address))
  const isFull = newcomers.length + 1 > Math.floor((members.length + 1) / 3)
  if (left.length > 0 && (admission.newcomerSeconds === 0 || !isFull))
    fail('I14: an operator is left out')
}

function verified(world: World, hash: Hash32, fail: Fail): Output {
  const entries = world.chain.entriesNamed(hash)
  if (entries.length === 0) fail('I1: a settled output is not in the log')
  const [first] = world.witness.settled.values()
  const results = entries.map((entry) => verifyEntry(world, hash, entry))
  const output = results.find((result) => typeof result !== 'string')
  if (output === undefined || typeof output === 'string') return fail(`I3, I5: ${results.join()}`)
  if (first !== undefined && !equalBytes(first.mpk, output.mpk))
    fail('I4: the master public key changed')
  const previous = isOrigin(output) ? output : previousOf(world, output)
  if (previous === undefined) return fail('I2: the output before is not in the log')
  if (previous !== output && output.epoch <= previous.epoch) fail('I7: a number is used twice')
  const dealers = new Set(output.dealings.map(({ dealer }) => dealer))
  if (dealers.size < previous.threshold) fail('I3: fewer dealings than the old threshold')
  for (const dealer of dealers)
    if (!previous.members.some(({ address }) => address === dealer))
      fail('I3: a dealer was not a member')
  return output
}

/**
 * Verifies the table's degree and value at 0, and a threshold of signatures by the config block's
 * operator set.
 */
function verifyEntry(world: World, hash: Hash32, { body }: LogEntry): Output | string {
  try {
    const { output, certificate } = parseCertifiedBody(body)
    if (outputHash(DOMAIN, output) !== hash) return 'an output is not what its hash names'
    const registered = operatorsByAddress(world.chain.membersAt(output.configBlock.number))
    verifyCertificate({ domain: DOMAIN, output, certificate }, registered)
    if (isOrigin(output) && output.dealings.length < output.threshold) return 'too few dealings'
    verifyOutput(GROUP, output)
    return output
  } catch (error) {
    if (isEigenxError(error)) return error.message
    throw error
  }
}

/** Enough for the outputs that are in flight at one time. */
const MAX_SOUND = 32

function outputNamed(world: World, hash: Hash32): Output | undefined {
  const { settled, sound } = world.witness
  const known = settled.get(hash) ?? sound.get(hash)
  if (known !== undefined) return known
  const results = world.chain.entriesNamed(hash).map((entry) => verifyEntry(world, hash, entry))
  const output = results.find((result) => typeof result !== 'string')
  if (output === undefined) return undefined
  for (const older of sound.keys()) if (sound.size > MAX_SOUND) sound.delete(older)
  sound.set(hash, output)
  return output
}

function previousOf(world: World, output: Output): Output | undefined {
  return outputNamed(world, output.prev)
}

/** A share in memory must match its output, and must stay while it is needed. */
function assertShares(world: World, sim: SimNode, fail: Fail): void {
  const restarts = sim.restarts
  const before = world.witness.shares.get(addressOf(sim))
  const known = before?.fitting ?? new Map<Hash32, bigint>()
  const { shares } = ringOf(sim)
  for (const hash of known.keys()) {
    if (shares.has(hash)) continue
    // A disk may have been lost during a restart.
    if (before?.restarts === restarts && isNeeded(world, hash))
      fail(`I10: ${addressOf(sim)} erased its share of ${hash} before its time`)
    known.delete(hash)
  }
  for (const [hash, share] of shares) {
    if (known.get(hash) === share) continue
    // An output in flight has no entry yet, or lost it in a reorg.
    const output = outputNamed(world, hash)
    if (output === undefined) continue
    const seat = output.members.findIndex(({ address }) => address === addressOf(sim))
    const expected = output.publicShares[seat]
    if (expected === undefined || !equalBytes(publicShareOf(share), expected))
      fail(`I8: ${addressOf(sim)} holds a share that is not its own of ${hash}`)
    known.set(hash, share)
  }
  world.witness.shares.set(addressOf(sim), { restarts, fitting: known })
}

/**
 * Whether a settled output was active within the grace window, by the world's clock and not a
 * node's.
 */
function isNeeded(world: World, hash: Hash32): boolean {
  const { history } = world.witness
  const index = history.findIndex((known) => known.hash === hash)
  const next = history[index + 1]?.output
  const graceEnd = world.clock / 1000 - world.options.graceSeconds
  return index >= 0 && (next === undefined || next.activateAt > graceEnd)
}

/**
 * I8 for the times that clients may request: the true time, the node's time, and the start of each
 * version that it holds, given its view of the chain. A node with a full view must know every
 * settled output.
 */
function assertVersions(world: World, sim: SimNode, fail: Fail): void {
  const service = keyServiceOf(world, sim)
  const { outputs, retainedSince } = ringOf(sim)
  // It holds no share of a forged output, and refuses until that is repudiated.
  if (outputs.some(({ hash }) => world.witness.forged.has(hash))) return
  const now = Math.floor(clockOf(world, sim) / 1000)
  const trueTime = Math.floor(world.clock / 1000)
  const seesAll = !sim.rpc.down && sim.rpc.behind === 0 && !sim.isPollLate
  const newest = world.witness.history.at(-1)
  if (seesAll && newest !== undefined && newest.output.vetoBy < world.chain.finalTime())
    if (outputs.at(-1)?.hash !== newest.hash) fail(`I8: ${addressOf(sim)} misses what is settled`)
  const last = outputs.at(-1)?.output.epoch ?? -1
  const starts = outputs.map(({ output }) => output.activateAt)
  for (const time of new Set([trueTime, now, ...starts])) {
    if (time > now || time < retainedSince) continue
    const expected = world.witness.history.findLast(
      ({ output }) => output.epoch <= last && output.activateAt <= time,
    )?.hash
    const served = servedAt(service, time)
    if (served !== undefined && served !== expected)
      fail(`I8: ${addressOf(sim)} serves another version for ${time}`)
  }
}

/** The output whose share is served; `undefined` for a refusal. */
function servedAt(service: ReturnType<typeof keyServiceOf>, time: number): Hash32 | undefined {
  try {
    return service.at(time).hash
  } catch (error) {
    if (isEigenxError(error) && error.stage === 'key') return undefined
    throw error
  }
}

/** I16. A command is done with once an output of a later config block has settled. */
function assertCommands({ witness }: World, fail: Fail): void {
  witness.commands = witness.commands.filter(({ epoch, at, remaining }) => {
    const outputs = witness.history.map(({ output }) => output).filter((one) => one.epoch >= epoch)
    for (const { members, threshold, configBlock } of outputs) {
      if (configBlock.timestamp > at) return false
      const holders = members.filter((one) => !isAbsent(one) && remaining.has(one.address)).length
      if (holders < threshold) fail(`I16: a command left ${holders} of ${threshold} shares`)
    }
    return true
  })
}

/** I6, from the messages seen on the network. */
function assertPromises(world: World, fail: Fail): void {
  const [first] = world.witness.violations
  if (first !== undefined) fail(first)
}

/** No complaint succeeds against an honest dealer, unless a forged output names it. */
function assertConvictions(world: World, fail: Fail): void {
  const { convicted, checkedComplaints, forged } = world.witness
  for (const event of world.chain.complaints()) {
    const name = `${event.block.hash}/${event.logIndex}`
    if (checkedComplaints.has(name)) continue
    checkedComplaints.add(name)
    const dealer = convictedBy(world, event)
    if (dealer === undefined) continue
    const isForged = world.chain
      .entries()
      .some(({ epoch, outputHash }) => epoch === event.epoch && forged.has(outputHash))
    if (!world.byzantine.has(dealer) && !isForged) fail(`${dealer} is honest and is convicted`)
    convicted.set(dealer, event.epoch)
  }
}

function convictedBy(world: World, { body, epoch }: LogComplaint): Address | undefined {
  try {
    const complaint = parseComplaint(body)
    const { dealing, hash } = accusedDealing(complaint)
    const accused = world.chain
      .entries()
      .filter((entry) => entry.epoch === epoch)
      .map((entry) => verifyEntry(world, entry.outputHash, entry))
      .find((output) => typeof output !== 'string' && isUsedIn(output, hash))
    if (accused === undefined || typeof accused === 'string') return undefined
    verifyComplaint(DOMAIN, accused, complaint)
    return dealing.dealer
  } catch (error) {
    if (isEigenxError(error)) return undefined
    throw error
  }
}

const isUsedIn = (output: Output, dealing: Hash32): boolean =>
  output.dealings.some((used) => used.hash === dealing)
