/**
 * Boots a root file system read-only under QEMU's software emulation. The guest's network is
 * restricted: it reaches only the host endpoints that the caller lists.
 * @module
 */
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Program, startProgram } from '../../toolkit/sim/program.ts'
import { BASE, buildRootDisk, type RootDisk, rootParameters } from './base.ts'

export { BASE }
/** Where the guest finds the forwarded endpoints. */
export const GATEWAY = '10.0.2.100'

/** Generous: emulation is slow on a busy machine. */
export const BOOT_MS = 900_000

const KERNEL_OPTIONS = [
  'reboot=k console=ttyS0 quiet panic=-1',
  'no_timer_check cryptomgr.notests mitigations=off net.ifnames=0',
  'systemd.mask=chrony.service systemd.mask=getty.target systemd.mask=systemd-logind.service',
]

export type Machine = {
  /** A folder, or the disk that was made of one. */
  rootfs: string | RootDisk
  /** For the disk and the logs. */
  folder: string
  target: string
  /** By port of GATEWAY, the socat address of a loopback port or Unix socket on the host. */
  forwards: ReadonlyMap<number, string>
  /** By port of the guest's network device, the host's loopback port that leads there. */
  inbound?: ReadonlyMap<number, number>
  /** The control socket of swtpm. */
  tpm?: string | undefined
  /** Read-only virtio disks, by serial number. */
  disks?: Readonly<Record<string, string>>
  /** @default 1024 */
  memoryMib?: number
  kernelOptions?: readonly string[]
  /** Further arguments of QEMU. */
  options?: readonly string[]
  signal: AbortSignal
}

/** What the guest has written to its two serial ports. */
type Output = { console: string; results: string }

/** Runs until the guest ends. Without ACPI, it halts instead of powering off. */
export async function boot(machine: Machine): Promise<Output> {
  const { qemu, output } = await startQemu(machine)
  const hasHalted = async () => /reboot: (?:System halted|Power)/.test((await output()).console)
  while (qemu.isRunning() && !machine.signal.aborted && !(await hasHalted())) await sleep(200)
  await qemu.stop()
  return await output()
}

/** @returns The console, and the `name=value` lines of the second serial port. */
export async function bootForResults(
  machine: Machine,
): Promise<{ log: string; results: Record<string, string> }> {
  const signal = AbortSignal.any([machine.signal, AbortSignal.timeout(BOOT_MS)])
  const { console: log, results } = await boot({ ...machine, signal })
  if (signal.aborted) throw new Error(`the guest did not end:\n${log}`)
  const found = [...results.matchAll(/^(\w+)=([^\r\n]*)/gm)].map((match) => match.slice(1))
  return { log, results: Object.fromEntries(found) }
}

export function cmdlineOf(
  root: RootDisk,
  { target, kernelOptions = [] }: Pick<Machine, 'target' | 'kernelOptions'>,
): string {
  return [...KERNEL_OPTIONS, rootParameters(root), ...kernelOptions, `systemd.unit=${target}`].join(
    ' ',
  )
}

export async function startQemu(
  machine: Omit<Machine, 'signal'>,
): Promise<{ qemu: Program; output: () => Promise<Output> }> {
  const { rootfs, folder, forwards, tpm, disks = {}, memoryMib = 1024 } = machine
  const [log, results] = [join(folder, 'ttyS0'), join(folder, 'ttyS1')]
  for (const file of [log, results]) await rm(file, { force: true })
  const root =
    typeof rootfs === 'string' ? await buildRootDisk(rootfs, join(folder, 'disk')) : rootfs
  const rules = [...forwards].map(
    ([port, to]) => `guestfwd=tcp:${GATEWAY}:${port}-cmd:socat - ${to}`,
  )
  for (const [port, from] of machine.inbound ?? [])
    rules.push(`hostfwd=tcp:127.0.0.1:${from}-:${port}`)
  const args = [
    ...'-machine q35 -accel tcg -cpu Nehalem -nodefaults -display none -no-reboot'.split(' '),
    ...['-m', `${memoryMib}`],
    // The guest's clock counts instructions, so a busy host causes no timeouts in it.
    ...['-icount', 'shift=0,sleep=on'],
    ...['-serial', `file:${log}`, '-serial', `file:${results}`],
    ...['-netdev', ['user,id=net,restrict=on,ipv6=off', ...rules].join(',')],
    ...['-device', 'virtio-net-pci,netdev=net,romfile='],
    ...['-kernel', join(BASE, 'vmlinuz'), '-initrd', join(BASE, 'initrd.img')],
    ...['-append', cmdlineOf(root, machine)],
    ...(machine.options ?? []),
  ]
  for (const [serial, file] of Object.entries({ root: root.file, ...disks }))
    args.push(
      ...['-drive', `file=${file},format=raw,if=none,readonly=on,id=${serial}`],
      ...['-device', `virtio-blk-pci,drive=${serial},serial=${serial}`],
    )
  if (tpm !== undefined)
    args.push(
      ...['-chardev', `socket,id=swtpm,path=${tpm}`, '-tpmdev', 'emulator,id=tpm,chardev=swtpm'],
      ...['-device', 'tpm-tis,tpmdev=tpm'],
    )
  const qemu = startProgram({ name: 'qemu', command: 'qemu-system-x86_64', args })
  const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '')
  const output = async (): Promise<Output> => ({
    console: [...qemu.lines(), await read(log)].join('\n'),
    results: await read(results),
  })
  return { qemu, output }
}
