/** No server ends because a client leaves. Node 24 and later throw where Node 20 did not, so CI also runs this on 26. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { open as openFile } from 'node:fs/promises'
import { createServer, type RequestListener } from 'node:http'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Hono } from 'hono'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createAppServer, json } from '../helper/http.ts'
import { createLimitedServer } from '../helper/https/limits.ts'
import { createProxy } from '../helper/https/proxy.ts'
import { LOG_SOCKET } from '../helper/logs/paths.ts'
import * as relays from '../helper/logs/relay.ts'
import { runLogUnit } from '../helper/logs/unit.ts'
import { HELLO_BYTES } from '../helper/volume/network/wire.ts'
import { prepareClaim } from '../helper/volume/server/claim.ts'
import { createDiskServer } from '../helper/volume/server/serve.ts'
import { openStore } from '../helper/volume/server/store.ts'
import { listen as listenAsOperator } from '../kms/http/server.ts'
import { createClient } from '../sdk/index.ts'
import { createKeyPair } from '../sdk/node/key-pair.ts'
import { selfSign } from '../sdk/node/self-signed.ts'
import { createVerifyingServer } from '../sdk/peers/https.ts'
import { serveChallenges } from '../sdk/tls/http-01.ts'
import { startManager } from '../toolkit/manager/serve.ts'
import { startAttestationAgent } from '../toolkit/sim/aa.ts'
import { createRelay } from '../toolkit/sim/container.ts'
import { openControl, openPage, type SimControls } from '../toolkit/sim/control.ts'
import type { Google } from '../toolkit/sim/gcp.ts'
import { startGcpTpm } from '../toolkit/sim/gcp-tpm.ts'
import { serveWellKnown } from '../toolkit/sim/inspection.ts'
import { startKds } from '../toolkit/sim/kds.ts'
import { startNitroTpm } from '../toolkit/sim/nitro-tpm.ts'
import { findFreePorts } from '../toolkit/sim/operators.ts'
import { openOriginGate } from '../toolkit/sim/origin-gate.ts'
import { helperOf } from './helper/delegation/pod.ts'
import { leaveAtEveryStage, requestPatiently, type Target } from './kit/leaving-clients.ts'
import { IS_LINUX } from './kit/linux.ts'
import { listen } from './kit/listen.ts'
import { authorityOf } from './kit/snp-authority.ts'
import { APP, FRESH_BLOCK } from './kms/kit.ts'
import { makeWorld } from './kms/world.ts'

const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
const key = Buffer.from(privateKey.export({ type: 'pkcs8', format: 'pem' }))
const cert = await selfSign(privateKey, { type: 'dns', value: 'localhost' })

const get = (path: string, host = 'a') => `GET ${path} HTTP/1.1\r\nhost: ${host}\r\n\r\n`
const post = (path = '/') =>
  `POST ${path} HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}`
const UPGRADE = 'GET / HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n'

/** A client can leave before this text exists, and before all of it is sent. */
const slowText = () => sleep(15, 'a'.repeat(300_000))
const respondSlowly: RequestListener = async (request, response) => {
  request.resume()
  response.write(await slowText())
  response.end(await sleep(5, 'end'))
}

const at = (url: string | URL) => ({ port: Number(new URL(url).port) })

