import { spawn } from 'node:child_process'
import { createPrivateKey, createPublicKey } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { chmod, mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { examineHelper } from '../../../helper/doctor/helper.ts'
import { type RunningHelper, startHelper } from '../../../helper/socket/serve.ts'
import { locateCli } from '../../../scripts/checkout/programs.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { createClient } from '../../../sdk/client/client.ts'
import { deriveMnemonic } from '../../../sdk/crypto/mnemonic.ts'
import { requestBytes } from '../../../sdk/http/node-http.ts'
import { pretendPeer } from '../../kit/peer-address.ts'
import { initdataToml, makeCluster } from '../kit.ts'
import { type OnOperatorRequest, startPodServers } from './pod.ts'

const cluster = makeCluster(1)
let folder: string
const running: { stop: () => Promise<void> }[] = []

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'eigenx-serve-'))
})
afterEach(async () => {
  await Promise.all(running.splice(0).map(({ stop }) => stop()))
  await rm(folder, { recursive: true, force: true })
})

async function writePod(onRequest?: OnOperatorRequest): Promise<string> {
  const path = join(folder, 'initdata')
  running.push(...(await startPodServers(cluster, path, onRequest)))
  return path
}

async function serve(options: {
  initdata?: string
  socketPath?: string
  socketMode?: number
  port?: number
  kbsPort?: number
}): Promise<RunningHelper & { lines: string[] }> {
  const lines: string[] = []
  const { initdata, ...rest } = options
  const helper = await startHelper({
    socketPath: join(folder, 'run', 'eigenx.sock'),
    ...rest,
    initdataPaths: [join(folder, 'absent'), initdata ?? (await writePod())],
    version: '0.0.0',
    log: (level, event, fields) => lines.push(JSON.stringify({ level, event, ...fields })),
  })
  running.push(helper)
  return { ...helper, lines }
}

