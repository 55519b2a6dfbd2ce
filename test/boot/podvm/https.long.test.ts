/**
 * `init --https` in two podVMs, with Pebble as the CA. The sidecar, the helper, the guard, the packet filter,
 * the volume and the operators are real; kata-agent, the images and the cloud are stand-ins.
 * The tests continue one another, in order. Needs `.ci/install-podvm` and `.ci/install-pebble`.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Cleanup, createCleanup } from '../../../sdk/node/cleanup.ts'
import { formatDeployment } from '../../../toolkit/release/prepare/deployment.ts'
import { runsWith } from '../../kit/system-programs.ts'
import { writeFiles } from '../../toolkit/image/kit.ts'
import { type DiskServerProcess, startDiskServer } from '../disk-server.ts'
import { startAcmeWorld } from './acme-world.ts'
import { type AppGuest, bootAppGuest, ON_NODE, POD_ADDRESS } from './app-guest.ts'
import { lacksParts, shell } from './base.ts'
import { PODVM_MS } from './machine.ts'
import { followGuide } from './release.ts'

const DOMAIN = 'app.example.test'
const APP = `http.createServer((request, response) => response.end('hello, ' + process.env.GREETING)).listen(3000)`
/** This machine has no record of the domain. */
const RESOLVE = `const dns = require('node:dns'), { lookup } = dns
dns.lookup = (_, ...rest) => lookup('127.0.0.1', ...rest)`

describe.runIf(!lacksParts && runsWith('pebble'))('HTTPS in a podVM', { timeout: PODVM_MS }, () => {
  const cleanup = createCleanup()
  const roots: Record<string, string> = {}
  let folder = ''
  let world: Awaited<ReturnType<typeof startAcmeWorld>>
  let team: Awaited<ReturnType<typeof followGuide>>
  let server: DiskServerProcess
  let machine: Cleanup
  let guest: AppGuest

  async function addImages(rootfs: string): Promise<void> {
    await shell(
      `mkdir -p images/node/usr/bin; cd images/node; cp ${process.execPath} usr/bin/node; cp ${folder}/ca.pem .
cp -L --parents $(ldd usr/bin/node | grep -o '/[^ ]*') .`,
      rootfs,
    )
    writeFiles(rootfs, { '/images/node/etc/resolv.conf': world.resolvConf })
  }

  async function boot(name: string): Promise<void> {
    machine = createCleanup()
    cleanup.add(machine.run)
    const launch = { team, folder: join(folder, name), roots, serverSocket: server.socket }
    guest = await bootAppGuest({ ...launch, forwards: world.forwards }, machine)
    await guest.sh(world.connectGuest)
    await guest.startPod()
  }

  const untilLogged = (text: string): Promise<string> =>
    guest
      .until(`grep -q '${text}' /run/test/https.log`)
      .catch(async () => expect.unreachable(await guest.sh('tail /run/test/*.log')))
  const curl = (): Promise<string> =>
    shell(
      `curl -sS --fail --retry 20 --noproxy '*' --cacert root.pem --connect-to ::127.0.0.1:${world.httpsPort} https://${DOMAIN}/`,
      folder,
    )

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'eigenx-podvm-'))
    cleanup.add(() => rm(folder, { recursive: true, force: true }))
    world = await startAcmeWorld(folder, cleanup)
    team = await followGuide('aws', folder, cleanup, {
      addImages,
      describe: (store) => {
        const app = store({ Cmd: ['node', '-e', APP] })
        const node = store({ Cmd: ['node'], Env: ['NODE_EXTRA_CA_CERTS=/ca.pem'] })
        Object.assign(roots, { [app]: '/images/node', [node]: '/images/node' })
        const manifest = formatDeployment(app, ['GREETING'], { ports: ['3000/tcp'] })
        return {
          source: `--image ${app} --https ${DOMAIN}`,
          files: {
            'pod.yaml': manifest.replace(/^ {2}name: .*/m, '  name: db'),
            '.env': 'GREETING=first\n',
            'resolve.cjs': RESOLVE,
          },
          settings: `https_image = "${node}"\nacme_directory = "${world.directoryUrl}"\n`,
        }
      },
    })
    server = await startDiskServer(folder, 160 * 2 ** 20)
    cleanup.add(async () => void (await server.kill()))
    await boot('first')
  }, 2 * PODVM_MS)
  afterAll(() => cleanup.run(), PODVM_MS)

  test('the sidecar waits for its DNS record, and orders nothing', async () => {
    await untilLogged('has no DNS record yet')
    await guest.sh('sleep 15; [ ! -e /run/test/https.status ]')
    expect(world.countOrders()).toBe(0)
  })

  test('curl gets the app’s page once the record exists', async () => {
    await world.addRecord(DOMAIN)
    // `until` waits two minutes, by the guest's clock.
    await untilLogged('Listening')
    expect(await curl()).toBe('hello, first')
    expect(world.countOrders()).toBe(1)
  })

  test('the host cannot reach the app without TLS', async () => {
    await expect(
      guest.sh(`${ON_NODE} socat -u /dev/null TCP:${POD_ADDRESS}:3000,connect-timeout=5`),
    ).rejects.toThrow(/timed out|refused/)
  })

  test('inspect verifies the app, and prints its CAA record', async () => {
    const operator = await readFile(`${team.devnet.operators[0]?.folder}/operator.toml`, 'utf8')
    const trust = [...operator.matchAll(/^(\w+)_roots_file = (.+)/gm)].map(
      ([, name, file]) => `--${name}-roots ${file}`,
    )
    const inspect = `NODE_OPTIONS='-r ./resolve.cjs' NODE_EXTRA_CA_CERTS=${folder}/root.pem eigenx-tee inspect https://${DOMAIN}:${world.httpsPort} --app $(grep ^app_id eigenx.toml | cut -d'"' -f2) --strict --verbose ${trust.join(' ')}`
    const review = await team.type(`${inspect} 2>&1 || true`)
    expect(review).toContain('the HTTPS sidecar of eigenx-tee')
    const accept = /--accept [0-9a-f]+/.exec(review)?.[0] ?? expect.unreachable(review)
    const report = await team.type(`${inspect} ${accept} --verbose 2>&1 || true`)
    expect(report).toMatch(/passed +Live.*passed +Connection.*^Verified/ms)
    expect(report).toMatch(/app\.example\.test\. CAA 0 issue ".*accounturi=https:\/\/ca\.test/s)
    expect(report).not.toContain('Browsers refuse')
  })

  test('a second deployment orders no new certificate', async () => {
    writeFiles(team.project, { '.env': 'GREETING=second\n' })
    await team.publish()
    await machine.run()
    await boot('second')
    await untilLogged('Listening')
    expect(await curl()).toBe('hello, second')
    expect(world.countOrders()).toBe(1)
  })
})
