/**
 * The container guard and encrypted logs in booted guests of 768 MiB, from the packed package. Needs
 * `.ci/install-qemu`.
 */
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { GUARD_FOLDER, RELAY_FILE } from '../../helper/containers/paths.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { analysePolicy } from '../../policy/read/analyse.ts'
import type { Initdata } from '../../policy/types.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { createClient } from '../../sdk/client/client.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { BOOT_TARGET } from '../../toolkit/image/layout.ts'
import { inspectDevnet } from '../../toolkit/sim/inspection.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { ROOT } from '../kit/child.ts'
import { installPacked } from '../kit/installed.ts'
import { container, podYaml, prepare } from '../policy/prepare/kit.ts'
import { CDH_SOCKET, type Files, writeFiles } from '../toolkit/image/kit.ts'
import { bundleAccessProbe, expectedAccess } from './access.ts'
import { copyBaseWithPackages } from './base.ts'
import { INIT_COMMAND } from './container-agent.ts'
import { agent, buildExtensionGuest, INITDATA } from './extension.ts'
import { startFirmware } from './firmware.ts'
import { MARKED_SOURCES, markedPodFiles, SITE, STATE, writeImages } from './marked-release.ts'
import { BASE, BOOT_MS, bootForResults, GATEWAY, type Machine } from './qemu.ts'
import { eigenxTee, PASSWORD, releasePod } from './release.ts'
import { APP_PORT, DATABASE_PORT, ONLY_THE_APP, visitServices } from './services.ts'
import { FIRMWARE_PORT, script, standIns } from './stand-ins.ts'

const KEY = ['--key', 'secrets-key.json']
const REFUSED = /^eigenx-tee: the container does not start, .* did not unseal "DB_PASSWORD"$/

/** A shell keeps its script open as descriptor 10, whose link is what /proc/self/exe is to the agent. */
const serve = (scenario: string): string => `\
# Policy support is recognised by this path: /etc/kata-opa/default-policy.rego
node /launch/pod.mjs ${scenario} "$(readlink /proc/$$/fd/10)" | cat > /dev/ttyS1
sleep 1; systemctl reboot -ff`

const listen = (port: number): string =>
  `socat TCP-LISTEN:${port},bind=127.0.0.1,fork TCP:${GATEWAY}:${port} &`

