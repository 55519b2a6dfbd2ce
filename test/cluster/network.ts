/**
 * Sockets of the test process in a network namespace of the cluster. No interface connects the
 * cluster to this machine: a child process opens each socket in the namespace and passes it on.
 * @module
 */
import { spawn } from 'node:child_process'
import { connect, type Server, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { fileURLToPath } from 'node:url'

export type Network = {
  listen: (host: string, port: number, accept: (socket: Socket) => void) => Promise<void>
  /** The server must wait for the client to send first, as in HTTP and TLS. */
  connect: (host: string, port: number) => Promise<Socket>
  /** Makes a port of this machine's loopback interface appear on the namespace's. */
  forward: (port: number, portInside?: number) => Promise<void>
  close: () => void
}

type Reply = { id: number; error?: string }

/** @param namespace - Such as `/proc/PID/ns/net`. */
export function enterNetwork(namespace: string): Network {
  const script = fileURLToPath(new URL('pass-sockets.mjs', import.meta.url))
  const child = spawn('nsenter', [`--net=${namespace}`, process.execPath, script], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  const pending = new Map<number, (error: string | undefined, handle?: unknown) => void>()
  child.on('message', ({ id, error }: Reply, handle) => pending.get(id)?.(error, handle))
  child.on('exit', () => {
    for (const settle of pending.values()) settle('the namespace is closed')
  })
  let nextId = 0
  const open = <Handle>(action: string, host: string, port: number) =>
    new Promise<Handle>((resolve, reject) => {
      const id = nextId++
      const settle = (error: string | undefined, handle?: unknown) => {
        pending.delete(id)
        // A socket that closes while its message waits to be sent arrives without an error or a handle.
        if (handle !== undefined) resolve(handle as Handle)
        else reject(new Error(`cannot ${action} at ${host}:${port}: ${error ?? 'closed at once'}`))
      }
      pending.set(id, settle)
      child.send({ id, action, host, port }, (error) => error && settle(error.message))
    })

  const servers: Server[] = []
  const sockets = new Set<Socket>()
  const track = (socket: Socket): Socket => {
    sockets.add(socket)
    return socket.on('error', () => {}).once('close', () => sockets.delete(socket))
  }
  const listen: Network['listen'] = async (host, port, accept) => {
    const server = await open<Server>('listen', host, port)
    servers.push(server.on('connection', (socket) => accept(track(socket))))
  }
  return {
    listen,
    connect: async (host, port) => track(await open<Socket>('connect', host, port)),
    forward: (port, portInside = port) =>
      listen('127.0.0.1', portInside, (socket) => splice(socket, connect(port, '127.0.0.1'))),
    close: () => {
      if (child.connected) child.disconnect()
      for (const server of servers) server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

/** Copies in both directions, and closes both sides when one fails. */
export function splice(one: Duplex, other: Duplex): void {
  one.on('error', () => other.destroy()).once('close', () => other.end())
  other.on('error', () => one.destroy()).once('close', () => one.end())
  one.pipe(other).pipe(one)
}
