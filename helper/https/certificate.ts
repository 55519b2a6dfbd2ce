/** The sidecar's certificates: a self-signed one, then the stored one and each new one. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import type { StartHooks } from '../../sdk/tls/renewal.ts'
import {
  type CertificateStore,
  getTlsCertificate,
  type TlsCertificate,
  type TlsCertificateOptions,
  type TlsClient,
} from '../../sdk/tls.ts'
import { holdFirstOrder } from './first-order.ts'
import { log, messageOf } from './log.ts'
import { findRoute } from './route.ts'

const RETRY_MS = 5000
/** After this time, the port opens without the store's certificate. */
const STORE_MS = 10_000

/** The certificate names `localhost`, but has the domain's key, which the proof is about. */
export function selfSignKey(eigenx: TlsClient, domain: string): Promise<TlsCertificate> {
  const client = { getTlsKey: () => eigenx.getTlsKey({ domain }) }
  return getTlsCertificate(client, { domain: 'localhost' })
}

/**
 * Outlasts a missing DNS record, and a CA or a store that fails. A wrong setting rejects.
 * @param use - Gets each certificate to serve, or `undefined` when none could be loaded. The first call does not wait for the CA.
 */
export async function followCertificate(
  eigenx: TlsClient,
  options: TlsCertificateOptions & { store: CertificateStore; ordersAtOnce: boolean },
  use: (cert: string | undefined) => void,
): Promise<void> {
  const { domain, store, ordersAtOnce } = options
  const { privateKey } = await eigenx.getTlsKey({ kind: 'acme-account' })
  const first = holdFirstOrder({
    store,
    domain,
    log,
    ordersAtOnce,
    findRoute: () => findRoute(domain, privateKey),
  })
  const report = (error: unknown) => log(messageOf(error))
  const hooked: TlsCertificateOptions & { internalHooks: StartHooks } = {
    ...options,
    store: first.store,
    onError: (error) => first.isWaiting() || report(error),
    onRenewal: ({ cert }) => use(cert),
    internalHooks: {
      onLoad: use,
      async beforeRetry(error) {
        use(undefined)
        report(error)
        await first.recordFailure().catch(report)
        await sleep(RETRY_MS)
      },
    },
  }
  const slowStore = setTimeout(() => use(undefined), STORE_MS)
  const { cert } = await getTlsCertificate(eigenx, hooked).finally(() => clearTimeout(slowStore))
  first.finish()
  use(cert)
}
