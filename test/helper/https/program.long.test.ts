/** The bundled sidecar as a process, with a stand-in CA. The test helper attests nothing: test/e2e verifies the proof. */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { openFolder } from '../../../helper/https/folder.ts'
import { bundleHttpsSidecar } from '../../../scripts/bundle.ts'
import { openEntries } from '../../../sdk/tls/entries.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'
import { startProgram } from '../../../toolkit/sim/program.ts'
import { createTestHelper } from '../../../toolkit/sim/testing.ts'
import { listen } from '../../kit/listen.ts'
import { startFakeCa } from '../../sdk/tls/fake-ca.ts'
import { certificateFor, tlsKeyOf } from '../../sdk/tls/kit.ts'

const domain = 'app.example.test'
const PATIENCE = { timeout: 50_000, interval: 200 }
const PROOF = `/.well-known/eigenx-tee?nonce=${'0'.repeat(64)}`
/** DNS and the load balancer, as the sidecar sees them: the record exists once the file `record` does. */
const NETWORK = `const http = require('node:http'), { get } = http
const lookup = (_, { all }, done) => setImmediate(() => require('node:fs').existsSync('record')
  ? done(null, all ? [{ address: '127.0.0.1', family: 4 }] : '127.0.0.1', 4) : done(new Error('no record')))
http.get = (options, done) => get({ ...options, lookup, port: process.env.HTTP_PORT }, done)`
/** Writes the process id. From SIGTERM on, every new timer fires at once. */
const HASTE = `console.log('pid', process.pid)
process.on('SIGTERM', () => {
  const { setTimeout } = globalThis
  globalThis.setTimeout = (run) => setTimeout(run)
  setTimeout(() => console.log('timers have fired'), 50)
})`

const root = await mkdtemp(join(tmpdir(), 'eigenx-sidecar-'))
afterAll(() => rm(root, { recursive: true, force: true }))
await writeFile(join(root, 'sidecar.cjs'), (await bundleHttpsSidecar()).program)
await writeFile(join(root, 'network.cjs'), NETWORK)
await writeFile(join(root, 'haste.cjs'), HASTE)
const helper = await createTestHelper()
afterAll(helper.stop)
const key = await tlsKeyOf(helper.client, domain)

async function setUp() {
  const folder = await mkdtemp(join(root, 'store-'))
  const ca = await startFakeCa(await certificateFor(key, domain))
  const [port, httpPort] = await findFreePorts(2)
  const app = createServer((_, response) => response.end('from the app'))
  const env = {
    DOMAIN: domain,
    APP_PORT: `${await listen(app)}`,
    HTTPS_PORT: `${port}`,
    HTTP_PORT: `${httpPort}`,
    ACME_DIRECTORY: ca.directoryUrl,
    EIGENX_SIMULATOR_ENDPOINT: helper.endpoint,
  }
  function start({ isFull = false, store = '.', flags = '' } = {}) {
    const script = `${isFull ? 'ulimit -f 0;' : ''} exec "$0" ${flags} -r ../network.cjs ../sidecar.cjs ${store}`
    const args = ['-c', script, process.execPath]
    const sidecar = startProgram({ name: 'sidecar', command: 'sh', args, env, cwd: folder })
    onTestFinished(sidecar.kill)
    const until = (part: string) =>
      sidecar.waitFor((line) => (line.includes(part) ? line : undefined))
    return { ...sidecar, until }
  }
  async function visit(path = '/', headers = {}) {
    const target = {
      host: '127.0.0.1',
      port,
      path,
      headers,
      agent: false,
      rejectUnauthorized: false,
    }
    const [response] = await once(get(target), 'response')
    const cert = new X509Certificate(response.socket.getPeerCertificate().raw)
    const hsts = response.headers['strict-transport-security']
    return { status: response.statusCode, hsts, cert, pem: `${cert}`, body: await text(response) }
  }
  async function storeDueCertificate(): Promise<string> {
    const pem = await certificateFor(key, domain, 10, 80)
    const subject = { domain, key, directoryUrl: ca.directoryUrl }
    await openEntries(openFolder(folder), subject).write({ pem, storedAt: 1 })
    return pem
  }
  const visitPlain = () => fetch(`http://127.0.0.1:${httpPort}/`, { redirect: 'manual' })
  const addRecord = () => writeFile(join(folder, 'record'), '')
  return { app, folder, ca, start, visit, visitPlain, storeDueCertificate, addRecord }
}

