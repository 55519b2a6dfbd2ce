/** What a run counts, for the summary. */
import type { World } from '../../kms/epoch/world.ts'
import type { Plan } from './plan.ts'

export type RunReport = {
  plan: Plan
  epochs: number
  /** What nodes reported, by event. */
  events: Map<string, number>
  turns: number
  looks: number
  /** Times that old ciphertexts were opened. */
  opened: number
  /**
   * Outputs that were compared with the dealings that they name, and those whose bodies were never
   * all to be seen at once.
   */
  compared: number
  unseen: number
  /** Outputs that had t members without a fault, so that I19 applied. */
  served: number
  /** Copied disks that I20 has seen become useless. */
  uselessCopies: number
  virtualSeconds: number
  faults: Map<string, number>
  /**
   * The peak number of bodies, secrets and head bytes on a disk, and of entries in a node's memory.
   */
  most: { blobs: number; secrets: number; headBytes: number; memoryEntries: number }
  /** The longest waits under attack, by what was awaited. */
  waits?: Map<string, { seconds: number; limit: number }>
  failure: { slot: number; message: string; trace: readonly string[] } | undefined
}

export function createReport(plan: Plan): RunReport {
  return {
    plan,
    epochs: 0,
    events: new Map(),
    turns: 0,
    looks: 0,
    opened: 0,
    compared: 0,
    unseen: 0,
    served: 0,
    uselessCopies: 0,
    virtualSeconds: 0,
    faults: new Map(),
    most: { blobs: 0, secrets: 0, headBytes: 0, memoryEntries: 0 },
    waits: new Map(),
    failure: undefined,
  }
}

export function countFault({ faults }: RunReport, kind: string): void {
  faults.set(kind, (faults.get(kind) ?? 0) + 1)
}

export function countTurn(report: RunReport, world: World): void {
  report.turns += 1
  report.looks = world.witness.looks
  report.epochs = world.witness.history.length
  report.compared = world.witness.compared
  report.served = world.witness.served.size
  report.unseen = report.epochs - report.compared - world.witness.unread.length
  report.virtualSeconds = world.clock / 1000 - 1_800_000_000
  for (const { medium, node } of world.nodes) {
    const { most } = report
    most.memoryEntries = Math.max(most.memoryEntries, node?.countEntries?.() ?? 0)
    most.blobs = Math.max(most.blobs, medium.blobs.size)
    most.secrets = Math.max(most.secrets, medium.secrets.size)
    most.headBytes = Math.max(most.headBytes, medium.head?.length ?? 0)
  }
}
