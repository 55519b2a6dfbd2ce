/**
 * An app that package.long.test.ts runs against the installed package. It calls every export entry
 * and prints the results by entry, as JSON.
 */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { get } from 'node:https'
import { text } from 'node:stream/consumers'
import { createClient, toHex } from 'eigenx-tee'
import { encryptForApp } from 'eigenx-tee/browser'
import { encryptForKey } from 'eigenx-tee/delegation'
import { parseKmsConfig } from 'eigenx-tee/kms'
import { createPeers } from 'eigenx-tee/peers'
import { toPkcs12 } from 'eigenx-tee/pkcs12'
import { encodeInitdata, parseInitdata } from 'eigenx-tee/policy'
import { toSolanaKeypair } from 'eigenx-tee/solana'
import { openStorage } from 'eigenx-tee/storage'
import { createSimulator } from 'eigenx-tee/testing'
import { getTlsCertificate } from 'eigenx-tee/tls'
import { recogniseEvidence } from 'eigenx-tee/verify'
import { toViemAccount } from 'eigenx-tee/viem'
import forge from 'node-forge'

const simulator = await createSimulator({ operators: 2 })
const client = createClient({ endpoint: simulator.endpoint })
const calls = {
  '.': () => client.getMnemonic(),
  './testing': () => simulator.client.getMnemonic(),
  './viem': async () => (await toViemAccount(client)).address,
  './solana': async () => (await toSolanaKeypair(client)).publicKey.toBase58(),
  './browser': async () => {
    const { appId, masterPublicKey } = (await client.info()).origin
    return encryptForApp({ appId, masterPublicKey, data: 'text' }).length
  },
  './delegation': async () => {
    const { publicKey } = await client.getKey('platform', { algorithm: 'secp256k1' })
    return encryptForKey({ publicKey: toHex(publicKey), data: 'text' }).ciphertext
  },
  './pkcs12': async () => {
    const { privateKey } = await client.getKey('signer', { algorithm: 'rsa-2048' })
    const key = forge.pki.privateKeyFromAsn1(fromDer(privateKey))
    const certificate = forge.pki.createCertificate()
    certificate.publicKey = forge.pki.setRsaPublicKey(key.n, key.e)
    certificate.sign(key)
    const certificates = [forge.pki.certificateToPem(certificate)]
    const file = toPkcs12({ privateKey, certificates, password: 'secret' })
    return forge.pkcs12.pkcs12FromAsn1(fromDer(file), 'secret').safeContents.length
  },
  './peers': async () => {
    const { createServer, agent } = await createPeers(client)
    const server = createServer((_, response) => response.end('peer')).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const request = get(`https://127.0.0.1:${server.address().port}`, { agent })
    const body = await text((await once(request, 'response'))[0])
    server.close().closeAllConnections()
    return body
  },
  './storage': async () => {
    const { encrypt, decrypt } = await openStorage(client, { name: 'notes' })
    return await text(decrypt('a', encrypt('a', 'stored')))
  },
  './tls': async () =>
    new X509Certificate((await getTlsCertificate(client, { domain: 'localhost' })).cert)
      .subjectAltName,
  './verify': async () =>
    recogniseEvidence(Buffer.from((await client.attest('nonce')).evidence)).parse().report.length,
  './kms': async () => parseKmsConfig('['),
  './policy': () => {
    const toml = 'algorithm = "sha384"\nversion = "0.1.0"\n[data]\n'
    return parseInitdata(Buffer.from(encodeInitdata(Buffer.from(toml)))).digest.length
  },
}

try {
  const results = { addresses: await client.getAddresses({ count: 1 }) }
  for (const [entry, call] of Object.entries(calls))
    results[entry] = await Promise.resolve()
      .then(call)
      .catch(({ message }) => ({ error: message }))
  process.stdout.write(JSON.stringify(results))
} finally {
  await simulator.stop()
}

function fromDer(bytes) {
  return forge.asn1.fromDer(Buffer.from(bytes).toString('binary'))
}
