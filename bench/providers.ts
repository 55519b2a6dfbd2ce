/**
 * What one dead RPC provider of three adds to the latency of a grant. The providers forward to one
 * node, with a delay as in a nearby data centre.
 * @module
 */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseSecretsRequest } from '../sdk/wire/secrets.ts'
import { startDevnet } from '../toolkit/sim/devnet.ts'
import { podBodies, postAll } from './answers.ts'
import { BUDGETS } from './budgets.ts'
import { ONE } from './devnet.ts'
import type { Row } from './row.ts'
import { recordRequest } from './secrets.ts'
import { median } from './statistics.ts'

const DELAY_MS = 20
const ROUNDS = 3
const GRANTS = 20
/** Grants within 100 ms share their chain reads. Each measured one must make its own. */
const PAUSE_MS = 110
const FAULTS = ['returns 502', 'drops connections', 'hangs'] as const

type Fault = (typeof FAULTS)[number]

export async function providerRows(): Promise<Row[]> {
  const world: { target: string; fault?: Fault | undefined } = { target: '' }
  const providers = await Promise.all(
    [false, false, true].map((isFaulty) =>
      startProvider(() => ({ ...world, fault: isFaulty ? world.fault : undefined })),
    ),
  )
  const devnet = await startDevnet({
    ...ONE,
    config: { ...ONE.config, chain: { rpc_urls: providers.map(({ url }) => url), quorum: 2 } },
    onProgress: (progress) => {
      if (progress.step === 'chain') world.target = progress.url
    },
  })
  try {
    const body = podBodies(devnet, parseSecretsRequest(await recordRequest(devnet)))
    const measure = async (fault: Fault | undefined): Promise<number[]> => {
      world.fault = fault
      for (const provider of providers) provider.release()
      const times: number[] = []
      while (times.length < GRANTS) {
        const request = body()
        await sleep(PAUSE_MS)
        const started = performance.now()
        await postAll(`${devnet.operators[0]?.url}/secrets`, [request])
        times.push(performance.now() - started)
      }
      return times
    }
    await measure(undefined)
    const rows: Row[] = []
    for (const fault of FAULTS) {
      const [healthy, faulty]: [number[], number[]] = [[], []]
      for (let round = 0; round < ROUNDS; round++) {
        healthy.push(...(await measure(undefined)))
        faulty.push(...(await measure(fault)))
      }
      rows.push({
        name: `grant latency added by one of three RPC providers that ${fault}`,
        value: 100 * (median(faulty) / median(healthy) - 1),
        unit: '%',
        budget: BUDGETS.faultyProviderPercent,
        note: `median ${median(faulty).toFixed(0)} ms against ${median(healthy).toFixed(0)} ms; slowest ${Math.max(...faulty).toFixed(0)} ms`,
      })
    }
    return rows
  } finally {
    await devnet.stop()
    for (const provider of providers) provider.stop()
  }
}

async function startProvider(state: () => { target: string; fault: Fault | undefined }) {
  const hanging = new Set<() => void>()
  const server = createServer(async (request, response) => {
    const { target, fault } = state()
    const drop = () => void response.destroy()
    if (fault === 'hangs') return void hanging.add(drop)
    if (fault === 'drops connections') return drop()
    try {
      const body = Buffer.concat(await request.toArray())
      await sleep(DELAY_MS)
      if (fault === 'returns 502') return void response.writeHead(502).end()
      const headers = { 'content-type': 'application/json' }
      response.end(await (await fetch(target, { method: 'POST', headers, body })).text())
    } catch {
      drop()
    }
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** Ends the requests that hang. */
    release: () => {
      for (const drop of hanging) drop()
      hanging.clear()
    },
    stop: () => {
      server.close()
      server.closeAllConnections()
    },
  }
}
