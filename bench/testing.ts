/** CPU time of an app's test until its first mnemonic, with the bundles of `eigenx-tee/testing`. @module */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { bundleTesting } from '../scripts/bundle.ts'
import { locateCli } from '../scripts/checkout/programs.ts'
import { measureUnit, type Row } from './row.ts'

/** `createSimulator()` of 0.4.0, with four operators and without bundles, measured in the same way. */
const UNBUNDLED_UNITS = 14_500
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
  const row = (name: string, script: string, fraction: number): Row => {
    const runs = Array.from({ length: RUNS }, () => measureScript(folder, script))
    const value = runs.sort((a, b) => a - b)[RUNS >> 1] ?? Number.NaN
    const note = `all processes; median of ${RUNS}`
    return { name, value, unit: 'units', budget: fraction * UNBUNDLED_UNITS, note }
  }
  return [
    row('first mnemonic of a test helper', TEST_HELPER, 0.1),
    row('first mnemonic of a devnet with one operator', ONE_OPERATOR, 0.4),
  ]
}

/** @returns The CPU time of a script and of its child processes, in units. */
function measureScript(cwd: string, script: string): number {
  const before = measureUnit()
  const args = ['-ec', '"$0" --input-type=module -e "$1"; times', process.execPath, script]
  const times = [
    ...execFileSync('sh', args, { cwd, encoding: 'utf8' }).matchAll(/\b(\d+)m([\d.]+)s/g),
  ]
  const seconds = times.reduce(
    (sum, [, minutes, rest]) => sum + 60 * Number(minutes) + Number(rest),
    0,
  )
  return (2 * seconds) / (before + measureUnit())
}
