/** A mock Sigstore that signs build provenance, and a registry that serves it. @module */
import { createHash, sign } from 'node:crypto'
// The package's main module loads nock, which would intercept the HTTP requests of other test files.
import { initializeCA } from '@sigstore/mock/dist/fulcio/ca.js'
import { initializeCTLog } from '@sigstore/mock/dist/fulcio/ctlog.js'
import { initializeTLog } from '@sigstore/mock/dist/rekor/tlog.js'
import { initializeTSA } from '@sigstore/mock/dist/timestamp/tsa.js'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { listen } from '../../helper/kit.ts'

export const REPOSITORY = 'https://github.com/acme/app'
export const COMMIT = '9fceb02d0ae598e95dc970b74767f19372d61af8'
export const BUNDLE_TYPE = 'application/vnd.dev.sigstore.bundle.v0.3+json'
const WORKFLOW = 'https://github.com/shared/workflows/.github/workflows/build.yml@refs/heads/main'

const newKeys = () => createKeyPair('ec', { namedCurve: 'P-256' })
const base64 = (bytes: ArrayBufferView | string) =>
  (typeof bytes === 'string'
    ? Buffer.from(bytes)
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  ).toString('base64')
const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest()
const spkiOf = ({ publicKey }: ReturnType<typeof newKeys>) =>
  publicKey.export({ type: 'spki', format: 'der' })

/**
 * @param kind - The version of Rekor. As GitHub's own instance, a private one has a timestamp
 * authority in place of both logs.
 */
