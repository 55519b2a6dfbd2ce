/**
 * A delegation manager under load, with four operator processes that have the default limits, and
 * reshare the tenant's key throughout. Reads arrive by the clock, whether or not earlier ones have
 * ended, and none is retried.
 * @module
 */
import { Agent, type IncomingMessage, request } from 'node:http'
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { createDelegationKey, encryptForKey } from '../sdk/delegation.ts'
import { errorCode } from '../sdk/error-code.ts'
import { signRead } from '../test/helper/delegation/gateway.ts'
import { bootManager, type ManagerProgram } from '../test/helper/delegation/program.ts'
import { startRpcProxy } from '../test/kit/rpc-proxy.ts'
import { randomSalt } from '../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../toolkit/sim/devnet.ts'
import { openPlatform, type Platform } from '../toolkit/sim/platform.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf } from './cpu.ts'
import { memoryOf } from './devnet.ts'
import { readReshares } from './epochs.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

/** Reads a second. The default of 50 needs four cores, because all processes share this machine. */
const QUOTA = availableParallelism() >= 4 ? 50 : 25
const STEADY_RATE = 0.8 * QUOTA
const FLOOD_RATE = 10 * QUOTA

const PAUSE_MS = 2_000
/** Operators call the tenant's provider every 15 seconds. */
const PAUSE_PHASE_MS = 18_000
const RESHARE_SECONDS = 20
/** The manager changes to a new key version within about 30 seconds. */
const RESHARE_PHASE_MS = 35_000
/** The manager's heap takes about this long to reach its working size. */
const FLOOD_MS = 40_000
/** Well beyond the manager's own limit for a read. */
const GIVE_UP_MS = 15_000

/** `result` is `served`, `shed` for status 503 with Retry-After, or else what went wrong. */
type Outcome = { result: string; ms: number }
type Read = () => Promise<Outcome>
type Provider = Awaited<ReturnType<typeof startPausingProvider>>

export async function managerRows(): Promise<Row[]> {
  const config: Record<string, Record<string, unknown>> = { epoch: { grace_seconds: 600 } }
  const devnet = await startDevnet({ config })
  let provider: Provider | undefined
  let manager: ManagerProgram | undefined
  try {
    provider = await startPausingProvider(devnet.chain.url)
    config.delegation = {
      rpc_urls: [provider.url],
      managers: [devnet.app.appId],
      secrets_per_minute: 60 * QUOTA,
      reshare_seconds: RESHARE_SECONDS,
    }
    await Promise.all(devnet.operators.map((operator) => operator.restart(true)))
    const tenant = await openPlatform(devnet)

    const args = ['delegation', 'serve', `${tenant.chainId}:${tenant.contract}`]
    manager = await bootManager(devnet, devnet.app.initdata, args)
    const read = await createRead(manager.url, tenant)
    await warmUp(read, manager)

    return [
      await measureSteady('a pause of 2 s at the RPC provider', read, provider.pauseOnce()),
      await measureSteady('a reshare', read, waitForReshare(devnet)),
      await measureSteady('the restart of one operator', read, restartOperator(devnet)),
      ...(await measureFlood(read, manager)),
    ]
  } finally {
    await manager?.program.stop()
    await provider?.stop()
    await devnet.stop()
  }
}

/** A pause begins at a read of the contract, because the operators' cache would hide any other pause. */
async function startPausingProvider(target: string) {
  let isArmed = false
  let resumesAtMs = 0
  const proxy = await startRpcProxy(target, ({ method }) => {
    if (isArmed && method === 'eth_call') {
      isArmed = false
      resumesAtMs = performance.now() + PAUSE_MS
    }
    const delayMs = resumesAtMs - performance.now()
    return delayMs > 0 ? { delayMs } : undefined
  })

  const pauseOnce = async (): Promise<void> => {
    isArmed = true
    await sleep(PAUSE_PHASE_MS)
    if (isArmed) throw new Error('no operator called the provider')
  }
  return { ...proxy, pauseOnce }
}

