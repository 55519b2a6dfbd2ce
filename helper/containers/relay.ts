/**
 * `helper relay`: starts a process of a pod with guarded start. The relay runs `kata-agent init` with
 * its own pipe in place of the agent's. It edits the agent's first two messages, the spec and the
 * process, and copies the rest. It ends once the process exists.
 *
 * Only the relay removes the marker from a command, so nothing starts if the relay fails or is killed.
 * Source: kata-agent 4.1, `rustjail/src/container.rs` (`start`, `join_namespaces`, `do_init_child`).
 * @module
 */
import { spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { Socket } from 'node:net'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { GUARD_TABLE } from '../../policy/container-guard.ts'
import { listFilledFiles, readGuardTable } from '../../policy/guard-table.ts'
import { readHelperAccess, SOCKET_MOUNT } from '../../policy/helper-access.ts'
import { HOSTS_FILE, HostAliases } from '../../policy/hosts.ts'
import { readHelperConfig } from '../../policy/judge/helper-config.ts'
import { readOpenPorts } from '../../policy/open-ports.ts'
import type { Initdata } from '../../policy/types.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { bind, pinHosts, pinMounts } from './files.ts'
import { requirePodNetwork } from './filter.ts'
import { chooseOutput, PLAIN, readInitdata, requireUnsealed } from './guard.ts'
import {
  admitsImageSwap,
  findImage,
  findMarked,
  type MarkedContainer,
  type Secrets,
  unmarkProcess,
} from './marked.ts'
import {
  encodeMessage,
  HEADER_BYTES,
  OciProcess,
  OciSpec,
  parseBody,
  parseHeader,
} from './messages.ts'
import { readOutputMode } from './output-mode.ts'
import { FILES_FOLDER, ROOTS_FOLDER } from './paths.ts'
import { makePodFolder } from './pod-socket.ts'
import { Refusal, reportFailure } from './refusal.ts'
import { pullRoot, removeRoots } from './root.ts'
import { requestSecrets, requestWalletLine } from './secrets-client.ts'
import { loadSecrets, saveSecrets } from './started-secrets.ts'
import { requireOpenVolume } from './volume.ts'

/** Longer than the waits for the helper and the CDH together. */
const AGENT_SILENCE_MS = 120_000

export type RelayOptions = {
  folder: string
  socket: string
  cdhSocket: string
  initdata?: readonly string[] | undefined
}

/** `kata-agent init`, which waits for its messages. */
type Init = { pipe: Socket; kill(): void }

/**
 * @param command - Runs the genuine `kata-agent init`.
 * @returns Whether every message was relayed.
 */
export async function runRelay(
  command: readonly string[],
  options: RelayOptions,
): Promise<boolean> {
  const isContainer = readEnvironment('INIT') === 'true'
  const agent = new Socket({ fd: descriptor('CRFD_FD'), writable: false })
  agent.setTimeout(AGENT_SILENCE_MS, () => agent.destroy())
  const messages = createReader(agent)
  let reasonFd: number | undefined = descriptor('CWFD_FD')
  let init: Init | undefined
  try {
    const data = await readInitdata(options.initdata)
    const target = { folder: options.folder, pid: process.pid }
    const mode = readOutputMode(data)
    const output = await chooseOutput(mode, isContainer, target)
    init = startInit(command, output)
    // If the child ends early, the agent waits until the relay closes `reasonFd` too.
    init.pipe.on('close', () => reasonFd !== undefined && agent.destroy())

    const spec = parseBody(OciSpec, await messages.next())
    const container = findMarked(readGuardTable(data), spec)
    if (isContainer) requireOpenVolume(spec)
    if (readOpenPorts(data) !== undefined) requirePodNetwork(options.folder, spec)
    const secrets = isContainer
      ? await requestSecrets(options.socket, container)
      : loadSecrets(options.folder, container)
    // An exec probe or a hook joins the mount namespace of its container.
    const edited = isContainer ? await editSpec(spec, { container, secrets, data }, options) : spec
    init.pipe.write(encodeMessage(edited))

    const unmarked = unmarkProcess(parseBody(OciProcess, await messages.next()), container, secrets)
    if (isContainer) saveSecrets(options.folder, container, secrets)
    // A plain log would tell the host the address. Without secrets, the helper may have no key yet.
    if (isContainer && mode.kind === 'encrypt' && secrets.size > 0)
      await writeFile(output, await requestWalletLine(options.socket), { flag: 'r+' }).catch(
        () => undefined,
      )
    // The agent reads a failure of its child to the end of this pipe.
    closeSync(reasonFd)
    reasonFd = undefined
    init.pipe.write(encodeMessage(unmarked))
    await messages.copyRest(init.pipe)
    return true
  } catch (error) {
    // Killed first, or the child would append its own error to the reason.
    init?.kill()
    if (reasonFd !== undefined) reportFailure(reasonFd, error)
    return false
  } finally {
    init?.pipe.destroy()
    agent.destroy()
    removeRoots(join(options.folder, ROOTS_FOLDER))
  }
}

type Release = { container: MarkedContainer; secrets: Secrets; data: Initdata['data'] }

async function editSpec(
  spec: OciSpec,
  { container, secrets, data }: Release,
  { folder, socket, cdhSocket }: RelayOptions,
): Promise<OciSpec> {
  const policy = data['policy.rego'] ?? ''
  const copies = join(folder, FILES_FOLDER, container.name)
  const filled = listFilledFiles(container)
  const pinned = pinMounts(spec.mounts, container.mounts, { folder: copies, secrets, filled })
  const { hosts } = Object(readHelperConfig(data)[GUARD_TABLE])
  const mounts =
    hosts === undefined || container.mounts.some(({ destination }) => destination === HOSTS_FILE)
      ? pinned
      : pinHosts({ ...spec, mounts: pinned }, HostAliases.parse(hosts), { folder: copies })
  requireUnsealed({ ...spec, mounts }, policy)
  // Last, so that no other mount covers it. Read-only, so that no container replaces the socket.
  if (readHelperAccess(data)?.includes(container.name))
    mounts.push({ destination: SOCKET_MOUNT, ...bind(makePodFolder(socket), 'ro') })
  if (!admitsImageSwap(policy)) return { ...spec, mounts }
  const path = await pullRoot(join(folder, ROOTS_FOLDER), findImage(spec), cdhSocket)
  return { ...spec, mounts, root: { ...spec.root, path } }
}

const descriptor = (variable: string): number => Number(readEnvironment(variable))

function startInit([program = '', ...args]: readonly string[], output: string): Init {
  // A FIFO is opened for reading too, so that the container outlives the log unit without SIGPIPE.
  const sink = output === PLAIN ? undefined : openSync(output, 'r+')
  const stdio: (number | 'pipe')[] = [0, sink ?? 1, sink ?? 2]
  // The child finds each descriptor by its number in the environment.
  for (const fd of ['CWFD_FD', 'CLOG_FD', 'FIFO_FD', 'PIDNS_FD'].map(descriptor))
    if (Number.isInteger(fd)) stdio[fd] = fd
  stdio[descriptor('CRFD_FD')] = 'pipe'
  const child = spawn(program, args, {
    stdio: Array.from(stdio, (one) => one ?? 'ignore'),
    // The child forks at once. Its own process group lets the relay kill the fork too.
    detached: true,
  })
  // The agent waits for the end of its child's log.
  closeSync(descriptor('CLOG_FD'))
  const pipe = child.stdio[descriptor('CRFD_FD')] as Socket
  pipe.on('error', () => undefined).resume()
  child.unref()
  return {
    pipe,
    kill: () => {
      try {
        process.kill(-Number(child.pid), 'SIGKILL')
      } catch {
        // The group has already ended.
      }
    },
  }
}

type Reader = {
  /** The body of the next message. */
  next(): Promise<Buffer>
  copyRest(pipe: Socket): Promise<void>
}

function createReader(stream: Readable): Reader {
  const chunks: AsyncIterableIterator<Buffer> = stream[Symbol.asyncIterator]()
  let held = Buffer.alloc(0)
  const take = async (length: number): Promise<Buffer> => {
    while (held.length < length) {
      const { done, value } = await chunks.next()
      if (done) throw new Refusal('kata-agent closed its pipe')
      held = Buffer.concat([held, value])
    }
    const bytes = held.subarray(0, length)
    held = held.subarray(length)
    return bytes
  }
  return {
    next: async () => await take(parseHeader(await take(HEADER_BYTES))),
    copyRest: async (pipe) => {
      pipe.write(held)
      for await (const chunk of chunks) pipe.write(chunk)
    },
  }
}
