/**
 * What the worst request of each kind of sender costs an operator with the default rate limits, and
 * how much a flood of such requests from one address delays honest grants.
 * @module
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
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
import { listCostlyInitdata } from './costly-initdata.ts'
import { type CostlyRequest, forgeDelegations, listAnonymousRequests } from './costly-requests.ts'
import { cpuSecondsOf, median, memoryOf, ONE } from './devnet.ts'
import { measureUnit, type Row } from './row.ts'
import { recordRequest } from './secrets.ts'

/** The benchmark names its senders' addresses as a proxy does. */
export const LIMITED: DevnetOptions = {
  ...ONE,
  platform: true,
  config: { ...ONE.config, listen: { trusted_proxies: ['127.0.0.1'] }, limits: { threads: 0 } },
}

const RUNS = 5
/** The default of `limits.secrets.per_second` is ten. */
const FLOOD_INTERVAL_MS = 100
const GRANTS = 200
const GRANT_INTERVAL_MS = 73

type Sender = { name: string; units: number; mebibytes?: number; requests: CostlyRequest[] }
type Cost = { request: CostlyRequest; outcome: string; units: number; mebibytes: number }

export async function costlyRows(devnet: Devnet): Promise<Row[]> {
  const [operator] = devnet.operators
  if (operator === undefined) throw new RangeError('a devnet has operators')
  const recorded = parseSecretsRequest(await recordRequest(devnet))
  const honest = podBodies(devnet, recorded)
  const senders = await listSenders(devnet, recorded)
  // A cold process is slower, which would flatter every flood.
  await measureGrants(operator, honest)
  const idleMs = await measureGrants(operator, honest)
  const rows: Row[] = []
  for (const { name, requests, units, mebibytes } of senders) {
    const costs: Cost[] = []
    for (const request of requests) costs.push(await measureCost(operator, request))
    const [worst] = costs.sort((a, b) => b.units - a.units)
    if (worst === undefined) throw new RangeError('a sender has requests')
    const note = costs.map((one) => `${one.request.name} ${one.units.toFixed(0)} (${one.outcome})`)
    const floodedMs = await duringFlood(operator, worst.request, () =>
      measureGrants(operator, honest),
    )
    rows.push(
      {
        name: `worst request, ${name}`,
        value: worst.units,
        unit: 'units',
        budget: units,
        note: note.join(', '),
      },
      {
        name: `memory of one request, ${name}`,
        value: Math.max(...costs.map((one) => one.mebibytes)),
        unit: 'MiB',
        ...(mebibytes && { budget: mebibytes }),
      },
      {
        name: `median grant in a flood, ${name}`,
        value: floodedMs / idleMs,
        unit: 'times idle',
        budget: 2,
        note: `${floodedMs.toFixed(1)} ms against ${idleMs.toFixed(1)} ms`,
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
  const unlisted = { units: 100, mebibytes: 32 }
  return [
    { name: 'malformed request', ...unlisted, requests: listAnonymousRequests(recorded) },
    { name: 'forged delegations', ...unlisted, requests: [forged] },
    { name: 'copied evidence', ...unlisted, requests: requestsFor() },
    { name: 'listed guest, another’s release', units: 300, requests: requestsFor(app.appId) },
    { name: 'listed guest, release without a pin', units: 300, requests: requestsFor(unpinned) },
    { name: 'listed guest, own release', units: 300, requests: requestsFor(own) },
  ]
}

/** CPU time is the mean of the runs. Memory is the largest rise of the resident set in one run. */
async function measureCost(operator: Operator, request: CostlyRequest): Promise<Cost> {
  const folder = `/proc/${operator.program().pid}`
  const [unit, before] = [measureUnit(), cpuSecondsOf(operator)]
  let [outcome, mebibytes] = ['', 0]
  for (let run = 0; run < RUNS; run++) {
    // Resets the peak: proc_pid_clear_refs(5).
    writeFileSync(`${folder}/clear_refs`, '5')
    const resident = memoryOf(operator)
    outcome = await send(operator, request, nextAddress())
    const peak = /VmHWM:\s+(\d+)/.exec(readFileSync(`${folder}/status`, 'utf8'))?.[1]
    mebibytes = Math.max(mebibytes, Number(peak) / 1024 - resident)
  }
  const seconds = (cpuSecondsOf(operator) - before) / RUNS
  return { request, outcome, mebibytes, units: (2 * seconds) / (unit + measureUnit()) }
}

/** Pods arrive at fixed times, so a stalled operator does not lower their number. @returns The median in ms. */
async function measureGrants(operator: Operator, honest: () => string): Promise<number> {
  const grant = async (body: string, index: number): Promise<number> => {
    await sleep(index * GRANT_INTERVAL_MS)
    const [started, address] = [performance.now(), nextAddress()]
    const outcome = await send(operator, { path: '/secrets', body }, address)
    return outcome === '200' ? performance.now() - started : Number.POSITIVE_INFINITY
  }
  return median(await Promise.all(Array.from({ length: GRANTS }, honest).map(grant)))
}

async function duringFlood<T>(
  operator: Operator,
  request: CostlyRequest,
  run: () => Promise<T>,
): Promise<T> {
  const address = nextAddress()
  const sent: Promise<unknown>[] = []
  const timer = setInterval(
    () => sent.push(send(operator, request, address).catch(() => undefined)),
    FLOOD_INTERVAL_MS,
  )
  const result = await run().finally(() => clearInterval(timer))
  await Promise.all(sent)
  return result
}

/** @returns The error code, or else the HTTP status. */
async function send(
  { url }: Operator,
  { path, body, isChunked }: Omit<CostlyRequest, 'name'>,
  address: string,
): Promise<string> {
  if (isChunked) return await sendChunks(new URL(path, url), body, address)
  const headers = { 'x-forwarded-for': address, accept: 'application/problem+json' }
  const response = await fetch(`${url}${path}`, { method: 'POST', headers, body })
  return /"code":"(\w+)"/.exec(await response.text())?.[1] ?? String(response.status)
}

/** @returns The HTTP status, or `reset` if the operator's close lost the response. */
function sendChunks(
  { hostname, port, pathname }: URL,
  body: string,
  address: string,
): Promise<string> {
  const headers = `Host: operator\r\nX-Forwarded-For: ${address}\r\nTransfer-Encoding: chunked`
  const chunks = `1\r\n${body[0]}\r\n`.repeat(body.length)
  return new Promise((resolve) => {
    let status = 'reset'
    connect(Number(port), hostname)
      .once('data', (response) => {
        status = String(response).slice(9, 12)
      })
      .on('error', () => undefined)
      .on('close', () => resolve(status))
      .end(`POST ${pathname} HTTP/1.1\r\n${headers}\r\n\r\n${chunks}0\r\n\r\n`)
  })
}

let addresses = 0
const nextAddress = (): string => `2001:db8:${(++addresses).toString(16)}::1`
