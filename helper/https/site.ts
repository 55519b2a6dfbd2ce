/** What port 443 serves: always the proof, and the app once there is a certificate. @module */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:https'
import type { WellKnownHandler } from '../../sdk/index.ts'
import type { Account } from './accounts.ts'
import { hstsHeader } from './headers.ts'
import { createLimitedServer } from './limits.ts'
import type { Log } from './log.ts'
import type { AppProxy } from './proxy.ts'

type SiteDeps = {
  domain: string
  selfSigned: { key: Buffer; cert: string }
  proxy: AppProxy
  prove: WellKnownHandler
  acmeAccounts: readonly Account[]
  log: Log
}

export type Site = { server: Server; useCertificate(cert: string): void }

export function createSite({
  domain,
  selfSigned,
  proxy,
  prove,
  acmeAccounts,
  log,
}: SiteDeps): Site {
  const { key } = selfSigned
  let hasCertificate = false
  // A browser must not stay on a connection with the self-signed certificate.
  const ownHeaders = () => (hasCertificate ? hstsHeader(domain) : { connection: 'close' })

  async function sendProof(proof: Response, response: ServerResponse): Promise<void> {
    // Otherwise `inspect` would pass an app that has stopped.
    if (!(await proxy.isAppListening())) return void response.writeHead(503, ownHeaders()).end()
    const fields = await proof.json()
    if (proof.status === 503) log(`Status 503: the helper gave no proof (${fields.error}).`)
    response.writeHead(proof.status, { ...Object.fromEntries(proof.headers), ...ownHeaders() })
    response.end(JSON.stringify({ ...fields, acmeAccounts }))
  }

  async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const proof = prove(request)
    if (proof !== undefined) return sendProof(await proof, response)
    if (hasCertificate) return proxy.forward(request, response)
    const cause = `${domain} has no certificate yet.`
    log(`Status 503: ${cause}`)
    response.writeHead(503, { ...ownHeaders(), 'content-type': 'text/plain' }).end(`${cause}\n`)
  }

  const server = createLimitedServer(
    { key, cert: selfSigned.cert },
    (request, response) => void respond(request, response).catch(() => response.destroy()),
    (request, client, head) =>
      hasCertificate ? proxy.forwardWebSocket(request, client, head) : client.destroy(),
  )
  return {
    server,
    useCertificate(cert) {
      server.setSecureContext({ key, cert })
      hasCertificate = true
    },
  }
}
