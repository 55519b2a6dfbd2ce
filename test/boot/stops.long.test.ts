/**
 * What must stop a guest, or must not run in it. Each test has a control in which its marker does run.
 * Needs `.ci/install-qemu`.
 */
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readEnvironment } from '../../sdk/environment.ts'
import { addHelperFiles } from '../../toolkit/image/extension/contents.ts'
import { encodeErofs } from '../../toolkit/image/extension/erofs.ts'
import { makeDropIn, parseKataConfig } from '../../toolkit/image/extension/kata-config.ts'
import { readTree } from '../../toolkit/image/extension/read-tree.ts'
import { readProgram } from '../../toolkit/image/input.ts'
import { BOOT_TARGET } from '../../toolkit/image/layout.ts'
import { COCO } from '../toolkit/image/extension-kit.ts'
import { AA_SOCKET, BIN, CDH_SOCKET, STOCK_KATA, writeFiles } from '../toolkit/image/kit.ts'
import { ADDED, BASE, buildRootDisk, type RootDisk, saveDisk } from './base.ts'
import {
  agent,
  applyDropIn,
  buildKataRoot,
  INITDATA,
  kataConfigOf,
  MOUNT_POINT,
  UNUSED,
} from './extension.ts'
import { addAcpiMarker, changeByte, failRead, padded } from './faults.ts'
import { BOOT_MS, bootForResults, type Machine } from './qemu.ts'
import { script } from './stand-ins.ts'

const CHANGED = /Kernel panic.*dm-verity device corrupted/
const FAILED = /Kernel panic.*dm-verity device has I\/O error/

