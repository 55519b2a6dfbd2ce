/** Serves HTTPS and the endpoint of `eigenx-tee inspect` for an app in another container of the pod. */
import { createServer } from 'node:https'
import { createClient, wellKnown } from 'eigenx-tee-sdk'
import { getTlsCertificate } from 'eigenx-tee-sdk/tls'
import { findAccounts } from './accounts.mjs'
import { createProxy } from './proxy.mjs'
import { openStore } from './store.mjs'

const eigenx = createClient()
const proxy = createProxy(eigenx.env('APP_PORT'))
const domain = eigenx.env('DOMAIN')
if (!domain) throw new Error('DOMAIN is missing')
const isLocal = domain === 'localhost'
const kid = eigenx.env('ACME_EAB_KID')
const ca = {
  directoryUrl: eigenx.env('ACME_DIRECTORY'),
  externalAccountBinding: kid && { kid, hmacKey: await eigenx.getSecret('ACME_EAB_KEY') },
}

const tls = await getTlsCertificate(eigenx, {
  domain,
  store: isLocal ? undefined : await openStore(eigenx),
  port: Number(eigenx.env('HTTP_PORT') ?? 8880),
  ...ca,
})
const acmeAccounts = isLocal ? [] : await findAccounts(eigenx, ca)
const verification = wellKnown(eigenx, { domain })

async function respond(request, response) {
  const proof = await verification(request)
  if (proof === undefined) return proxy.forward(request, response)
  // Otherwise `inspect` would pass an app that has stopped.
  if (!(await proxy.isAppListening())) return response.writeHead(503).end()
  const body = JSON.stringify({ ...(await proof.json()), acmeAccounts })
  response.writeHead(proof.status, Object.fromEntries(proof.headers)).end(body)
}

const server = createServer(tls, (request, response) =>
  respond(request, response).catch(() => response.destroy()),
)
server.on('upgrade', proxy.forwardWebSocket)
server.listen(Number(eigenx.env('HTTPS_PORT') ?? 8443), isLocal ? domain : undefined, () =>
  process.stdout.write(`Listening on port ${server.address().port}\n`),
)
// Process 1 of a container ignores a signal that it does not handle.
process.on('SIGTERM', () => server.close(() => process.exit()))
