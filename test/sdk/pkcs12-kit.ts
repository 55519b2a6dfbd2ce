import 'reflect-metadata'
import * as x509 from '@peculiar/x509'

/** @param pair - PKCS#8 and SPKI. */
export async function selfSigned(pair: {
  privateKey: Uint8Array
  publicKey: Uint8Array
}): Promise<string> {
  const algorithm = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }
  const [key, spki] = [Buffer.from(pair.privateKey), Buffer.from(pair.publicKey)]
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: '01',
    name: 'CN=app',
    notBefore: new Date(0),
    notAfter: new Date(4e12),
    signingAlgorithm: algorithm,
    keys: {
      privateKey: await crypto.subtle.importKey('pkcs8', key, algorithm, false, ['sign']),
      publicKey: await crypto.subtle.importKey('spki', spki, algorithm, true, ['verify']),
    },
  })
  return certificate.toString('pem')
}
