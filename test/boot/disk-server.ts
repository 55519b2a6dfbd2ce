/** The bundled disk server as a process, and what a guest needs of a cluster to find it. @module */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { HOST_FILES } from '../../helper/containers/sealed.ts'
import { readDiskServer } from '../../toolkit/built/programs.ts'
import { GATEWAY } from './qemu.ts'

export const DISK_SERVER = { name: 'db-disk', perReplica: true }

/** The server's port is fixed, so a Unix socket takes its place. */
const listenAt = (path: string): string => `
const { prototype } = require('node:net').Server
const { listen } = prototype
prototype.listen = function () {
  require('node:fs').rmSync(${JSON.stringify(path)}, { force: true })
  return listen.call(this, ${JSON.stringify(path)})
}`

export type DiskServerProcess = Awaited<ReturnType<typeof startDiskServer>>

/** Serves `db-disk-0.default` from the folder's `claim`, on its socket `disk`, as `prepare` would run it. */
export async function startDiskServer(folder: string, bytes: number) {
  const [claim, socket] = [join(folder, 'claim'), join(folder, 'disk')]
  await mkdir(claim, { recursive: true })
  await writeFile(join(folder, 'server.cjs'), await readDiskServer())
  await writeFile(join(folder, 'listen.cjs'), listenAt(socket))
  const program = ['--max-semi-space-size=1', '-r', './listen.cjs', 'server.cjs']
  const child = spawn(process.execPath, [...program, claim, 'db-disk-0.default', `${bytes}`], {
    cwd: folder,
    env: { PATH: '/usr/bin:/bin', UV_THREADPOOL_SIZE: '16' },
  })
  let errors = ''
  child.stderr.on('data', (chunk) => {
    errors += chunk
  })
  const exited = once(child, 'close')
  await Promise.race([once(child.stdout, 'data'), exited])
  if (child.exitCode !== null) throw new Error(errors)
  return {
    claim,
    socket,
    /** @returns The exit code. */
    async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
      child.kill(signal)
      return (await exited)[0]
    },
    freeze: (): boolean => child.kill('SIGSTOP'),
    async peakMiB(): Promise<number> {
      const status = await readFile(`/proc/${child.pid}/status`, 'latin1')
      return Number(/VmHWM:\s+(\d+) kB/.exec(status)?.[1]) / 1024
    },
  }
}

/** Answers a query for the server's name with GATEWAY, and no other. */
export const DNS_SERVER = String.raw`perl -e 'socket S, 2, 2, 0; bind S, pack "Sna12", 2, 53 or die;
while ($from = recv S, $query, 512, 0) {
  $query =~ /^(..).{10}(.db-disk-0.db-disk.default.svc.cluster.local\0....)/si or next;
  send S, $1 . pack("n5", 0x8180, 1, 1, 0, 0) . $2 . pack("n3NnC4", 0xc00c, 1, 1, 0, 4, ${GATEWAY.split('.')}), 0, $from
}' >/dev/null 2>&1 &`

/** What Kata's runtime copies for the first container of the pod `db-0`. */
export const copyHostFiles = (resolver: string): string => `mkdir -p ${HOST_FILES}
printf 'search default.svc.cluster.local\\nnameserver ${resolver}\\n' > ${HOST_FILES}app-0-resolv.conf
echo db-0 > ${HOST_FILES}app-1-hostname`
