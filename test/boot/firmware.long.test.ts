/**
 * Our SEV-SNP firmware under QEMU without a TEE. Each marker that must stay silent has a control in
 * which it runs. Needs `.ci/install-qemu` and `.ci/install-firmware`.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { readEnvironment } from '../../sdk/environment.ts'
import { isHardenedFirmware } from '../../toolkit/image/firmware/known.ts'
import { runCli } from '../kit/cli.ts'
import { firmwareMarkers, markerProgram } from './firmware-markers.ts'
import {
  type BootFiles,
  FIRMWARE,
  firmwareArguments,
  firmwareLogArguments,
  GENERAL_FIRMWARE,
  hasFirmware,
  hashArguments,
  kernelArguments,
  measuredBootArguments,
} from './measured-boot.ts'
import { BASE } from './qemu.ts'

const HALTED = /ASSERT [^\n]*\n/

const folder = mkdtempSync(join(tmpdir(), 'eigenx-firmware-test-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function save(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

/** Runs until the machine powers off, an assertion halts it, or an output matches `until`. */
async function boot(args: string[], { until = HALTED, monitor = '' } = {}) {
  const logs = mkdtempSync(join(folder, 'logs-'))
  const qemu = spawn('qemu-system-x86_64', [
    ...'-accel tcg -m 512 -nodefaults -display none -no-reboot -S -monitor stdio'.split(' '),
    ...['-debugcon', `file:${logs}/markers`, '-serial', `file:${logs}/console`],
    ...firmwareLogArguments(`${logs}/errors`),
    ...args,
  ])
  onTestFinished(() => void qemu.kill('SIGKILL'))
  let complaints = ''
  qemu.stderr.on('data', (text) => {
    complaints += text
  })
  qemu.stdout.resume()
  qemu.stdin.on('error', () => {}).write(`${monitor}\ncont\n`)
  const ended = once(qemu, 'close')
  const read = (name: string) => readFileSync(`${logs}/${name}`, { encoding: 'latin1', flag: 'a+' })
  const outputs = () => ({
    markers: read('markers'),
    errors: read('errors'),
    console: read('console'),
  })
  while (qemu.exitCode === null && qemu.signalCode === null) {
    if (Object.values(outputs()).some((text) => until.test(text) || HALTED.test(text))) qemu.kill()
    await sleep(50)
  }
  expect(await ended, complaints).toEqual([0, null])
  return outputs()
}

