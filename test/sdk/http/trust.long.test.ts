/** Node's own ways to choose roots, which it reads once, at the start of a process. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { DISTRUSTED_ROOTS } from '../../../sdk/http/distrusted-roots.ts'
import { ROOT } from '../../kit/child.ts'
import { certify, namesakeOf, serverUnder } from '../../kit/extra-roots.ts'

/** Prints which URLs we reach, and then which the app's own `fetch` and `https` reach. */
const PROGRAM = `
import { get } from 'node:https'
import { isMainThread, Worker } from 'node:worker_threads'
import { requestBytes } from './sdk/http/node-http.ts'
const urls = process.env.URLS.split(' ')
const reached = (ask) => Promise.all(urls.map((url) => ask(url).then(() => true, () => false)))
if (isMainThread && process.env.IN_WORKER) new Worker(new URL(import.meta.url))
else console.log(JSON.stringify({
  ours: await reached((url) => requestBytes({ method: 'GET', url, timeoutMs: 20000, maxBytes: 9, peer: '' })),
  fetch: await reached((url) => fetch(url).then((response) => response.text())),
  https: await reached((url) => new Promise((resolve, reject) => get(url, (r) => resolve(r.resume())).on('error', reject))),
}))`

const folder = mkdtempSync(join(tmpdir(), 'eigenx-trust-'))
const [bundle, program] = [join(folder, 'roots.pem'), join(folder, 'program.mjs')]
const roots = [await certify('Good Root'), await namesakeOf(DISTRUSTED_ROOTS[0] ?? '')]
const servers = await Promise.all(
  roots.map(async (root) => createServer(await serverUnder(root), (_, response) => response.end())),
)
beforeAll(async () => {
  writeFileSync(bundle, roots.map(({ pem }) => pem).join('\n'))
  const stdin = { contents: PROGRAM, resolveDir: ROOT }
  await build({ stdin, bundle: true, platform: 'node', format: 'esm', outfile: program })
  for (const server of servers) await once(server.listen(0, '127.0.0.1'), 'listening')
})
afterAll(() => {
  for (const server of servers) server.close().closeAllConnections()
  rmSync(folder, { recursive: true })
})

async function run(env: Record<string, string>, flags: string[] = []): Promise<unknown> {
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  const URLS = ports.map((port) => `https://127.0.0.1:${port}`).join(' ')
  const options = { env: { ...env, URLS } }
  return JSON.parse(
    (await promisify(execFile)(process.execPath, [...flags, program], options)).stdout,
  )
}

const ONLY_OURS_REFUSES = { ours: [true, false], fetch: [true, true], https: [true, true] }
const OPENSSL = { SSL_CERT_FILE: bundle, SSL_CERT_DIR: join(folder, 'none') }

test.each<[string, Record<string, string>, string[]]>([
  ['NODE_EXTRA_CA_CERTS', { NODE_EXTRA_CA_CERTS: bundle }, []],
  ['NODE_EXTRA_CA_CERTS, in a worker thread', { NODE_EXTRA_CA_CERTS: bundle, IN_WORKER: '1' }, []],
  ['--use-openssl-ca', OPENSSL, ['--use-openssl-ca']],
  ['--use-openssl-ca in NODE_OPTIONS', { ...OPENSSL, NODE_OPTIONS: '--use-openssl-ca' }, []],
])(
  '%s adds roots, except a distrusted one; the app keeps its own settings',
  async (_, env, flags) => {
    expect(await run(env, flags)).toEqual(ONLY_OURS_REFUSES)
  },
)

test.runIf(
  process.allowedNodeEnvironmentFlags.has('--use-system-ca') && process.platform === 'linux',
)('--use-system-ca adds roots, except a distrusted one', async () =>
  expect(await run(OPENSSL, ['--use-system-ca'])).toEqual(ONLY_OURS_REFUSES),
)

test('the folder of SSL_CERT_DIR counts with --use-openssl-ca', async () => {
  const hashed = join(folder, 'hashed')
  mkdirSync(hashed)
  // As `openssl x509 -hash` names the two subjects.
  for (const [index, hash] of ['e015395b', '14bc7599'].entries())
    writeFileSync(join(hashed, `${hash}.0`), roots[index]?.pem ?? '')
  const env = { SSL_CERT_FILE: join(folder, 'none'), SSL_CERT_DIR: hashed }
  expect(await run(env, ['--use-openssl-ca'])).toEqual(ONLY_OURS_REFUSES)
})

test('no root is trusted that Node does not trust', async () => {
  const env = { ...OPENSSL, NODE_EXTRA_CA_CERTS: join(folder, 'none') }
  const none = [false, false]
  expect(await run(env, ['--use-bundled-ca'])).toEqual({ ours: none, fetch: none, https: none })
})
