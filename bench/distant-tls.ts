/** TLS origins at a simulated distance, which count the round trips that a client waits for in turn. @module */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { createServer as createTlsServer } from 'node:tls'
import type { Cleanup } from '../sdk/node/cleanup.ts'
import { certify, serverUnder } from '../test/kit/extra-roots.ts'

export type DistantTls = {
  /** The root certificate, in PEM. */
  ca: string
  /** @returns A new https origin that leads to this http one. */
  expose(url: string): Promise<string>
  /** Since the last call. TCP's handshake counts as a round trip; DNS is not simulated. */
  takeCounts(): { connections: number; roundTrips: number }
}

export async function startDistantTls(roundTripMs: number, cleanup: Cleanup): Promise<DistantTls> {
  const root = await certify('Benchmark')
  const credentials = await serverUnder(root)
  let counts = { connections: 0, roundTrips: 0 }

  async function listen(server: Server): Promise<number> {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    cleanup.add(async () => void server.close())
    return (server.address() as AddressInfo).port
  }

  /** What a client sends after a response has reached it may depend on that response. */
  function relay(client: Socket, port: number): void {
    const own = counts
    const server = connect({ port, host: '127.0.0.1', noDelay: true })
    own.connections++
    let roundTrip = own.roundTrips + 1
    const arrive = (at: number): void => {
      own.roundTrips = Math.max(own.roundTrips, at)
    }
    const connected = sleep(roundTripMs).then(() => arrive(roundTrip))
    const later = (work: () => void): unknown =>
      connected.then(() => setTimeout(work, roundTripMs / 2))
    let isFirst = true
    client.on('data', (bytes) => {
      // The first bytes have waited only for this connection's own handshake.
      const at = isFirst ? roundTrip + 1 : own.roundTrips + 1
      isFirst = false
      later(() => {
        roundTrip = at
        server.write(bytes)
      })
    })
    server.on('data', (bytes) => {
      const at = roundTrip
      later(() => {
        arrive(at)
        client.write(bytes)
      })
    })
    client.on('error', () => {}).on('close', () => server.destroy())
    server.on('error', () => {}).on('close', () => later(() => client.end()))
  }

  return {
    ca: root.pem,
    async expose(url) {
      const inner = await listen(
        createTlsServer({ ...credentials, noDelay: true }, (socket) => {
          const upstream = connect({
            port: Number(new URL(url).port),
            host: '127.0.0.1',
            noDelay: true,
          })
          pipeline(socket, upstream, socket, () => {})
        }),
      )
      const outer = await listen(createServer({ noDelay: true }, (client) => relay(client, inner)))
      return `https://127.0.0.1:${outer}`
    },
    takeCounts() {
      const taken = counts
      counts = { connections: 0, roundTrips: 0 }
      return taken
    },
  }
}
