/**
 * A running Kata guest that a test controls: it has a root shell, and SCSI disks can be hot-plugged.
 * @module
 */
import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { VolumeConfig } from '../../helper/config/volume.ts'
import { WITHOUT_ACPI } from '../../toolkit/image/extension/kata-config.ts'
import { installHelper } from '../../toolkit/image/install.ts'
import { BOOT_TARGET } from '../../toolkit/image/layout.ts'
import { Rootfs } from '../../toolkit/image/rootfs.ts'
import { type Files, STOCK_KATA, writeFiles } from '../toolkit/image/kit.ts'
import { copyBaseWithPackages } from './base.ts'
import { GATEWAY, type Machine, startQemu } from './qemu.ts'
import { byLines, type Shell, shellOn } from './shell.ts'
import { HELPER_LOG, script } from './stand-ins.ts'

const SHELL_PORT = 2
/** By the guest's clock, which stands still while the host is busy. */
const WAIT_SECONDS = 120

/** In place of kata-agent. Kata's kernel has these drivers built in. */
const SHELL_AGENT = script(`\
# Policy support is recognised by this path: /etc/kata-opa/default-policy.rego
modprobe -a dm-crypt dm-integrity authenc xts
ip address add 10.0.2.15/24 dev eth0
ip link set eth0 up
exec socat TCP:${GATEWAY}:${SHELL_PORT},nodelay EXEC:sh`)

export type LiveGuest = Awaited<ReturnType<typeof startLiveGuest>>

/** The base image after `image add-helper`. @param program - The helper's bundle. */
export async function buildLiveRootfs(rootfs: string, program: Uint8Array, node: Buffer) {
  await copyBaseWithPackages(rootfs)
  const files: Files = {
    ...STOCK_KATA,
    ...HELPER_LOG,
    '/usr/bin/kata-agent': SHELL_AGENT,
  }
  writeFiles(rootfs, files)
  installHelper(new Rootfs(rootfs), { program, node })
}

export async function startLiveGuest(machine: Omit<Machine, 'target'>) {
  const { folder, signal } = machine
  const [shellPath, monitorPath] = [join(folder, 'shell'), join(folder, 'qmp')]
  await mkdir(folder, { recursive: true })
  const server = createServer().listen(shellPath)
  const accepted = once(server, 'connection')
  const { qemu, output } = await startQemu({
    ...machine,
    target: BOOT_TARGET.kata,
    forwards: new Map([...machine.forwards, [SHELL_PORT, `UNIX-CONNECT:${shellPath}`]]),
    kernelOptions: [...WITHOUT_ACPI, ...(machine.kernelOptions ?? [])],
    options: [
      ...['-qmp', `unix:${monitorPath},server=on,wait=off`, '-device', 'virtio-scsi-pci,id=scsi'],
      ...(machine.options ?? []),
    ],
  })
  const fail = async (problem: string): Promise<never> => {
    throw new Error(`${problem}\nThe guest's console:\n${(await output()).console.slice(-6000)}`)
  }
  const ended = (async () => {
    while (qemu.isRunning() && !signal.aborted) await sleep(200)
    await qemu.kill()
    server.close()
    return []
  })()
  const [socket] = await Promise.race([accepted, ended])
  if (socket === undefined) await fail('The guest opened no shell.')
  const sh = shellOn(socket, fail)
  const monitor = byLines(connect(monitorPath))

  async function command(execute: string, args: object = {}) {
    monitor.write(JSON.stringify({ execute, arguments: args }))
    for (;;) {
      const reply = JSON.parse((await monitor.read()) ?? '{"error":"QEMU has ended"}')
      if (reply.error) await fail(`${execute}: ${JSON.stringify(reply.error)}`)
      if (reply.return) return reply.return
    }
  }
  await command('qmp_capabilities')

  const until = untilOn(sh)

  let plugged = 0
  return {
    sh,
    until,
    output,
    /** Like a power cut: the guest's memory is lost. */
    kill: () => qemu.kill(),
    /** @returns When the guest's kernel has the disk. */
    async plug(filename: string, { readOnly = false } = {}) {
      const target = plugged++
      const [id, node] = [`disk${target}`, `drive${target}`]
      const inGuest = `/sys/bus/scsi/devices/0:0:${target}:0`
      // An unplugged disk's node keeps the file open. The host's cache outlives a killed guest.
      const file = { driver: 'file', filename, locking: 'off', cache: { 'no-flush': true } }
      await command('blockdev-add', {
        driver: 'raw',
        'node-name': node,
        'read-only': readOnly,
        file,
      })
      await command('device_add', { driver: 'scsi-hd', id, drive: node, 'scsi-id': target, lun: 0 })
      await until(`[ -d ${inGuest}/block ]`)
      return {
        async bytesWritten(): Promise<number> {
          const all: { qdev?: string; stats: { wr_bytes: number } }[] =
            await command('query-blockstats')
          return all.find(({ qdev }) => qdev === id)?.stats.wr_bytes ?? Number.NaN
        },
        /** Without warning, as Kata's Go runtime does. */
        async unplug(): Promise<void> {
          await command('device_del', { id })
          await until(`[ ! -e ${inGuest} ]`)
        },
      }
    },
  }
}

/** @returns A function that waits for a shell condition. */
export const untilOn =
  (sh: Shell): Shell =>
  (condition) =>
    sh(`tries=${WAIT_SECONDS * 5}
until ${condition}; do [ $((tries -= 1)) -gt 0 ]; sleep 0.2; done`)

/** Replaces the helper on the volume's socket by one fixed response, with `/data` for container 1. */
export function serveVolumeKey(
  guest: { sh: Shell },
  name: string,
  key: string,
  more: Partial<VolumeConfig> = {},
): Promise<string> {
  const mounts = [{ container: 1, path: '/data', readOnly: false }]
  return serveVolumeKeys(guest, { name, uid: 0, gid: 0, create: true, mounts, ...more }, [[0, key]])
}

/** @param keys - In hex, by generation. */
export function serveVolumeKeys(
  guest: { sh: Shell },
  config: VolumeConfig,
  keys: readonly (readonly [number, string])[],
): Promise<string> {
  return guest.sh(`systemctl stop eigenx-helper
printf 'HTTP/1.0 200 OK\\r\\n\\r\\n%s' '${JSON.stringify({ config, keys })}' > /run/response
mkdir -p /run/eigenx
socat UNIX-LISTEN:/run/eigenx/volume.sock,fork,unlink-early 'SYSTEM:read _; cat /run/response' >/dev/null 2>&1 &`)
}
