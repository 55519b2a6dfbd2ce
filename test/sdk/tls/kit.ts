/** A pod's TLS keys by key generation, and certificates for them. */
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto'
import { encodeCertificatePem } from '../../../certs/x509/pem.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import type { TlsClient } from '../../../sdk/tls.ts'
import { makeCertificate, makeKeys } from '../../../toolkit/sim/certificates.ts'

export const HOUR_MS = 3_600_000

/** @returns Makes clients of one app, for pods that list these generations. */
export function createApp(): (...generations: number[]) => TlsClient {
  const keys = new Map<string, string>()
  const origin = { appId: '', masterPublicKey: '', threshold: 3, operators: 4 }
  const clientOf = (generation: number, listed: number[]): TlsClient => ({
    getTlsKey: async (request) => {
      const label = JSON.stringify([generation, request])
      const { privateKey: fresh } = createKeyPair('ec', { namedCurve: 'P-256' })
      const privateKey = keys.get(label) ?? `${fresh.export({ type: 'pkcs8', format: 'pem' })}`
      keys.set(label, privateKey)
      return { kind: 'kind' in request ? request.kind : 'tls', privateKey, publicKey: '', origin }
    },
    getGenerations: async () => listed,
    generation: (other) => clientOf(other, listed),
  })
  return (active = 0, ...others) => clientOf(active, [active, ...others])
}

export const tlsKeyOf = async (pod: TlsClient, domain: string): Promise<KeyObject> =>
  createPrivateKey((await pod.getTlsKey({ domain })).privateKey)

/** Signed by a CA that nobody trusts. */
export async function certificateFor(
  key: KeyObject,
  domain: string,
  hours = 72,
  pastHours = 0,
): Promise<string> {
  const spki = createPublicKey(key).export({ type: 'spki', format: 'der' })
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256' }
  const der = await makeCertificate({
    subject: `CN=${domain}`,
    issuer: 'CN=staging',
    publicKey: await crypto.subtle.importKey('spki', spki, algorithm, true, ['verify']),
    signingKey: (await makeKeys('P-256')).privateKey,
    signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
    notBefore: Date.now() / 1000 - pastHours * 3600,
    notAfter: Date.now() / 1000 + hours * 3600,
  })
  return encodeCertificatePem(der)
}
