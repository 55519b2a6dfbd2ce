/**
 * The container guard and encrypted logs in booted guests of 768 MiB, from the packed package. Needs
 * `.ci/install-qemu`.
 */
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { analysePolicy } from '../../policy/read/analyse.ts'
import type { Initdata } from '../../policy/types.ts'
import { createClient } from '../../sdk/client/client.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { BOOT_TARGET } from '../../toolkit/image/layout.ts'
import { createCleanup } from '../../toolkit/sim/cleanup.ts'
import { ROOT } from '../kit/child.ts'
import { install, pack } from '../kit/installed.ts'
import { container, podYaml, prepare } from '../policy/prepare/kit.ts'
import { CDH_SOCKET, type Files, STOCK_KATA, writeFiles } from '../toolkit/image/kit.ts'
import { copyBaseWithPackages } from './base.ts'
import { INIT_COMMAND } from './container-agent.ts'
import { agent, buildExtensionGuest, INITDATA } from './extension.ts'
import { startFirmware } from './firmware.ts'
import { BASE, BOOT_MS, bootForResults, GATEWAY, type Machine } from './qemu.ts'
import { eigenxTee, PASSWORD, releasePod } from './release.ts'
import { FIRMWARE_PORT, script } from './stand-ins.ts'

const KEY = ['--key', 'secrets-key.json']
const REFUSED = /^eigenx-tee: the container does not start, .* did not unseal "DB_PASSWORD"$/

/** A shell keeps its script open as descriptor 10, whose link is what /proc/self/exe is to the agent. */
const serve = (scenario: string): string => `\
# Policy support is recognised by this path: /etc/kata-opa/default-policy.rego
node /launch/pod.mjs ${scenario} "$(readlink /proc/$$/fd/10)" | cat > /dev/ttyS1
sleep 1; systemctl reboot -ff`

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
      await install(project, readEnvironment('EIGENX_TEE_TEST_TARBALL') ?? (await pack(folder)))
    }, BOOT_MS)
    afterAll(() => cleanup.run())

    test('starts a pod only with its variable opened, and its team reads the last line of a crash', async () => {
      const { launch, forwards, mnemonic } = await releaseWithLogs()
      const listen = (port: number) =>
        `socat TCP-LISTEN:${port},bind=127.0.0.1,fork TCP:${GATEWAY}:${port} &`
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

    test('of "image add-helper" guards and drains a pod whose release does not ask for it', async () => {
      const env = [{ name: 'DB_PASSWORD', value: 'sealed.a.b.c' }]
      const { initdataToml } = prepare({ podYaml: podYaml({}, [container({ env })]) })
      const start = `mkdir -p "$(dirname ${INITDATA})"; cp /launch/initdata.toml ${INITDATA}`
      const agentScript = script(`${start}\n${serve('released')}`)
      const rootfs = join(folder, 'kata/rootfs')
      await copyBaseWithPackages(rootfs)
      writeFiles(rootfs, {
        ...STOCK_KATA,
        ...(await podFiles(parseInitdata(Buffer.from(initdataToml)), agentScript)),
        '/launch/initdata.toml': initdataToml,
      })
      await eigenxTee(project, 'image', 'add-helper', rootfs, '--node', process.execPath)
      const { log, results } = await boot({
        rootfs,
        folder: join(folder, 'kata'),
        forwards: new Map(),
      })
      expect(results, log).toEqual({
        pause: '',
        unopened: expect.stringMatching(REFUSED),
        status: '0',
      })
    })

    const boot = (machine: Omit<Machine, 'signal' | 'target'>) =>
      bootForResults({
        ...machine,
        target: BOOT_TARGET.kata,
        memoryMib: 768,
        signal: cleanup.signal,
      })

    async function releaseWithLogs() {
      const file = join(project, 'node_modules/eigenx-tee/dist/toolkit/sim/devnet.js')
      const { startDevnet }: typeof import('../../toolkit/sim/devnet.ts') = await import(
        pathToFileURL(file).href
      )
      const devnet = await startDevnet({ operators: 3, vcek: 'kds' })
      cleanup.add(devnet.stop)
      const { contracts, genesis, machine, operators } = devnet
      const [recipient = ''] =
        /age1\w+/.exec(await eigenxTee(project, 'secrets', 'public-key', ...KEY)) ?? []
      const input = {
        ...{ contracts, bootstrapUrls: operators.map(({ url }) => url), signal: cleanup.signal },
        masterPublicKey: genesis.masterPublicKey,
        agentUrl: machine.agent.url,
      }
      const released = await releasePod(project, input, ['--logs-to', recipient])
      const launch = { ...released, project, ports: operators.map(({ port }) => port) }
      const forwards = new Map(launch.ports.map((port) => [port, `TCP:127.0.0.1:${port}`]))
      const firmware = await startFirmware(devnet, launch.initdata)
      cleanup.add(firmware.stop)
      forwards.set(FIRMWARE_PORT, `UNIX-CONNECT:${firmware.socketPath}`)
      const pod = await machine.boot({ initdata: launch.initdata })
      const mnemonic = await createClient({ endpoint: pod.socketPath }).getMnemonic()
      await pod.stop()
      return { launch, forwards, mnemonic }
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
