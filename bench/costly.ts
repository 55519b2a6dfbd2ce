/**
 * What the worst request of each kind of sender costs an operator with the default rate limits, and
 * how much a flood of such requests from one address delays honest grants.
 *
 * The operator has no worker threads. CPU time is the mean of five requests, and memory is the
 * largest rise of the resident set during one request. In a flood, one address sends the worst
 * request ten times a second for 15 seconds, while 200 honest pods request their keys.
 * @module
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { decodeInitdata, digestBy, encodeInitdata } from '../policy/initdata/parse.ts'
import { PIN_KEYS } from '../policy/judge/release.ts'
import { bytesToHex, utf8ToBytes } from '../sdk/bytes.ts'
import {
  encodeSecretsRequest,
  parseSecretsRequest,
  type SecretsRequest,
} from '../sdk/wire/secrets.ts'
import { chooseApp, waitForFinality } from '../toolkit/sim/app.ts'
import { createApp } from '../toolkit/sim/contracts/deploy.ts'
import type { Devnet, DevnetOptions } from '../toolkit/sim/devnet.ts'
import type { Operator } from '../toolkit/sim/operators.ts'
import { openPlatform } from '../toolkit/sim/platform.ts'
import { podBodies } from './answers.ts'
import { BUDGETS, type Budget } from './budgets.ts'
import { listCostlyInitdata } from './costly-initdata.ts'
import { type CostlyRequest, forgeDelegations, listAnonymousRequests } from './costly-requests.ts'
import { cpuSecondsOf } from './cpu.ts'
import { memoryOf, ONE } from './devnet.ts'
import { duringFlood, measureGrants, measureIdle, nextAddress, send, timesIdle } from './flood.ts'
import { onOneCoreWith } from './one-core.ts'
import type { Row } from './row.ts'
import { recordRequest } from './secrets.ts'
import { startMeter } from './units.ts'

/** The benchmark names its senders' addresses as a proxy does. */
export const LIMITED: DevnetOptions = {
  ...ONE,
  platform: true,
  config: { ...ONE.config, listen: { trusted_proxies: ['127.0.0.1'] }, limits: { threads: 0 } },
}

const RUNS = 5

type Sender = { name: string; memoryBudget?: Budget; requests: CostlyRequest[] }
type Cost = { request: CostlyRequest; outcome: string; units: number; mebibytes: number }

export async function costlyRows(devnet: Devnet): Promise<Row[]> {
  const [operator] = devnet.operators
  if (operator === undefined) throw new RangeError('a devnet has operators')
  const recorded = parseSecretsRequest(await recordRequest(devnet))
  const honest = podBodies(devnet, recorded)
  const senders = await listSenders(devnet, recorded)
  const idleMs = await measureIdle(operator, honest)
  const rows: Row[] = []
  for (const { name, requests, memoryBudget } of senders) {
    const costs: Cost[] = []
    for (const request of requests)
      costs.push(await onOneCoreWith(operator.program().pid, () => measureCost(operator, request)))
    const [worst] = costs.sort((a, b) => b.units - a.units)
    if (worst === undefined) throw new RangeError('a sender has requests')
    const note = costs.map((one) => `${one.request.name} ${one.units.toFixed(0)} (${one.outcome})`)
    const address = nextAddress()
    const floodedMs = await duringFlood(
      () => send(operator, worst.request, address),
      () => measureGrants(operator, honest),
    )
    rows.push(
      {
        name: `worst request, ${name}`,
        value: worst.units,
        unit: 'units',
        note: note.join(', '),
      },
      {
        name: `memory of one request, ${name}`,
        value: Math.max(...costs.map((one) => one.mebibytes)),
        unit: 'MiB',
        ...(memoryBudget && { budget: memoryBudget }),
      },
      {
        ...timesIdle(`median grant in a flood, ${name}`, floodedMs, idleMs),
        // The proxy absorbs chunks, so that flood has its budget in `proxies.ts`.
        ...(!worst.request.isChunked && { budget: BUDGETS.floodTimesIdle }),
      },
    )
  }
  return rows
}

async function listSenders(devnet: Devnet, recorded: SecretsRequest): Promise<Sender[]> {
  const { app, contracts } = devnet
  const documents = Object.entries(listCostlyInitdata(app.initdata)).map(([name, toml]) => {
    const decoded = decodeInitdata(utf8ToBytes(encodeInitdata(utf8ToBytes(toml))))
    return { name, initdata: { ...app.initdata, ...decoded, digest: digestBy('sha512', decoded) } }
  })
  const publish = async (publicEnv: Record<string, string>): Promise<string> => {
    const { salt, appId } = await chooseApp(contracts)
    await createApp(contracts, { salt, release: { imageDigest: app.imageDigest, publicEnv } })
    return appId
  }
  const hashes = documents.map(({ initdata }) => bytesToHex(initdata.sha384))
  const [own, unpinned] = [await publish({ [PIN_KEYS.initdata]: hashes.join() }), await publish({})]
  await waitForFinality(contracts.rpcUrl)
  /** Without an app id, the request keeps the evidence of an honest pod. */
  const requestsFor = (appId?: string): CostlyRequest[] =>
    documents.map(({ name, initdata }) => {
      const request = { ...recorded, ccInitData: initdata.received }
      const body =
        appId === undefined
          ? encodeSecretsRequest(request)
          : podBodies({ ...devnet, app: { ...app, initdata } }, { ...request, appId })()
      return { name, path: '/secrets', body }
    })
  const forged = await forgeDelegations(await openPlatform(devnet))
  const unlisted = { memoryBudget: BUDGETS.anonymousRequestMib }
  return [
    { name: 'malformed request', ...unlisted, requests: listAnonymousRequests(recorded) },
    { name: 'forged delegations', ...unlisted, requests: [forged] },
    { name: 'copied evidence', ...unlisted, requests: requestsFor() },
    { name: 'listed guest, another’s release', requests: requestsFor(app.appId) },
    { name: 'listed guest, release without a pin', requests: requestsFor(unpinned) },
    { name: 'listed guest, own release', requests: requestsFor(own) },
  ]
}

/** CPU time is the mean of the runs. Memory is the largest rise of the resident set in one run. */
async function measureCost(operator: Operator, request: CostlyRequest): Promise<Cost> {
  const folder = `/proc/${operator.program().pid}`
  const meter = startMeter(() => cpuSecondsOf(operator))
  let [outcome, mebibytes] = ['', 0]
  for (let run = 0; run < RUNS; run++) {
    // Resets the peak: proc_pid_clear_refs(5).
    writeFileSync(`${folder}/clear_refs`, '5')
    const resident = memoryOf(operator)
    outcome = await meter.count(() => send(operator, request, nextAddress()))
    const peak = /VmHWM:\s+(\d+)/.exec(readFileSync(`${folder}/status`, 'utf8'))?.[1]
    mebibytes = Math.max(mebibytes, Number(peak) / 1024 - resident)
  }
  return { request, outcome, mebibytes, units: meter.total().units / RUNS }
}
