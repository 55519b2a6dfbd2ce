/**
 * Boots a guest of each layout under systemd, with the helper that the packed package installs.
 * The evidence has no VCEK, and the operators become reachable 15 seconds after the container
 * asks for its secret. Needs `.ci/install-qemu` and `.ci/install-firmware`.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { createClient } from '../../sdk/client/client.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { BOOT_TARGET, type Layout } from '../../toolkit/image/layout.ts'
import { REQUIRED_PARAMETERS } from '../../toolkit/image/podvm/launcher.ts'
import type { Devnet } from '../../toolkit/sim/devnet.ts'
import { installPacked } from '../kit/installed.ts'
import { startSwtpm } from '../kit/swtpm.ts'
import { IS_EXTENDED } from '../kit/variants.ts'
import { writeFiles } from '../toolkit/image/kit.ts'
import { copyBaseWithPackages } from './base.ts'
import { buildExtensionGuest, CHANGE_PORT, UNUSED } from './extension.ts'
import { addAcpiMarker, changeLater } from './faults.ts'
import { startFirmware } from './firmware.ts'
import { firmwareMarkerArguments } from './firmware-markers.ts'
import { FIRMWARE, hasFirmware, hashArguments, kernelFileArguments } from './measured-boot.ts'
import { PROXIED_HOST, startProxy } from './proxy.ts'
import { BASE, BOOT_MS, bootForResults, cmdlineOf, type Machine } from './qemu.ts'
import { eigenxTee, PASSWORD, releasePod } from './release.ts'
import { FIRMWARE_PORT, type Launch, NITRO_TPM_ATTEST, standIns } from './stand-ins.ts'

describe.skipIf(!existsSync(BASE) && !readEnvironment('CI'))('a booted guest', () => {
  const cleanup = createCleanup()
  let folder: string
  let launch: Launch
  let forwards: Map<number, string>
  let expected: Record<string, string>

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'eigenx-boot-'))
    cleanup.add(() => rm(folder, { recursive: true, force: true }))
    const project = join(folder, 'project')
    await installPacked(project, folder)
    const devnet = await startInstalledDevnet(project)
    const { contracts, genesis, machine, operators } = devnet
    const proxied = `http://${PROXIED_HOST}:${operators[0]?.port}`
    const bootstrapUrls = [...operators.map(({ url }) => url), proxied]
    const released = await releasePod(project, {
      ...{ contracts, bootstrapUrls, signal: cleanup.signal },
      masterPublicKey: genesis.masterPublicKey,
      agentUrl: machine.agent.url,
    })
    launch = { ...released, project, ports: operators.map(({ port }) => port) }
    forwards = new Map(launch.ports.map((port) => [port, `TCP:127.0.0.1:${port}`]))
    const firmware = await startFirmware(devnet, launch.initdata)
    cleanup.add(firmware.stop)
    forwards.set(FIRMWARE_PORT, `UNIX-CONNECT:${firmware.socketPath}`)

    const pod = await machine.boot({ initdata: launch.initdata })
    const mnemonic = await createClient({ endpoint: pod.socketPath }).getMnemonic()
    await pod.stop()
    expected = { mnemonic, variable: PASSWORD, restarts: '0', volume: 'inactive' }
  }, BOOT_MS)
  afterAll(() => cleanup.run())

  test.skipIf(!hasFirmware() && !readEnvironment('CI'))(
    'a Kata guest with our firmware, the extension disk and 768 MiB gets its secrets through a proxy, runs no host-supplied code, and panics on a modified block',
    {
      timeout: 2 * BOOT_MS,
    },
    async () => {
      const proxy = await startProxy(launch.ports)
      onTestFinished(proxy.stop)
      const port = Number(new URL(proxy.url).port)
      forwards.set(port, `TCP:127.0.0.1:${port}`)
      const guest = await buildExtensionGuest(
        join(folder, 'extension'),
        { ...launch, ports: [port] },
        {
          parameters: `agent.https_proxy=${proxy.url} agent.no_proxy=.cluster.local`,
          args: ['--firmware', FIRMWARE],
        },
      )
      const { disk, socketPath, stop } = await changeLater(guest.disk, UNUSED)
      onTestFinished(stop)
      forwards.set(CHANGE_PORT, `UNIX-CONNECT:${socketPath}`)
      const acpi = await addAcpiMarker(guest.folder)
      const machine = { ...guest, target: BOOT_TARGET.kata }
      const [kernel, initrd] = [join(BASE, 'vmlinuz'), join(BASE, 'initrd.img')]
      const markers = join(guest.folder, 'markers')
      const booted = await bootGuest({
        ...machine,
        memoryMib: 768,
        disks: { 'extension-coco': disk },
        options: [
          ...['-bios', `${guest.firmware}`, ...kernelFileArguments(kernel)],
          ...hashArguments(guest.folder, {
            kernel,
            initrd,
            cmdline: cmdlineOf(guest.rootfs, machine),
          }),
          ...[...firmwareMarkerArguments(guest.folder), '-debugcon', `file:${markers}`],
          ...acpi.options,
        ],
      })
      expectResults(booted, {
        ...expected,
        serving: 'yes',
        trigger: 'active',
        again: expected.mnemonic,
        killed: '1',
        image: 'fits',
      })
      expect(booted.log).toMatch(/Kernel panic.*dm-verity device corrupted/)
      // Their controls are in firmware.long.test.ts and stops.long.test.ts.
      expect([await readFile(markers, 'latin1'), await acpi.read()]).toEqual(['', ''])
    },
  )

  // `.ci/run` boots a Kata guest above, and a podVM in podvm/aws.long.test.ts.
  const furtherBoot = test.runIf(IS_EXTENDED)

  furtherBoot(
    'a Kata guest gets its mnemonic and sealed variable',
    { timeout: 2 * BOOT_MS },
    async () => {
      const rootfs = await buildRootfs('kata')
      await eigenxTee(launch.project, 'image', 'add-helper', rootfs, '--node', process.execPath)
      await eigenxTee(launch.project, 'image', 'check', rootfs, '--anchor', 'host_data')
      await expectBoot('kata', rootfs, expected)
    },
  )

  furtherBoot('a podVM gets its secrets and extends PCR 8', { timeout: 2 * BOOT_MS }, async () => {
    const rootfs = await buildRootfs('podvm')
    const nitro = join(folder, 'nitro-tpm-attest')
    await writeFile(nitro, NITRO_TPM_ATTEST)
    const options = [
      '--node',
      process.execPath,
      '--anchor',
      'host_data',
      '--nitro-tpm-attest',
      nitro,
    ]
    await eigenxTee(launch.project, 'image', 'add-helper', rootfs, ...options)
    const cmdline = join(folder, 'cmdline')
    await writeFile(cmdline, REQUIRED_PARAMETERS.join(' '))
    for (const anchor of ['host_data', 'nitro_tpm'])
      await eigenxTee(
        launch.project,
        'image',
        'check',
        rootfs,
        '--anchor',
        anchor,
        '--cmdline',
        cmdline,
      )
    const tpm = await startSwtpm(folder, 'qemu')
    onTestFinished(tpm.stop)
    const extended = Buffer.concat([Buffer.alloc(48), launch.initdata.digest], 96)
    const pcr8 = createHash('sha384').update(extended).digest('hex')
    await expectBoot('podvm', rootfs, { ...expected, pcr8 }, tpm.control)
  })

  async function startInstalledDevnet(project: string): Promise<Devnet> {
    const file = join(project, 'node_modules/eigenx-tee/dist/toolkit/sim/devnet.js')
    const { startDevnet }: typeof import('../../toolkit/sim/devnet.ts') = await import(
      pathToFileURL(file).href
    )
    const devnet = await startDevnet({ operators: 3, vcek: 'kds' })
    cleanup.add(devnet.stop)
    return devnet
  }

  async function buildRootfs(layout: Layout): Promise<string> {
    const rootfs = join(folder, layout, 'rootfs')
    await copyBaseWithPackages(rootfs)
    writeFiles(rootfs, await standIns(layout, launch))
    return rootfs
  }

  async function expectBoot(layout: Layout, rootfs: string, wanted: object, tpm?: string) {
    const target = BOOT_TARGET[layout]
    expectResults(await bootGuest({ rootfs, tpm, target, folder: join(folder, layout) }), wanted)
  }

  function bootGuest(machine: Omit<Machine, 'forwards' | 'signal'>) {
    return bootForResults({ ...machine, forwards, signal: cleanup.signal })
  }

  function expectResults({ log, results }: { log: string; results: object }, wanted: object) {
    expect(results, log).toEqual(wanted)
    expect(log).toMatch(/identity-refused.*identity-ready/s)
    for (const secret of [PASSWORD, expected.mnemonic]) expect(log).not.toContain(secret)
  }
})
