/**
 * The memory of the helper, started as its unit in a guest does.
 *
 * The helper gets its mnemonic from four operators, and rests for 40 seconds. Each figure of
 * memory is the worst of three processes.
 * @module
 */
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeInitdata } from '../policy/initdata/parse.ts'
import { bundleGuest } from '../scripts/bundle.ts'
import { type Client, createClient } from '../sdk/index.ts'
import { initdataToml } from '../test/helper/kit.ts'
import { createAgedLog } from '../test/kit/aged-log.ts'
import { startPodNetwork } from '../test/kit/pod-network.ts'
import { MALLOC_SETTINGS, nodeFlags } from '../toolkit/image/node-settings.ts'
import type { Devnet } from '../toolkit/sim/devnet.ts'
import { type Program, startProgram } from '../toolkit/sim/program.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

const RESTS = 3
/** V8 shrinks an idle heap within about 30 seconds. */
const REST_MS = 40_000
const LARGE_SET = 30

/** The arguments of `env` that start Node as a guest does. */
export const GUEST_NODE_COMMAND = [
  ...MALLOC_SETTINGS,
  process.execPath,
  ...nodeFlags(process.versions.node),
]

type Helper = { program: Program; client: Client }
type Memory = { peak: number; anonymous: number }

export async function helperMemoryRows({ app, folder, machine }: Devnet): Promise<Row[]> {
  // The simulated firmware gives evidence of the pod that it started last.
  await (await machine.boot({ initdata: app.initdata })).stop()
  const bundle = join(folder, 'helper.mjs')
  await bundleGuest(bundle)
  const initdata = join(folder, 'initdata')
  await writeFile(initdata, encodeInitdata(app.initdata.toml))

  const command = [...GUEST_NODE_COMMAND, bundle]
  const small = await restingMemory(command, initdata)
  return [
    { name: 'helper memory, peak', value: small.peak, unit: 'MiB', budget: BUDGETS.helperPeakMib },
    {
      name: 'helper memory, anonymous at rest',
      value: small.anonymous,
      unit: 'MiB',
      budget: BUDGETS.helperRestMib,
    },
    ...(await rsaRows(command, initdata)),
    ...(await largeSetRows(command, join(folder, 'initdata-large'))),
  ]
}

function rsaRows(command: readonly string[], initdata: string): Promise<Row[]> {
  return afterBoot(command, initdata, async ({ program, client }) => {
    const seconds: number[] = []
    for (const label of 'abcde') {
      const started = performance.now()
      await client.getKey(label, { algorithm: 'rsa-4096' })
      seconds.push((performance.now() - started) / 1000)
    }
    const note = `slowest of ${seconds.length}: ${Math.max(...seconds).toFixed(1)} s`
    return [
      { name: 'helper, a new RSA key of 4096 bits', value: median(seconds), unit: 's', note },
      { name: 'helper memory, peak with those keys', value: memoryOf(program).peak, unit: 'MiB' },
    ]
  })
}

/** Provider, operators and Attestation Agent are stand-ins. */
async function largeSetRows(command: readonly string[], initdata: string): Promise<Row[]> {
  const network = await startPodNetwork(createAgedLog({ n: LARGE_SET }), 0)
  try {
    await writeFile(initdata, initdataToml(network.toml()))
    const { peak, anonymous } = await restingMemory(command, initdata)
    const name = `helper memory with ${LARGE_SET} operators`
    return [
      { name: `${name}, peak`, value: peak, unit: 'MiB' },
      { name: `${name}, anonymous at rest`, value: anonymous, unit: 'MiB' },
    ]
  } finally {
    await network.stop()
  }
}

/** The worst of several helpers. Each boots while the earlier ones rest. */
function restingMemory(
  command: readonly string[],
  initdata: string,
  count = RESTS,
): Promise<Memory> {
  return afterBoot(command, initdata, async ({ program }) => {
    const others =
      count > 1 ? [await restingMemory(command, initdata, count - 1)] : await sleep(REST_MS, [])
    const all = [memoryOf(program), ...others]
    const worst = (field: keyof Memory): number => Math.max(...all.map((one) => one[field]))
    return { peak: worst('peak'), anonymous: worst('anonymous') }
  })
}

/** In MiB. */
function memoryOf({ pid }: Program): Memory {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  const mib = (field: string): number =>
    Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1]) / 1024
  return { peak: mib('VmHWM'), anonymous: mib('RssAnon') }
}

let boots = 0

/** @param command - The arguments of `env`, up to the helper's file. */
export async function afterBoot<T>(
  command: readonly string[],
  initdata: string,
  use: (helper: Helper) => T | Promise<T>,
): Promise<T> {
  const endpoint = `${initdata}.${boots++}.sock`
  const args = [...command, 'serve', '--kbs', '0', '--initdata', initdata, '--socket', endpoint]
  const program = startProgram({ name: 'helper', command: 'env', args })
  try {
    await program.waitFor((line) => line.includes('"socket"') || undefined, 30_000)
    const client = createClient({ endpoint })
    await client.getMnemonic()
    return await use({ program, client })
  } finally {
    await program.stop()
  }
}
