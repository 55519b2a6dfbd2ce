/** One run of the family `byzantine`: the invariants, and the limits of `limits.ts`, after every step. */
import { listedMemberOf } from '../../../../kms/epoch/rules/member-list.ts'
import { ADMISSION } from '../../../../sdk/protocol/admission.ts'
import { lastWinner } from '../../../../sdk/protocol/log.ts'
import { beginAttack } from '../../../kms/epoch/byzantine/steps/attack.ts'
import {
  assertOneKey,
  boot,
  createWorld,
  kill,
  nodeAt,
  runUntil,
  seal,
} from '../../../kms/epoch/kit.ts'
import { assertLockedOut, copyDisk, type Theft } from '../../../kms/epoch/thief.ts'
import type { World } from '../../../kms/epoch/world.ts'
import { isIn } from '../membership.ts'
import { countFault, countTurn, createReport, type RunReport } from '../report.ts'
import { createTrace, type Trace } from '../trace.ts'
import { beginEvent, type Cast, holdsNewest, isLeaving } from './events.ts'
import { isExceptedStall, type Limits, limitsOf } from './limits.ts'
import { applyPace } from './pace.ts'
import type { ByzantinePlan, SlotEvent } from './plan.ts'

/** One block. */
const STEP_MS = 2_000

type Run = Cast & {
  plan: ByzantinePlan
  report: RunReport
  trace: Trace
  limits: Limits
  thefts: readonly Theft[]
  /** The epoch that is due and has no entry, and since when. */
  open: { epoch: number; since: number } | undefined
  /** For each of the plan's restarts, the number of outputs at its last time. */
  restarted: number[]
  /** When the run met the stall that the guarantee excepts; otherwise 0. */
  exceptedAt: number
}

export function worldOf({ seed, n, pool, depth, campaign, ...plan }: ByzantinePlan): World {
  const world = createWorld({
    seed,
    n: pool,
    depth,
    options: {
      admission: ADMISSION,
      reshareSeconds: 6,
      postSeconds: campaign.postSeconds,
      vetoSeconds: 10,
      finalitySeconds: 2 * depth + 4,
      slotMs: 1_500,
      patienceMs: 2_000,
      attemptMs: 1000 * campaign.attemptSeconds,
      graceSeconds: plan.graceSeconds,
      keyRotationSeconds: plan.keyRotationSeconds,
    },
  })
  world.checkpoints = 'honest'
  world.peerTimeoutMs = STEP_MS
  world.chain.members = world.chain.members.slice(0, n)
  if (campaign.hasExactLists) world.options.exactMembers = world.chain.members.map(listedMemberOf)
  if (campaign.pace) applyPace(world, campaign.pace, n)
  return world
}

/** @param isDetailed - Whether the trace of a failure includes retries. */
export async function liveUnderAttack(
  plan: ByzantinePlan,
  isDetailed = false,
  world = worldOf(plan),
): Promise<RunReport> {
  const report = createReport(plan)
  const trace = createTrace(world, report.events, isDetailed)
  let slot = 0
  try {
    const run = await startRun(plan, world, report, trace)
    for (const event of plan.campaign.events) {
      trace.begin(slot)
      await runSlot(run, event).catch((error: unknown) => removeIfExcepted(run, error))
      if (run.exceptedAt > 0) break
      slot += 1
    }
    await openOld(run)
  } catch (error) {
    if (!(error instanceof Error)) throw error
    trace.look()
    report.failure = { slot, message: error.message, trace: trace.lines() }
  }
  return report
}

async function startRun(
  plan: ByzantinePlan,
  world: World,
  report: RunReport,
  trace: Trace,
): Promise<Run> {
  const founders = world.nodes.slice(0, plan.n)
  for (const sim of founders) await boot(world, sim)
  const hasKey = (): boolean => founders.every((sim) => holdsNewest(world, sim))
  const turns = plan.campaign.pace ? 500 : 100
  if (!(await runUntil(world, hasKey, turns, undefined, STEP_MS))) throw new Error('no DKG')
  const roles = new Map(
    plan.campaign.attackers.map(({ place, role }) => [nodeAt(world, place), role]),
  )
  const attackers = [...roles.keys()]
  // I20 promises nothing if a Byzantine member helps the thief.
  const isTheft =
    plan.keyRotationSeconds > 0 && [...roles.values()].every((role) => role === 'thief')
  return {
    world,
    plan,
    report,
    trace,
    attackers,
    attack: beginAttack(world, roles, plan.campaign.steps, ({ move }) =>
      countFault(report, move.kind),
    ),
    honest: founders.filter((sim) => !roles.has(sim)),
    spares: world.nodes.slice(plan.n),
    departed: [],
    limits: limitsOf(world.options, plan.n),
    thefts: isTheft ? attackers.map((sim) => copyDisk(world, sim)) : [],
    open: undefined,
    restarted: [],
    exceptedAt: 0,
  }
}

