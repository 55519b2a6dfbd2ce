/**
 * The time that `deploy` adds to a deployment: the whole command, less the chain's finality, the pod's
 * start and the time for which the pod must stay up. kubectl is a stand-in that responds at once.
 * @module
 */
import { existsSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { createProject } from '../test/toolkit/release/rollout/stand-in.ts'
import { UP_SECONDS } from '../toolkit/release/rollout/rollout-progress.ts'
import { callAnvil, type Devnet } from '../toolkit/sim/devnet.ts'
import { BUDGETS, type Budget } from './budgets.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

const RUNS = 3
/** Long enough for the pauses between polls to reach their limit. Each run has another phase. */
const WAIT_MS = [20_000, 20_700, 21_400]

type Project = Awaited<ReturnType<typeof createProject>>
type Times = Record<'added' | 'afterFinality' | 'afterReady', number>

export async function deployRows(devnet: Devnet): Promise<Row[]> {
  const project = await createProject(devnet)
  await project.run('init --image simulator.invalid/app:0 --name bench --disclose')
  const runs: Times[] = []
  for (let run = 0; run < RUNS; run++) runs.push(await measure(devnet, project, run))
  const row = (name: string, key: keyof Times, budget: Budget): Row => ({
    name,
    budget,
    unit: 's',
    note: `median of ${RUNS}`,
    value: median(runs.map((one) => one[key] / 1000)),
  })
  return [
    row(
      'deploy, beyond finality, the pod’s start and its time up',
      'added',
      BUDGETS.deployAddedSeconds,
    ),
    row('from finality to kubectl apply', 'afterFinality', BUDGETS.deployReactionSeconds),
    row('from a pod that has stayed up to the result', 'afterReady', BUDGETS.deployReactionSeconds),
  ]
}

async function measure({ chain }: Devnet, project: Project, run: number): Promise<Times> {
  const applied = project.at('cluster/applied.yaml')
  for (const path of [applied, project.at('cluster/workload')]) rmSync(path, { force: true })
  project.write('cluster/pods', '{"items":[]}')
  let output = ''
  let hasEnded = false
  const until = async (check: () => boolean): Promise<number> => {
    for (; !check(); await sleep(20)) if (hasEnded) throw new Error(output)
    return performance.now()
  }
  const startedAt = performance.now()
  const flags = `--context bench --env-file .env --image simulator.invalid/app:${run}`
  const result = project.run(`deploy ${flags}`, (text) => {
    output += text
  })
  void result.then(() => {
    hasEnded = true
  })

  const sentAt = await until(() => output.includes('Ctrl-C only stops waiting'))
  await callAnvil(chain.url, [['evm_setIntervalMining', [0]]])
  await sleep(WAIT_MS[run])
  await callAnvil(chain.url, [['anvil_mine', ['0x3']]])
  const finalAt = performance.now()
  await callAnvil(chain.url, [['evm_setIntervalMining', [1]]])
  const appliedAt = await until(() => existsSync(applied))

  const createdAt = new Date()
  await project.bootGuest()
  await sleep(WAIT_MS[run])
  project.reportPod(createdAt, new Date())
  const upAt = performance.now() + 1000 * UP_SECONDS
  const { out } = await result
  if (!out.includes('is deployed')) throw new Error(output)
  const [afterFinality, afterReady] = [appliedAt - finalAt, performance.now() - upAt]
  return { added: sentAt - startedAt + afterFinality + afterReady, afterFinality, afterReady }
}
