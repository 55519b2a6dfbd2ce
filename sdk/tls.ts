/**
 * `eigenx-tee-sdk/tls`: a certificate from an ACME CA (RFC 8555) for a key that never leaves the
 * app's pods. All replicas derive the same account key and TLS key, so they share one certificate.
 * Needs the package `acme-client`.
 * @module
 */
import { createPrivateKey } from 'node:crypto'
import { createSecureContext, type SecureContext } from 'node:tls'
import type { Client } from './client/client.ts'
import { EigenxError } from './errors.ts'
import { secretPem } from './node/secret-pem.ts'
import { selfSign } from './node/self-signed.ts'
import { type AcmeAccountOptions, type DnsProvider, openAcme } from './tls/acme.ts'
import { type CertificateStore, openEntries } from './tls/entries.ts'
import { serveChallenges, thumbprintOf } from './tls/http-01.ts'
import { type RenewalDeps, type StartHooks, startRenewal, unavailable } from './tls/renewal.ts'
import { systemClock } from './tls/retry.ts'

export type { AcmeAccountOptions, CertificateStore, DnsProvider }

/** A `Client`, or a stand-in for tests. Without the optional methods there is one generation. */
export type TlsClient = Pick<Client, 'getTlsKey'> & {
  getGenerations?(): Promise<readonly number[]>
  generation?(generation: number): Pick<Client, 'getTlsKey'>
}

export type TlsCertificateOptions = AcmeAccountOptions & {
  /** Lower case. `*.example.com` needs `dns`. `localhost` gets a self-signed certificate. */
  domain: string
  /**
   * Keeps the certificate across restarts and replicas. Without it each start orders a new one, and
   * Let's Encrypt issues five a week. Entries are authenticated and hold no secret.
   * @default none
   */
  store?: CertificateStore | undefined
  /** For HTTP-01 challenges. Other requests there are redirected to HTTPS. @default 80 */
  port?: number | undefined
  /** Writes the DNS records of DNS-01 challenges. @default none, so HTTP-01 is used */
  dns?: DnsProvider | undefined
  /**
   * Called for each failure that is not thrown, such as a failed renewal. The current certificate
   * stays in service. @default a line on standard error
   */
  onError?: ((error: EigenxError<'TLS_CERTIFICATE_UNAVAILABLE'>) => unknown) | undefined
  /**
   * Called when a new certificate is served. `explanationUrl` is the CA's reason for the timing.
   * @default none
   */
  onRenewal?:
    | ((renewal: { cert: string; explanationUrl: string | undefined }) => unknown)
    | undefined
  /** Stops renewal and closes the port. @default none */
  signal?: AbortSignal | undefined
}

/** Options for `createServer` of `node:https`. `SNICallback` serves the newest certificate. */
export type TlsCertificate = {
  key: Buffer
  cert: string
  SNICallback: (name: string, done: (error: null, context: SecureContext) => void) => void
}

/**
 * Loads or orders a certificate, and renews it in the background.
 * @example
 * ```ts
 * const tls = await getTlsCertificate(createClient(), { domain: 'app.example.com', store })
 * createServer(tls, (request, response) => response.end('hello')).listen(443)
 * ```
 * @throws EigenxError TLS_CERTIFICATE_UNAVAILABLE; CONFIG_INVALID if the port is taken
 */
export async function getTlsCertificate(
  client: TlsClient,
  options: TlsCertificateOptions,
): Promise<TlsCertificate> {
  const { domain, onError = logError, onRenewal } = options
  const failed = new AbortController()
  const signal = AbortSignal.any([failed.signal, options.signal ?? failed.signal])
  const key = createPrivateKey((await client.getTlsKey({ domain })).privateKey)
  const pem = secretPem(key)
  let context: SecureContext
  const report: RenewalDeps['report'] = (error) => void notify(() => onError(error))
  const serve: RenewalDeps['serve'] = (cert, explanationUrl) => {
    context = createSecureContext({ key: pem, cert })
    void notify(() => onRenewal?.({ cert, explanationUrl }))
  }
  try {
    const cert =
      domain === 'localhost'
        ? await selfSign(key, { type: 'dns', value: domain })
        : await startAcme(client, options, { domain, key, signal, report, serve })
    context = createSecureContext({ key: pem, cert })
    if (ignoresSniCallback()) report(renewalsNotServed(domain))
    return { key: pem, cert, SNICallback: (_, done) => done(null, context) }
  } catch (error) {
    // A second attempt needs the port.
    failed.abort()
    throw error
  }
}

