/** Times honest grants, alone or while one address floods the operator. @module */
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Operator } from '../toolkit/sim/operators.ts'
import type { CostlyRequest } from './costly-requests.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'

/** The default of `limits.secrets.per_second` is ten. */
const FLOOD_INTERVAL_MS = 100
const GRANTS = 200
const GRANT_INTERVAL_MS = 73

/** Pods arrive at fixed times, so a stalled operator does not lower their number. @returns The median in ms. */
export async function measureGrants(operator: Operator, honest: () => string): Promise<number> {
  const grant = async (body: string, index: number): Promise<number> => {
    await sleep(index * GRANT_INTERVAL_MS)
    const [started, address] = [performance.now(), nextAddress()]
    const outcome = await send(operator, { path: '/secrets', body }, address)
    return outcome === '200' ? performance.now() - started : Number.POSITIVE_INFINITY
  }
  return median(await Promise.all(Array.from({ length: GRANTS }, honest).map(grant)))
}

/** A cold process is slower, which would flatter every comparison. */
export async function measureIdle(operator: Operator, honest: () => string): Promise<number> {
  await measureGrants(operator, honest)
  return measureGrants(operator, honest)
}

export const timesIdle = (name: string, ms: number, idleMs: number): Row => ({
  name,
  value: ms / idleMs,
  unit: 'times idle',
  note: `${ms.toFixed(1)} ms against ${idleMs.toFixed(1)} ms`,
})

export async function duringFlood<T>(
  sendOne: () => Promise<unknown>,
  run: () => Promise<T>,
): Promise<T> {
  const sent: Promise<unknown>[] = []
  const timer = setInterval(() => sent.push(sendOne().catch(() => undefined)), FLOOD_INTERVAL_MS)
  const result = await run().finally(() => clearInterval(timer))
  await Promise.all(sent)
  return result
}

/** @returns The error code, or else the HTTP status. */
export async function send(
  { url }: Operator,
  { path, body, isChunked }: Omit<CostlyRequest, 'name'>,
  address: string,
): Promise<string> {
  if (isChunked) return await sendRaw(url, inChunks(path, body, address))
  const headers = { 'x-forwarded-for': address, accept: 'application/problem+json' }
  const response = await fetch(`${url}${path}`, { method: 'POST', headers, body })
  return /"code":"(\w+)"/.exec(await response.text())?.[1] ?? String(response.status)
}

/** A request whose body repeats its first byte, in one-byte chunks. */
export function inChunks(path: string, body: string, address: string): Buffer {
  const headers = `Host: operator\r\nX-Forwarded-For: ${address}\r\nTransfer-Encoding: chunked`
  return Buffer.concat([
    Buffer.from(`POST ${path} HTTP/1.1\r\n${headers}\r\n\r\n`),
    Buffer.alloc(6 * body.length, `1\r\n${body[0]}\r\n`),
    Buffer.from('0\r\n\r\n'),
  ])
}

/**
 * Ends the connection only after the response, because a proxy drops the request of a client that has left.
 * @returns The HTTP status, or `reset` if the server's close lost the response.
 */
export function sendRaw(url: string, bytes: Uint8Array): Promise<string> {
  const { hostname, port } = new URL(url)
  return new Promise((resolve) => {
    let status = 'reset'
    const socket = connect(Number(port), hostname)
    socket
      .once('data', (response) => {
        status = String(response).slice(9, 12)
        socket.end()
      })
      .on('error', () => undefined)
      .on('close', () => resolve(status))
      .write(bytes)
  })
}

let addresses = 0
export const nextAddress = (): string => `2001:db8:${(++addresses).toString(16)}::1`