describe.skipIf(!existsSync(BASE) && !readEnvironment('CI'))(
  'a guest with the container guard',
  { timeout: 2 * BOOT_MS },
  () => {
    const cleanup = createCleanup()
    let folder: string
    let project: string

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'eigenx-output-'))
      cleanup.add(() => rm(folder, { recursive: true, force: true }))
      project = join(folder, 'project')
      await installPacked(project, folder)
    }, BOOT_MS)
    afterAll(() => cleanup.run())

    test('a pod starts only once its variable is unsealed, and its team can decrypt a crash log', async () => {
      const [recipient = ''] =
        /age1\w+/.exec(await eigenxTee(project, 'secrets', 'public-key', ...KEY)) ?? []
      const { launch, forwards, mnemonic } = await release(project, ['--logs-to', recipient])
      const agentScript = agent(`base64 -d /launch/initdata | gzip -d > ${INITDATA}`, serve('logs'))
      const guest = await buildExtensionGuest(join(folder, 'extension'), launch, {
        files: {
          ...(await podFiles(launch.initdata, agentScript)),
          '/launch/ports': launch.ports.map(listen).join('\n'),
        },
      })
      const disks = { 'extension-coco': guest.disk }
      const { log, results } = await boot({ ...guest, forwards, disks })
      expect(results, log).toMatchObject({
        pause: '',
        device: 'false true',
        unopened: expect.stringMatching(REFUSED),
        status: '7',
        previousPlain: '0',
        currentPlain: '0',
      })

      const previous = await readLogs(results.previous)
      expect(previous.slice(0, 2)).toEqual([`mnemonic=${mnemonic}`, `variable=${PASSWORD}`])
      expect(previous.at(-1)).toBe('the last line')
      expect(await readLogs(results.current)).toEqual(['SIGTERM as PID 1'])
      for (const secret of [PASSWORD, mnemonic, 'marker of the app', 'the last line'])
        expect(log + JSON.stringify(results)).not.toContain(secret)
    })

    test('a guest built with "image add-helper" runs unmodified images with guarded start and helper_access, and also guards a pod without it', async () => {
      const sources = join(folder, 'marked')
      await mkdir(sources)
      await symlink(join(project, 'node_modules'), join(sources, 'node_modules'))
      const { devnet, launch, forwards, mnemonic, address } = await release(
        sources,
        [],
        MARKED_SOURCES,
      )
      const app = parseEigenxToml(launch.initdata.data['eigenx.toml'] ?? '').appId as Address
      const first = await inspectDevnet(devnet, { app })
      expect(JSON.stringify(first)).toContain(SITE)
      const { rows } = await inspectDevnet(devnet, {
        app,
        accepted: (first.reviews ?? []).map(({ hash }) => hash),
      })
      expect(rows.filter(({ name }) => name === 'Release' || name === 'History')).toMatchObject([
        { result: 'passed' },
        { result: 'passed' },
      ])

      const env = [{ name: 'DB_PASSWORD', value: 'sealed.a.b.c' }]
      const { initdataToml } = prepare({ podYaml: podYaml({}, [container({ env })]) })
      // One boot serves two pods: the second one needs no key. Kata's kernel has the drivers built in.
      const start = `modprobe -a dm-crypt dm-integrity authenc xts nft_compat xt_CT xt_conntrack xt_tcpudp
mkdir -p "$(dirname ${INITDATA})"
base64 -d /launch/initdata | gzip -d > ${INITDATA}
attestation-agent --initdata-toml ${INITDATA} &
${launch.ports.map(listen).join('\n')}
node /launch/marked.mjs "$(readlink /proc/$$/fd/10)" 2>&1 | cat > /dev/ttyS1
{
${visitServices(GATEWAY)}
} | sed s/^/ports=/ > /dev/ttyS1
rm -f ${GUARD_FOLDER}/${RELAY_FILE}
cp /launch/initdata.toml ${INITDATA}`
      const agentScript = script(`${start}\n${serve('released')}`)
      const rootfs = join(folder, 'kata/rootfs')
      await copyBaseWithPackages(rootfs)
      writeFiles(rootfs, {
        ...(await standIns('kata', launch)),
        ...(await markedPodFiles(launch.initdata)),
        ...(await podFiles(parseInitdata(Buffer.from(initdataToml)), agentScript)),
        '/launch/initdata.toml': initdataToml,
        '/launch/probe.mjs': await bundleAccessProbe(sources),
      })
      await eigenxTee(project, 'image', 'add-helper', rootfs, '--node', process.execPath)
      await writeImages(rootfs)
      // The guest has the host connect to these ports, through the guest's network device.
      const [toApp = 0, toDatabase = 0] = await findFreePorts(2)
      const inbound = new Map([
        [APP_PORT, toApp],
        [DATABASE_PORT, toDatabase],
      ])
      for (const [port, from] of inbound) forwards.set(port, `TCP:127.0.0.1:${from}`)
      const claim = join(folder, 'claim')
      await writeFile(claim, Buffer.alloc(16 * 1024 * 1024))
      const { log, results } = await boot({
        rootfs,
        folder: join(folder, 'kata'),
        inbound,
        forwards,
        options: [
          ...['-drive', `file=${claim},format=raw,if=none,id=claim`],
          ...['-device', 'virtio-scsi-pci', '-device', 'scsi-hd,drive=claim'],
        ],
      })
      expect(results, log).toEqual({
        // The agent had the proxy's image under the wallet's container id.
        wallet: `${address} uid 1000 pid 1`,
        volume: `${STATE}, uid 1000`,
        proxy: `${SITE} | ${PASSWORD}`,
        access: JSON.stringify(expectedAccess(mnemonic)),
        unguarded: 'the file /proc/eigenx-guard/2/wallet was not found',
        changed: expect.stringMatching(/does not start.* released file "\/etc\/proxy\/site.conf"$/),
        swapped: expect.stringMatching(/does not start, because the CDH did not pull/),
        mounts: '0',
        ports: ONLY_THE_APP,
        pause: '',
        unopened: expect.stringMatching(REFUSED),
        status: '0',
      })
      for (const secret of [PASSWORD, mnemonic]) expect(log).not.toContain(secret)
      const disk = await readFile(claim)
      expect([disk.includes('integrt'), disk.includes(STATE)]).toEqual([true, false])
    })

    const boot = (machine: Omit<Machine, 'signal' | 'target'>) =>
      bootForResults({
        ...machine,
        target: BOOT_TARGET.kata,
        memoryMib: 768,
        signal: cleanup.signal,
      })

    async function release(project: string, options: string[], sources = {}) {
      const file = join(project, 'node_modules/eigenx-tee/dist/toolkit/sim/devnet.js')
      const { startDevnet }: typeof import('../../toolkit/sim/devnet.ts') = await import(
        pathToFileURL(file).href
      )
      const devnet = await startDevnet({ operators: 3, vcek: 'kds', ownContracts: true })
      cleanup.add(devnet.stop)
      const { contracts, genesis, machine, operators } = devnet
      const input = {
        ...{ contracts, bootstrapUrls: operators.map(({ url }) => url), signal: cleanup.signal },
        masterPublicKey: genesis.masterPublicKey,
        agentUrl: machine.agent.url,
      }
      const released = await releasePod(project, input, options, sources)
      const launch = { ...released, project, ports: operators.map(({ port }) => port) }
      const forwards = new Map(launch.ports.map((port) => [port, `TCP:127.0.0.1:${port}`]))
      const firmware = await startFirmware(devnet, launch.initdata)
      cleanup.add(firmware.stop)
      forwards.set(FIRMWARE_PORT, `UNIX-CONNECT:${firmware.socketPath}`)
      const pod = await machine.boot({ initdata: launch.initdata })
      const client = createClient({ endpoint: pod.socketPath })
      const mnemonic = await client.getMnemonic()
      const address = (await client.getAddresses({ count: 1 })).evm[0]?.address
      await pod.stop()
      return { devnet, launch, forwards, mnemonic, address }
    }

    async function readLogs(lines = ''): Promise<string[]> {
      await writeFile(join(project, 'pod.log'), lines.replaceAll(' ', '\n'))
      return (await eigenxTee(project, 'logs', 'pod.log', ...KEY)).trimEnd().split('\n')
    }
  },
)

/** The agent, with the variables and the verdict on output that the released policy has. */
async function podFiles({ data }: Initdata, agentScript: string): Promise<Files> {
  const { containers, logsReadable } = analysePolicy(data['policy.rego'] ?? '')
  const env = containers.flatMap((one) => (one.isSandbox ? [] : one.env))
  const { outputFiles } = await build({
    entryPoints: [join(ROOT, 'test/boot/output-pod.ts')],
    bundle: true,
    format: 'esm',
    platform: 'node',
    write: false,
  })
  return {
    '/usr/bin/kata-agent': agentScript.replace('set -eu\n', (line) => `${line}${INIT_COMMAND}\n`),
    '/launch/pod.json': JSON.stringify({ env, mayRead: logsReadable, cdhSocket: CDH_SOCKET }),
    '/launch/pod.mjs': outputFiles[0]?.text ?? '',
  }
}
