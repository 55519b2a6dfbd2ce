/**
 * The programs of 0.8.0, built from git history: its operators, guest and `inspect` meet a release with
 * `helper_access`, and its HTTPS sidecar stores a certificate. Needs root.
 */
import { once } from 'node:events'
import { mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { NETWORK_FILE } from '../../helper/containers/paths.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { locateGuestBundle } from '../../scripts/checkout/programs.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { createClient } from '../../sdk/index.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { readHttpsSidecar } from '../../toolkit/built/programs.ts'
import type { Report } from '../../toolkit/inspect/report.ts'
import type { PublishedApp } from '../../toolkit/sim/app.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { startProgram } from '../../toolkit/sim/program.ts'
import { containerEndpoint } from '../../toolkit/sim/run.ts'
import { createTestHelper } from '../../toolkit/sim/testing.ts'
import { specOf, startMarkedGuest } from '../helper/containers/marked-kit.ts'
import { run } from '../kit/installed.ts'
import { canFilter, createNamespace } from '../kit/namespaces.ts'
import { checkOutRelease } from '../kit/release-source.ts'
import { startFakeCa } from '../sdk/tls/fake-ca.ts'
import { certificateFor, tlsKeyOf } from '../sdk/tls/kit.ts'
import { createProject } from '../toolkit/release/rollout/stand-in.ts'

const timeout = 900_000
const DOMAIN = 'app.example.test'
/** In place of DNS and a load balancer, port 80 of the domain leads to the sidecar. */
const ROUTE = `const http = require('node:http'), { get } = http
http.get = (options, done) => get({ ...options, host: '127.0.0.1', port: process.env.HTTP_PORT }, done)`

describe.skipIf(!canFilter && !readEnvironment('CI'))('version 0.8.0', { timeout }, () => {
  const cleanup = createCleanup()
  let [folder, oldCli, oldGuest] = ['', '', '']
  let devnet: Devnet
  let project: Awaited<ReturnType<typeof createProject>>

  beforeAll(async () => {
    folder = realpathSync(mkdtempSync(join(tmpdir(), 'access-')))
    cleanup.add(async () => rmSync(folder, { recursive: true }))
    oldCli = join(folder, 'checkout/dist/helper/cli/main.js')
    oldGuest = join(folder, 'helper.mjs')
    const runNode = await checkOutRelease('b286ed7d', join(folder, 'checkout'))
    await runNode('scripts/build.ts', 'cli')
    await runNode(
      '-e',
      `import('./scripts/bundle.ts').then((one) => one.bundleGuest('${oldGuest}'))`,
    )
    const publish = async () => ({}) as PublishedApp
    devnet = await startDevnet({ operators: 2, ownContracts: true, operatorCli: oldCli, publish })
    cleanup.add(devnet.stop)
    project = await createProject(devnet)
    const init = await project.run(
      'init --image simulator.invalid/app:1 --helper-access app --disclose',
    )
    expect(init.code, init.err).toBe(0)
    project.write('cluster/denial', 'the test boots the pod itself')
    const { err } = await project.run('deploy --context chosen --env-file .env')
    expect(err).toContain('the test boots the pod itself')
  }, timeout)
  afterAll(() => cleanup.run(), timeout)

  test('today’s sidecar serves the old sidecar’s certificate without an order', async () => {
    const helper = await createTestHelper()
    cleanup.add(helper.stop)
    const ca = await startFakeCa(
      await certificateFor(await tlsKeyOf(helper.client, DOMAIN), DOMAIN),
    )
    const [port = 0, httpPort, appPort] = await findFreePorts(3)
    const cwd = mkdtempSync(join(folder, 'volume-'))
    writeFileSync(join(folder, 'route.cjs'), ROUTE)
    writeFileSync(join(folder, 'sidecar.cjs'), await readHttpsSidecar())
    const env = {
      ...{ DOMAIN, APP_PORT: `${appPort}`, HTTPS_PORT: `${port}`, HTTP_PORT: `${httpPort}` },
      ...{ ACME_DIRECTORY: ca.directoryUrl, EIGENX_SIMULATOR_ENDPOINT: helper.endpoint },
    }
    for (const program of [join(oldCli, '../https-sidecar.cjs'), '../sidecar.cjs']) {
      const args = ['-r', '../route.cjs', program, '.']
      const sidecar = startProgram({ name: program, command: process.execPath, args, env, cwd })
      cleanup.add(sidecar.kill)
      await sidecar.waitFor((line) => /Listening/.exec(line)?.[0], 120_000)
      const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false })
      await once(socket, 'secureConnect')
      expect(`${socket.getPeerX509Certificate()}`).toBe(ca.pem)
      socket.destroy()
      await sidecar.stop()
      expect(ca.requests.filter((path) => path === '/new-order')).toHaveLength(1)
    }
  })

  test('the old guard starts no container, not even an unlisted one without secrets', async () => {
    const { path } = await createNamespace(cleanup)
    async function start(program: string, access: { helperAccess?: string[] }): Promise<string> {
      const release = { allowLogs: true, declaredPortsOnly: true, ...access }
      const guest = await startMarkedGuest(mkdtempSync(join(folder, 'guest-')), program, release)
      cleanup.add(guest.stop)
      symlinkSync(path, guest.path(NETWORK_FILE))
      const linux = { namespaces: [{ type: 'network', path }] }
      return await (await guest.start({ ...specOf(['/bin/echo', 'ran'], 'proxy'), linux })).output
    }
    for (const helperAccess of [[], ['app']])
      await expect(start(oldGuest, { helperAccess })).rejects.toThrow(
        'could not check this container',
      )
    expect(await start(oldGuest, {})).toBe('ran\n')
    expect(await start(await locateGuestBundle(), { helperAccess: [] })).toBe('ran\n')
  })

  test('the old helper does not start', async () => {
    const flags = ['--initdata', project.at('app/release/initdata.toml'), '--port', '0']
    const args = [oldGuest, 'serve', ...flags, '--socket', join(folder, 'eigenx.sock')]
    const helper = startProgram({ name: 'helper', command: process.execPath, args })
    cleanup.add(helper.kill)
    await expect(helper.waitFor((line) => /"listening"/.exec(line)?.[0])).rejects.toThrow('ended')
    expect(helper.lines().join()).toContain('helper_access')
  })

  test('old operators give the pod its key, with no further warning mark', async () => {
    const initdata = parseInitdata(Buffer.from(project.read('app/release/initdata.toml')))
    const pod = await devnet.machine.boot({ initdata })
    cleanup.add(pod.stop)
    const client = createClient({ endpoint: containerEndpoint(pod, 'app') })
    expect((await client.getMnemonic()).split(' ').length).toBeGreaterThanOrEqual(12)
    // Every pod of the simulated guest has this mark.
    expect((await client.info()).marks).toEqual(['unhardened-boot'])
  })

  test('the old "inspect" does not pass the release, also with the accepted review', async () => {
    const [, app = ''] = /app_id = "(\w+)"/.exec(project.read('app/eigenx.toml')) ?? []
    async function inspect(cli: string, ...flags: string[]) {
      const command = [process.execPath, '--', cli, 'inspect', app, '--strict', '--json', ...flags]
      const args = [`EIGENX_RPC_URLS=${devnet.chain.url}`, ...command]
      const { stdout } = await run('env', args, project.at('app')).catch((error) => error)
      const { rows, reviews = [] }: Report = JSON.parse(stdout)
      const accept = reviews.flatMap(({ hash }) => ['--accept', hash])
      return { result: rows.find(({ name }) => name === 'Release')?.result, accept }
    }
    const [today, old] = [await inspect(devnet.cliPath), await inspect(oldCli)]
    expect((await inspect(devnet.cliPath, ...today.accept)).result).toBe('passed')
    expect((await inspect(oldCli, ...today.accept, ...old.accept)).result).toBe('unknown')
  })
})
