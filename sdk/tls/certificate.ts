/** What is read from a PEM certificate chain. @module */
import { type KeyObject, X509Certificate } from 'node:crypto'
import { Duplex, PassThrough } from 'node:stream'
import { connect, createSecureContext, TLSSocket } from 'node:tls'
import { AsnConvert } from '@peculiar/asn1-schema'
import {
  AuthorityKeyIdentifier,
  Certificate,
  id_ce_authorityKeyIdentifier,
} from '@peculiar/asn1-x509'
import { trustedContext } from '../http/trust.ts'
import { secretPem } from '../node/secret-pem.ts'

/** Unix milliseconds. */
export type Period = { start: number; end: number }

export type Subject = { domain: string; key: KeyObject }

/** @returns `undefined` for anything but a chain for this key and domain. */
export function validityOf(pem: string, { domain, key }: Subject): Period | undefined {
  try {
    const certificate = new X509Certificate(pem)
    // Parses the rest of the chain.
    createSecureContext({ cert: pem })
    if (!certificate.checkPrivateKey(key) || !certificate.checkHost(hostOf(domain)))
      return undefined
    return { start: Date.parse(certificate.validFrom), end: Date.parse(certificate.validTo) }
  } catch {
    return undefined
  }
}

/** The identifier of RFC 9773, section 4.1; `undefined` without an authority key identifier. */
export function renewalIdOf(pem: string): string | undefined {
  const { tbsCertificate } = AsnConvert.parse(new X509Certificate(pem).raw, Certificate)
  const extension = tbsCertificate.extensions?.find(
    ({ extnID }) => extnID === id_ce_authorityKeyIdentifier,
  )
  const issuer = extension && AsnConvert.parse(extension.extnValue, AuthorityKeyIdentifier)
  if (issuer?.keyIdentifier === undefined) return undefined
  // The serial number as in DER, with its leading zero byte.
  return [issuer.keyIdentifier.buffer, tbsCertificate.serialNumber]
    .map((bytes) => Buffer.from(bytes).toString('base64url'))
    .join('.')
}

/**
 * Whether this process would accept the chain from a server, with its root store and
 * NODE_EXTRA_CA_CERTS but no distrusted root. Node validates paths only in a handshake, so one runs in memory.
 */
export function isTrusted(pem: string, { domain, key }: Subject): Promise<boolean> {
  const [up, down] = [new PassThrough(), new PassThrough()]
  const server = new TLSSocket(Duplex.from({ readable: up, writable: down }), {
    isServer: true,
    secureContext: createSecureContext({ key: secretPem(key), cert: pem }),
  })
  const client = connect({
    socket: Duplex.from({ readable: down, writable: up }),
    servername: hostOf(domain),
    rejectUnauthorized: true,
    secureContext: trustedContext(),
  })
  return new Promise<boolean>((resolve) => {
    client.once('secureConnect', () => resolve(client.authorized))
    for (const socket of [client, server]) socket.on('error', () => resolve(false))
  }).finally(() => {
    for (const socket of [client, server]) socket.destroy()
  })
}

function hostOf(domain: string): string {
  return domain.replace('*', 'any')
}
