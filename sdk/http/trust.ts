/**
 * The trust store of our outgoing TLS connections: Node's default roots or the caller's CAs, without
 * the distrusted roots. It is passed to each connection, so the process's own settings stay as they are.
 *
 * The distrusted roots are put into the store as *rejected* anchors. OpenSSL looks for an issuer in the
 * store first, so a path through one fails also where another root has cross-signed it, while a path
 * that ends at a good root earlier is not affected. A check of `getPeerCertificate` could not do this:
 * that chain is the server's choice, not the one that was verified.
 * @module
 */
import { concatBytes, toBase64 } from '../bytes.ts'
import { defaultRoots } from './default-roots.ts'
import { DISTRUSTED_ROOTS } from './distrusted-roots.ts'

type CreateContext = typeof import('node:tls').createSecureContext
export type SecureContext = ReturnType<CreateContext>
type SecureContextOptions = NonNullable<Parameters<CreateContext>[0]>
type Der = ReturnType<typeof decode>

const decode = (base64: string) =>
  globalThis.process.getBuiltinModule('node:buffer').Buffer.from(base64, 'base64')

const PEM = /-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----([^-]+)-----END \1-----/g
/** OpenSSL's X509_CERT_AUX, which follows the certificate: reject for id-kp-serverAuth. Base64. */
const REJECT_FOR_SERVERS = 'MAygCgYIKwYBBQUHAwE='
/** Of pins, for one set of options. */
const MAX_CONTEXTS = 64

export type StoreEntry = { pem: string; der: Der }

export function splitCertificates(text: string): StoreEntry[] {
  return [...text.matchAll(PEM)].map(([pem, , body = '']) => ({
    pem,
    der: decode(body),
  }))
}

/** @returns A function that names the distrusted root whose key or subject a certificate has. */
export function matcherOf(distrusted = DISTRUSTED_ROOTS): (der: Der) => string | undefined {
  const { X509Certificate } = globalThis.process.getBuiltinModule('node:crypto')
  const roots = distrusted.map((pem) => {
    const { subject, publicKey } = new X509Certificate(pem)
    const name = /^CN=(.*)$/m.exec(subject)?.[1] ?? subject
    return { subject, name, key: publicKey.export({ type: 'spki', format: 'der' }) }
  })
  const subjectOf = (der: Der): string | undefined => {
    try {
      return new X509Certificate(der).subject
    } catch {
      return undefined
    }
  }
  // Searching the bytes first saves parsing a whole store.
  return (der) =>
    roots.find(
      ({ subject, name, key }) =>
        der.includes(key) || (der.includes(name) && subjectOf(der) === subject),
    )?.name
}

/**
 * @param roots - PEM texts of any number of certificates.
 * @param pins - SHA-256 fingerprints of the only roots to keep; none keeps all.
 * @returns The `ca` option of `node:tls`.
 */
export function buildStore(
  roots: readonly string[],
  pins: readonly string[] = [],
  distrusted = DISTRUSTED_ROOTS,
): string[] {
  const { createHash } = globalThis.process.getBuiltinModule('node:crypto')
  const distrustedName = matcherOf(distrusted)
  const isPinned = (der: Der): boolean =>
    pins.length === 0 || pins.includes(createHash('sha256').update(der).digest('hex'))
  const kept = roots
    .flatMap(splitCertificates)
    .filter(({ der }) => isPinned(der) && distrustedName(der) === undefined)
  const rejected = distrusted.flatMap(splitCertificates).map(({ der }) => {
    const body = toBase64(concatBytes(der, decode(REJECT_FOR_SERVERS)))
    const lines = body.replace(/.{1,64}/g, '$&\n')
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`
  })
  return [...rejected, ...new Set(kept.map(({ pem }) => pem))]
}

const NO_OPTIONS: SecureContextOptions = {}
const contexts = new WeakMap<object, { roots: unknown; byPins: Map<string, SecureContext> }>()

/**
 * The `secureContext` option of a connection. Making one takes some 50 ms, so it is kept for as long
 * as the `options` object lives.
 */
export function trustedContext(options = NO_OPTIONS, pins: readonly string[] = []): SecureContext {
  const roots = options.ca || defaultRoots()
  let known = contexts.get(options)
  if (known?.roots !== roots || known.byPins.size > MAX_CONTEXTS) {
    known = { roots, byPins: new Map() }
    contexts.set(options, known)
  }
  const key = JSON.stringify(pins)
  const context =
    known.byPins.get(key) ??
    globalThis.process
      .getBuiltinModule('node:tls')
      .createSecureContext({ ...options, ca: buildStore([roots].flat().map(String), pins) })
  known.byPins.set(key, context)
  return context
}
