/**
 * Our own routes: public information about the key and the EpochLog, and messages between
 * operators. Those messages are signed, and the peer handler verifies the signature before any
 * other work. That takes from a few to a hundred milliseconds, depending on the curve, so an
 * address is limited both by requests and by the CPU time of its rejected messages.
 * @module
 */
import { performance } from 'node:perf_hooks'
import { APP_SIGN_FEATURE, HARDENED_BOOT_FEATURE, PCR_PINS_FEATURE } from '../../policy/types.ts'
import { parseHex, toBase64 } from '../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { GENERATIONS_FEATURE } from '../../sdk/crypto/generation.ts'
import { EigenxError, requestInvalid } from '../../sdk/errors.ts'
import { messageKind } from '../../sdk/protocol/codec.ts'
import { encodeCertifiedBody } from '../../sdk/protocol/output.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { hashPolicy, type PublishedPolicy } from '../config/published-policy.ts'
import type { KeyService } from '../epoch/key-versions.ts'
import type { PeerHandler } from '../epoch/ports.ts'
import { keyQuery } from '../peer/transport.ts'
import { createRateLimiter, rateLimited } from '../rate-limiter.ts'
import type { RouteHandler } from './guard.ts'
import { json, plain, type RouteResponse } from './responses.ts'

/** What the routes of one threshold key need. */
export type KeyRoutes = {
  domain: Domain
  keys: Pick<KeyService, 'activeOutput'>
  /** Absent until the epoch driver has started. */
  peers: () => PeerHandler | undefined
  /** The attestation evidence of an operator's machine. */
  evidence: ((operator: Address) => Promise<Uint8Array | undefined>) | undefined
}

export type V2Deps = KeyRoutes & {
  operator: Address
  publicUrl: string | undefined
  methods: readonly string[]
  reportDataVersions: readonly number[]
  servesAppSign: boolean
}

/** Dispatches to the apps' key, or with `?key=` and a log's name to a tenant's key. */
export function routeByKey(
  keys: readonly KeyRoutes[],
  make: (key: KeyRoutes) => RouteHandler,
): RouteHandler {
  const handlers = new Map(keys.map((key) => [keyQuery(key.domain), make(key)]))
  return async (c, admitted) => {
    const name = c.req.query('key')
    const handle = handlers.get(name === undefined ? '' : `?key=${name}`)
    return handle === undefined ? plain(c, 404, 'no such key here') : handle(c, admitted)
  }
}

export function infoHandler(deps: V2Deps): RouteHandler {
  return async (c) => {
    const key = deps.keys.activeOutput()
    return json(
      c,
      JSON.stringify({
        protocol: 'eigenx-tee/v2',
        operator: deps.operator,
        url: deps.publicUrl ?? null,
        chainId: deps.domain.chainId,
        epochLog: deps.domain.epochLog,
        avs: deps.domain.avs,
        operatorSetId: deps.domain.operatorSetId,
        methods: deps.methods,
        reportDataVersions: deps.reportDataVersions,
        features: [
          GENERATIONS_FEATURE,
          HARDENED_BOOT_FEATURE,
          PCR_PINS_FEATURE,
          ...(deps.servesAppSign ? [APP_SIGN_FEATURE] : []),
        ],
        key:
          key === undefined
            ? null
            : {
                version: key.output.activateAt,
                epoch: key.output.epoch,
                threshold: key.output.threshold,
                outputHash: key.hash,
                masterPublicKey: toBase64(key.output.mpk),
              },
      }),
    )
  }
}

export function policyHandler(operator: Address, policy: PublishedPolicy): RouteHandler {
  const text = JSON.stringify({ operator, hash: hashPolicy(policy), ...policy })
  return async (c) => json(c, text)
}

/** The active certified output: binary, or JSON with base64 if the client accepts JSON. */
export function outputHandler(deps: Pick<KeyRoutes, 'keys'>): RouteHandler {
  return async (c) => {
    const key = deps.keys.activeOutput()
    if (key === undefined) throw new EigenxError('KEY_NOT_READY', 'No key version is active.', {})
    const body = encodeCertifiedBody(key)
    if ((c.req.header('accept') ?? '').includes('application/json'))
      return json(c, JSON.stringify({ outputHash: key.hash, body: toBase64(body) }))
    return binary(c.get('requestId'), body, { 'x-output-hash': key.hash })
  }
}

