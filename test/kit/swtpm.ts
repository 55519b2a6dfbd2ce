/** A software TPM 2.0 on Unix sockets in a folder of the test's. @module */
import { spawnSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { vi } from 'vitest'
import { startProgram } from '../../toolkit/sim/program.ts'

/** `.ci/install-qemu` installs both. */
export const hasSwtpm: boolean = ['swtpm', 'tpm2_pcrread'].every(
  (name) => spawnSync(name, ['--version']).error === undefined,
)

export type Swtpm = { tcti: string; control: string; stop: () => Promise<void> }

/** @param user - QEMU passes its own data channel over the control socket and starts the TPM. */
export async function startSwtpm(folder: string, user: 'tools' | 'qemu'): Promise<Swtpm> {
  const socket = join(folder, 'tpm')
  const control = `${socket}.ctrl`
  const args = ['socket', '--tpm2', '--tpmstate', `dir=${folder}`]
  args.push('--ctrl', `type=unixio,path=${control}`)
  if (user === 'tools')
    args.push('--server', `type=unixio,path=${socket}`, '--flags', 'not-need-init,startup-clear')
  const sockets = user === 'tools' ? [socket, control] : [control]
  for (const path of sockets) rmSync(path, { force: true })
  const { stop } = startProgram({ name: 'swtpm', command: 'swtpm', args })
  await vi.waitUntil(() => sockets.every(existsSync), { timeout: 30_000 })
  return { tcti: `swtpm:path=${socket}`, control, stop }
}