test('both ports listen before the DNS record exists, and serve the app only with a certificate', async () => {
  const { ca, start, visit, visitPlain, addRecord } = await setUp()
  const first = start()
  await first.until('serves only the proof')
  expect((await visitPlain()).status).toBe(308)
  expect(await visit()).toMatchObject({ status: 503, hsts: undefined })
  await expect(visit('/', { connection: 'upgrade', upgrade: 'websocket' })).rejects.toThrow()
  await vi.waitFor(async () => {
    const { cert, body } = await visit(PROOF)
    expect(cert.checkPrivateKey(key)).toBe(true)
    expect(JSON.parse(body).acmeAccounts).toEqual([{ generation: 0, url: ca.accountUrl }])
  }, PATIENCE)
  expect(ca.requests).not.toContain('/new-order')

  await addRecord()
  await first.until('Listening')
  const page = { body: 'from the app', pem: ca.pem, hsts: 'max-age=31536000' }
  expect(await visit()).toMatchObject(page)
  expect((await visit(PROOF)).hsts).toBe(page.hsts)

  await first.stop()
  const second = start()
  await second.until('Listening')
  expect(await visit()).toMatchObject(page)
  expect(second.lines().join()).not.toContain('only the proof')
  expect(ca.requests.filter((path) => path === '/new-order')).toHaveLength(1)
})

test('a stored certificate that is due is served while the CA is silent', async () => {
  const { ca, start, visit, storeDueCertificate, addRecord } = await setUp()
  const pem = await storeDueCertificate()
  await addRecord()
  let abandoned = 0
  ca.server
    .removeAllListeners('request')
    .on('request', ({ socket }) => socket.on('close', () => abandoned++))
  await start().until('Listening')
  expect(await visit()).toMatchObject({ body: 'from the app', pem })
  expect(abandoned).toBe(0)
})

test.each(['a first order', 'a renewal'])('a full volume does not stop %s', async (kind) => {
  const { folder, ca, start, visit, storeDueCertificate, addRecord } = await setUp()
  if (kind === 'a renewal') await storeDueCertificate()
  await addRecord()
  const before = await readdir(folder)
  await start({ isFull: true }).until('The volume cannot be written')
  await vi.waitFor(
    async () => expect(await visit()).toMatchObject({ status: 200, pem: ca.pem }),
    PATIENCE,
  )
  expect((await readdir(folder)).filter((name) => !name.endsWith('.new'))).toEqual(before)
})

test('both ports stay open while the store cannot be read', async () => {
  const { start, visit, visitPlain } = await setUp()
  const sidecar = start({ store: '../network.cjs' })
  await sidecar.until('ENOTDIR')
  await sidecar.until('serves only the proof')
  expect((await visitPlain()).status).toBe(308)
  expect((await visit()).body).toContain('no certificate yet')
})

test('after SIGTERM, no timer cuts a request, and the sidecar ends with the last one', async () => {
  const { app, start, visit, storeDueCertificate } = await setUp()
  await storeDueCertificate()
  const sidecar = start({ flags: '-r ../haste.cjs' })
  const pid = Number((await sidecar.until('pid')).split(' ').at(-1))
  await sidecar.until('Listening')
  const page = visit('/', { connection: 'keep-alive' })
  const [, response] = await once(app.removeAllListeners('request'), 'request')
  process.kill(pid, 'SIGTERM')
  await sidecar.until('timers have fired')
  response.end('finished')
  expect((await page).body).toBe('finished')
  await vi.waitFor(() => expect(() => process.kill(pid, 0)).toThrow('ESRCH'), PATIENCE)
})
