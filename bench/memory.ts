/**
 * Whether an operator leaks memory: one process serves 100,000 new pods.
 *
 * The live heap is what remains after a forced garbage collection. It grows by compiled code, and
 * by the cache of contract calls, which has at most 4,096 entries. Resident memory varies by up to
 * 30 MiB between full collections.
 * @module
 */

import { createChainReader } from '../sdk/chain/reader.ts'
import { parseSecretsRequest } from '../sdk/wire/secrets.ts'
import type { Devnet } from '../toolkit/sim/devnet.ts'
import type { Program } from '../toolkit/sim/program.ts'
import { podBodies, postAll } from './answers.ts'
import { BUDGETS } from './budgets.ts'
import { memoryOf } from './devnet.ts'
import type { Row } from './row.ts'
import { recordRequest } from './secrets.ts'
import { median } from './statistics.ts'

const GRANTS = 100_000
const BATCH = 500
const WINDOWS = 10

/** Makes the operator collect garbage on SIGURG, and print the bytes of its live objects and buffers. */
const HEAP_PROBE = `data:text/javascript,${encodeURIComponent(`
process.on('SIGURG', () => {
  gc()
  gc()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  console.error('live-heap', Date.now(), heapUsed + arrayBuffers)
})`)}`

/** In MiB. Resident memory would not show a leak: it follows the heap that V8 reserves. */
function measureLiveHeap({ pid, waitFor }: Program): Promise<number> {
  const sinceMs = Date.now()
  process.kill(pid, 'SIGURG')
  return waitFor((line) => {
    const [, atMs, bytes] = /^live-heap (\d+) (\d+)$/.exec(line) ?? []
    return Number(atMs) >= sinceMs ? Number(bytes) / 2 ** 20 : undefined
  }, 60_000)
}

/** Made on demand, while the operator works on earlier ones. */
function* repeat(body: () => string): Generator<string> {
  for (let i = 0; i < BATCH; i++) yield body()
}

export async function memoryRows(devnet: Devnet): Promise<Row[]> {
  const [operator] = devnet.operators
  if (operator === undefined) throw new RangeError('a devnet has operators')
  await operator.restart(undefined, ['--expose-gc', '--import', HEAP_PROBE])
  const recorded = parseSecretsRequest(await recordRequest(devnet))
  const { chainId } = devnet.contracts
  const rpcUrls = [devnet.chain.url]
  const reader = createChainReader({ rpcUrls, quorum: 1, chainId, timeoutMs: 60_000 })
  const samples: number[] = []
  const live: number[] = []
  try {
    while (samples.length < GRANTS / BATCH) {
      // The run may outlast a freshness block.
      const freshnessBlock = (await reader.pinnedBlock()).hash
      const body = podBodies(devnet, { ...recorded, freshnessBlock })
      await postAll(`${operator.url}/secrets`, repeat(body))
      samples.push(memoryOf(operator))
      if (samples.length % (GRANTS / BATCH / 2) === 0)
        live.push(await measureLiveHeap(operator.program()))
    }
  } finally {
    reader.close()
  }
  const size = samples.length / WINDOWS
  const levels = Array.from({ length: WINDOWS }, (_, i) =>
    median(samples.slice(i * size, (i + 1) * size)),
  )
  const [halfway = Number.NaN, atEnd = Number.NaN] = live
  return [
    {
      name: 'operator memory after 100,000 grants',
      value: levels.at(-1) ?? Number.NaN,
      unit: 'MiB',
      budget: BUDGETS.operatorMib,
      note: `median of each 10,000: ${levels.map((level) => level.toFixed(0)).join(', ')}`,
    },
    {
      name: 'operator’s live heap, growth over the last 50,000 grants',
      value: atEnd - halfway,
      unit: 'MiB',
      budget: BUDGETS.heapGrowthMib,
      note: `${halfway.toFixed(1)} to ${atEnd.toFixed(1)} MiB`,
    },
  ]
}
