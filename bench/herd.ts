/**
 * How long the last pod waits when far more pods start at once than the operators can serve.
 *
 * Real helpers with genuine evidence of their own ask a devnet's operators. First a few ask at a
 * time: that is how fast the set is. Then so many ask at once that it would take the set 10
 * seconds. All of them run on this machine, and the seconds that others took from it are left out.
 * Others also take seconds in which pods only wait for their turn. So on a busy machine the figure
 * is too good, the one by the clock too bad, and on an idle one both are the same.
 * @module
 */
import { readFileSync } from 'node:fs'
import { createEvidenceSource } from '../certs/agent/source.ts'
import { parseEigenxToml } from '../helper/config/eigenx-toml.ts'
import { obtainAppKey } from '../helper/identity/identity.ts'
import { createRequestKey } from '../helper/identity/request-key.ts'
import { createQuorumViewer } from '../helper/quorum/read-chain.ts'
import { type HttpExchange, requestBytes } from '../sdk/http/node-http.ts'
import type { Devnet } from '../toolkit/sim/devnet.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf } from './cpu.ts'
import { simulateHerd } from './herd-model.ts'
import type { Row } from './row.ts'
import { DEFAULT_LIMIT, sharedAddressRows } from './shared-address.ts'

const IDEAL_SECONDS = 10
const CALLERS = 8
const MEASURED_PODS = 60
/** Making one takes longer than all that is measured. Evidence names it, and is new for each pod. */
const RSA_KEYS = 8

export async function herdRows(devnet: Devnet): Promise<Row[]> {
  const prepare = await preparePods(devnet)
  const few = await prepare(MEASURED_PODS)
  const alone = await measure(devnet, () => inTurn(few))
  const perSecond = MEASURED_PODS / alone.seconds
  const count = Math.round(IDEAL_SECONDS * perSecond)
  const many = await prepare(count)
  const herd = await measure(devnet, () => Promise.all(many.map((start) => start())))
  const times = herd.seconds / IDEAL_SECONDS
  return [
    { name: `keys for pods, ${CALLERS} at a time`, value: perSecond, unit: 'pods/s' },
    {
      name: `the last key of ${count} pods at once`,
      value: times,
      unit: `times ${IDEAL_SECONDS} s`,
      budget: BUDGETS.herdTimesIdeal,
      note: `${herd.seconds.toFixed(1)} s of this machine, ${herd.wallSeconds.toFixed(1)} s by the clock`,
    },
  ]
}

/**
 * The work is what an operator on two cores needs. Of a large herd each pod of the model stands for
 * as many as `each` says, and makes as much work.
 */
export async function herdModelRows(): Promise<Row[]> {
  const [grantMs, refusalMs] = [20, 0.3]
  const rows = [
    { pods: 1_000, each: 1, operators: 4, threshold: 3 },
    { pods: 100_000, each: 50, operators: 10, threshold: 7 },
  ].map(({ each, ...size }) => {
    const { lastMs, tries } = simulateHerd({
      ...size,
      pods: size.pods / each,
      grantMs: grantMs * each,
      refusalMs: refusalMs * each,
      limit: DEFAULT_LIMIT,
      startMs: 5_000,
    })
    const idealMs = (size.pods * size.threshold * grantMs) / size.operators
    return {
      name: `model: the last key of ${size.pods} pods, ${size.operators} operators`,
      value: lastMs / idealMs,
      unit: `times ${Math.round(idealMs / 1000)} s`,
      budget: BUDGETS.herdTimesIdeal,
      note: `${tries.toFixed(1)} tries of a pod at an operator`,
    }
  })
  return [...rows, ...sharedAddressRows()]
}

/** A pod with its evidence, which asks the operators once it is started. */
export type WaitingPod = () => Promise<void>

export async function preparePods({ app, machine }: Devnet) {
  // Booting makes the machine's firmware vouch for the document.
  const booted = await machine.boot({ initdata: app.initdata })
  await booted.stop()
  const config = parseEigenxToml(app.initdata.data['eigenx.toml'] ?? '')
  const evidence = createEvidenceSource(config.attestation)
  const keys = await Promise.all(Array.from({ length: RSA_KEYS }, createRequestKey))
  let made = 0
  const preparePod = async (viewQuorum: ReturnType<typeof createQuorumViewer>) => {
    const index = made++
    const key = keys[index % keys.length]
    if (key === undefined) throw new RangeError('there are keys')
    // Of its own, as an operator's proxy tells it.
    const address = `10.1.${index >> 8}.${index & 255}`
    let start = () => {}
    const started = new Promise<void>((resolve) => {
      start = resolve
    })
    let prepared = () => {}
    const isPrepared = new Promise<void>((resolve) => {
      prepared = resolve
    })
    const exchange: HttpExchange = async (request) => {
      prepared()
      await started
      const headers = { ...request.headers, 'x-forwarded-for': address }
      return await requestBytes({ ...request, headers })
    }
    const createKey = async () => key
    const deps = { exchange, evidence, viewQuorum, createKey }
    const ready = obtainAppKey(deps, { config, initdata: app.initdata })
    await Promise.race([isPrepared, ready])
    return async () => {
      start()
      await ready
    }
  }
  return async (count: number): Promise<WaitingPod[]> => {
    const view = await createQuorumViewer(config)()
    const pods: WaitingPod[] = []
    // Without public shares a pod checks its key once, and not each partial key: the pods take the
    // processor from the operators here.
    const viewQuorum = async () => ({ ...view, tables: [], environment: NO_ENVIRONMENT })
    while (pods.length < count) pods.push(await preparePod(viewQuorum))
    return pods
  }
}

const NO_ENVIRONMENT = { encryptedEnv: '', publicEnv: '' }

async function inTurn(pods: readonly WaitingPod[]): Promise<void> {
  const waiting = [...pods]
  const caller = async () => {
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) await next()
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
}

/** `seconds`: without the share of the machine that went to programs that are none of ours. */
async function measure(devnet: Devnet, work: () => Promise<unknown>) {
  const own = () => {
    const { user, system } = process.cpuUsage()
    const operators = devnet.operators.reduce((sum, operator) => sum + cpuSecondsOf(operator), 0)
    return operators + (user + system) / 1_000_000
  }
  const [before, ownBefore, started] = [readMachine(), own(), performance.now()]
  await work()
  const wallSeconds = (performance.now() - started) / 1000
  const after = readMachine()
  const ours = own() - ownBefore + after.idle - before.idle
  return { wallSeconds, seconds: wallSeconds * Math.min(1, ours / (after.all - before.all)) }
}

/** Processor seconds of all cores since the start of the machine, as Linux counts them. */
function readMachine(): { idle: number; all: number } {
  const [line = ''] = readFileSync('/proc/stat', 'utf8').split('\n')
  // user, nice, system, idle, iowait, irq, softirq, steal
  const fields = line.trim().split(/\s+/).slice(1, 9).map(Number)
  const all = fields.reduce((sum, ticks) => sum + ticks, 0)
  return { idle: ((fields[3] ?? 0) + (fields[4] ?? 0)) / 100, all: all / 100 }
}
