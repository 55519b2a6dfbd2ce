/**
 * How much programs work before their first answer: an operator, and the helper from nothing, from
 * its running service and from the cache that the CDH uses.
 * @module
 */
import { spawn } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { encodeInitdata } from '../policy/initdata/parse.ts'
import { bundleGuest } from '../scripts/bundle.ts'
import { toHex } from '../sdk/bytes.ts'
import { createClient } from '../sdk/index.ts'
import { createKeyPair } from '../sdk/node/key-pair.ts'
import { nodeFlags } from '../toolkit/image/node-settings.ts'
import { DEMO_SECRET } from '../toolkit/sim/app.ts'
import type { Devnet } from '../toolkit/sim/devnet.ts'
import { startProgram } from '../toolkit/sim/program.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf, cpuSecondsOfChildren } from './cpu.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'
import { startConverter } from './units.ts'

const RUNS = 5
const WARM_RUNS = 300
/** Linux counts hundredths of a second: short programs are measured together. */
const TOGETHER = 3

export async function startRows(devnet: Devnet): Promise<Row[]> {
  // The simulated firmware gives evidence of the pod that it started last.
  await (await devnet.machine.boot({ initdata: devnet.app.initdata })).stop()
  // The file that guest images get.
  const guest = join(devnet.folder, 'helper.mjs')
  await bundleGuest(guest)
  return [...(await processRows(devnet, guest)), ...(await socketRows(devnet, guest))]
}

export async function operatorStartRows({ operators }: Devnet): Promise<Row[]> {
  const operator = operators[0]
  if (operator === undefined) throw new RangeError('a devnet has operators')
  const runs: { units: number; ms: number }[] = []
  while (runs.length < RUNS) {
    await operator.stop()
    const toUnits = startConverter()
    const started = performance.now()
    await operator.restart()
    await (await fetch(`${operator.url}/pubkey`)).text()
    const ms = performance.now() - started
    runs.push({ units: toUnits(cpuSecondsOf(operator)), ms })
  }
  return [
    {
      name: 'operator, start to first answer',
      value: median(runs.map(({ units }) => units)),
      unit: 'units',
      note: `${Math.round(median(runs.map(({ ms }) => ms)))} ms by the clock`,
    },
  ]
}

type Run = { argv: readonly string[]; stdin?: string; expect?: string }