/** Operators compute and count a repeated read as they do a new one. */
async function createRead(url: string, { chainId, gateway, publicKey }: Platform): Promise<Read> {
  const { ephemeralPubKey } = encryptForKey({ publicKey, data: 'a value' })
  const { encryptionPubKey: targetPubKey } = await createDelegationKey()
  const keys = { ephemeralPubKey, targetPubKey }
  const { authorization } = await signRead(gateway, chainId, keys)

  // Not `fetch`, whose CPU time the manager would lack. Idle connections end before the manager ends them.
  const agent = new Agent({ keepAlive: true, timeout: 3_000 })
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${authorization}` }
  const target = `${url}/v0/delegate?chain_id=${chainId}&salt=${randomSalt()}`
  const send = (): Promise<string> =>
    new Promise((resolve) => {
      request(target, { method: 'POST', headers, agent, signal: AbortSignal.timeout(GIVE_UP_MS) })
        .on('response', (response) => resolve(resultOf(response.resume())))
        .on('error', (error) => resolve(errorCode(error) ?? 'failed'))
        .end(JSON.stringify(keys))
    })

  return async () => {
    const startMs = performance.now()
    const result = await send()
    return { result, ms: performance.now() - startMs }
  }
}

function resultOf({ statusCode, headers }: IncomingMessage): string {
  if (statusCode === 200) return 'served'
  return statusCode === 503 && 'retry-after' in headers ? 'shed' : `status ${statusCode}`
}

async function warmUp(read: Read, { program }: ManagerProgram): Promise<void> {
  const outcomes = await sendDuring(sleep(3_000), STEADY_RATE / 2, read)
  if (count(outcomes, 'served') === 0) throw new Error(program.lines().join('\n'))
}

async function waitForReshare(devnet: Devnet): Promise<void> {
  const startMs = Date.now()
  await sleep(RESHARE_PHASE_MS)

  const { platform } = await readReshares(devnet, { apps: 0, platform: RESHARE_SECONDS })
  if (!platform.some(({ posted }) => posted > startMs && Number.isFinite(posted)))
    throw new Error('no reshare finished under load')
}

async function restartOperator({ operators: [operator] }: Devnet): Promise<void> {
  await sleep(1_000)
  await operator?.restart(true)
  await sleep(5_000)
}

async function measureSteady(name: string, read: Read, event: Promise<void>): Promise<Row> {
  const outcomes = await sendDuring(event, STEADY_RATE, read)
  return {
    name: `failed reads at 80 % of the quota, during ${name}`,
    value: outcomes.length - count(outcomes, 'served'),
    unit: 'reads',
    budget: BUDGETS.failedReads,
    note: describe(outcomes, STEADY_RATE),
    why: `The operators, the manager and the chain share ${availableParallelism()} cores.`,
  }
}

async function measureFlood(read: Read, { program }: ManagerProgram): Promise<Row[]> {
  const samplePeak = async (): Promise<number> => {
    let peak = 0
    for (const endMs = performance.now() + FLOOD_MS; performance.now() < endMs; await sleep(100))
      peak = Math.max(peak, memoryOf({ program: () => program }))
    return peak
  }
  const cpuBefore = cpuSecondsOf({ program: () => program })
  const peakMib = samplePeak()
  const outcomes = await sendDuring(peakMib, FLOOD_RATE, read)
  const cpuSeconds = cpuSecondsOf({ program: () => program }) - cpuBefore

  return [
    {
      name: 'peak resident memory of the manager at ten times the quota',
      value: await peakMib,
      unit: 'MiB',
      budget: BUDGETS.managerMib,
    },
    {
      name: 'reads at that rate with neither a secret nor Retry-After',
      value: outcomes.length - count(outcomes, 'served') - count(outcomes, 'shed'),
      unit: 'reads',
      budget: BUDGETS.unansweredReads,
      note: describe(outcomes, FLOOD_RATE),
      why: 'A manager that lacks CPU time accepts connections late.',
    },
    { name: 'CPU time of the manager during that flood', value: cpuSeconds, unit: 's' },
  ]
}

async function sendDuring(
  event: Promise<unknown>,
  perSecond: number,
  read: Read,
): Promise<Outcome[]> {
  const reads: Promise<Outcome>[] = []
  const startMs = performance.now()
  const timer = setInterval(() => {
    const due = ((performance.now() - startMs) * perSecond) / 1000
    while (reads.length < due) reads.push(read())
  }, 1000 / perSecond)

  await event.finally(() => clearInterval(timer))
  return Promise.all(reads)
}

const count = (outcomes: readonly Outcome[], wanted: Outcome['result']): number =>
  outcomes.filter(({ result }) => result === wanted).length

function describe(outcomes: readonly Outcome[], perSecond: number): string {
  const times = outcomes.map(({ ms }) => Math.round(ms))
  const results = new Set(outcomes.map(({ result }) => result))
  const counts = [...results].map((result) => `${count(outcomes, result)} ${result}`)
  return `${counts.join(', ')} at ${perSecond} a second; median ${median(times)} ms, slowest ${Math.max(...times)} ms`
}
