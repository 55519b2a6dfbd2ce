/**
 * `eigenx-tee-sdk/peers`: mTLS between apps that identify each other by app id, without a CA or DNS
 * names. For Node, Deno and Bun.
 *
 * A pod's self-signed certificate names its app in a URI SAN, as SPIFFE does:
 * `eigenx-tee:<app id>:<signature>`. The signature is a key proof for the certificate's key, which
 * anyone with the master public key verifies offline. That check replaces chain validation, and runs
 * before any application data is sent or read.
 * @module
 */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import type { RequestListener } from 'node:http'
import type { Agent, Server } from 'node:https'
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { verifyKeyProof } from './browser.ts'
import { bytesToHex, parseAnyBase64, parseHex, toBase64Url } from './bytes.ts'
import { PEER_KEY, PEER_KIND } from './client/algorithms.ts'
import type { Client } from './client/client.ts'
import type { KeyOrigin } from './client/types.ts'
import { isGeneration } from './crypto/generation.ts'
import { configInvalid, EigenxError } from './errors.ts'
import { secretPem } from './node/secret-pem.ts'
import { selfSign } from './node/self-signed.ts'
import { createVerifyingAgent, createVerifyingServer } from './peers/https.ts'
import { enforcesPeerChecks } from './peers/self-test.ts'

export type PeersOptions = {
  /** Apps whose pods may be at the other end. @default this app */
  appIds?: readonly string[] | undefined
  /**
   * The master public key of those apps' operators, as 192 hex digits.
   * @default that of this app
   */
  masterPublicKey?: string | undefined
  /**
   * Accepted key generations, by app id. List two only during a planned rotation: a leaked key
   * authenticates for as long as its generation is listed.
   * @default the active generation for this app, 0 for others
   */
  generations?: Readonly<Record<string, readonly number[]>> | undefined
}

export type Peers = {
  /**
   * An HTTPS server that drops every connection not from a pod of `appIds`.
   * @example peers.createServer((request, response) => response.end('hello')).listen(8443)
   */
  createServer(listener: RequestListener): Server
  /** For `node:https`: a request reaches a pod of any app in `appIds`, or fails. */
  agent: Agent
  /**
   * As `agent`, but a request reaches only this app. Use it whenever `appIds` lists several: the
   * network decides where a connection goes.
   * @throws EigenxError CONFIG_INVALID if `appIds` does not list it
   * @example get('https://prices.internal:8443/', { agent: peers.agentFor(prices) }, onResponse)
   */
  agentFor(appId: string): Agent
  /** For `node:tls`: call `verifyPeer` before you read or write. */
  options: { key: Buffer; cert: string; requestCert: true; rejectUnauthorized: false }
  /**
   * @returns The id of the app at the other end.
   * @throws EigenxError APP_ID_MISMATCH
   * @example const caller = peers.verifyPeer(request.socket)
   */
  verifyPeer(socket: Socket): string
}

type AcceptedPeers = {
  appIds: readonly string[]
  masterPublicKey: string
  generationsOf(appId: string): readonly number[]
}

const PEER_SAN = /^URI:eigenx-tee:(0x[0-9a-fA-F]{40}):([0-9a-f]{192})$/

/**
 * Derives this app's peer certificate, which is the same for all its pods.
 * @example
 * ```ts
 * const peers = await createPeers(createClient(), { appIds: [prices] })
 * peers.createServer((request, response) => response.end('hello')).listen(8443)
 * get('https://prices.internal:8443/', { agent: peers.agentFor(prices) }, (response) => …)
 * ```
 * @throws EigenxError VERSION_UNSUPPORTED on a runtime that would not enforce the checks
 */
export async function createPeers(
  client: Pick<Client, 'getKey' | 'proveKey'>,
  expected: PeersOptions = {},
): Promise<Peers> {
  // `origin` names this pod's own app, master public key and key generation.
  const { tlsOptions, origin } = await deriveCertificate(client)
  const accepted = withDefaults(expected, origin)
  await requireEnforcedChecks(tlsOptions)

  // A proof costs a pairing, and apps call this for every request.
  const identified = new WeakMap<Socket, string>()
  const verifyPeer: Peers['verifyPeer'] = (socket) => {
    const peer = identified.get(socket) ?? identify(socket, accepted)
    identified.set(socket, peer)
    return peer
  }

  return {
    options: tlsOptions,
    verifyPeer,
    agent: createVerifyingAgent(tlsOptions, verifyPeer),
    agentFor: createAgentFor(tlsOptions, accepted.appIds, verifyPeer),
    createServer: (listener) => createVerifyingServer(tlsOptions, verifyPeer, listener),
  }
}