describe.skipIf(!hasFirmware() && !readEnvironment('CI'))('firmware', { timeout: 600_000 }, () => {
  const measured: BootFiles = {
    kernel: save('kernel', markerProgram('[kernel]')),
    cmdline: 'quiet',
    initrd: save('initrd', 'measured'),
  }
  const other = save('other', markerProgram('[other]'))
  const markers = firmwareMarkers(folder)
  const general = firmwareArguments(GENERAL_FIRMWARE)
  const refused = (reason: string) => ({
    markers: '',
    errors: expect.stringContaining(`boot refused: ${reason}`),
  })
  /** The marker returns, unlike Linux. Nothing else starts after it. */
  const started = { ...refused('the kernel returned'), markers: '[kernel]' }

  test('only the released firmware build is recognized as hardened', () => {
    const firmware = readFileSync(FIRMWARE)
    expect(isHardenedFirmware(firmware)).toBe(true)
    firmware.writeUInt8(firmware.readUInt8(0) ^ 1, 0)
    expect(isHardenedFirmware(firmware)).toBe(false)
    expect(isHardenedFirmware(readFileSync(GENERAL_FIRMWARE))).toBe(false)
  })

  test('measure snp measures our firmware, and warns only of a modified one', async () => {
    const measure = (firmware: Buffer) =>
      runCli('measure snp --firmware fd --kernel kernel --cmdline quiet --vcpus 1'.split(' '), {
        fd: firmware,
        kernel: readFileSync(measured.kernel),
      })
    const ours = await measure(readFileSync(FIRMWARE))
    expect(ours.code).toBe(0)
    expect(ours.out.join('\n')).toMatch(/value = "[0-9a-f]{96}"/)
    expect(ours.err.join('\n')).not.toContain('the firmware is not')
    const changed = await measure(readFileSync(FIRMWARE).fill(1, 0, 1))
    expect(changed.err.join('\n')).toContain('the firmware is not')
  })

  test('starts the measured kernel', async () => {
    expect(await boot(measuredBootArguments(folder, measured))).toMatchObject(started)
  })

  test('verifies the hash of a kernel that QEMU splits into setup and body', async () => {
    const table = hashArguments(folder, { kernel: measured.kernel, cmdline: '' })
    const give = (kernel: string) => boot([...firmwareArguments(), ...table, '-kernel', kernel])
    expect(await give(measured.kernel)).toMatchObject(started)
    const changed = markerProgram('[kernel]').fill(1, 0x300, 0x301)
    expect(await give(save('setup', changed))).toMatchObject(refused('the kernel is not'))
  })

  test.each([
    ['another kernel', { kernel: other }, 'the kernel'],
    ['another initrd', { initrd: other }, 'the initrd'],
    ['a missing initrd', { initrd: undefined }, 'the initrd'],
    ['a longer command line', { cmdline: 'quiet debug' }, 'the command line'],
    ['an empty command line', { cmdline: '' }, 'the command line'],
  ])('refuses %s, unless that was measured', async (_, change, part) => {
    const given = { ...measured, ...change }
    const args = [...firmwareArguments(), ...kernelArguments(given)]
    expect(await boot([...args, ...hashArguments(folder, measured)])).toMatchObject(
      refused(`${part} is not the measured one`),
    )
    const control = await boot([...args, ...hashArguments(folder, given)])
    expect(control.markers).toBe(given.kernel === other ? '[other]' : '[kernel]')
  })

  test('refuses an initrd where none was measured', async () => {
    const table = hashArguments(folder, { ...measured, initrd: undefined })
    expect(
      await boot([...firmwareArguments(), ...kernelArguments(measured), ...table]),
    ).toMatchObject(refused('the initrd is not'))
  })

  test('starts nothing without the table of hashes, or without the kernel', async () => {
    const args = [...firmwareArguments(), ...Object.values(markers).flat()]
    expect(await boot([...args, ...kernelArguments(measured)])).toMatchObject(
      refused('no kernel hashes'),
    )
    expect(await boot([...args, ...hashArguments(folder, measured)])).toMatchObject(
      refused('the kernel is not'),
    )
  })

  test.each([
    ['a further boot file', 'file'],
    ['an option ROM', 'rom'],
    ['a boot disk', 'disk'],
  ] as const)('ignores %s, which a general-purpose firmware starts', async (_, name) => {
    const marker = markers[`[${name}]`]
    expect(await boot([...measuredBootArguments(folder, measured), ...marker])).toMatchObject(
      started,
    )
    const until = new RegExp(`${name}]`)
    const kernel = name === 'disk' ? [] : kernelArguments(measured)
    const control = await boot([...general, ...kernel, ...marker], { until })
    expect(control.markers).toContain(`[${name}]`)
  })

  test('runs no host-supplied code under other QEMU settings', async () => {
    const settings = [
      ...['-fw_cfg', 'name=opt/ovmf/X-PciMmio64Mb,string=0'],
      ...['-boot', 'menu=on,strict=on', '-smp', '2', '-m', '5G'],
      ...['-device', 'pci-bridge,id=bridge,chassis_nr=1,shpc=off,io-reserve=4k,mem-reserve=1m'],
      ...['-device', 'virtio-scsi-pci,bus=bridge,addr=1', '-device', 'pcie-root-port,chassis=2'],
    ]
    const args = [...measuredBootArguments(folder, measured), ...Object.values(markers).flat()]
    expect(await boot([...args, ...settings])).toMatchObject(started)
  })

  test('boots from the start when the host announces a resume from sleep', async () => {
    const monitor = 'o /b 0x70 0x0f\no /b 0x71 0xfe'
    expect(await boot(measuredBootArguments(folder, measured), { monitor })).toMatchObject(started)
  })

  test.each([
    ['another chipset', ['-machine', 'pc'], 'HostBridgeDevId'],
    ['too little memory', ['-m', '255'], 'LowMemory'],
  ])('halts on a machine with %s', async (_, machine, subject) => {
    expect(await boot([...measuredBootArguments(folder, measured), ...machine])).toMatchObject({
      markers: '',
      errors: expect.stringMatching(new RegExp(`ASSERT .*${subject}`)),
    })
  })

  test('gives Linux its initrd, command line and vCPUs, and no SMBIOS strings', async () => {
    const linux = {
      kernel: join(BASE, 'vmlinuz'),
      cmdline: 'console=ttyS0 earlyprintk=serial panic=-1',
      initrd: save('one-page', new Uint8Array(4096)),
    }
    const host = ['-smp', '2', '-smbios', 'type=1,manufacturer=host-marker']
    const until = /Kernel command line[^\n]*\n/
    const { console } = await boot([...measuredBootArguments(folder, linux), ...host], { until })
    expect(console).toContain(`Kernel command line: ${linux.cmdline}\r\n`)
    expect(console).toMatch(/RAMDISK: \[mem 0x(\w+)000-0x\1fff\]/)
    expect(console).toMatch(/Allowing 2 (present )?CPUs/)
    expect(console).not.toContain('host-marker')
    const control = await boot([...general, ...kernelArguments(linux), ...host], {
      until: /DMI[^\n]*\n/,
    })
    expect(control.console).toContain('host-marker')
  })
})