export async function createSigstore(kind: 'v1' | 'v2' | 'private' = 'v1') {
  const isPrivate = kind === 'private'
  const [ctKeys, logKeys] = [newKeys(), newKeys()]
  // The mock's root certificate is valid from the moment of its creation, so signing must be later.
  const clock = new Date((Math.floor(Date.now() / 1000) + 3600) * 1000)
  const ctLog = isPrivate ? undefined : await initializeCTLog(ctKeys, clock)
  const ca = await initializeCA(newKeys(), ctLog, clock)
  const tsa = kind === 'v1' ? undefined : await initializeTSA(newKeys(), clock)
  const log = await initializeTLog('https://rekor.example', logKeys, clock)
  const validFor = { start: '2020-01-01T00:00:00Z' }
  const logOf = (keys: typeof ctKeys) => ({
    baseUrl: 'https://rekor.example',
    hashAlgorithm: 'SHA2_256',
    publicKey: { rawBytes: base64(spkiOf(keys)), keyDetails: 'PKIX_ECDSA_P256_SHA_256', validFor },
    logId: { keyId: base64(sha256(spkiOf(keys))) },
  })
  const authority = (...chain: ArrayBufferView[]) => ({
    certChain: { certificates: chain.map((one) => ({ rawBytes: base64(one) })) },
    validFor,
  })
  const root = {
    tlogs: isPrivate ? [] : [logOf(logKeys)],
    ctlogs: isPrivate ? [] : [logOf(ctKeys)],
    certificateAuthorities: [authority(ca.rootCertificate)],
    timestampAuthorities: tsa ? [authority(tsa.intCertificate, tsa.rootCertificate)] : [],
  }
  /**
   * @param changes - Values of Fulcio's extensions, by their last OID number.
   * @param logged - What Rekor v2 records in place of the right values.
   */
  const attest = async (
    digest: string,
    changes: Record<number, string> = {},
    predicateType = 'https://slsa.dev/provenance/v1',
    logged: { digest?: string; algorithm?: string; content?: string; rawBytes?: string } = {},
  ) => {
    const keys = newKeys()
    const issuer = 'https://token.actions.githubusercontent.com'
    const claims = { 8: issuer, 9: WORKFLOW, 11: 'github-hosted', 12: REPOSITORY, 13: COMMIT }
    const certificate = await ca.issueCertificate({
      publicKey: new Uint8Array(spkiOf(keys)),
      subjectAltName: WORKFLOW,
      extensions: Object.entries({ ...claims, 14: 'refs/heads/main', 20: 'push', ...changes }).map(
        ([id, value]) => ({
          oid: `1.3.6.1.4.1.57264.1.${id}`,
          value,
        }),
      ),
    })
    const payloadType = 'application/vnd.in-toto+json'
    const payload = JSON.stringify({
      predicateType,
      subject: [{ digest: { sha256: digest.slice(7) } }],
    })
    const signed = `DSSEv1 ${payloadType.length} ${payloadType} ${payload.length} ${payload}`
    const sig = base64(sign('sha256', Buffer.from(signed), keys.privateKey))
    const payloadHash = { algorithm: 'sha256', value: sha256(payload).toString('hex') }
    const hashedRekordV002 = {
      data: {
        algorithm: logged.algorithm ?? 'SHA2_256',
        digest: logged.digest ?? base64(sha256(signed)),
      },
      signature: {
        content: logged.content ?? sig,
        verifier: { x509Certificate: { rawBytes: logged.rawBytes ?? base64(certificate) } },
      },
    }
    const body =
      kind === 'v2'
        ? { apiVersion: '0.0.2', kind: 'hashedrekord', spec: { hashedRekordV002 } }
        : {
            apiVersion: '0.0.1',
            kind: 'dsse',
            spec: { payloadHash, signatures: [{ signature: sig }] },
          }
    const entry = Object(Object.values(await log.log(body))[0])
    const { inclusionProof: proof, signedEntryTimestamp } = entry.verification
    const tlogEntry = {
      logIndex: String(entry.logIndex),
      logId: logOf(logKeys).logId,
      kindVersion: { kind: body.kind, version: body.apiVersion },
      ...(kind === 'v1' && {
        integratedTime: String(entry.integratedTime),
        inclusionPromise: { signedEntryTimestamp },
      }),
      inclusionProof: {
        ...proof,
        rootHash: base64(Buffer.from(proof.rootHash, 'hex')),
        checkpoint: { envelope: proof.checkpoint },
      },
      canonicalizedBody: entry.body,
    }
    const stamp = await tsa?.timestamp({
      artifactHash: sha256(Buffer.from(sig, 'base64')),
      hashAlgorithmOID: '2.16.840.1.101.3.4.2.1',
      nonce: 1,
      policyOID: '1.2.3',
      certReq: false,
    })
    return {
      mediaType: BUNDLE_TYPE,
      verificationMaterial: {
        certificate: { rawBytes: base64(certificate) },
        tlogEntries: isPrivate ? [] : [tlogEntry],
        ...(stamp && {
          timestampVerificationData: { rfc3161Timestamps: [{ signedTimestamp: base64(stamp) }] },
        }),
      },
      dsseEnvelope: { payloadType, payload: base64(payload), signatures: [{ sig }] },
    }
  }
  return { root, attest }
}

/** It has one repository, `app`. */
export async function startReferrersRegistry() {
  /** A number is an HTTP status, or 0 for a connection that ends without one. */
  const resources = new Map<string, string | number>()
  const server = await listen(({ url = '' }, response) => {
    const body = resources.get(url.replace('/v2/app/', '')) ?? 404
    if (body === 0) return void response.socket?.end('not HTTP\r\n\r\n')
    // The client does not wait that long, and so does not retry.
    if (typeof body === 'number') response.writeHead(body, { 'retry-after': '3600' }).end()
    else response.end(body)
  })
  const store = (kind: string, value: object) => {
    const digest = `sha256:${sha256(JSON.stringify(value)).toString('hex')}`
    resources.set(`${kind}/${digest}`, JSON.stringify(value))
    return digest
  }
  const attach = (digest: string, bundle: object, by: 'api' | 'tag' = 'api') => {
    const manifest = store('manifests', { layers: [{ digest: store('blobs', bundle) }] })
    resources.set(
      by === 'api' ? `referrers/${digest}` : `manifests/${digest.replace(':', '-')}`,
      JSON.stringify({ manifests: [{ digest: manifest, artifactType: BUNDLE_TYPE }] }),
    )
  }
  return { ...server, attach, store, resources, name: `${new URL(server.url).host}/app` }
}
