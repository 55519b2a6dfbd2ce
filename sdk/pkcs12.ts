/**
 * `eigenx-tee-sdk/pkcs12`: an RSA key of `getKey` with its certificates as one file, as Java and others
 * take it. Node only.
 * @module
 */
import forge from 'node-forge'
import { requestInvalid } from './crypto/invalid.ts'

export type Pkcs12Input = {
  /** PKCS#8 DER of an RSA key, as `getKey` gives it. */
  privateKey: Uint8Array
  /** PEM, the leaf first; of RSA keys, all of them. */
  certificates: readonly string[]
  /** Encrypts the private key in the file. It must not be empty. */
  password: string
  /** The entry's name in a keystore, which Java calls its alias. @default none */
  friendlyName?: string
}

/**
 * A PKCS#12 file under PBES2 with AES-256. Salts and IVs are fresh, so the bytes differ from call
 * to call.
 * @throws REQUEST_INVALID when a part does not parse, the leaf is not of this key, or the password
 *   is empty.
 * @example
 * ```ts
 * const { privateKey } = await createClient().getKey('tls/app', { algorithm: 'rsa-3072' })
 * const file = toPkcs12({ privateKey, certificates: [leafPem, intermediatePem], password })
 * ```
 */
export function toPkcs12(input: Pkcs12Input): Uint8Array {
  const { privateKey, certificates, password, friendlyName } = input
  if (password === '') throw requestInvalid('password', 'a PKCS#12 file needs a password')
  const key = parsePart('privateKey', () => forge.pki.privateKeyFromAsn1(fromDer(privateKey)))
  const chain = certificates.map((pem) =>
    parsePart('certificates', () => forge.pki.certificateFromPem(pem)),
  )
  const leafKey = chain[0]?.publicKey
  if (leafKey === undefined || !('n' in leafKey) || !leafKey.n.equals(key.n))
    throw requestInvalid('certificates', 'the first certificate is not of this key')
  const asn1 = forge.pkcs12.toPkcs12Asn1(key, chain, password, {
    algorithm: 'aes256',
    count: 100_000,
    saltSize: 16,
    ...(friendlyName === undefined ? {} : { friendlyName }),
  })
  return toDer(asn1)
}

function parsePart<T>(path: string, parse: () => T): T {
  try {
    return parse()
  } catch (cause) {
    throw requestInvalid(path, `${path} does not parse`, cause)
  }
}

function fromDer(der: Uint8Array): forge.asn1.Asn1 {
  return forge.asn1.fromDer(Buffer.from(der).toString('latin1'))
}

/** node-forge has bytes as text of the characters 0 to 255. */
function toDer(asn1: forge.asn1.Asn1): Uint8Array {
  return Uint8Array.from(forge.asn1.toDer(asn1).getBytes(), (char) => char.charCodeAt(0))
}
