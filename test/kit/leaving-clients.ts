/** Clients that leave a server at each stage of an exchange. @module */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'

export type Target = {
  /** A port on loopback, or the path of a socket. */
  address: { port: number; host?: string } | { path: string }
  /** The certificate of a TLS server for localhost. */
  ca?: string
  request: string | Uint8Array
}

type Stage = (socket: Socket, request: Buffer) => Promise<unknown>

const send: Stage = (socket, bytes) => new Promise((sent) => socket.write(bytes, sent))

/** @returns The first bytes of the response; none if the server closes the connection instead. */
const receive = (socket: Socket): Promise<string> =>
  new Promise((resolve) => {
    socket.once('data', (bytes) => resolve(bytes.toString('latin1', 0, 64)))
    socket.once('close', () => resolve(''))
  })

const STAGES: Record<string, Stage> = {
  'before the request': async () => {},
  'within the request': (socket, request) => send(socket, request.subarray(0, 5)),
  'before the last byte': (socket, request) => send(socket, request.subarray(0, -1)),
  'directly after the request': send,
  'while the server works': (socket, request) => send(socket, request).then(() => sleep(5)),
  'with queued requests': (socket, request) => send(socket, Buffer.concat([request, request])),
  'during the response': (socket, request) => Promise.all([receive(socket), send(socket, request)]),
  'after the response': async (socket, request) => {
    await Promise.all([receive(socket), send(socket, request)])
    await sleep(30)
  },
}

async function open({ address, ca }: Target) {
  const transport = connect({ host: '127.0.0.1', ...address }).on('error', () => {})
  await once(transport, 'connect')
  if (ca === undefined) return { transport, socket: transport }

  // TLS takes over the handle of a plain socket, which can then no longer be reset.
  const stream = Duplex.from({ readable: transport, writable: transport }).on('error', () => {})
  const socket = connectTls({ socket: stream, ca, servername: 'localhost' })
  await once(socket, 'secureConnect')
  return { transport, socket: socket.on('error', () => {}) }
}

/** Each client leaves by closing its connection, and over TCP also by a reset. */
export async function leaveAtEveryStage(target: Target): Promise<void> {
  const leave = async (stage: Stage, resets: boolean) => {
    const { transport, socket } = await open(target)
    await stage(socket, Buffer.from(target.request))
    if (resets && !transport.destroyed) transport.resetAndDestroy()
    transport.destroy()
  }

  for (const resets of 'port' in target.address ? [false, true] : [false])
    await Promise.all(Object.values(STAGES).map((stage) => leave(stage, resets)))
}

/** @returns The first bytes that a patient client gets. */
export async function requestPatiently(target: Target): Promise<string> {
  const { socket } = await open(target)
  socket.write(target.request)
  return receive(socket).finally(() => socket.destroy())
}