/** Any operator serves any body it has, by its SHA-256. */
export function blobHandler(deps: Pick<KeyRoutes, 'peers'>): RouteHandler {
  return async (c) => {
    const hash = parseHash(c.req.param('hash') ?? '')
    const body = await deps.peers()?.blob(hash)
    if (body === undefined) throw unavailable(hash)
    return binary(c.get('requestId'), body, { 'cache-control': 'public, max-age=86400, immutable' })
  }
}

export function checkpointHandler(deps: Pick<KeyRoutes, 'peers'>): RouteHandler {
  return async (c) => {
    const endorsement = await deps.peers()?.checkpoint?.()
    if (endorsement === undefined) return plain(c, 404, 'no share of an active output')
    return binary(c.get('requestId'), endorsement, {})
  }
}

export function encryptionKeyHandler(deps: Pick<KeyRoutes, 'peers'>): RouteHandler {
  return async (c) => {
    const record = await deps.peers()?.encryptionKey()
    if (record === undefined) throw notStarted()
    // A cached record would keep a replaced key in use.
    return binary(c.get('requestId'), record, { 'cache-control': 'no-store' })
  }
}

export function evidenceHandler(deps: Pick<KeyRoutes, 'evidence'>): RouteHandler {
  return async (c) => {
    const operator = c.req.param('operator') ?? ''
    const evidence = isAddress(operator) ? await deps.evidence?.(operator) : undefined
    if (evidence === undefined) return plain(c, 404, 'no evidence of that operator')
    return binary(c.get('requestId'), evidence, {})
  }
}

const isAddress = (text: string): text is Address => /^0x[0-9a-f]{40}$/.test(text)

/** The rejected messages of one address may take a tenth of the CPU time. */
const REJECTED_LIMIT = { times: 10, burstMs: 10_000 }
/** Cap on the time charged for one message. A longer measurement is mostly concurrent work. */
const MAX_CHARGED_MS = 250

/**
 * Receives one signed protocol message.
 * @param now - Not a request's arrival: after a slow request, that would look like a clock set back.
 * @param busyMs - The time that the event loop has been busy so far.
 */
export function messageHandler(
  deps: Pick<KeyRoutes, 'peers'>,
  callers: number,
  now: () => number,
  busyMs: () => number = () => performance.eventLoopUtilization().active,
): RouteHandler {
  const rejected = createRateLimiter(REJECTED_LIMIT.burstMs, callers)
  // Gossip of encryption keys is "accepted" even with a wrong signature, so all of it is charged.
  const gossip = createRateLimiter(REJECTED_LIMIT.burstMs, callers)
  return async (c, { body, caller }) => {
    const isGossip = messageKind(body) === 'encryptionKey'
    const limiter = isGossip ? gossip : rejected
    const waitMs = limiter.wait(caller, now())
    if (waitMs > 0) throw rateLimited(waitMs)
    const peers = deps.peers()
    const spentMs = () => busyMs() + (peers?.leaderBusyMs?.() ?? 0)
    const begun = spentMs()
    const result = peers === undefined ? 'later' : await peers.receive(body)
    const tookMs = Math.min(spentMs() - begun, MAX_CHARGED_MS)
    if (isGossip || result !== 'accepted')
      limiter.take(caller, REJECTED_LIMIT.times * tookMs, now())
    return json(c, JSON.stringify({ result }))
  }
}

function parseHash(text: string): Hash32 {
  if (/^0x[0-9a-f]{64}$/.test(text) && parseHex(text, 32) !== undefined) return text as Hash32
  throw requestInvalid('hash', 'A body is named by 0x and 64 lower-case hex digits.')
}

function unavailable(hash: Hash32): EigenxError {
  return new EigenxError('BODY_UNAVAILABLE', 'This operator does not hold that body.', { hash })
}

function notStarted(): EigenxError {
  return new EigenxError(
    'OVERLOADED',
    'The operator is still starting.',
    { limit: 0, retryAfterSeconds: 5 },
    { stage: 'protocol' },
  )
}

export function binary(
  requestId: string,
  body: Uint8Array,
  headers: Record<string, string>,
): RouteResponse {
  return {
    status: 200,
    headers: {
      'content-type': 'application/octet-stream',
      'x-content-type-options': 'nosniff',
      'x-request-id': requestId,
      ...headers,
    },
    body: new Uint8Array(body),
  }
}
