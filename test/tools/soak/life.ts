/** One simulated run: a world, a plan of faults, and the invariants after every step. */
import {
  activeHash,
  assertOpens,
  boot,
  createWorld,
  kill,
  runUntil,
  type Sealed,
  seal,
} from '../../kms/epoch/kit.ts'
import { MAINNET, mainnetStepMs } from '../../kms/epoch/mainnet.ts'
import type { SimNode, World } from '../../kms/epoch/world.ts'
import { isByzantinePlan } from './byzantine/plan.ts'
import { liveUnderAttack } from './byzantine/run.ts'
import { beginFault, type Undo, type Wait } from './faults.ts'
import { createLedger, type Ledger } from './ledger.ts'
import { beginLoss, type Copies, copyOf } from './losses.ts'
import { lagMemberLists } from './member-lists.ts'
import { changeMembers, dismiss, isIn, register } from './membership.ts'
import { type Fault, isLoss, isMemberChange, isRegistrarFault, type Plan } from './plan.ts'
import { beginDisaster } from './recovery.ts'
import { beginRegistrarFault, forgeBeforeRecovery } from './registrar.ts'
import { countFault, countTurn, createReport, type RunReport } from './report.ts'
import { createThief, type Thief } from './thief.ts'
import { surplusOf } from './tidy.ts'
import { createTrace, type Trace } from './trace.ts'

/**
 * The allowed seconds without progress after the last fault: the longest fault and the recovery
 * from it.
 */
const PATIENCE_SECONDS = 240
const MAINNET_PATIENCE_SECONDS = 4 * 3_600
/**
 * Clock steps while messages are in flight, while nodes are busy, and while they wait for the
 * chain.
 */
const STEP_MS = { travelling: 500, busy: 1_000, quiet: 4_000 }

const RESTART_MS = 2_000

type Run = {
  world: World
  ledger: Ledger
  copies: Copies
  thief: Thief
  trace: Trace
  sealed: Sealed | undefined
  report: RunReport
  lastOpened: string
  downSince: Map<SimNode, number>
  /** The active faults, and when each ends. */
  open: { fault: Fault; until: number; undo: Undo }[]
}

/** @param isDetailed - Whether the trace of a failure includes retries. */
export async function live(plan: Plan, isDetailed = false): Promise<RunReport> {
  if (isByzantinePlan(plan)) return liveUnderAttack(plan, isDetailed)
  const run = startRun(plan, isDetailed)
  let slot = 0
  try {
    // A founder that is down in the first turn would count as faulty.
    for (const sim of run.ledger.registered) await boot(run.world, sim)
    for (; slot < plan.slots; slot++) await runSlot(run, slot)
    assertCompared(run.report)
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error)
    run.report.failure = { slot, message, trace: run.trace.lines() }
    if (!(error instanceof Error)) throw error
  }
  return run.report
}

/** One epoch in twenty may close while the holders of its bodies are down. */
function assertCompared({ epochs, compared, unseen }: RunReport): void {
  if (unseen > 1 + epochs / 20)
    throw new Error(`I1, I2: ${compared} of ${epochs} outputs were compared with their dealings`)
}

function startRun(plan: Plan, isDetailed: boolean): Run {
  const world = createWorld({
    seed: plan.seed,
    n: plan.pool,
    depth: plan.depth,
    options: {
      reshareSeconds: 2,
      postSeconds: 8,
      vetoSeconds: 16,
      finalitySeconds: 2 * plan.depth + 4,
      slotMs: 1_500,
      patienceMs: 2_000,
      attemptMs: 20_000,
      ...(plan.family === 'mainnet' && MAINNET),
      admission: { leastMembers: 1, newcomerSeconds: plan.newcomerSeconds ?? 0 },
      graceSeconds: plan.graceSeconds,
      keyRotationSeconds: plan.keyRotationSeconds,
    },
  })
  world.checkpoints = 'honest'
  if (plan.family === 'mainnet') world.checkpointLagSeconds = 3_600
  if (plan.hasProductionRatio) world.peerTimeoutMs = (world.options.vetoSeconds * 1000) / 30
  const ledger = createLedger(world)
  const report = createReport(plan)
  for (const sim of world.nodes.slice(0, plan.n)) ledger.registered.add(sim)
  register(world, ledger)
  if (plan.listLagSeconds) lagMemberLists(world, ledger, plan.listLagSeconds)
  return {
    world,
    ledger,
    copies: new Map(),
    thief: createThief(world),
    trace: createTrace(world, report.events, isDetailed),
    sealed: undefined,
    lastOpened: '',
    downSince: new Map(),
    open: [],
    report,
  }
}