/**
 * The URL of the app's ACME account, for `accounturi` in a CAA record (RFC 8657). Creates the account
 * if there is none.
 * @throws EigenxError TLS_CERTIFICATE_UNAVAILABLE
 * @example
 * ```ts
 * const accountUrl = await getAcmeAccountUrl(createClient())
 * ```
 */
export async function getAcmeAccountUrl(
  client: Pick<Client, 'getTlsKey'>,
  options: AcmeAccountOptions = {},
): Promise<string> {
  const acme = await openAcme(await accountKeyOf(client), options)
  return await acme.accountUrl().catch((cause: unknown) => {
    throw unavailable('', 'no ACME account', cause)
  })
}

function ignoresSniCallback(): boolean {
  return /^(0|1\.[0-3])\./.test(process.versions.bun ?? '')
}

function renewalsNotServed(domain: string): EigenxError<'TLS_CERTIFICATE_UNAVAILABLE'> {
  const message = 'this version of Bun serves a renewed certificate only after a restart'
  const hint = 'Use Bun 1.4 or later.'
  return new EigenxError('TLS_CERTIFICATE_UNAVAILABLE', message, { domain }, { hint })
}

async function startAcme(
  client: TlsClient,
  options: TlsCertificateOptions & { internalHooks?: StartHooks },
  deps: Omit<RenewalDeps, 'entries' | 'issuer'>,
): Promise<string> {
  const { domain, key, signal } = deps
  const { dns, port = 80, store = new Map<string, string>() } = options
  const accountKey = await accountKeyOf(client)
  const acme = await openAcme(accountKey, options, systemClock(signal))
  const own = thumbprintOf(accountKey)
  // During a key rotation, the challenge of a new pod may reach an old one. The store says whose
  // it is, but is not trusted: it only chooses among accounts that this pod has derived.
  const ordering = `tls/${domain}/account`
  if (dns === undefined) {
    const newer = await newerThumbprints(client)
    const thumbprint = async (): Promise<string> => {
      const named = newer.length === 0 ? own : await store.get(ordering)
      return newer.find((one) => one === named) ?? own
    }
    await serveChallenges(() => thumbprint().catch(() => own), { domain, port, signal })
  }
  const order = async (previous: string | undefined): Promise<string> => {
    try {
      if (dns === undefined) await store.set(ordering, own)
    } catch {
      // Only pods of an older key generation need the entry, so a full store does not stop the order.
    }
    return await unlessAborted(acme.order({ domain, key, dns, previous }), signal)
  }
  return await startRenewal({
    ...deps,
    hooks: options.internalHooks,
    entries: openEntries(store, { domain, key, directoryUrl: acme.directoryUrl }),
    issuer: { order, advise: acme.advise },
  })
}

async function accountKeyOf(client: Pick<Client, 'getTlsKey'>): Promise<string> {
  return (await client.getTlsKey({ kind: 'acme-account' })).privateKey
}

/** Never of an older generation: its account key may have leaked. */
async function newerThumbprints(client: TlsClient): Promise<string[]> {
  const [active = 0, ...others] = (await client.getGenerations?.()) ?? []
  const newer = others.filter((generation) => generation > active)
  const keys = await Promise.all(
    newer.map((one) => accountKeyOf(client.generation?.(one) ?? client)),
  )
  return keys.map(thumbprintOf)
}

/** acme-client takes no signal. */
function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason)
    if (signal.aborted) abort()
    signal.addEventListener('abort', abort)
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}

/** A listener that throws must not end renewal. */
async function notify(listener: () => unknown): Promise<void> {
  try {
    await listener()
  } catch (error) {
    logError(new Error(`a TLS listener failed: ${error}`))
  }
}

function logError({ message }: Error): void {
  // biome-ignore lint/suspicious/noConsole: there is no caller to throw to
  console.error(`eigenx-tee: ${message}`)
}
