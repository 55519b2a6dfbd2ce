/** What surrounds a podVM with the HTTPS sidecar, all on loopback: Pebble as the CA, DNS, and a load balancer. @module */

import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { vi } from 'vitest'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { selfSign } from '../../../sdk/node/self-signed.ts'
import { SIDECAR_PORTS } from '../../../toolkit/built/https-sidecar.ts'
import type { Cleanup } from '../../../toolkit/sim/cleanup.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'
import { startProgram } from '../../../toolkit/sim/program.ts'
import { GATEWAY } from '../qemu.ts'
import { ON_NODE, POD_ADDRESS } from './app-guest.ts'
import { shell } from './base.ts'
import { IN_POD } from './volume-guest.ts'

const CA = 'ca.test'
/** The port of GATEWAY at which the guest waits for the load balancer's connections. */
const BACKEND = 7

/** Writes `ca.pem`, the certificate of Pebble's API, and `root.pem`, the root that Pebble issues from. */
export async function startAcmeWorld(folder: string, cleanup: Cleanup) {
  const [acme, management, tlsPort, dns, records, http = 0, https = 0] = await findFreePorts(7)
  const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
  const pebble = {
    listenAddress: `127.0.0.1:${acme}`,
    managementListenAddress: `127.0.0.1:${management}`,
    ...{ certificate: 'ca.pem', privateKey: 'ca.key', httpPort: http, tlsPort },
    profiles: { default: { description: '90 days', validityPeriod: 90 * 86_400 } },
  }
  await writeFile(join(folder, 'ca.pem'), await selfSign(privateKey, { type: 'dns', value: CA }))
  await writeFile(join(folder, 'ca.key'), privateKey.export({ type: 'pkcs8', format: 'pem' }))
  await writeFile(join(folder, 'pebble.json'), JSON.stringify({ pebble }))
  const start = (command: string, ...flags: string[]) => {
    const args = [...flags, '-dnsserver', `127.0.0.1:${dns}`]
    const env = { PEBBLE_VA_NOSLEEP: '1' }
    const program = startProgram({ name: command, command, args, cwd: folder, env })
    cleanup.add(program.kill)
    return program
  }
  const ca = start('pebble', '-config', 'pebble.json')
  const off = ['defaultIPv4', 'defaultIPv6', 'http01', 'https01', 'tlsalpn01', 'doh']
  start(
    'pebble-challtestsrv',
    '-management',
    `127.0.0.1:${records}`,
    ...off.map((one) => `-${one}=`),
  )
  const addRecord = (host: string): Promise<unknown> =>
    fetch(`http://127.0.0.1:${records}/add-a`, {
      method: 'POST',
      body: JSON.stringify({ host, addresses: ['127.0.0.1'] }),
    })
  const fetchRoot = `curl -sf --noproxy '*' --cacert ca.pem --resolve ${CA}:${management}:127.0.0.1 -o root.pem https://${CA}:${management}/roots/0`
  await vi.waitFor(() => addRecord(CA).then(() => shell(fetchRoot, folder)), { timeout: 120_000 })
  const backend = startBalancer(folder, { http, https }, cleanup)

  return {
    directoryUrl: `https://${CA}:${acme}/dir`,
    httpsPort: https,
    addRecord,
    countOrders: (): number => ca.lines().filter((line) => line.includes('Added order')).length,
    /** For the pod's containers. */
    resolvConf: `nameserver ${GATEWAY}\noptions use-vc\n`,
    forwards: new Map([
      [53, `TCP:127.0.0.1:${dns}`],
      [80, `TCP:127.0.0.1:${http}`],
      [Number(acme), `TCP:127.0.0.1:${acme}`],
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
