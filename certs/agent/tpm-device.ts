/** A connection to a TPM: the kernel's resource manager, or the Unix socket of a software TPM. @module */
import { once } from 'node:events'
import { open, stat } from 'node:fs/promises'
import { connect } from 'node:net'

/** TPM_BUFSIZE of Linux. */
export const RESPONSE_LIMIT = 4096
/** The kernel has its own timeouts for a device. */
const SOCKET_TIMEOUT_MS = 10_000

/** Sends one command, and returns the response. */
export type Tpm = (command: Uint8Array) => Promise<Buffer>

/** The resource manager keeps a loaded key only while the connection is open. @throws system errors */
export async function withTpm<T>(path: string, use: (tpm: Tpm) => Promise<T>): Promise<T> {
  if ((await stat(path)).isSocket()) return withSocket(path, use)
  const device = await open(path, 'r+')
  return use(async (command) => {
    await device.write(command)
    const { buffer, bytesRead } = await device.read(
      Buffer.alloc(RESPONSE_LIMIT),
      0,
      RESPONSE_LIMIT,
      null,
    )
    return buffer.subarray(0, bytesRead)
  }).finally(() => device.close())
}

async function withSocket<T>(path: string, use: (tpm: Tpm) => Promise<T>): Promise<T> {
  const socket = connect(path).setTimeout(SOCKET_TIMEOUT_MS, () => socket.destroy())
  await once(socket, 'connect')
  const chunks = socket[Symbol.asyncIterator]()
  return use(async (command) => {
    socket.write(command)
    // A software TPM writes each response at once. The caller refuses a partial response.
    return (await chunks.next()).value ?? Buffer.alloc(0)
  }).finally(() => socket.destroy())
}