describe('a running helper', () => {
  test('serves the app’s keys on the socket, to processes that may open it', async () => {
    const helper = await serve({})
    const client = createClient({ endpoint: helper.socketPath })
    expect(await client.getMnemonic()).toBe(deriveMnemonic(cluster.appKey))
    expect(await client.getSecret('A')).toBe('1')
    expect((await stat(helper.socketPath)).mode & 0o777).toBe(0o600)
    expect((await stat(join(folder, 'run'))).mode & 0o777).toBe(0o700)
    expect(helper.lines.join('\n')).not.toContain(bytesToHex(cluster.appKey))
  })

  test('serves the CDH on the key broker port of its cdh.toml', async () => {
    const helper = await serve({ kbsPort: 0 })
    const { kbs } = JSON.parse(helper.lines.find((line) => line.includes('kbs')) ?? '{}')
    const post = { method: 'POST', body: '{"version":"0.4.0"}' }
    const answer = await fetch(`http://127.0.0.1:${kbs}/kbs/v0/auth`, post)
    expect(await answer.json()).toMatchObject({ nonce: expect.any(String) })
  })

  test('closes connections to both ports that do not come from loopback', async () => {
    const helper = await serve({ kbsPort: 0, port: 0 })
    const { kbs } = JSON.parse(helper.lines.find((line) => line.includes('kbs')) ?? '{}')
    pretendPeer('10.0.0.1')
    for (const port of [kbs, helper.port]) {
      await expect(fetch(`http://127.0.0.1:${port}/`)).rejects.toThrow()
      expect(helper.lines.join()).toContain(
        `"remote-peer-refused","peer":"10.0.0.1","port":${port}`,
      )
    }
  })

  test('reports the grant’s marks and the CDH’s refused requests to helper doctor', async () => {
    const helper = await serve({ kbsPort: 0 })
    const { kbs } = JSON.parse(helper.lines.find((line) => line.includes('kbs')) ?? '{}')
    const url = `http://127.0.0.1:${kbs}/kbs/v0`
    const attested = await fetch(`${url}/attest`, { method: 'POST', body: '{"tee-pubkey":{}}' })
    const { token } = (await attested.json()) as { token: string }
    await fetch(`${url}/eigenx/TOKEN`, { headers: { authorization: `Bearer ${token}` } })

    const { socketPath } = helper
    await createClient({ endpoint: socketPath }).info()
    const findings = await examineHelper((request) => requestBytes({ ...request, socketPath }), {
      DB_PASSWORD: 'sealed.a.b.c',
      OPENED: 'secret',
    })
    expect(findings).toMatchObject([
      { subject: 'variable', state: 'bad', text: expect.stringContaining('DB_PASSWORD is still') },
      { subject: 'helper', state: 'ok' },
      { subject: 'grant', state: 'warn', text: expect.stringMatching(/tcb-grace: .*firmware$/) },
      {
        subject: 'hub',
        state: 'warn',
        text: expect.stringContaining('eigenx/TOKEN: KBS protocol'),
      },
    ])
  })

  test('serves containers on the port that systemd opened in their network namespace', async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const { fd } = (server as unknown as { _handle: { fd: number } })._handle
    const command = [process.execPath, await locateCli(), 'helper', 'serve']
    const options = ['--port', '8010', '--socket', join(folder, 'eigenx.sock')]
    const child = spawn(
      '/bin/sh',
      // As sd_listen_fds(3) has it: the socket belongs to the process of this id.
      [
        '-c',
        'LISTEN_PID=$$ exec "$@"',
        'sh',
        ...command,
        ...options,
        '--initdata',
        await writePod(),
      ],
      { stdio: ['ignore', 'ignore', 'ignore', fd] },
    )
    running.push({
      stop: async () => {
        child.kill()
        await once(child, 'exit')
      },
    })
    server.close()
    const client = createClient({ endpoint: `http://127.0.0.1:${port}` })
    expect(await client.getMnemonic()).toBe(deriveMnemonic(cluster.appKey))
  })

  test('generates an RSA key, serves other requests meanwhile, and caches it', async () => {
    const helper = await serve({})
    const client = createClient({ endpoint: helper.socketPath })
    await client.info()
    const order: string[] = []
    const asked = client
      .getKey('signing', { algorithm: 'rsa-2048' })
      .finally(() => order.push('rsa'))
    await client.version()
    order.push('version')
    const { privateKey, publicKey = new Uint8Array() } = await asked
    expect(order).toEqual(['version', 'rsa'])
    const key = createPrivateKey({ key: Buffer.from(privateKey), format: 'der', type: 'pkcs8' })
    expect(key.asymmetricKeyDetails).toMatchObject({ modulusLength: 2048, publicExponent: 65537n })
    expect(createPublicKey(key).export({ format: 'der', type: 'spki' })).toEqual(
      Buffer.from(publicKey),
    )
    const again = await client.getKey('signing', { algorithm: 'rsa-2048' })
    expect(again.privateKey).toEqual(privateKey)
  })

  test('stops while an RSA key is being generated', async () => {
    const helper = await serve({})
    const giveUp = new AbortController()
    const client = createClient({ endpoint: helper.socketPath, signal: giveUp.signal })
    await client.info()
    const asked = client.getKey('slow', { algorithm: 'rsa-4096' })
    const failure = expect(asked).rejects.toMatchObject({ code: expect.any(String) })
    await client.version()
    await helper.stop()
    // Until then the client waits for a helper that comes back.
    giveUp.abort()
    await failure
  })

  test('opens its socket before it has the key, and then serves the waiting requests', async () => {
    const gate = new EventEmitter()
    const opened = once(gate, 'open')
    const initdata = await writePod((grant) => void opened.then(grant))
    const helper = await serve({ initdata })
    const client = createClient({ endpoint: helper.socketPath, retry: false })
    const waiting = client.info()
    await expect.poll(() => client.isReachable()).toBe(true)
    expect(helper.state().status).toBe('starting')
    expect(helper.lines[0]).toContain('"listening"')
    gate.emit('open')
    expect((await waiting).quorum).toHaveLength(1)
  })

  test('waits through an outage, unless the client’s timeout is shorter', async () => {
    let isUp = false
    const initdata = await writePod((grant, response) => (isUp ? grant() : response.destroy()))
    const { socketPath: endpoint } = await serve({ initdata })
    const waiting = createClient({ endpoint }).getMnemonic()
    for (const options of [{ retry: false }, { timeoutMs: 2000 }])
      await expect(createClient({ endpoint, ...options }).getMnemonic()).rejects.toThrow(
        'OPERATOR_UNREACHABLE',
      )
    isUp = true
    expect(await waiting).toBe(deriveMnemonic(cluster.appKey))
  })

  test('gives the socket the configured mode', async () => {
    const helper = await serve({ socketMode: 0o660 })
    expect((await stat(helper.socketPath)).mode & 0o777).toBe(0o660)
  })

  test('also serves a loopback port, but refuses requests that SSRF could send', async () => {
    const helper = await serve({ port: 0 })
    const endpoint = `http://127.0.0.1:${helper.port}`
    expect(await createClient({ endpoint }).getSecret('A')).toBe('1')
    expect((await fetch(`${endpoint}/GetMnemonic`)).status).toBe(405)
    expect((await fetch(`${endpoint}/GetMnemonic`, { method: 'POST' })).status).toBe(403)
  })

  test('serves a POST without Content-Length, within the size limit', async () => {
    const helper = await serve({ port: 0 })
    const chunked = (body: string) =>
      `transfer-encoding: chunked\r\n\r\n${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`
    const head = 'POST /GetSecret HTTP/1.1\r\nhost: localhost\r\neigenx-request: true\r\n'
    for (const target of [
      { path: helper.socketPath },
      { host: '127.0.0.1', port: helper.port ?? 0 },
    ]) {
      const post = async (rest: string) => {
        const socket = connect(target)
        socket.write(`${head}connection: close\r\n${rest}`)
        return (await socket.toArray()).join('')
      }
      expect(await post('\r\n')).toContain('{"names":["A"]}')
      expect(await post(chunked('{"name":"A"}'))).toContain('"value":"1"')
      expect(await post(chunked(' '.repeat(17_000)))).toMatch(/^HTTP\/1.1 413/)
    }
  })

  test('removes its socket at shutdown', async () => {
    const helper = await serve({})
    await helper.stop()
    await expect(stat(helper.socketPath)).rejects.toThrow()
  })
})