/** /dev/shm is memory on Linux; the cache refuses anything else. */
async function processRows({ cliPath, app, genesis }: Devnet, guest: string): Promise<Row[]> {
  const folder = await mkdtemp('/dev/shm/eigenx-tee-bench-')
  try {
    const [initdata, masterKey, file] = ['initdata', 'master.hex', 'file'].map((name) =>
      join(folder, name),
    ) as [string, string, string]
    await writeFile(initdata, encodeInitdata(app.initdata.toml))
    await writeFile(masterKey, toHex(genesis.masterPublicKey))
    await writeFile(file, 'a secret')
    const unseal = {
      stdin: JSON.stringify({ app_id: app.appId, key: DEMO_SECRET.name }),
      expect: DEMO_SECRET.value,
    }
    const ask = ['unseal', '--initdata', initdata]
    const cached = { ...unseal, argv: [cliPath, 'helper', ...ask, '--cache-dir', folder] }
    // The first one fills the cache.
    await runProgram(cached)
    const attesting = { ...unseal, argv: ['--import', fixedKey(), guest, ...ask, '--no-cache'] }
    return [
      ...(await compareWithNode({
        '--help': { argv: [cliPath, '--help'] },
        encrypt: {
          argv: [cliPath, 'encrypt', file, '--app', app.appId, '--master-public-key', masterKey],
        },
        'helper unseal, cached': cached,
      })),
      {
        name: 'helper unseal, cold and attesting',
        value: await medianUnits(attesting),
        unit: 'units',
        note: 'without the search for its RSA key',
      },
    ]
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

/** Processor time, all threads together: what else the machine does matters less. */
async function compareWithNode(programs: Readonly<Record<string, Run>>): Promise<Row[]> {
  const times = new Map<string, number[]>()
  for (let run = 0; run < RUNS; run++) {
    const bare = await secondsOf({ argv: ['-e', '0'] })
    for (const [name, program] of Object.entries(programs))
      times.set(name, [...(times.get(name) ?? []), (await secondsOf(program)) / bare])
  }
  return [...times].map(([name, values]) => ({
    name: `${name}: the whole process`,
    value: median(values),
    unit: 'times node -e 0',
  }))
}

async function medianUnits(program: Run): Promise<number> {
  const units: number[] = []
  const toUnits = startConverter()
  while (units.length < RUNS) units.push(toUnits(await secondsOf(program, 1)))
  return median(units)
}

/** Processor time of one process. */
async function secondsOf(program: Run, times = TOGETHER): Promise<number> {
  const before = cpuSecondsOfChildren()
  for (let i = 0; i < times; i++) await runProgram(program)
  return (cpuSecondsOfChildren() - before) / times
}

function runProgram({ argv, stdin = '', expect }: Run): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, argv, { stdio: 'pipe' })
    let output = ''
    let complaint = ''
    child.stdout.on('data', (chunk) => {
      output += chunk
    })
    child.stderr.on('data', (chunk) => {
      complaint += chunk
    })
    child.once('error', reject)
    child.once('close', (code) => {
      if (code === 0 && output === (expect ?? output)) resolve()
      else reject(new Error(`${argv.join(' ')} failed: ${complaint}`))
    })
    child.stdin.end(stdin)
  })
}

/**
 * A module that makes Node find an RSA key at once: the search for one takes from a tenth of a second
 * to two.
 */
export function fixedKey(): string {
  const { privateKey } = createKeyPair('rsa', { modulusLength: 3072 })
  const pem = JSON.stringify(privateKey.export({ type: 'pkcs8', format: 'pem' }))
  return `data:text/javascript,${encodeURIComponent(`
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
const privateKey = crypto.createPrivateKey(${pem})
crypto.generateKeyPair = (type, options, done) => done(null, { privateKey })
syncBuiltinESMExports()`)}`
}

/** Started as the unit in guest images does. */
async function socketRows({ app, folder }: Devnet, guest: string): Promise<Row[]> {
  const [initdata, socket] = ['initdata', 'eigenx.sock'].map((name) => join(folder, name)) as [
    string,
    string,
  ]
  await writeFile(initdata, encodeInitdata(app.initdata.toml))
  const args = [
    ...nodeFlags(process.versions.node),
    guest,
    'serve',
    '--kbs',
    '0',
    '--initdata',
    initdata,
    '--socket',
    socket,
  ]
  const first: number[] = []
  const cold: number[] = []
  const warm: number[] = []
  for (let run = 0; run < RUNS; run++) {
    const started = performance.now()
    const helper = startProgram({ name: 'helper', command: process.execPath, args })
    await helper.waitFor((line) => line.includes('"socket"') || undefined, 30_000)
    const client = createClient({ endpoint: socket })
    await client.version()
    first.push(performance.now() - started)
    await client.getMnemonic()
    cold.push(performance.now() - started)
    if (run === RUNS - 1)
      for (let i = 0; i < WARM_RUNS; i++) {
        const asked = performance.now()
        await client.getMnemonic()
        warm.push(performance.now() - asked)
      }
    await helper.stop()
  }
  return [
    { name: 'helper, process start to first answer', value: median(first), unit: 'ms' },
    {
      name: 'helper, process start to attested mnemonic',
      value: median(cold),
      unit: 'ms',
      note: 'four operators on the same two cores',
    },
    {
      name: 'helper, warm socket answer',
      value: median(warm),
      unit: 'ms',
      budget: BUDGETS.socketMs,
    },
  ]
}