async function runSlot(run: Run, slot: number): Promise<void> {
  const { world, ledger, trace, report } = run
  const begun = world.clock
  const before = world.witness.history.length
  trace.begin(slot)
  if (slot === 1 || slot % 7 === 3)
    for (const sim of world.nodes) run.copies.set(sim, copyOf(sim.medium))
  const waiting = report.plan.faults.filter((fault) => fault.slot === slot)
  let quietSince = begun
  for (;;) {
    await revive(run)
    const isDisturbed = waiting.length > 0
    await beginDue(run, waiting, begun)
    // A fault with stages takes time.
    if (isDisturbed) quietSince = world.clock
    await endDue(run)
    if (waiting.length > 0 || run.open.some(({ fault }) => fault.kind !== 'away for slots'))
      quietSince = world.clock
    else if (world.witness.history.length > before && isConverged(world, ledger)) break
    // A join or a removal may have to wait for the limits, one after the other.
    const patience =
      (report.plan.family === 'mainnet' ? MAINNET_PATIENCE_SECONDS : PATIENCE_SECONDS) +
      2 * (report.plan.newcomerSeconds ?? 0) +
      Math.max(0, ...(report.plan.listLagSeconds ?? []))
    if (world.clock - quietSince > patience * 1000)
      throw new Error(`stalled: no convergence ${patience} s after the last fault`)
    await runUntil(world, () => false, 1, undefined, stepOf(run))
    afterTurn(run)
    report.uselessCopies = await run.thief.step()
  }
  openOld(run)
  await assertTidy(run)
  trace.note(`slot ${slot} ends at output ${world.witness.history.length}`)
}

/** A node that has just verified an output drops the older ones at its next poll. */
async function assertTidy(run: Run): Promise<void> {
  const { world, ledger, report } = run
  const findSurplus = (): string | undefined =>
    world.nodes
      .filter((sim) => !ledger.isExcused(sim))
      .flatMap((sim) => surplusOf(sim, report.plan.pool) ?? [])[0]
  if (findSurplus() === undefined) return
  await runUntil(world, () => false, 1, undefined, STEP_MS.quiet)
  afterTurn(run)
  const surplus = findSurplus()
  if (surplus !== undefined) throw new Error(`leak: ${surplus}`)
}

function stepOf({ world, open, report }: Run): number {
  if (report.plan.family === 'mainnet')
    return Math.min(mainnetStepMs(world), world.timers.length > 0 ? world.peerTimeoutMs : Infinity)
  if (world.timers.length > 0) return STEP_MS.travelling
  const isQuiet = world.nodes.every(({ node }) => {
    const { phase } = node?.status() ?? { phase: 'idle' }
    return phase === 'idle' || phase === 'settling'
  })
  return isQuiet && open.length === 0 ? STEP_MS.quiet : STEP_MS.busy
}

/** Restarts crashed nodes after a short delay. */
async function revive({ world, ledger, downSince }: Run): Promise<void> {
  for (const sim of world.nodes) {
    const wanted = ledger.registered.has(sim) || isIn(world, sim)
    if (sim.node !== undefined || !wanted || ledger.heldDown.has(sim)) downSince.delete(sim)
    else if (!downSince.has(sim)) downSince.set(sim, world.clock)
    else if (world.clock - (downSince.get(sim) ?? 0) >= RESTART_MS) await startAgain(world, sim)
  }
}

async function startAgain(world: World, sim: SimNode): Promise<void> {
  try {
    await boot(world, sim)
  } catch (error) {
    // A node with a full disk starts once there is space.
    if (sim.diskSpace > 0) throw error
  }
}