describe('the socket path', () => {
  test('a stale socket left by a crash is replaced', async () => {
    const first = await serve({})
    const path = first.socketPath
    // A socket file without anybody behind it, as after SIGKILL.
    const orphan = join(folder, 'run', 'orphan.sock')
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(orphan, resolve))
    await first.stop()
    const { rename } = await import('node:fs/promises')
    await rename(orphan, path)
    await new Promise((resolve) => server.close(resolve))
    const second = await serve({ socketPath: path })
    await expect.poll(() => createClient({ endpoint: second.socketPath }).isReachable()).toBe(true)
  })

  test('a socket path is refused if it is in use, not a socket, in a world-writable folder or too long', async () => {
    const helper = await serve({})
    const file = join(folder, 'file')
    await writeFile(file, 'x')
    const open = join(folder, 'open')
    const { mkdir } = await import('node:fs/promises')
    await mkdir(open)
    await chmod(open, 0o777)
    for (const socketPath of [
      helper.socketPath,
      file,
      join(open, 'a.sock'),
      join(folder, 'x'.repeat(120)),
      'relative.sock',
      join(file, 'a.sock'),
    ])
      await expect(serve({ socketPath }), socketPath).rejects.toMatchObject({
        code: 'CONFIG_INVALID',
        details: { path: 'socket' },
      })
    await expect.poll(() => createClient({ endpoint: helper.socketPath }).isReachable()).toBe(true)
  })
})

describe('the configuration', () => {
  test.each<[string, string | Uint8Array, string]>([
    ['is missing', '', 'CONFIG_INVALID'],
    ['is not initdata', 'hello', 'INITDATA_INVALID'],
    ['has no eigenx.toml', 'version = "0.1.0"\nalgorithm = "sha384"\n[data]\n', 'CONFIG_INVALID'],
    ['has a broken eigenx.toml', initdataToml('app_id = 1\n'), 'CONFIG_INVALID'],
    ['is too large', 'x'.repeat(8 * 1024 * 1024 + 1), 'INPUT_TOO_LARGE'],
    ['is binary', new Uint8Array(1000), 'INITDATA_INVALID'],
  ])('the helper does not start if its initdata file %s', async (what, content, code) => {
    const initdata = join(folder, 'initdata')
    if (what !== 'is missing') await writeFile(initdata, content)
    await expect(serve({ initdata })).rejects.toMatchObject({ code })
  })
})
