/**
 * How kata-agent starts a process of a container, and how a runtime reads its output. It runs in
 * the boot test's guest, and on the machine for the quick tests.
 * Source: Kata 4.1, `rpc.rs` (`do_create_container`, `read_stdout`), `rustjail/src/container.rs`
 * (`start`) and runtime-rs `container_io.rs`.
 * @module
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'

/** The agent's `init` subcommand. Only `marked-agent.ts` sends it messages, as the genuine agent does. */
export const INIT_COMMAND = `if [ "$*" = init ]; then
  if [ -n "\${CRFD_FD-}" ]; then
    take() { set -- $(dd bs=1 count=8 status=none <&4 | od -An -tu1); [ $# = 8 ] && head -c $(($6 << 16 | $7 << 8 | $8)) <&4; }
    take >&3 && echo >&3 && take >&3 && echo >&3 && PROCESS=$(take) || exit 1
  fi
  exec /bin/sh -c "$PROCESS"
fi`

export type ProcessRequest = {
  /** The path of the running agent, which it executes again. */
  agent: string
  bundle: string
  /** A shell command that becomes the process. */
  command: string
  /** config.json, after unsealing. Absent for an exec probe. */
  spec?: object
  /** The policy's verdict on ReadStreamRequest. */
  mayRead: boolean
  /** The host reads nothing before this. */
  readAfter?: Promise<unknown>
}

export const quote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`

export function describeSpec(bundle: string, env: readonly string[], more: object = {}): object {
  return { root: { path: join(bundle, 'rootfs') }, process: { env }, mounts: [], ...more }
}

/** @returns Once the process runs. @throws with the reason that the host would get. */
export async function startProcess(request: ProcessRequest) {
  const { agent, bundle, command, spec } = request
  mkdirSync(bundle, { recursive: true })
  if (spec !== undefined) writeFileSync(join(bundle, 'config.json'), JSON.stringify(spec))
  const [stdout, stderr, sync] = [openPipe(bundle), openPipe(bundle), openPipe(bundle)]
  const child = spawn(agent, ['init'], {
    cwd: spec === undefined ? '/' : bundle,
    env: {
      INIT: String(spec !== undefined),
      CWFD_FD: '3',
      PROCESS: `printf '\\0\\0\\0\\1' >&3; exec 3>&-; ${command}`,
    },
    stdio: ['ignore', stdout.writer, stderr.writer, sync.writer],
  })
  for (const { writer } of [stdout, stderr, sync]) closeSync(writer)
  const exited = once(child, 'exit')
  const close = (): void => {
    for (const { reader } of [stdout, stderr]) reader.destroy()
  }
  const message = await buffer(sync.reader)
  if (message[3] !== 1) {
    await exited
    close()
    throw new Error(message.subarray(4).toString() || 'failed to receive a message from the child')
  }
  const output = Promise.all([stdout, stderr].map(({ reader }) => readAsHost(reader, request)))
  return {
    pid: child.pid ?? 0,
    exited,
    kill: (signal: NodeJS.Signals = 'SIGKILL'): boolean => child.kill(signal),
    /** A runtime waits for the end of both streams, and then for the process. */
    async wait(): Promise<{ status: number | string; output: string }> {
      const streams = await output
      const [code, signal] = await exited
      close()
      return { status: code ?? signal, output: streams.join('') }
    },
  }
}

/** Node's own pipes to a child are sockets, which /proc cannot open again. */
export function openPipe(folder: string): { reader: Socket; writer: number } {
  const path = join(folder, 'pipe')
  execFileSync('mkfifo', [path])
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  const writer = openSync(path, constants.O_WRONLY)
  rmSync(path)
  const options = { fd, writable: false, manualStart: true }
  return { reader: new Socket(options), writer }
}

/** A denied request gets an empty response, which a runtime takes for the end of the stream. */
async function readAsHost(pipe: Socket, { mayRead, readAfter }: ProcessRequest): Promise<string> {
  await readAfter
  if (mayRead) return (await buffer(pipe)).toString('latin1')
  await once(pipe, 'readable')
  return ''
}
