/** A worker thread of the soak. It runs plans and shrinks failing ones. */
import { parentPort } from 'node:worker_threads'
import { type Family, planOfFamily } from './families.ts'
import { live } from './life.ts'
import type { Plan } from './plan.ts'
import type { RunReport } from './report.ts'
import { shrink } from './shrink.ts'

export type Task = { family: Family; seed: number; slots: number } | { plan: Plan }
/** `small` is present if the run failed. */
export type Result = { report: RunReport; small: RunReport | undefined }

parentPort?.on('message', (task: Task) => {
  // Time is simulated, so an idle run would never continue. The thread then exits instead of
  // hanging.
  parentPort?.unref()
  void runTask(task).finally(() => parentPort?.ref())
})

async function runTask(task: Task): Promise<void> {
  const plan = 'plan' in task ? task.plan : planOfFamily(task.family, task.seed, task.slots)
  const report = await live(plan)
  const small = report.failure === undefined ? undefined : await shrink(report)
  parentPort?.postMessage({ report, small } satisfies Result)
}
