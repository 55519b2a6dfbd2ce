/**
 * How much one peer with costly responses delays another operator's grants.
 *
 * One of two operators is replaced by a server that the other polls about once a second. Meanwhile
 * 200 honest pods request their keys within 15 seconds.
 * @module
 */
import { once } from 'node:events'
import { createServer } from 'node:net'
import { parseSecretsRequest } from '../sdk/wire/secrets.ts'
import type { Devnet, DevnetOptions } from '../toolkit/sim/devnet.ts'
import { podBodies } from './answers.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf } from './cpu.ts'
import { measureGrants, measureIdle, timesIdle } from './flood.ts'
import type { Row } from './row.ts'
import { recordRequest } from './secrets.ts'

export const TWO: DevnetOptions = {
  operators: 2,
  config: { listen: { trusted_proxies: ['127.0.0.1'] }, limits: { threads: 0 } },
}

const CHUNKED = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'

type Respond = (request: string) => Uint8Array | string

export async function faultyPeerRows(devnet: Devnet): Promise<Row[]> {
  const [operator, peer] = devnet.operators
  if (operator === undefined || peer === undefined) throw new RangeError('two operators are needed')
  const honest = podBodies(devnet, parseSecretsRequest(await recordRequest(devnet)))
  await peer.stop()
  const idleMs = await measureIdle(operator, honest)
  const rows: Row[] = []
  for (const [name, respond] of Object.entries(listFaults(peer.address))) {
    let responses = 0
    const server = createServer((socket) =>
      socket
        .on('error', () => undefined)
        .once('data', (request) => {
          responses++
          socket.end(respond(String(request)))
        }),
    )
    await once(server.listen(peer.port, '127.0.0.1'), 'listening')
    const before = cpuSecondsOf(operator)
    const ms = await measureGrants(operator, honest).finally(() => server.close())
    if (responses === 0) throw new Error('the operator did not contact its peer')
    const row = timesIdle(`median grant beside a peer that sends ${name}`, ms, idleMs)
    const cpu = (cpuSecondsOf(operator) - before).toFixed(1)
    rows.push({
      ...row,
      budget: BUDGETS.faultyPeerTimesIdle,
      note: `${row.note}; ${responses} responses, ${cpu} s of CPU with the grants`,
    })
  }
  return rows
}

function listFaults(address: string): Record<string, Respond> {
  const always = (text: string): Respond => {
    const bytes = Buffer.from(text)
    return () => bytes
  }
  return {
    'one-byte chunks': always(CHUNKED + '1\r\n \r\n'.repeat(300_000)),
    'the smallest chunks that pass': always(CHUNKED + `18\r\n${' '.repeat(24)}\r\n`.repeat(30_000)),
    'interim responses': always('HTTP/1.1 102 Processing\r\n\r\n'.repeat(100_000)),
    'a policy of 19,000 invalid values': (request) => {
      const key = { epoch: 1, outputHash: null, threshold: 2, participants: 2, shareHeld: true }
      const json = request.startsWith('GET /v2/policy')
        ? { methods: [], guests: [], settings: { list: Array(19_000).fill(null) } }
        : { ...key, status: 'ready', policyHash: '0x', nonce: /nonce=(\w+)/.exec(request)?.[1] }
      return `HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n${JSON.stringify({ ...json, operator: address })}`
    },
  }
}
