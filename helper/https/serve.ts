/**
 * Serves HTTPS and the endpoint of `eigenx-tee inspect` for an app in another container of the pod.
 * Both ports open without a certificate, because a load balancer may pass the CA's challenge only then.
 * @module
 */
import { once } from 'node:events'
import type { Server } from 'node:https'
import { type Client, createClient, wellKnown } from '../../sdk/index.ts'
import type { AcmeAccountOptions, CertificateStore } from '../../sdk/tls.ts'
import { findAccounts } from './accounts.ts'
import { followCertificate, selfSignKey } from './certificate.ts'
import { log, throttle } from './log.ts'
import { createProxy } from './proxy.ts'
import { createSite, type Site } from './site.ts'

/** @param options - As for `holdFirstOrder`. */
export async function serve(
  openStore: (eigenx: Client) => Promise<CertificateStore>,
  { ordersAtOnce }: { ordersAtOnce: boolean },
): Promise<void> {
  let site: Site | undefined
  // Process 1 of a container ignores a signal that it does not handle.
  process.on('SIGTERM', () => drainAndExit(site?.server))

  const eigenx = createClient()
  const domain = eigenx.env('DOMAIN')
  if (!domain) throw new Error('DOMAIN is missing')
  const proxy = createProxy(eigenx.env('APP_PORT'), domain)
  const isLocal = domain === 'localhost'
  const ca = await readCa(eigenx)
  const selfSigned = await selfSignKey(eigenx, domain)
  const acmeAccounts = isLocal ? [] : await findAccounts(eigenx, ca)
  const prove = wellKnown(eigenx, { domain })
  site = createSite({ domain, selfSigned, proxy, prove, acmeAccounts, log: throttle(log) })

  const httpsPort = Number(eigenx.env('HTTPS_PORT') ?? 8443)
  const use = listenOnFirstUse(site, httpsPort, isLocal ? domain : undefined)
  if (isLocal) return use(selfSigned.cert)
  const port = Number(eigenx.env('HTTP_PORT') ?? 8880)
  const store = await openStore(eigenx)
  await followCertificate(eigenx, { ...ca, domain, port, store, ordersAtOnce }, use)
}

async function readCa(eigenx: Client): Promise<AcmeAccountOptions> {
  const directoryUrl = eigenx.env('ACME_DIRECTORY')
  const kid = eigenx.env('ACME_EAB_KID')
  if (!kid) return { directoryUrl }
  const hmacKey = await eigenx.getSecret('ACME_EAB_KEY')
  return { directoryUrl, externalAccountBinding: { kid, hmacKey } }
}

/** The port opens after the store has been read, so that a restart shows no self-signed certificate. */
function listenOnFirstUse({ server, useCertificate }: Site, port: number, host?: string) {
  let opened: Promise<number> | undefined
  let isServing = false
  function announce(line: (port: number) => string): void {
    opened ??= once(server.listen(port, host), 'listening').then(
      () => Object(server.address()).port,
    )
    // A port that cannot be opened ends the process, as an unhandled rejection.
    void opened.then((actual) => process.stdout.write(`${line(actual)}\n`))
  }
  return (cert: string | undefined): void => {
    if (cert !== undefined) {
      useCertificate(cert)
      // Scripts wait for this line before they visit the app.
      if (!isServing) announce((actual) => `Listening on port ${actual}`)
      isServing = true
    } else if (opened === undefined)
      announce((actual) => `Port ${actual} serves only the proof until there is a certificate`)
  }
}

/** kubelet kills the process at the end of the pod's grace period. */
function drainAndExit(server: Server | undefined): void {
  if (server === undefined) process.exit()
  server.close(() => process.exit())
}