async function deriveCertificate(
  client: Pick<Client, 'getKey' | 'proveKey'>,
): Promise<{ tlsOptions: Peers['options']; origin: KeyOrigin }> {
  const { path, algorithm } = PEER_KEY
  const [key, proof] = await Promise.all([
    client.getKey(path, { algorithm }),
    client.proveKey(path, { algorithm }),
  ])

  // In a JWK, `x` is the public key and `d` the private key.
  const jwk = { kty: 'OKP', crv: 'Ed25519', x: toBase64Url(proof.key) }
  const privateKey = createPrivateKey({
    format: 'jwk',
    key: { ...jwk, d: toBase64Url(key.privateKey) },
  })
  key.wipe()

  const uri = `eigenx-tee:${proof.origin.appId}:${bytesToHex(proof.signature)}`
  const tlsOptions: Peers['options'] = {
    key: secretPem(privateKey),
    cert: await selfSign(privateKey, { type: 'url', value: uri }),
    requestCert: true,
    // No CA signs these certificates: `verifyPeer` checks the key proof instead.
    rejectUnauthorized: false,
  }
  return { tlsOptions, origin: proof.origin }
}

/** The pod connects to itself, to see whether this runtime enforces the checks of a peer. */
async function requireEnforcedChecks(tlsOptions: Peers['options']): Promise<void> {
  const { raw } = new X509Certificate(tlsOptions.cert)
  const verifyOwn = (socket: Socket): void => {
    if (!certificateOf(socket)?.raw.equals(raw)) throw mismatch('', 'the peer is not this pod')
  }
  if (!(await enforcesPeerChecks(tlsOptions, verifyOwn))) throw unsupportedRuntime()
}

function createAgentFor(
  tlsOptions: Peers['options'],
  appIds: readonly string[],
  verifyPeer: Peers['verifyPeer'],
): Peers['agentFor'] {
  const agents = new Map<string, Agent>()
  return (target) => {
    if (!appIds.includes(target))
      throw configInvalid('appIds', 'agentFor needs an app id exactly as `appIds` lists it')

    // Each has its own pool: a kept-alive connection belongs to one app.
    const agent =
      agents.get(target) ??
      createVerifyingAgent(tlsOptions, (socket) => {
        const peer = verifyPeer(socket)
        if (peer !== target) throw mismatch(peer, `the peer is not a pod of app ${target}`)
      })
    agents.set(target, agent)
    return agent
  }
}

function unsupportedRuntime(): EigenxError {
  const needed = 'Node 20.19, Deno 2.9, Bun 1.4 or later'
  const got = globalThis.navigator?.userAgent ?? 'unknown'
  return new EigenxError(
    'VERSION_UNSUPPORTED',
    `the mTLS self-test failed on this runtime (${got})`,
    { needed, got },
    { hint: `Use ${needed}, and allow connections to 127.0.0.1.` },
  )
}

function withDefaults(options: PeersOptions, own: KeyOrigin): AcceptedPeers {
  const { appIds = [own.appId], masterPublicKey = own.masterPublicKey, generations = {} } = options
  // A misspelled app would silently stay at generation 0.
  for (const [appId, listed] of Object.entries(generations))
    if (!appIds.includes(appId) || !Array.isArray(listed) || !listed.every(isGeneration))
      throw configInvalid('generations', '`generations` maps ids of `appIds` to lists of integers')
  return {
    appIds,
    masterPublicKey,
    generationsOf: (appId) => {
      const defaultGeneration = appId === own.appId ? (own.generation ?? 0) : 0
      return generations[appId] ?? [defaultGeneration]
    },
  }
}

function certificateOf(socket: Socket): X509Certificate | undefined {
  // Not getPeerX509Certificate: on a client socket of Node 20 it returns the certificate only once.
  const der = socket instanceof TLSSocket ? socket.getPeerCertificate()?.raw : undefined
  return der && new X509Certificate(der)
}

/** Returns the app id in the peer's certificate. Throws unless it is accepted and its proof holds. */
function identify(
  socket: Socket,
  { appIds, masterPublicKey, generationsOf }: AcceptedPeers,
): string {
  const certificate = certificateOf(socket)
  const [, appId = '', signature = ''] = PEER_SAN.exec(certificate?.subjectAltName ?? '') ?? []
  const publicKey = certificate?.publicKey
  if (appIds.includes(appId) && publicKey?.asymmetricKeyType === 'ed25519') {
    const proof = {
      kind: PEER_KIND,
      key: parseAnyBase64(publicKey.export({ format: 'jwk' }).x ?? '') ?? new Uint8Array(),
      signature: parseHex(signature) ?? new Uint8Array(),
    }
    for (const generation of generationsOf(appId))
      if (verifyKeyProof({ appId, masterPublicKey, generation, proof })) return appId
  }
  throw mismatch(
    appId,
    'the peer is not a pod of an expected app',
    'List its app in `appIds`, in the same letter case, and check `masterPublicKey` and `generations`.',
  )
}

function mismatch(appId: string, message: string, hint?: string): EigenxError {
  return new EigenxError('APP_ID_MISMATCH', message, { appId }, { hint })
}