function makeFolder() {
  const folder = mkdtempSync(join(tmpdir(), 'leave-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

function startUpstream() {
  const server = createServer(respondSlowly).on('upgrade', async (_, socket) => {
    const head = 'HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n'
    socket.on('error', () => {}).resume()
    socket.end(head + (await slowText()))
  })
  return listen(server)
}

async function startSidecar(request: string) {
  const proxy = createProxy(`${await startUpstream()}`, undefined, () => {})
  const server = createLimitedServer({ key, cert }, proxy.forward, proxy.forwardWebSocket)
  return { address: { port: await listen(server) }, ca: cert, request }
}

async function startGate(request: string) {
  const { port, close } = await openOriginGate(
    { host: '127.0.0.1', port: await startUpstream() },
    0,
  )
  onTestFinished(close)
  return { address: { port }, request }
}

const MANAGER = `app_id = "${APP}"
[chain]
chain_id = 1
rpc_urls = ["http://127.0.0.1:1"]
[operators]
avs_address = "${APP}"
operator_set_id = 0
allocation_manager = "${APP}"
key_registrar = "${APP}"
epoch_log = "${APP}"
`

const controls = { view: async () => [await slowText()] } as unknown as SimControls

/** `response` matches what a patient client gets; by default, an HTTP status of success. */
type Start = () => Promise<Target & { response?: RegExp }>

const SERVERS: Record<string, Start> = {
  'the helper': async () => {
    const server = createAppServer({ maxBodyBytes: 9, handle: async () => json(await slowText()) })
    return { address: { port: await listen(server) }, request: post() }
  },
  'the HTTPS sidecar': () => startSidecar(post()),
  'the HTTPS sidecar’s WebSocket': () => startSidecar(UPGRADE),
  'the disk server': async () => {
    const folder = makeFolder()
    await prepareClaim(folder, 64 * 2 ** 20)
    const store = await openStore(folder, async (path, flags) => {
      const file = await openFile(path, flags)
      onTestFinished(() => file.close())
      return file
    })
    const failures: unknown[] = []
    const onFailure = (error: unknown) => void failures.push(error)
    const options = { name: 'disk.default', store, now: () => 0, onHello() {}, onFailure }
    const server = createTcpServer((await createDiskServer(options)).accept)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    // Runs first: closing the files then fails an admission that is still in progress.
    onTestFinished(() => expect(failures).toEqual([]))
    const { port } = server.address() as AddressInfo
    return { address: { port }, request: Buffer.alloc(HELLO_BYTES), response: /./ }
  },
  'the operator': async () => {
    const { limits } = (await makeWorld()).config
    const app = new Hono()
      .onError((_, c) => c.text('', 400))
      .post('/', async (c) => c.text((await c.req.text()) + (await slowText())))
    const { url, close } = await listenAsOperator(app, { host: '127.0.0.1', port: 0, limits })
    onTestFinished(close)
    return { address: at(url), request: post() }
  },
  'the manager': async () => {
    const { port, stop } = await startManager({
      tenants: [{ chainId: 1, contract: APP }],
      port: 0,
      helper: helperOf({ authority: await authorityOf(), toml: MANAGER, freshness: FRESH_BLOCK }),
      exchange: () => expect.unreachable(),
      viewer: () => () => new Promise(() => {}),
      log() {},
    })
    onTestFinished(stop)
    return { address: { port }, request: post('/v0/delegate'), response: /^HTTP\/1.1 4/ }
  },
  'the SDK’s server for peers': async () => {
    const credentials = { key, cert, requestCert: true, rejectUnauthorized: false } as const
    const server = createVerifyingServer(credentials, () => {}, respondSlowly)
    return { address: { port: await listen(server) }, ca: cert, request: post() }
  },
  'the HTTP-01 responder': async () => {
    const [port = 0] = await findFreePorts(1)
    const stopped = new AbortController()
    onTestFinished(() => stopped.abort())
    await serveChallenges(slowText, { domain: 'localhost', port, signal: stopped.signal })
    return { address: { port }, request: get('/.well-known/acme-challenge/a') }
  },
  'the simulator’s chain': () => startGate(post()),
  'the simulator’s WebSocket': () => startGate(UPGRADE),
  'the simulator’s control socket': async () => {
    const folder = makeFolder()
    const { serve, close } = await openControl(folder)
    onTestFinished(close)
    serve(controls)
    return { address: { path: join(folder, 'sim.sock') }, request: get('/view') }
  },
  'the simulator’s page': async () => {
    const { url, close } = await openPage(controls, slowText)
    onTestFinished(close)
    return { address: at(url), request: get('/report', new URL(url).host) }
  },
  'the relay of sim run --engine': async () => {
    const { server, close } = createRelay(`http://127.0.0.1:${await startUpstream()}`)
    const path = join(makeFolder(), 'relay.sock')
    await once(server.listen(path), 'listening')
    onTestFinished(close)
    return { address: { path }, request: post() }
  },
  'the simulated Attestation Agent': async () => {
    const { url, stop } = await startAttestationAgent({ getEvidence: slowText })
    onTestFinished(stop)
    return { address: at(url), request: get('/aa/evidence?runtime_data=a') }
  },
  'the simulated KDS': async () => {
    const { url, stop } = await startKds(new Map([['/', Buffer.from(await slowText())]]))
    onTestFinished(stop)
    return { address: at(url), request: get('/') }
  },
  'the simulated NitroTPM': async () => {
    const attest = async () => Buffer.from(await slowText())
    const { program, stop } = await startNitroTpm(makeFolder(), attest)
    onTestFinished(stop)
    const [url = ''] = /http:\/\/[\d.:]+/.exec(readFileSync(program, 'utf8')) ?? []
    return { address: at(url), request: post() }
  },
  'the simulated vTPM': async () => {
    const { env, stop } = await startGcpTpm({ chainPem: '' } as Google, () => [])
    onTestFinished(stop)
    const [path = ''] = Object.values(env)
    const flushContext = Buffer.from('80010000000e0000016580000000', 'hex')
    return { address: { path }, request: flushContext, response: /^\x80/ }
  },
  'the simulated app': async () => {
    const client = createClient({ endpoint: join(makeFolder(), 'unused.sock') })
    const { url, stop } = await serveWellKnown(client, { key, cert })
    onTestFinished(stop)
    const address = { ...at(url), host: url.hostname }
    return { address, ca: cert, request: get('/'), response: /^HTTP\/1.1 404/ }
  },
}

const startLogUnit: Start = async () => {
  const folder = makeFolder()
  // A relay would wait for its container for ever.
  const relay = vi.spyOn(relays, 'startRelay').mockImplementation(({ input, output }) => {
    for (const descriptor of [input, output]) closeSync(descriptor)
  })
  onTestFinished(() => relay.mockRestore())
  const server = runLogUnit(folder, () => expect.unreachable())
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  // The unit opens the standard output of this process, which must be a pipe.
  const container = spawn('sh', ['-c', "sh -c 'echo $$; read _' | cat"])
  onTestFinished(() => void container.stdin.end())
  const pid = Number(await once(container.stdout, 'data'))
  const request = `${JSON.stringify({ pid, recipients: [] })}\n`
  return { address: { path: join(folder, LOG_SOCKET) }, request, response: /^\// }
}

async function expectSurvival(start: Start) {
  const { response = /^HTTP\/1.1 (200|101)/, ...target } = await start()
  const fatal: unknown[] = []
  const record = (error: unknown) => fatal.push(error)
  process.on('uncaughtException', record).on('unhandledRejection', record)
  onTestFinished(() => {
    process.off('uncaughtException', record).off('unhandledRejection', record)
  })

  await leaveAtEveryStage(target)

  expect(await requestPatiently(target)).toMatch(response)
  expect(fatal).toEqual([])
}

test.each(Object.entries(SERVERS))('%s outlives its clients', (_, start) => expectSurvival(start))

test.runIf(IS_LINUX)('the log unit outlives its clients', () => expectSurvival(startLogUnit))
