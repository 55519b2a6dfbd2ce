/**
 * How kata-agent sends the spec and the process to `kata-agent init`, which the guard's relay edits.
 * The stand-in for `init` is `INIT_COMMAND`: it echoes both messages, and runs the third as a script.
 * Source: Kata 4.1, `rustjail/src/container.rs` (`start`, `join_namespaces`, `do_init_child`).
 * @module
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { openPipe, quote } from './container-agent.ts'

export type Process = { args: string[]; env: string[]; user?: { uid: number; gid: number } }
export type Mount = { destination: string; source: string; options: string[] }
export type Spec = {
  root: { path: string }
  process: Process
  mounts: Mount[]
  annotations: Record<string, string>
  linux?: { namespaces: { type: string; path: string }[] }
}

export type MarkedRequest = {
  /** The path of the running agent, which it executes again. */
  agent: string
  bundle: string
  spec: Omit<Spec, 'root'>
  /** An exec probe or hook of the container. */
  exec?: Process
  /** The script that becomes the process. It runs `READY` once it no longer needs the root's path. */
  enter?: (spec: Spec, process: Process) => string
  /** In place of `encode`, for the spec. */
  encodeSpec?: (json: string) => Buffer
  /** Gets the guard's pid, and a function that abandons the request as a timeout does. */
  onSpawn?: (pid: number, abandon: () => void) => void
}

export const READY = 'echo ready >&3; exec 3>&- 4>&- 5>&-'
const SYNC_FAILED = '\0\0\0\x02'

export function encode(body: string, type = 3): Buffer {
  const header = Buffer.alloc(8)
  header.writeUInt32BE(type, 0)
  header.writeUInt32BE(Buffer.byteLength(body), 4)
  return Buffer.concat([header, Buffer.from(body)])
}

/** Shell commands that apply a spec's mounts, and create their mount points. */
export const mountBelow = (root: string, mounts: readonly Mount[]): string =>
  mounts
    .map(({ source, destination, options }) => {
      const point = root + destination
      return `if [ -d ${source} ]; then mkdir -p ${point}; else mkdir -p ${dirname(point)}; : >> ${point}; fi
mount -o ${options.join()} ${source} ${point}`
    })
    .join('\n')

const enterHere = (_: Spec, { env, args }: Process): string =>
  `${READY}; exec env -i ${[...env, ...args].map(quote).join(' ')}`

/**
 * @returns Once the process runs: what `init` received, and the output that the host can read.
 * @throws with the reason that the host would get.
 */
export async function startMarkedProcess(request: MarkedRequest) {
  const { agent, bundle, exec, enter = enterHere, encodeSpec = encode } = request
  const json = JSON.stringify({ ...request.spec, root: { path: join(bundle, 'rootfs') } })
  mkdirSync(bundle, { recursive: true })
  if (exec === undefined) writeFileSync(join(bundle, 'config.json'), json)
  const [output, sync, log] = [openPipe(bundle), openPipe(bundle), openPipe(bundle)]
  const input = openInput(bundle)
  const guard = spawn(agent, ['init'], {
    cwd: exec === undefined ? bundle : '/',
    env: { INIT: String(exec === undefined), CWFD_FD: '3', CRFD_FD: '4', CLOG_FD: '5' },
    stdio: ['ignore', output.writer, output.writer, sync.writer, input.reader, log.writer],
  })
  for (const fd of [output.writer, sync.writer, input.reader, log.writer]) closeSync(fd)
  const [guardExited, printed] = [once(guard, 'exit'), text(output.reader)]
  const logEnded = text(log.reader)
  const lines = createInterface({ input: sync.reader })[Symbol.asyncIterator]()
  const exchange = async (message: Buffer): Promise<string> => {
    input.writer.write(message)
    const { value = `${SYNC_FAILED}failed to receive a message from the child` } =
      await lines.next()
    if (value.startsWith(SYNC_FAILED)) throw new Error(value.slice(SYNC_FAILED.length))
    return value
  }
  request.onSpawn?.(guard.pid ?? 0, () => input.writer.destroy())
  try {
    const specText = await exchange(encodeSpec(json))
    const spec: Spec = JSON.parse(specText)
    const sent = JSON.stringify(exec ?? request.spec.process)
    const process: Process = JSON.parse(await exchange(encode(sent)))
    const [program = ''] = process.args
    if (program.startsWith('/proc/')) throw new Error(`the file ${program} was not found`)
    await exchange(encode(enter(spec, process)))
    // The genuine agent also waits for the end of both pipes before it closes its own.
    await Promise.all([logEnded, lines.next()])
    return { spec, specText, process, guardExited, output: printed }
  } catch (error) {
    input.writer.destroy()
    await guardExited
    throw Object.assign(error as Error, { output: await printed })
  } finally {
    input.writer.destroy()
  }
}

/** A real pipe, whose reading end blocks. */
function openInput(folder: string): { reader: number; writer: Socket } {
  const path = join(folder, 'pipe')
  execFileSync('mkfifo', [path])
  const fd = openSync(path, constants.O_RDWR)
  const reader = openSync(path, constants.O_RDONLY)
  rmSync(path)
  return { reader, writer: new Socket({ fd, readable: false }).on('error', () => undefined) }
}
