/** The packet filter in a network namespace of `test/kit/namespaces.ts`, and servers and clients to try it. @module */
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { installFilter } from '../../../helper/containers/filter.ts'
import { NETWORK_FILE } from '../../../helper/containers/paths.ts'
import type { Namespace } from '../../kit/namespaces.ts'

export function filterNamespace({ path }: Namespace, ports: readonly string[]): void {
  const folder = mkdtempSync(join(tmpdir(), 'filter-'))
  try {
    symlinkSync(path, join(folder, NETWORK_FILE))
    installFilter(folder, ports)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

export const EVERY_PORT = '3000/tcp 3000/udp 4000/tcp 4000/udp 5432/tcp 5432/udp'

export const ECHO_SERVERS = `
for (const port of [3000, 4000, 5432]) {
  net.createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(port)
  const udp = dgram.createSocket('udp6').bind(port)
  udp.on('message', (bytes, from) => udp.send(bytes, from.port, from.address))
}
setImmediate(console.log)`

/** Later exchanges with port 3000 take the place of a timeout. Each datagram has several fragments. */
const CLIENT = `
const tcp = (host, port) => events.once(net.connect(port, host).end('x'), 'data')
const udp = (host, port) => {
  const socket = dgram.createSocket(net.isIPv6(host) ? 'udp6' : 'udp4')
  socket.send(Buffer.alloc(4000), port, host)
  return events.once(socket, 'message')
}
;(async () => {
  for (const host of process.argv.slice(1)) {
    const reached = []
    await tcp(host, 3000)
    for (const port of [3000, 4000, 5432])
      for (const send of [tcp, udp]) send(host, port).then(() => reached.push(port + '/' + send.name))
    for (let round = 0; round < 5; round++) await tcp(host, 3000)
    console.log(reached.sort().join(' '))
  }
  process.exit()
})()`

/** @returns For each address, the ports of `ECHO_SERVERS` that respond. */
export const listReached = async (
  from: Namespace,
  addresses: readonly string[],
): Promise<string[]> =>
  (await from.run('timeout', '60', process.execPath, '-e', CLIENT, ...addresses)).split('\n')
