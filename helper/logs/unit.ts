/**
 * `helper logs`: the log unit. It has no key. For each container, the guard names a process whose
 * standard output is kata-agent's pipe, and gets a FIFO in its place. From then on only this unit holds that pipe, so
 * nothing but ciphertext can enter it, whatever happens to the unit.
 * @module
 */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { closeSync, constants, openSync, readdirSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { readRecipient } from './age.ts'
import { FIFO_SUFFIX, LOG_SOCKET } from './paths.ts'
import { readPipe, startRelay } from './relay.ts'
import { createVolumeNotes, type VolumeStatus } from './volume.ts'

const { O_NONBLOCK, O_RDONLY, O_WRONLY } = constants

/** One line of JSON, on a socket that only the guest's root can reach. The response is a path. */
export type RelayRequest = { pid: number; recipients: readonly string[] }

/** @param socket - The file descriptor of a socket that already listens. */
export function runLogUnit(
  folder: string,
  readVolumeStatus: () => VolumeStatus,
  socket?: number,
): Server {
  const server = createServer((connection) => {
    // readline stops listening for errors at the end of its input, and the response can fail later.
    connection.on('error', () => undefined)
    createInterface({ input: connection })
      .on('error', () => undefined)
      .once('line', (line) => {
        try {
          connection.end(relay(folder, JSON.parse(line), readVolumeStatus))
        } catch {
          connection.destroy()
        }
      })
  })
  discardOrphans(folder)
  return server.listen(socket === undefined ? { path: join(folder, LOG_SOCKET) } : { fd: socket })
}

function relay(
  folder: string,
  { pid, recipients }: RelayRequest,
  readVolumeStatus: () => VolumeStatus,
): string {
  const stream = randomBytes(8).toString('hex')
  const path = join(folder, stream + FIFO_SUFFIX)
  const keys = recipients.map(readRecipient)
  execFileSync('mkfifo', ['-m', '600', path], { stdio: 'ignore' })
  // Linux reports the end of a FIFO only after it has had a writer.
  const input = openSync(path, O_RDONLY | O_NONBLOCK)
  try {
    const output = openSync(`/proc/${pid}/fd/1`, O_WRONLY | O_NONBLOCK)
    const onInputEnd = (): void => rmSync(path, { force: true })
    const noteOf = createVolumeNotes()
    const takeNote = (): string | undefined => noteOf(readVolumeStatus(), performance.now())
    startRelay({ stream, recipients: keys, input, output, onInputEnd, takeNote })
    return path
  } catch (error) {
    closeSync(input)
    throw error
  }
}

/**
 * If this unit was restarted, the host has seen the end of each running container's output. Those
 * containers still write, and must not block.
 */
function discardOrphans(folder: string): void {
  for (const name of readdirSync(folder).filter((one) => one.endsWith(FIFO_SUFFIX))) {
    const path = join(folder, name)
    const remove = (): void => rmSync(path, { force: true })
    readPipe(openSync(path, O_RDONLY | O_NONBLOCK), () => undefined, remove)
  }
}
