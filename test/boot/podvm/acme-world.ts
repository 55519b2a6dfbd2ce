/** What surrounds a podVM with the HTTPS sidecar, all on loopback: Pebble as the CA, DNS, and a load balancer. @module */

import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import type { Cleanup } from '../../../sdk/node/cleanup.ts'
import { SIDECAR_PORTS } from '../../../toolkit/built/https-sidecar.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'
import { startPebble } from '../../kit/pebble.ts'
import { GATEWAY } from '../qemu.ts'
import { ON_NODE, POD_ADDRESS } from './app-guest.ts'
import { IN_POD } from './volume-guest.ts'

/** The port of GATEWAY at which the guest waits for the load balancer's connections. */
const BACKEND = 7

export async function startAcmeWorld(folder: string, cleanup: Cleanup) {
  const [dns = 0, http = 0, https = 0] = await findFreePorts(3)
  const { port: acme, ...ca } = await startPebble(folder, { dns, http }, cleanup)
  const backend = startBalancer(folder, { http, https }, cleanup)

  return {
    ...ca,
    httpsPort: https,
    /** For the pod's containers. */
    resolvConf: `nameserver ${GATEWAY}\noptions use-vc\n`,
    forwards: new Map([
      [53, `TCP:127.0.0.1:${dns}`],
      [80, `TCP:127.0.0.1:${http}`],
      [acme, `TCP:127.0.0.1:${acme}`],
      [BACKEND, `UNIX-CONNECT:${backend}`],
    ]),
    /** For the guest. Every name has the address 127.0.0.1, in the pod as on this machine. */
    connectGuest: `for port in 80 ${acme}; do
  ${IN_POD} socat TCP-LISTEN:$port,bind=127.0.0.1,fork TCP:${GATEWAY}:$port >/dev/null 2>&1 &
done
echo 'read port && exec ${ON_NODE} socat - TCP:${POD_ADDRESS}:$port,connect-timeout=5' > /run/test/backend
for _ in 1 2 3 4; do
  (while :; do socat TCP:${GATEWAY}:${BACKEND} 'EXEC:sh /run/test/backend' || sleep 1; done) >/dev/null 2>&1 &
done`,
  }
}

/** No connection can enter the guest, so the guest opens some, and each is told a port of the pod. */
function startBalancer(folder: string, ports: Record<'http' | 'https', number>, cleanup: Cleanup) {
  const path = join(folder, 'backend')
  const spare = new Set<Socket>()
  const backend = createServer((socket) => {
    spare.add(socket.on('error', () => {}).on('close', () => spare.delete(socket)))
  }).listen(path)
  const fronts = (['http', 'https'] as const).map((kind) =>
    createServer(async (client) => {
      client.on('error', () => {})
      while (spare.size === 0) await once(backend, 'connection')
      const [guest] = spare
      if (guest === undefined) return
      spare.delete(guest)
      guest.write(`${SIDECAR_PORTS[kind]}\n`)
      client
        .on('close', () => guest.end())
        .pipe(guest)
        .pipe(client)
    }).listen(ports[kind], '127.0.0.1'),
  )
  for (const server of [backend, ...fronts]) cleanup.add(async () => void server.close())
  return path
}
