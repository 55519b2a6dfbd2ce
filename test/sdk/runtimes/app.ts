/**
 * An app that `runtimes.long.test.ts` bundles and runs on each runtime. It prints one JSON line, and
 * then serves until it is stopped. Its arguments are the ports of the servers to call.
 * @module
 */
import { once } from 'node:events'
import { createServer, get, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { createClient } from '../../../sdk/index.ts'
import { createPeers } from '../../../sdk/peers.ts'
import { getTlsCertificate } from '../../../sdk/tls.ts'

const client = createClient()

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

async function usePeers(): Promise<object> {
  const peers = await createPeers(client)
  const responses: unknown[] = []
  for (const port of process.argv.slice(2))
    responses.push(
      await new Promise((resolve) =>
        get({ host: '127.0.0.1', port, agent: peers.agent }, (response) =>
          resolve(text(response)),
        ).on('error', () => resolve('dropped')),
      ),
    )
  const server = peers.createServer((_, response) => response.end('private'))
  server.on('upgrade', (_, socket) => socket.end('HTTP/1.1 200 OK\r\n\r\nprivate'))
  return { responses, port: await listen(server) }
}

const warnings: string[] = []
const tls = await getTlsCertificate(client, {
  domain: 'localhost',
  onError: ({ message }) => warnings.push(message),
})
const report = {
  mnemonic: await client.getMnemonic(),
  secret: await client.getSecret('TOKEN'),
  peers: await usePeers().catch(({ code }) => ({ code })),
  tlsPort: await listen(createServer(tls, (_, response) => response.end('public'))),
  warnings,
}
process.stdout.write(`${JSON.stringify(report)}\n`)
