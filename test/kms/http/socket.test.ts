/** Limits, timeouts and load shedding on a real socket. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { Agent, type IncomingMessage, request } from 'node:http'
import { connect, type Socket } from 'node:net'
import { afterEach, describe, expect, it } from 'vitest'
import { type Listener, listen } from '../../../kms/http/server.ts'
import { NEVER_MS } from '../../kit/frozen-timers.ts'
import { makeBody } from '../kit.ts'
import { makeWorld, type World, type WorldOptions } from '../world.ts'

const cleanups: (() => Promise<void> | void)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

const TIGHT = `
[limits]
header_timeout_ms = 200
body_timeout_ms = 400
request_timeout_ms = 2000
header_bytes = 2048
shutdown_ms = 300
`
/** The same with time enough for a busy machine, where time is not what is asked about. */
const PATIENT = TIGHT.replace('= 200', '= 30000')
  .replace('= 400', '= 30000')
  .replace('= 2000', '= 30000')
/** The header timeout is at its maximum. */
const NO_TIMEOUTS = PATIENT.replace('= 30000', '= 120000').replaceAll('= 30000', `= ${NEVER_MS}`)

async function serve(
  options: WorldOptions = {},
): Promise<{ world: World; listener: Listener; port: number }> {
  const world = await makeWorld({ toml: TIGHT, ...options })
  const listener = await listen(world.app, {
    host: '127.0.0.1',
    port: 0,
    limits: world.config.limits,
  })
  cleanups.push(() => listener.close())
  return { world, listener, port: Number(new URL(listener.url).port) }
}

function open(port: number): { socket: Socket; closed: Promise<string> } {
  const socket = connect(port, '127.0.0.1')
  let text = ''
  socket.on('data', (chunk) => {
    text += chunk.toString('latin1')
  })
  socket.on('error', () => undefined)
  cleanups.push(() => {
    socket.destroy()
  })
  return { socket, closed: new Promise((resolve) => socket.once('close', () => resolve(text))) }
}

/** Opens a connection, and waits until the server has read `text` from its own end, `accepted`. */
async function deliver(port: number, text: string) {
  const accepting = new Promise<Socket>((resolve) => {
    const onSocket = (message: unknown): void => resolve((message as { socket: Socket }).socket)
    subscribe('net.server.socket', onSocket)
    cleanups.push(() => void unsubscribe('net.server.socket', onSocket))
  })
  const client = open(port)
  client.socket.write(text)
  const accepted = await accepting
  await expect.poll(() => accepted.bytesRead).toBe(text.length)
  return { ...client, accepted }
}

/** A chain that answers decisions only when told to. */
function blockedChain() {
  let release = () => {}
  let begin = () => {}
  const released = new Promise<void>((resolve) => {
    release = resolve
  })
  const atWork = new Promise<void>((resolve) => {
    begin = resolve
  })
  const requireFresh = () => {
    begin()
    return released
  }
  return { chain: { requireFresh }, release, atWork }
}

const healthy = async (listener: Listener) => (await fetch(`${listener.url}/health/ready`)).status

