/**
 * Boots a podVM under OVMF and swtpm, with every marker. Its network reaches only the test's own servers.
 * @module
 */

import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cleanup } from '../../../sdk/node/cleanup.ts'
import type { Google } from '../../../toolkit/sim/gcp.ts'
import { startProgram } from '../../../toolkit/sim/program.ts'
import { provisionGcpTpm } from '../../kit/gcp-swtpm.ts'
import { startSwtpm } from '../../kit/swtpm.ts'
import { type Files, writeFiles } from '../../toolkit/image/kit.ts'
import { GATEWAY } from '../qemu.ts'
import { type Shell, shellOn } from '../shell.ts'
import { PARTS, shell } from './base.ts'
import { addMarkers } from './markers.ts'
import { GOOGLE_CHAIN, PORT } from './stand-ins.ts'

/** Generous: emulation is slow on a busy machine. */
export const PODVM_MS = 1_800_000

export type PodVmLaunch = {
  folder: string
  disk: string
  /** The TPM's only active bank. Each further bank would hash the boot file twice more. */
  bank: string
  /** Certifies an attestation key in the TPM, as on Compute Engine. */
  google?: Google | undefined
  /** Files below /run. */
  userData: Files
  /** By port of GATEWAY, the socat address of a loopback port or Unix socket. */
  forwards?: ReadonlyMap<number, string>
  /** Further arguments of QEMU. */
  options?: readonly string[]
}

export type RunningPodVm = { agent: Shell; forwarder: Shell; console: () => Promise<string> }

/** @throws with the console's text if the guest ends before kata-agent and the forwarder run. */
export async function bootPodVm(launch: PodVmLaunch, cleanup: Cleanup): Promise<RunningPodVm> {
  const { folder, disk } = launch
  writeFiles(join(folder, 'user-data'), {
    ...launch.userData,
    [GOOGLE_CHAIN]: launch.google?.chainPem,
  })
  const markers = await addMarkers(folder, disk)
  await shell(
    `(cd user-data; tar -cf ../user-data.tar *)\nswtpm_setup --tpm2 --tpmstate . --pcr-banks ${launch.bank}`,
    folder,
  )
  if (launch.google) await provisionGcpTpm(folder, launch.google)
  const tpm = await startSwtpm(folder, 'qemu')
  cleanup.add(tpm.stop)
  const forwards = new Map(launch.forwards).set(PORT.userData, `OPEN:${folder}/user-data.tar`)
  const accept = (unit: 'agent' | 'forwarder') => {
    const server = createServer().listen(join(folder, unit))
    cleanup.add(async () => void server.close())
    forwards.set(PORT[unit], `UNIX-CONNECT:${join(folder, unit)}`)
    return once(server, 'connection')
  }
  const shells = Promise.all([accept('agent'), accept('forwarder')])
  const rules = [...forwards].map(
    ([port, to]) => `guestfwd=tcp:${GATEWAY}:${port}-cmd:socat - ${to}`,
  )
  const log = join(folder, 'console')
  const args = [
    ...'-machine q35 -accel tcg -m 1536 -nodefaults -display none -no-reboot'.split(' '),
    // On an AMD model Linux does without page table isolation, which is slow to emulate.
    ...['-cpu', 'qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt'],
    // The guest's clock counts instructions, so a busy host causes no timeouts in it.
    ...['-icount', 'shift=1,sleep=on', '-serial', `file:${log}`],
    ...['-drive', `if=pflash,unit=0,format=raw,readonly=on,file=${PARTS}/OVMF_CODE_4M.fd`],
    ...['-drive', `if=none,id=boot,format=raw,cache=unsafe,file=${disk}`],
    ...['-device', 'virtio-blk-pci,drive=boot,bootindex=0', '-device', 'virtio-rng-pci'],
    ...['-netdev', ['user,id=net,restrict=on,ipv6=off', ...rules].join(',')],
    ...['-device', 'virtio-net-pci,netdev=net,romfile='],
    ...[
      '-chardev',
      `socket,id=swtpm,path=${tpm.control}`,
      '-tpmdev',
      'emulator,id=tpm,chardev=swtpm',
    ],
    ...['-device', 'tpm-tis,tpmdev=tpm', ...markers, ...(launch.options ?? [])],
  ]
  const qemu = startProgram({ name: 'qemu', command: 'qemu-system-x86_64', args })
  cleanup.add(qemu.kill)
  const readConsole = async (): Promise<string> =>
    [...qemu.lines(), await readFile(log, 'utf8').catch(() => '')].join('\n')
  const fail = async (problem: string): Promise<never> => {
    throw new Error(`${problem}\nThe guest's console:\n${(await readConsole()).slice(-6000)}`)
  }
  const ended = async (): Promise<undefined> => {
    while (qemu.isRunning()) await sleep(500)
  }
  const [[agent], [forwarder]] =
    (await Promise.race([shells, ended()])) ?? (await fail('The guest has ended.'))
  return { agent: shellOn(agent, fail), forwarder: shellOn(forwarder, fail), console: readConsole }
}
