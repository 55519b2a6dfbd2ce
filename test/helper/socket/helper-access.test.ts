/** The helper's sockets and port in a pod with `helper_access`. No operator runs, so `Version` stands for the API. */
import { chmodSync, existsSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { ContainerGuardSchema } from '../../../helper/config/container-guard.ts'
import { SECRETS_ROUTE, WALLET_ROUTE } from '../../../helper/containers/paths.ts'
import { makePodFolder, podSocketOf } from '../../../helper/containers/pod-socket.ts'
import { requests } from '../../../helper/schemas.ts'
import { startHelper } from '../../../helper/socket/serve.ts'
import { createClient } from '../../../sdk/client/client.ts'
import { parseEndpoint } from '../../../sdk/client/endpoint.ts'
import { requestDirect } from '../../../sdk/http/node-http.ts'
import { initdataToml, makeCluster, singleOperatorToml } from '../kit.ts'

const cluster = makeCluster(1)

function makeFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'eigenx-access-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

async function start(line: string, folder = makeFolder(), top = '') {
  const [initdata, socketPath] = [join(folder, 'initdata'), join(folder, 'eigenx.sock')]
  const urls = { kmsUrl: 'http://127.0.0.1:1', aaUrl: `unix://${folder}/absent` }
  const table = `\n[container_guard]\nopen_ports = []\n${line}\n[container_guard.containers.app]\n`
  writeFileSync(initdata, initdataToml(top + singleOperatorToml({ ...urls, cluster }) + table))
  const options = { initdataPaths: [initdata], socketPath, port: 0, version: '0', log: () => {} }
  const { port, stop } = await startHelper(options)
  onTestFinished(stop)
  return { url: `http://127.0.0.1:${port}`, socket: podSocketOf(socketPath), stop }
}

async function statusOf(endpoint: string, method: 'GET' | 'POST', path: string, headers = {}) {
  const target = parseEndpoint(endpoint, 'option')
  const limits = { timeoutMs: 60_000, maxBytes: 1 << 20, peer: 'the helper' }
  return (await requestDirect({ ...target, ...limits, url: target.url + path, method, headers }))
    .status
}
const post = (endpoint: string, path: string) =>
  statusOf(endpoint, 'POST', path, { 'eigenx-request': 'true', prefer: 'wait=0' })

it('without the setting, the port serves the API, and there is no further socket', async () => {
  const { url, socket } = await start('')
  expect([await post(url, '/Version'), existsSync(dirname(socket))]).toEqual([200, false])
})

it.each(['[]', '["app"]'])(
  'with helper_access = %s, the port serves only /health',
  async (list) => {
    const { url } = await start(`helper_access = ${list}`)
    for (const name of [...Object.keys(requests), 'openapi.json', 'guard/wallet'])
      expect([await post(url, `/${name}`), await statusOf(url, 'GET', `/${name}`)], name).toEqual([
        403, 403,
      ])
    expect(await statusOf(url, 'GET', '/health')).toBe(503)
    await expect(createClient({ endpoint: url }).getMnemonic()).rejects.toMatchObject({
      code: 'METHOD_DISABLED',
      shortMessage: expect.stringContaining('helper_access'),
    })
  },
)

it('the containers’ socket has neither the guard’s routes nor the deprecated GET', async () => {
  const { socket } = await start('helper_access = ["app"]')
  expect(await post(socket, '/Version')).toBe(200)
  expect(await statusOf(socket, 'GET', '/Version')).toBe(405)
  for (const path of [WALLET_ROUTE, `${SECRETS_ROUTE}app`])
    expect(await post(socket, path)).toBe(404)
})

it.each([
  ['', 200],
  ['allow_socket_get = false\n', 403],
])('with %j, the first SDK’s POST without the header gets status %i', async (top, status) => {
  const { socket, url } = await start('helper_access = ["app"]', makeFolder(), top)
  expect(await statusOf(socket, 'POST', '/Version')).toBe(status)
  expect(await statusOf(url, 'POST', '/Version')).toBe(403)
})

it('each start of the helper uses the folder that the guard made, and opens it to every user', async () => {
  const folder = join(makeFolder(), 'run')
  const mounted = makePodFolder(join(folder, 'eigenx.sock'))
  writeFileSync(join(mounted, 'witness'), '')
  await (await start('helper_access = ["app"]', folder)).stop()
  const { socket } = await start('helper_access = ["app"]', folder)
  expect([await post(socket, '/Version'), existsSync(join(mounted, 'witness'))]).toEqual([
    200,
    true,
  ])
  expect([folder, mounted, socket].map((path) => statSync(path).mode & 0o777)).toEqual([
    0o700, 0o755, 0o666,
  ])
})

it('the helper does not open that socket in a folder that other users can enter', async () => {
  const folder = makeFolder()
  chmodSync(folder, 0o711)
  await expect(start('helper_access = []', folder)).rejects.toThrow('needs mode 700')
})

it.each([
  [{ helper_access: [] }, 'without open_ports'],
  [{ helper_access: ['constructor'], open_ports: [] }, 'unknown container'],
  [{ helper_access: 'app', open_ports: [] }, 'expected array'],
])('a guest refuses the table %j', (table, problem) => {
  expect(() => ContainerGuardSchema.parse({ ...table, containers: { app: {} } })).toThrow(problem)
})
