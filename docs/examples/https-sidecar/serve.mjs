/** Serves HTTPS and the endpoint of `eigenx-tee inspect` for an app in another container of the pod. */
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient, wellKnown } from 'eigenx-tee-sdk'
import { getTlsCertificate } from 'eigenx-tee-sdk/tls'
import { findAccounts } from './accounts.mjs'
import { holdFirstOrder } from './first-order.mjs'
import { createLimitedServer } from './limits.mjs'
import { createProxy } from './proxy.mjs'
import { findRoute } from './route.mjs'

/** @import { IncomingMessage, ServerResponse } from 'node:http' */
/** @import { Client } from 'eigenx-tee-sdk' */
/** @import { CertificateStore, TlsCertificateOptions } from 'eigenx-tee-sdk/tls' */

const RETRY_MS = 5000
/** After SIGTERM, for the requests in progress. */
const DRAIN_MS = 10_000

/** @param {string} line */
const log = (line) => void process.stderr.write(`${line}\n`)

/**
 * @param {(eigenx: Client) => Promise<CertificateStore>} openStore
 * @param {{ ordersAtOnce: boolean }} options As for `holdFirstOrder`.
 */
export async function serve(openStore, { ordersAtOnce }) {
  /** @type {() => void} */
  let stop = () => process.exit()
  // Process 1 of a container ignores a signal that it does not handle.
  process.on('SIGTERM', () => stop())

  const eigenx = createClient()
  const domain = eigenx.env('DOMAIN')
  if (!domain) throw new Error('DOMAIN is missing')
  const proxy = createProxy(eigenx.env('APP_PORT'), domain)
  const isLocal = domain === 'localhost'
  const kid = eigenx.env('ACME_EAB_KID')
  const ca = {
    directoryUrl: eigenx.env('ACME_DIRECTORY'),
    ...(kid && {
      externalAccountBinding: { kid, hmacKey: await eigenx.getSecret('ACME_EAB_KEY') },
    }),
  }
  /** @type {((cert: string) => void) | undefined} */
  let renew
  /** @type {TlsCertificateOptions} */
  const options = {
    ...ca,
    domain,
    port: Number(eigenx.env('HTTP_PORT') ?? 8880),
    onRenewal: ({ cert }) => renew?.(cert),
  }
  const tls = isLocal
    ? await getTlsCertificate(eigenx, options)
    : await awaitCertificate(eigenx, options, await openStore(eigenx), ordersAtOnce)
  const acmeAccounts = isLocal ? [] : await findAccounts(eigenx, ca)
  const verification = wellKnown(eigenx, { domain })

  /**
   * @param {IncomingMessage} request
   * @param {ServerResponse} response
   */
  async function respond(request, response) {
    const pending = verification(request)
    if (pending === undefined) return proxy.forward(request, response)
    const proof = await pending
    // Otherwise `inspect` would pass an app that has stopped.
    if (!(await proxy.isAppListening())) return void response.writeHead(503).end()
    const body = JSON.stringify({ ...(await proof.json()), acmeAccounts })
    response.writeHead(proof.status, Object.fromEntries(proof.headers)).end(body)
  }

  const server = createLimitedServer(
    tls,
    (request, response) => void respond(request, response).catch(() => response.destroy()),
    proxy.forwardWebSocket,
  )
  // A client that sends no SNI gets the server's own certificate.
  renew = (cert) => server.setSecureContext({ key: tls.key, cert })
  server.listen(Number(eigenx.env('HTTPS_PORT') ?? 8443), isLocal ? domain : undefined, () =>
    process.stdout.write(`Listening on port ${Object(server.address()).port}\n`),
  )
  const exit = stop
  stop = () => {
    server.close(exit)
    setTimeout(exit, DRAIN_MS)
  }
}

/**
 * Outlasts a missing DNS record, and a CA or a store that fails. Only a wrong setting ends the process.
 * @param {Client} eigenx
 * @param {TlsCertificateOptions} options
 * @param {CertificateStore} store
 * @param {boolean} ordersAtOnce
 */
async function awaitCertificate(eigenx, options, store, ordersAtOnce) {
  const { domain } = options
  const { privateKey } = await eigenx.getTlsKey({ kind: 'acme-account' })
  const first = holdFirstOrder({
    ...{ store, domain, log, ordersAtOnce },
    findRoute: () => findRoute(domain, privateKey),
  })
  /** @param {unknown} error */
  const report = (error) => log(Object(error).shortMessage ?? String(error))
  /** @param {Error} error */
  const onError = (error) => first.isWaiting() || report(error)
  for (;;) {
    try {
      const tls = await getTlsCertificate(eigenx, { ...options, store: first.store, onError })
      first.finish()
      return tls
    } catch (error) {
      if (Object(error).code === 'CONFIG_INVALID') throw error
      report(error)
      await first.recordFailure().catch(report)
      await sleep(RETRY_MS)
    }
  }
}