describe.skipIf(!existsSync(BASE) && !readEnvironment('CI'))(
  'a guest',
  { timeout: BOOT_MS },
  () => {
    let folder: string
    const at = (name: string): string => join(folder, name)
    const stop = new AbortController()
    const boot = (machine: Omit<Machine, 'folder' | 'forwards' | 'signal' | 'target'>) =>
      bootForResults({
        folder,
        forwards: new Map(),
        signal: stop.signal,
        target: BOOT_TARGET.kata,
        memoryMib: 768,
        ...machine,
      })
    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'eigenx-stops-'))
    })
    afterAll(async () => {
      stop.abort()
      await rm(folder, { recursive: true, force: true })
    })

    describe('of a few files, with an ACPI table from the host', () => {
      let root: RootDisk
      let acpi: Awaited<ReturnType<typeof addAcpiMarker>>
      beforeAll(async () => {
        const copy = (path: string) => [path, readFileSync(join(BASE, 'rootfs', path))]
        const programs = ['/bin/sh', '/bin/cat', '/bin/nproc', '/bin/sleep'].map(copy)
        writeFiles(at('tiny'), {
          ...Object.fromEntries([...programs, copy('/lib/x86_64-linux-gnu/libc.so.6')]),
          '/bin/ld.so': readFileSync(
            `${BASE}/rootfs/usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2`,
          ),
          '/lib64/ld-linux-x86-64.so.2': { link: '/bin/ld.so' },
          '/sbin': { link: 'bin' },
          '/bin/init': script(`exec > /dev/ttyS1
echo "vcpus=$(nproc)"
for file in changed failed; do sleep 0.1; cat /$file > /dev/null || echo "$file=survived"; done
sleep 0.1`),
          '/changed': padded('changed text'),
          '/failed': padded('failed text'),
        })
        await mkdir(at('tiny/dev'))
        root = await buildRootDisk(at('tiny'), at('tiny.img'))
        acpi = await addAcpiMarker(folder)
      }, BOOT_MS)

      /** After the Go runtime's parameter, with which Linux would find no PCI device without ACPI. */
      const bootWithDropIn = (file: string) => {
        const dropIn = makeDropIn(
          parseKataConfig(kataConfigOf(root, 'pci=lastbus=0')),
          '/disk',
          root.verity,
        )
        return boot({
          ...applyDropIn({ ...root, file }, dropIn),
          options: [...acpi.options, '-smp', '2'],
        })
      }

      test('control: without the drop-in, the guest runs the host’s ACPI table and survives both disk faults', async () => {
        const file = await failRead(await changeByte(root.file, 'changed text'), 'failed text')
        const rootfs = { ...root, file, tableEnd: root.verity.salt }
        const { log, results } = await boot({ rootfs, options: acpi.options })
        expect(results, log).toEqual({ vcpus: '1', changed: 'survived', failed: 'survived' })
        expect(await acpi.read()).toBe('LI')
      })

      test.each([
        ['changed', CHANGED, () => changeByte(root.file, 'changed text')],
        ['failed', FAILED, () => failRead(root.file, 'failed text')],
      ])(
        'the guest has both vCPUs, does not run the host’s ACPI table, and panics on a %s read',
        async (_, panic, damage) => {
          const { log, results } = await bootWithDropIn(await damage())
          expect(results, log).toEqual({ vcpus: '2' })
          expect(log).toMatch(panic)
          expect(await acpi.read()).toBe('')
        },
      )
    })

    describe('with the extension disk', () => {
      let root: RootDisk
      let guest: Awaited<ReturnType<typeof buildDisk>>
      beforeAll(async () => {
        // The control: it reads the disk before `eigenx/start` has changed the dm-verity table.
        const before = `cat ${MOUNT_POINT}/NOTICE > /dev/null || echo 'before=survived' > /dev/ttyS1
printf '%s\\n' 'algorithm = "sha256"' 'version = "0.1.0"' '[data]' > ${INITDATA}
if grep -q test.configured /proc/cmdline; then echo '"eigenx.toml" = "app_id = 1"' >> ${INITDATA}; fi`
        root = await buildKataRoot(folder, {
          ...STOCK_KATA,
          '/usr/bin/kata-agent': agent(before, 'sleep 1; systemctl reboot -ff'),
        })
        const touch = (path: string): string => script(`mkdir -p "$(dirname ${path})"; : > ${path}`)
        writeFiles(at('coco'), {
          ...COCO,
          [`${BIN}/attestation-agent`]: touch(AA_SOCKET),
          [`${BIN}/confidential-data-hub`]: touch(CDH_SOCKET),
          '/NOTICE': padded(UNUSED),
        })
        guest = await buildDisk('disk.img')
      }, BOOT_MS)

      /** The command would refuse to write a disk that lacks a library. */
      async function buildDisk(name: string, without = '') {
        const tree = await readTree(at('coco'), at('spool'))
        const added = new Map([
          ['eigenx/bin/dmsetup', readFileSync(ADDED.dmsetup)],
          ...ADDED.libraries.map(
            ({ name, file }) => [`eigenx/lib/${name}`, readFileSync(file)] as const,
          ),
        ])
        addHelperFiles(tree, {
          node: readFileSync(process.execPath),
          program: await readProgram(),
          added,
        })
        const libraries = tree.find('eigenx/lib')
        if (libraries?.type === 'folder') libraries.children.delete(without)
        const verity = saveDisk(encodeErofs(tree.root), at(name))
        const dropIn = makeDropIn(parseKataConfig(kataConfigOf(root)), at(name), verity)
        return { ...applyDropIn(root, dropIn), disks: { 'extension-coco': at(name) } }
      }

      test('control: serves a pod that does not use the helper', async () => {
        const { log, results } = await boot(guest)
        expect(results, log).toEqual({ serving: 'yes' })
      })

      test('starts no container without the disk', async () => {
        const { log, results } = await boot({ ...guest, disks: {} })
        expect(results, log).toEqual({})
        expect(log).toContain('cannot read the default policy')
      })

      test.each([
        ['changed', CHANGED, changeByte],
        ['failed', FAILED, failRead],
      ])('stops at a %s read, even of a file that nothing uses', async (_, panic, damage) => {
        const disks = { 'extension-coco': await damage(at('disk.img'), UNUSED) }
        const { log, results } = await boot({ ...guest, disks })
        expect(results, log).toEqual({ before: 'survived' })
        expect(log).toMatch(panic)
      })

      test('stops and names a library that is missing', async () => {
        const { log, results } = await boot(await buildDisk('incomplete.img', 'libstdc++.so.6'))
        expect(results, log).toEqual({})
        expect(log).toMatch(
          /libstdc\+\+\.so\.6: cannot open.*stops the guest: Node.js does not run/s,
        )
      })

      test('stops and says why the helper does not start', async () => {
        const kernelOptions = [...guest.kernelOptions, 'test.configured']
        const { log, results } = await boot({ ...guest, kernelOptions })
        expect(results, log).toEqual({})
        expect(log).toMatch(/CONFIG_INVALID: .*stops the guest: the helper does not start/s)
      })

      test('stops if the kernel has no function of the blocked name', async () => {
        const kernelOptions = guest.kernelOptions.map((one) =>
          one.replace('acpi_init', 'old_acpi_init'),
        )
        const { log, results } = await boot({ ...guest, kernelOptions })
        expect(results, log).toEqual({})
        expect(log).toContain('stops the guest: the kernel ignored initcall_blacklist')
      })
    })
  },
)
