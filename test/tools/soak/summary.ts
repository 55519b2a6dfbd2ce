/** The soak's output: a line for each run, a final table, and a failure with its smallest plan. */
import { isByzantinePlan } from './byzantine/plan.ts'
import type { Plan } from './plan.ts'
import type { RunReport } from './report.ts'

export type Summary = {
  add(report: RunReport): void
  epochs(): number
  failed(): boolean
  line(report: RunReport): string
  text(): string
}

/** The CPU time of this process, with all its threads. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

export function createSummary(): Summary {
  const begun = performance.now()
  const faults = new Map<string, number>()
  const events = new Map<string, number>()
  const sizes = new Map<number, number>()
  const waits = new Map<string, { part: number; text: string }>()
  const seeds: number[] = []
  const sums = {
    epochs: 0,
    turns: 0,
    looks: 0,
    opened: 0,
    compared: 0,
    unseen: 0,
    served: 0,
    uselessCopies: 0,
    days: 0,
    failures: 0,
  }
  const most = { blobs: 0, secrets: 0, headBytes: 0, memoryEntries: 0 }
  const perMinute = () => Math.round((sums.epochs * 60_000) / (performance.now() - begun))
  return {
    epochs: () => sums.epochs,
    failed: () => sums.failures > 0,
    add: (report) => {
      seeds.push(report.plan.seed)
      sums.epochs += report.epochs
      sums.turns += report.turns
      sums.looks += report.looks
      sums.opened += report.opened
      sums.compared += report.compared
      sums.unseen += report.unseen
      sums.served += report.served
      sums.uselessCopies += report.uselessCopies
      sums.days += report.virtualSeconds / 86_400
      sums.failures += report.failure === undefined ? 0 : 1
      for (const key of ['blobs', 'secrets', 'headBytes', 'memoryEntries'] as const)
        most[key] = Math.max(most[key], report.most[key])
      sizes.set(report.plan.n, (sizes.get(report.plan.n) ?? 0) + 1)
      for (const [what, { seconds, limit }] of report.waits ?? [])
        if (seconds / limit > (waits.get(what)?.part ?? 0))
          waits.set(what, {
            part: seconds / limit,
            text: `${seconds} s of ${limit} s, seed ${report.plan.seed}`,
          })
      merge(faults, report.faults)
      merge(events, report.events)
    },
    line: ({ plan, epochs, failure }) =>
      `seed ${plan.seed}: ${plan.family ?? 'mixed'}, ${plan.n} members at first, ${epochs} epochs, ${failure === undefined ? 'held' : failure.message}` +
      ` (${sums.epochs} in all, ${perMinute()} a minute, ${Math.round(cpuSeconds())} s of CPU)`,
    text: () =>
      [
        `\n${sums.failures === 0 ? 'Every invariant held.' : 'AN INVARIANT WAS BROKEN.'}`,
        `seeds ${Math.min(...seeds)} to ${Math.max(...seeds)}, ${seeds.length} runs, ${sums.epochs} epochs, ${perMinute()} epochs a minute`,
        `${sums.turns} steps, invariants asserted ${sums.looks} times, old ciphertexts opened ${sums.opened} times, ${sums.days.toFixed(1)} days of virtual time`,
        `${sums.compared} outputs compared with their dealings, ${sums.unseen} not: no member that could be looked at had all of them in time`,
        `${sums.served} outputs had t members without a fault, and were checked for service`,
        `${sums.uselessCopies} copied disks were seen to become useless to their thief`,
        `largest disk: ${most.blobs} bodies, ${most.secrets} secrets, a head of ${most.headBytes} bytes; largest memory: ${most.memoryEntries} things beside the state`,
        ...[...waits].map(([what, { text }]) => `worst time under attack, ${what}: ${text}`),
        `\nlives by members at genesis: ${[...sizes]
          .sort(([a], [b]) => a - b)
          .map(([n, count]) => `${count} of ${n}`)
          .join(', ')}`,
        `\nfaults\n${table(faults)}`,
        `\nwhat operators reported\n${table(events)}`,
      ].join('\n'),
  }
}

function merge(into: Map<string, number>, from: ReadonlyMap<string, number>): void {
  for (const [key, count] of from) into.set(key, (into.get(key) ?? 0) + count)
}

function table(counts: ReadonlyMap<string, number>): string {
  return [...counts]
    .sort(([, a], [, b]) => b - a)
    .map(([name, count]) => `${String(count).padStart(9)}  ${name}`)
    .join('\n')
}

function describePlan(plan: Plan): string[] {
  if (isByzantinePlan(plan)) {
    const { steps, ...rest } = plan.campaign
    return [
      `with ${steps.length} steps:`,
      ...[...steps, rest].map((part) => `  ${JSON.stringify(part)}`),
    ]
  }
  const { faults } = plan
  return [
    `with ${faults.length} faults:`,
    ...faults.map(
      ({ slot, kind, after, span, who, amount }) =>
        `  slot ${slot}, after ${after} s for ${span} s: ${kind} (who ${who}, amount ${amount})`,
    ),
  ]
}

export function describeFailure({ plan, failure }: RunReport): string {
  const { seed, n, depth } = plan
  return [
    `\nseed ${seed}, ${n} members at first, ${depth} blocks not final: ${failure?.message}`,
    ...describePlan(plan),
    'what happened in the last slots (seconds):',
    ...(failure?.trace ?? []),
  ].join('\n')
}