describe('the socket of an operator', () => {
  it('grants a valid request over HTTP', async () => {
    const { world, listener } = await serve({ toml: PATIENT })
    const body = await makeBody(world.authority, { rsa: world.rsa })
    const answer = await fetch(`${listener.url}/secrets`, {
      method: 'POST',
      body: JSON.stringify(body),
    })
    expect(answer.status).toBe(200)
    // A balancer that keeps it for less never meets a closed one.
    expect(answer.headers.get('keep-alive')).toMatch(/^timeout=620\b/)
    expect(world.log()).toContain('"caller":"127.0.0.1"')
  })

  it('sheds requests with a ticket, whose holder gets the next slot', async () => {
    const { chain, release, atWork } = blockedChain()
    const { world, listener } = await serve({
      toml: `${PATIENT}secrets = { concurrent = 1, per_second = 1, burst = 2 }\n`,
      chain,
    })
    const body = JSON.stringify(await makeBody(world.authority, { rsa: world.rsa }))
    const ask = (headers = {}) =>
      fetch(`${listener.url}/secrets`, { method: 'POST', body, headers })
    const first = ask()
    await atWork
    const busy = await ask()
    expect(busy.status).toBe(503)
    expect(Number(busy.headers.get('retry-after'))).toBeGreaterThan(0)
    const headers = { 'eigenx-ticket': busy.headers.get('eigenx-ticket') ?? '' }
    expect((await ask()).status).toBe(503)
    // The address has used up its allowance. The ticket was given before that.
    expect((await ask()).status).toBe(429)
    release()
    expect((await first).status).toBe(200)
    expect((await ask(headers)).status).toBe(200)
    expect((await ask(headers)).status).toBe(429)
  })

  it('applies backpressure to a connection whose requests keep being shed', async () => {
    const { chain, release, atWork } = blockedChain()
    const { world, listener, port } = await serve({
      toml: `${PATIENT}secrets = { concurrent = 1 }\n`,
      chain,
    })
    const body = JSON.stringify(await makeBody(world.authority, { rsa: world.rsa }))
    const first = fetch(`${listener.url}/secrets`, { method: 'POST', body })
    await atWork
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    const ask = () =>
      new Promise<number | undefined>((resolve, reject) => {
        const asked = request({ port, path: '/secrets', method: 'POST', agent }, (answer) => {
          answer.resume().once('end', () => resolve(answer.statusCode))
        })
        asked.once('error', reject).end(body)
      })
    const started = performance.now()
    for (let i = 0; i < 20; i++) expect(await ask()).toBe(503)
    // By a clock that stands still each rests 2 ms longer than the one before.
    expect(performance.now() - started).toBeGreaterThan(300)
    agent.destroy()
    release()
    expect((await first).status).toBe(200)
  })

  it.each([
    ['no place is free', 503, 1],
    ['there is a place', 400, 5],
  ])('sends 100 Continue only if it will read the body: %s', async (_, status, places) => {
    const { chain, release, atWork } = blockedChain()
    const { world, listener, port } = await serve({
      toml: `${PATIENT}secrets = { concurrent = ${places} }\n`,
      chain,
    })
    const body = JSON.stringify(await makeBody(world.authority, { rsa: world.rsa }))
    const first = fetch(`${listener.url}/secrets`, { method: 'POST', body })
    await atWork
    const headers = { expect: '100-continue', 'content-length': 2 }
    const careful = request({ port, path: '/secrets', method: 'POST', headers })
    careful.flushHeaders()
    let isWanted = false
    careful.once('continue', () => {
      isWanted = true
      careful.end('{}')
    })
    const answer = await new Promise<IncomingMessage>((resolve) =>
      careful.once('response', resolve),
    )
    expect([answer.statusCode, isWanted]).toEqual([status, status !== 503])
    careful.destroy()
    release()
    expect((await first).status).toBe(200)
  })

  it('makes no partial key for a client that has disconnected', async () => {
    const { chain, release, atWork } = blockedChain()
    const { world, port } = await serve({ toml: PATIENT, chain })
    const body = JSON.stringify(await makeBody(world.authority, { rsa: world.rsa }))
    const { socket, accepted } = await deliver(
      port,
      `POST /secrets HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    )
    await atWork
    socket.destroy()
    await once(accepted, 'close')
    release()
    await expect.poll(world.log).toContain('"verdict":"refused"')
    expect(world.log()).toContain('"code":"TIMEOUT"')
  })

  it('cuts off a sender that trickles its headers', async () => {
    const { listener, port } = await serve()
    const { socket, closed } = open(port)
    socket.write('POST /secrets HTTP/1.1\r\nHost: x\r\nX-Slow: ')
    const timer = setInterval(() => socket.write('a'), 50)
    const answer = await closed
    clearInterval(timer)
    expect(answer).toMatch(/^HTTP\/1\.1 408 /)
    expect(await healthy(listener)).toBe(200)
  })

  it('cuts off a sender that trickles its body', async () => {
    const { listener, port } = await serve()
    const { socket, closed } = open(port)
    socket.write('POST /secrets HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n{')
    const timer = setInterval(() => socket.write(' '), 50)
    await closed
    clearInterval(timer)
    expect(await healthy(listener)).toBe(200)
  })

  it('serves others while slow senders hold their connections', async () => {
    const { world, listener, port } = await serve({
      toml: `${PATIENT}secrets = { concurrent = 2 }\n`,
    })
    // As many as one address may have, which is not all that there are.
    for (let i = 0; i < 2; i++)
      await deliver(port, 'POST /secrets HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n{')
    expect(await healthy(listener)).toBe(200)
    const answer = await world.app.request('/secrets', { method: 'POST', body: '{}' })
    expect(answer.status).toBe(400)
  })

  it('responds although one address starts more requests than the connection limit', async () => {
    const { listener, port } = await serve({ toml: `${PATIENT}connections = 8\n` })
    const held = Array.from({ length: 12 }, () => open(port))
    for (const { socket } of held) socket.write('POST /secrets HTTP/1.1\r\nHost: x\r\n')
    await Promise.race(held.map(({ closed }) => closed))
    expect(await healthy(listener)).toBe(200)
  })

  it('refuses headers above the limit', async () => {
    const { listener } = await serve({ toml: PATIENT })
    const answer = await fetch(`${listener.url}/health/ready`, {
      headers: { 'x-large': 'a'.repeat(4096) },
    })
    expect(answer.status).toBe(431)
    expect(await healthy(listener)).toBe(200)
  })

  it.each([
    ['HAProxy', 'GET /health/live HTTP/1.0'],
    ['HAProxy with httpchk HEAD', 'HEAD /health/live HTTP/1.0'],
    ['HAProxy about keys', 'HEAD /health/ready HTTP/1.0'],
  ])('passes the health check of %s, which sends no Host header', async (_name, head) => {
    const { port } = await serve({ toml: PATIENT })
    const { socket, closed } = open(port)
    socket.write(`${head}\r\n\r\n`)
    expect(await closed).toMatch(/^HTTP\/1\.1 200 /)
  })

  it('responds to an oversized body with Go’s 400, and stops reading', async () => {
    const { listener, port } = await serve({ toml: NO_TIMEOUTS })
    const { socket, closed } = open(port)
    socket.write('POST /secrets HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n')
    const chunk = `10000\r\n${'a'.repeat(65_536)}\r\n`
    for (let i = 0; i < 40; i++) socket.write(chunk)
    const answer = await closed
    expect(answer).toMatch(/^HTTP\/1\.1 400 /)
    expect(answer).toContain('Failed to parse request: http: request body too large\n')
    expect(await healthy(listener)).toBe(200)
  })

  const chunked = (start: string, count: number, header = '') =>
    `${start} HTTP/1.1\r\nHost: x\r\n${header}Transfer-Encoding: chunked\r\n\r\n${'1\r\n!\r\n'.repeat(count)}`

  it('reads a body of 8,192 one-byte chunks', async () => {
    const { port } = await serve({ toml: NO_TIMEOUTS })
    const { socket, closed } = open(port)
    socket.end(`${chunked('POST /secrets', 8192)}0\r\n\r\n`)
    expect(await closed).toContain("invalid character '!'")
  })

  const LAST_REQUEST = 'GET /health/live HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n'
  const extensions = `1;${'a'.repeat(16_000)}\r\n!\r\n`.repeat(400)
  const large = 'a'.repeat(6_000_000)
  it.each([
    ['chunks', `${chunked('POST /secrets', 1_000_000)}0\r\n\r\n`, 0],
    ['chunks, when it is rate limited', `${chunked('POST /secrets', 1_000_000)}0\r\n\r\n`, 3],
    ['chunks that no route reads', `${chunked('GET /v2/info', 1_000_000)}0\r\n\r\n`, 0],
    ['chunks after Node’s 417', `${chunked('GET /', 1_000_000, 'Expect: x\r\n')}0\r\n\r\n`, 0],
    ['chunk extensions', `${chunked('POST /secrets', 0)}${extensions}0\r\n\r\n`, 0],
    ['bytes', `GET / HTTP/1.1\r\nHost: x\r\nContent-Length: ${large.length}\r\n\r\n${large}`, 0],
  ])('closes the connection of a request with too many %s', async (_name, text, earlier) => {
    const { listener, port } = await serve({
      toml: `${NO_TIMEOUTS}secrets = { per_second = 1, burst = 1 }\n`,
    })
    for (let sent = 0; sent < earlier; sent++) await fetch(`${listener.url}/secrets`)
    const { socket, closed } = open(port)
    socket.write(text + LAST_REQUEST)
    expect(await closed).not.toContain('\r\n\r\nlive')
    expect(await healthy(listener)).toBe(200)
  })

  it.each([
    ['keeps the connection of an ordinary body', `1\r\na\r\n0\r\n\r\n${LAST_REQUEST}`, true],
    ['closes the connection of an endless body', `ffffffff\r\n${large}`, false],
  ])('%s that follows the response', async (_name, body, isKept) => {
    const { port } = await serve({ toml: NO_TIMEOUTS })
    const { socket, closed } = open(port)
    socket.write(chunked('GET /v2/info', 0))
    await once(socket, 'data')
    socket.write(body)
    expect((await closed).includes('\r\n\r\nlive')).toBe(isKept)
  })

  it.each([
    [
      'two lengths',
      'POST /secrets HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\n{}',
    ],
    [
      'length and chunks',
      'POST /secrets HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n',
    ],
    ['no HTTP', '\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03'],
    ['a bad request line', 'GET\r\n\r\n'],
  ])('refuses a request with %s', async (_name, text) => {
    const { listener, port } = await serve({ toml: PATIENT })
    const { socket, closed } = open(port)
    socket.write(text)
    expect(await closed).toMatch(/^HTTP\/1\.1 400 /)
    expect(await healthy(listener)).toBe(200)
  })

  it('finishes requests in progress at shutdown, and accepts no new ones', async () => {
    const { chain, release, atWork } = blockedChain()
    const { world, listener } = await serve({
      toml: PATIENT.replace('shutdown_ms = 300', 'shutdown_ms = 30000'),
      chain,
    })
    const body = await makeBody(world.authority, { rsa: world.rsa })
    const pending = fetch(`${listener.url}/secrets`, { method: 'POST', body: JSON.stringify(body) })
    await atWork
    const closing = listener.close()
    await expect(fetch(`${listener.url}/health/ready`)).rejects.toThrow()
    release()
    expect((await pending).status).toBe(200)
    await closing
  })

  it('closes connections that outlast the shutdown timeout', async () => {
    const { listener, port } = await serve({ toml: NO_TIMEOUTS })
    const { closed } = await deliver(port, 'GET /hea')
    await listener.close()
    expect(await closed).toBe('')
  })

  it('reports a port in use as a configuration error', async () => {
    const { world, port } = await serve()
    await expect(
      listen(world.app, { host: '127.0.0.1', port, limits: world.config.limits }),
    ).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
  })
})