async function runSlot(run: Run, event: SlotEvent): Promise<void> {
  const { world, report, trace } = run
  const { history } = world.witness
  const [start, before] = [world.clock, history.length]
  do await advance(run)
  while (world.clock < start + 1000 * event.after)
  const goal = await beginEvent(run, event)
  const name = goal === undefined ? `left out: ${event.kind}` : event.kind
  countFault(report, name)
  trace.note(name)
  if (goal !== undefined) await waitFor(run, event.kind, goal.isReached)
  await goal?.end?.()
  while (history.length === before) await advance(run)
  // The next event must find no fault but the attackers.
  await waitFor(run, 'missing share', () => run.honest.every((sim) => holdsNewest(world, sim)))
}

/** The guarantee excepts one stall, but promises that the attackers' replacement ends it. */
async function removeIfExcepted(run: Run, error: unknown): Promise<void> {
  const { world, honest } = run
  if (!String(error).includes('stalled: the entry') || !isExceptedStall(world, honest)) throw error
  countFault(run.report, 'the excepted stall')
  run.report.waits?.clear()
  run.exceptedAt = world.clock
  run.open = undefined
  run.honest = honest.filter((sim) => !isLeaving(sim))
  for (const sim of honest) if (sim.node === undefined) await boot(world, sim)
  await runSlot(run, { kind: 'replacement', after: 0, who: 0 })
}

async function waitFor(run: Run, what: string, isReached: () => boolean): Promise<void> {
  const { history } = run.world.witness
  const [since, before] = [run.world.clock, history.length]
  const { reshare, resharesPerChange, resharesPerLostDisk } = run.limits
  const most = what === 'lost disk' ? resharesPerLostDisk : resharesPerChange
  while (!isReached()) {
    if (history.length - before >= most)
      throw new Error(`stalled: ${most} reshares have ignored the ${what}`)
    await advance(run)
    assertWait(run, what, since, most * (run.world.options.reshareSeconds + reshare))
  }
}

async function advance(run: Run): Promise<void> {
  const { world, report } = run
  await restartDue(run)
  run.attack.prepareTurn()
  await runUntil(world, () => false, 1, undefined, STEP_MS)
  countTurn(report, world)
  run.trace.look()
  report.uselessCopies = run.thefts.filter(assertLockedOut).length
  if (run.departed.some((sim) => isIn(world, sim))) throw new Error('a completed leave was undone')
  assertProgress(run)
}

const activationMs = ({ witness }: World): number =>
  1000 * (witness.history.at(-1)?.output.activateAt ?? 0)

/** So quickly that no peer misses the member, which therefore counts as no fault. */
async function restartDue({ world, plan, honest, restarted, report, trace }: Run): Promise<void> {
  const outputs = world.witness.history.length
  for (const [i, { who, after }] of plan.campaign.restarts.entries()) {
    const sim = honest[who % honest.length]
    if (!sim?.node || restarted[i] === outputs || world.clock < activationMs(world) + 1000 * after)
      continue
    restarted[i] = outputs
    kill(sim)
    await boot(world, sim)
    countFault(report, 'quick restart')
    trace.note(`node ${world.nodes.indexOf(sim)} restarts`)
  }
}

function assertProgress(run: Run): void {
  const { world, limits } = run
  const dueAt = Math.max(run.exceptedAt, activationMs(world) + 1000 * world.options.reshareSeconds)
  const runtime = run.honest.find(({ node }) => node)?.node?.cache?.runtime
  if (runtime === undefined || world.clock < dueAt) return
  assertWait(run, 'reshare', dueAt, limits.reshare)
  const { log } = runtime.state()
  const isDecided =
    runtime.view().pending.nextEpoch > log.nextEpoch ||
    lastWinner(log)?.hash !== world.witness.history.at(-1)?.hash
  if (isDecided) return
  if (run.open?.epoch !== log.nextEpoch) run.open = { epoch: log.nextEpoch, since: world.clock }
  assertWait(run, 'entry', run.open.since, limits.entry)
}

function assertWait({ world, report }: Run, what: string, since: number, limit: number): void {
  const seconds = (world.clock - since) / 1000
  if (seconds > (report.waits?.get(what)?.seconds ?? 0)) report.waits?.set(what, { seconds, limit })
  if (seconds > limit) throw new Error(`stalled: the ${what} takes more than ${limit} s`)
}

/** The honest members alone open what was sealed to the first output. */
async function openOld(run: Run): Promise<void> {
  const { world } = run
  while (world.clock < activationMs(world)) await advance(run)
  const [first] = world.witness.history
  assertOneKey(world, first && seal(first.output.mpk), run.honest)
  run.report.opened += 1
}
