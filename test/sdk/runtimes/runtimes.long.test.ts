/** The SDK on other runtimes, which `.ci/install-runtimes` installs. */
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer, get, type RequestOptions, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { readEnvironment } from '../../../sdk/environment.ts'
import { createCleanup } from '../../../sdk/node/cleanup.ts'
import { createPeers, type Peers } from '../../../sdk/peers.ts'
import { startProgram } from '../../../toolkit/sim/program.ts'
import { createTestHelper, type TestHelper } from '../../../toolkit/sim/testing.ts'

const RUNTIMES = '/opt/eigenx-tee/runtimes'

const request = (port: number, options: RequestOptions = {}) =>
  new Promise((resolve) => {
    const target = { host: '127.0.0.1', port, rejectUnauthorized: false, agent: false, ...options }
    get(target, (response) => resolve(text(response))).on('error', () => resolve('dropped'))
  })

describe.runIf(existsSync(RUNTIMES) || readEnvironment('CI'))('the SDK', () => {
  const cleanup = createCleanup()
  let folder: string
  let helper: TestHelper
  let own: Peers
  let other: Peers
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'eigenx-runtimes-'))
    cleanup.add(async () => rmSync(folder, { recursive: true }))
    helper = await createTestHelper({ secrets: { TOKEN: 'a secret value' }, port: 0 })
    const otherApp = await createTestHelper({ appId: `0x${'22'.repeat(20)}` })
    for (const { stop } of [helper, otherApp]) cleanup.add(stop)
    own = await createPeers(helper.client)
    other = await createPeers(otherApp.client)
    await build({
      entryPoints: [fileURLToPath(new URL('app.ts', import.meta.url))],
      outfile: join(folder, 'app.mjs'),
      bundle: true,
      format: 'esm',
      platform: 'node',
      external: ['acme-client'],
      banner: { js: 'const require = (name) => process.getBuiltinModule(name);' },
    })
  })
  afterAll(() => cleanup.run())

  async function listen(server: Server): Promise<string> {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => server.close().closeAllConnections())
    return String((server.address() as AddressInfo).port)
  }

  async function runApp(name: string) {
    const leaked: unknown[] = []
    const genuine = own.createServer((_, response) => response.end('genuine'))
    const impostor = createServer(other.options, ({ url }, response) => {
      leaked.push(url)
      response.end('impostor')
    })
    const ports = [await listen(impostor), await listen(genuine)]
    const app = startProgram({
      name,
      command: join(RUNTIMES, name),
      args: [...(name === 'deno' ? ['run', '--allow-all'] : []), 'app.mjs', ...ports],
      cwd: folder,
      env: {
        EIGENX_SIMULATOR_ENDPOINT: helper.url ?? '',
        HOME: folder,
        DENO_NO_UPDATE_CHECK: '1',
        DO_NOT_TRACK: '1',
      },
    })
    onTestFinished(() => app.stop())
    const report = await app.waitFor((line) => (line[0] === '{' ? JSON.parse(line) : undefined))
    const mnemonic = await helper.client.getMnemonic()
    expect(report).toMatchObject({ mnemonic, secret: 'a secret value' })
    expect(await request(report.tlsPort)).toBe('public')
    expect(leaked).toEqual([])
    return report
  }

  test.each(['node', 'deno', 'bun'])('on %s, mTLS admits only the app’s pods', async (name) => {
    const { peers, warnings } = await runApp(name)
    expect(peers).toMatchObject({ responses: ['dropped', 'genuine'] })
    for (const headers of [{}, { connection: 'upgrade', upgrade: 'websocket' }]) {
      expect(await request(peers.port, { headers })).toBe('dropped')
      expect(await request(peers.port, { headers, ...other.options })).toBe('dropped')
      expect(await request(peers.port, { headers, ...own.options })).toBe('private')
    }
    expect(warnings).toEqual([])
  })

  test('on Bun 1.3, keys work, mTLS refuses to start, and HTTPS warns about renewals', async () => {
    expect(await runApp('bun-1.3')).toMatchObject({
      peers: { code: 'VERSION_UNSUPPORTED' },
      warnings: [expect.stringContaining('renewed certificate')],
    })
  })
})
