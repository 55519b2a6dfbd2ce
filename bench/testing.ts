/** CPU time of an app's test until its first mnemonic, with the bundles of `eigenx-tee/testing`. @module */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { bundleTesting } from '../scripts/bundle.ts'
import { locateCli } from '../scripts/checkout/programs.ts'
import { BUDGETS, type Budget } from './budgets.ts'
import { cpuSecondsOfChildren } from './cpu.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

const RUNS = 3

const TEST_HELPER = `const helper = await (await import('./test-helper.js')).startTestHelper({})
  await helper.client.getMnemonic()
  await helper.stop()`
const ONE_OPERATOR = `const devnet = await (await import('./devnet.js')).startDevnet({ operators: 1 })
  const { url } = await devnet.machine.boot({ initdata: devnet.app.initdata, port: 0 })
  const request = { method: 'POST', headers: { 'eigenx-request': 'true' } }
  process.exitCode = (await fetch(url + '/GetMnemonic', request)).ok ? 0 : 1
  await devnet.stop()`

export async function testingRows(): Promise<Row[]> {
  const folder = join(await locateCli(), '../../../toolkit/sim')
  await bundleTesting(folder)
  const row = (name: string, script: string, budget: Budget): Row => {
    const runs = Array.from({ length: RUNS }, () => measureScript(folder, script))
    const value = median(runs)
    const note = `CPU time of all processes; median of ${RUNS}`
    return { name, value, unit: 's', budget, note }
  }
  return [
    row('first mnemonic of a test helper', TEST_HELPER, BUDGETS.testHelperSeconds),
    row('first mnemonic of a devnet with one operator', ONE_OPERATOR, BUDGETS.simulatorSeconds),
  ]
}

/** @returns The CPU seconds of a script and of its child processes. */
function measureScript(cwd: string, script: string): number {
  const start = cpuSecondsOfChildren()
  execFileSync(process.execPath, ['--input-type=module', '-e', script], { cwd })
  return cpuSecondsOfChildren() - start
}