async function beginDue(run: Run, waiting: Fault[], begun: number): Promise<void> {
  const { world, ledger, trace, report } = run
  for (const fault of [...waiting]) {
    if (world.clock < begun + fault.after * 1000) continue
    waiting.splice(waiting.indexOf(fault), 1)
    const undo = await begin(run, fault)
    const kind = undo === undefined ? `left out: ${fault.kind}` : fault.kind
    countFault(report, kind)
    trace.note(`${undo === undefined ? 'left out' : 'begins'}: ${fault.kind}`)
    if (undo === undefined) continue
    run.open.push({ fault, undo, until: world.clock + fault.span * 1000 })
  }
  ledger.review()
}

async function begin(run: Run, fault: Fault): Promise<Undo | undefined> {
  const { world, ledger, copies } = run
  const wait: Wait = (seconds, done = () => false) =>
    runUntil(world, done, seconds, async () => afterTurn(run), STEP_MS.busy)
  if (fault.kind === 'recovery after a forged output')
    return (await forgeBeforeRecovery(world, ledger, wait)) ? () => undefined : undefined
  if (fault.kind === 'every volume restored')
    return (await beginDisaster(world, ledger, copies, wait)) ? () => undefined : undefined
  if (fault.kind === 'every disk lost')
    return (await beginDisaster(world, ledger, copies)) ? () => undefined : undefined
  if (fault.kind === 'disk copied' || fault.kind === 'quick restart') return visit(run, fault)
  if (isRegistrarFault(fault)) return beginRegistrarFault(world, fault, ledger)
  if (isLoss(fault)) return beginLoss(world, fault, ledger, copies)
  if (!isMemberChange(fault)) return beginFault(world, fault, ledger)
  return (await changeMembers(world, fault, ledger)) ? () => undefined : undefined
}

/** Copies a member's disk, or restarts the member so quickly that no peer misses it. */
async function visit({ world, ledger, thief }: Run, fault: Fault): Promise<Undo | undefined> {
  const sim = ledger.memberAt(fault.who)
  if (sim?.node === undefined) return undefined
  if (fault.kind === 'disk copied') thief.copy(sim)
  else {
    kill(sim)
    await boot(world, sim)
  }
  return () => undefined
}

async function endDue(run: Run): Promise<void> {
  for (const entry of run.open.filter(({ until }) => until <= run.world.clock)) {
    await entry.undo()
    run.trace.note(`ends: ${entry.fault.kind}`)
    run.open = run.open.filter((other) => other !== entry)
  }
}

/**
 * Everybody who can be expected to holds the share of the newest output, whose members are those
 * that are registered.
 */
function isConverged(world: World, { registered, isLeaving, isExcused }: Ledger): boolean {
  const newest = world.witness.history.at(-1)
  if (newest === undefined || newest.output.activateAt * 1000 > world.clock) return false
  const staying = [...registered].filter((sim) => !isLeaving(sim))
  const addresses = newest.output.members.map(({ address }) => address)
  return (
    addresses.length === registered.size &&
    staying.length === addresses.length &&
    staying.every(
      (sim) =>
        addresses.includes(sim.identity.info.address) &&
        (isExcused(sim) || (sim.node !== undefined && activeHash(world, sim) === newest.hash)),
    )
  )
}

function afterTurn(run: Run): void {
  const { world, ledger, report, trace } = run
  trace.look()
  dismiss(world, ledger)
  countTurn(report, world)
  openOld(run)
}

/**
 * What was sealed to the first output must open with the active output's shares, whenever enough
 * holders are running. I19 checks that there are enough.
 */
function openOld(run: Run): void {
  const { world, ledger } = run
  const now = world.clock / 1000
  const active = world.witness.history.findLast(({ output }) => output.activateAt <= now)
  if (active === undefined) return
  run.sealed ??= seal(active.output.mpk)
  const holders = world.nodes.flatMap((sim) => {
    const share = sim.node?.keyRing().shares.get(active.hash)
    return share === undefined ? [] : [{ operator: sim.identity.info.address, share }]
  })
  const name = `${active.hash} ${holders.map(({ operator }) => operator).join()}`
  if (name === run.lastOpened) return
  run.lastOpened = name
  const byzantine = new Set([...ledger.byzantine].map((sim) => sim.identity.info.address))
  if (holders.filter(({ operator }) => !byzantine.has(operator)).length < active.output.threshold)
    return
  assertOpens(world, active.output, holders, run.sealed, byzantine)
  run.report.opened += 1
}
