/**
 * Authorizes requests for a tenant's key, and computes this operator's partial decryptions.
 *
 * The checks are: this operator serves the tenant, the session (if any) is valid, the key share is
 * held, the tenant's contract names this key, the signer is the contract's gateway and no other
 * tenant's, the ephemeral key is a curve point, and the reader's RSA key is valid. Contract reads are
 * cached for 15 seconds, so a replaced gateway or a stopped manager is refused after that time.
 *
 * A gateway's signature has no expiry. A replayed request yields the same secret for the same
 * reader, so a replay is marked in the audit log and not refused.
 *
 * A tenant has a quota of secrets per minute, which also bounds what a stolen gateway key can
 * decrypt. Its managers have a separate quota, which others cannot exhaust by replaying recorded
 * requests. Caches are bounded per tenant and per manager, so none can evict the entries of
 * another.
 * @module
 */
import { createHash } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { gcm } from '@noble/ciphers/aes.js'
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { randomBytes } from '@noble/hashes/utils.js'
import { concatBytes, lowerHex, parseHex, toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { TenantSettings } from '../../sdk/chain/nox-compute.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { type Delegated, POINT_BYTES, parseDelegationPoint } from '../../sdk/crypto/delegation.ts'
import { EigenxError, type ErrorCode, isEigenxError, requestInvalid } from '../../sdk/errors.ts'
import { LruMap } from '../../sdk/lru.ts'
import { publicSharesOf } from '../../sdk/protocol/output.ts'
import {
  type DelegateRequest,
  type DelegateResponse,
  publicShareOf,
  SEALED_PREFIX,
  type SignedDelegation,
  sealedPartial,
  sessionIdOf,
} from '../../sdk/wire/delegation.ts'
import { SESSION_LABEL } from '../../sdk/wire/limits.ts'
import { encryptOaep, parseRsaPublicKeyDer, type RsaPublicKey } from '../../sdk/wire/rsa-oaep.ts'
import type { SecretsRequest } from '../../sdk/wire/secrets.ts'
import type { AuditedDelegation } from '../audit/audit-log.ts'
import type { TenantConfig } from '../config/operator-toml.ts'
import type { KeyService } from '../epoch/key-versions.ts'
import { asEigenxError } from '../errors.ts'
import { createRateLimiter, type RateLimiter, rateLimited } from '../rate-limiter.ts'
import { authorizePod } from './decide.ts'
import { createSignerRecovery } from './delegation-signer.ts'
import { createOwnGatewayCheck } from './shared-gateway.ts'
import type { DecisionDeps } from './types.ts'

const CACHE_MS = 15_000
const FAILURE_CACHE_MS = 1_000
const SESSION_MS = 600_000
const MINUTE_MS = 60_000
/** Per manager. */
const MAX_SESSIONS = 64
/** Per tenant. */
const MAX_SEEN = 16_384

/** A delegation tenant, with this operator's share of its key. */
export type DelegationTenant = {
  keys: Omit<KeyService, 'sign'>
  /** @throws EigenxError CHAIN_*, CONTRACT_UNEXPECTED */
  read: () => Promise<Partial<TenantSettings>>
} & Pick<TenantConfig, 'chainId' | 'contract' | 'managers' | 'secretsPerMinute'>

export type DelegationDeps = {
  operator: Address
  tenants: readonly DelegationTenant[]
  decision: DecisionDeps
  /** Unix milliseconds. */
  now: () => number
}

type TenantState = DelegationTenant & {
  /**
   * Served requests, by the hashes of the signed fields, since a signature has several encodings.
   */
  seen: LruMap<string, true>
  limiter: RateLimiter
}
type Session = { app: Address; key: Uint8Array; releaseBlock: string; expiresMs: number }
type AuthorizedRequest = { point: Uint8Array; recipient: RsaPublicKey; isSealed: boolean }

export type Delegations = ReturnType<typeof createDelegations>

export function createDelegations({ operator, tenants, decision, now }: DelegationDeps) {
  const states = tenants.map(
    (tenant): TenantState => ({
      ...tenant,
      seen: new LruMap(MAX_SEEN),
      limiter: createRateLimiter(MINUTE_MS, 2),
    }),
  )
  const secret = randomBytes(32)
  const sessions = new Map(
    tenants.flatMap(({ managers }) =>
      managers.map((app) => [app, new LruMap<string, Session>(MAX_SESSIONS)]),
    ),
  )
  const tenantOf = ({ contract, chainId }: DelegateRequest): TenantState => {
    const found = states.find(
      (tenant) => tenant.chainId === chainId && tenant.contract === lowerHex(contract),
    )
    if (found !== undefined) return found
    throw requestInvalid('contract', 'This operator has no share of the key of that contract.')
  }
  const viewOf = cacheBriefly(now, (tenant: DelegationTenant) => tenant.read())
  const requireOwnGateway = createOwnGatewayCheck(states, viewOf)
  const releasesOf = cacheBriefly(now, async (app: Address) => {
    const { release, previous } = await decision.chain.decideApp(app)
    return [release, await previous?.()].map((cache) => cache?.block.number.toString())
  })

  /** @throws EigenxError PEER_UNAUTHENTICATED, APP_*, CHAIN_* */
  const sessionOf = async (id: string, { managers }: DelegationTenant): Promise<Session> => {
    const [session] = managers.flatMap((app) => sessions.get(app)?.get(id) ?? [])
    if (session !== undefined && session.expiresMs > now())
      if ((await releasesOf(session.app)).includes(session.releaseBlock)) return session
    if (session !== undefined) sessions.get(session.app)?.delete(id)
    throw new EigenxError('PEER_UNAUTHENTICATED', 'There is no such session.', {
      reason: 'session',
    })
  }

  const sealFor = ({ point, recipient }: AuthorizedRequest, { partials, proof }: Delegated) => {
    const [partial = new Uint8Array()] = partials
    const part = sealedPartial.encode({ operator, ephemeral: point, partial, proof })
    return { sealed: toHex(encryptOaep(recipient, part)) }
  }

  return {
    /**
     * Issues a ten-minute session key to an attested manager, encrypted to the RSA key in its
     * evidence.
     * @throws EigenxError
     */
    openSession: async (request: SecretsRequest, caller = '') => {
      const { appId, extraData } = request
      if (toHex(extraData) !== toHex(utf8ToBytes(SESSION_LABEL)))
        throw requestInvalid('extra_data', `The evidence must be made for ${SESSION_LABEL}.`)
      const [app, own] = [...sessions].find(([manager]) => manager === appId) ?? []
      if (own === undefined || app === undefined)
        throw new EigenxError('METHOD_DISABLED', 'This app is not a manager of any tenant.', {
          method: 'app',
        })
      const trail = await authorizePod({ ...decision, caller }, request, Math.floor(now() / 1000))
      const { recipient, release, marks } = trail
      if (marks.includes('self-asserted-initdata') || recipient === undefined || !release)
        throw new EigenxError(
          'BINDING_TOO_WEAK',
          'The launch of a manager has to anchor its initdata.',
          { binding: 'self-asserted', required: 'launch' },
        )
      // Every operator sees the evidence. The key is deterministic, so replaying the evidence opens
      // no further session and evicts none. It does not reveal the session id either, which is
      // derived from the key.
      const key = hmac(sha256, secret, recipient.spkiDer)
      const expiresMs = now() + SESSION_MS
      own.set(sessionIdOf(key), { app, key, releaseBlock: release.block, expiresMs })
      return { expires: Math.floor(expiresMs / 1000), key: toHex(encryptOaep(recipient, key)) }
    },

    /**
     * @param body - The raw request, to which a session's response is bound as associated data.
     * @throws EigenxError for a failure that affects the whole batch
     */
    respond: async (request: DelegateRequest, body: Uint8Array) => {
      const tenant = tenantOf(request)
      const session =
        request.session === undefined ? undefined : await sessionOf(request.session, tenant)
      const { seen, limiter, secretsPerMinute } = tenant
      const payer = session === undefined ? 'others' : 'managers'
      const waitMs = limiter.wait(payer, now())
      if (waitMs > 0) throw rateLimited(waitMs)
      const view = await viewOf(tenant)
      const key = tenant.keys.at(request.version ?? 0)
      if (view.publicKey !== toHex(key.output.mpk.subarray(0, POINT_BYTES)))
        throw refused('key', 'The contract names another key, or is changing it.')
      await requireOwnGateway(tenant, view.gateway)
      const signerOf = createSignerRecovery(request.chainId)
      const authorized: (AuthorizedRequest | ErrorCode)[] = []
      for (const signed of request.requests) {
        const item = await verifyAuthorization(signed, signerOf(signed), view.gateway).catch(codeOf)
        // A tenant is also charged for invalid requests that its managers forward.
        const costs = session !== undefined || typeof item !== 'string'
        const isSpent = costs && limiter.wait(payer, now()) > 0
        if (costs && !isSpent) limiter.take(payer, MINUTE_MS / secretsPerMinute, now())
        authorized.push(isSpent ? 'RATE_LIMITED' : item)
        // Yield, so that key requests wait for one signature check and not for 64.
        await setImmediate()
      }
      const publicShare = publicShareOf(publicSharesOf(key.output), operator)
      const answers: DelegateResponse['answers'] = []
      const points: Uint8Array[] = []
      const partials: Uint8Array[] = []
      for (const item of authorized) {
        if (typeof item === 'string') answers.push({ error: item })
        else if (item.isSealed || session === undefined) {
          const own = [key.delegatePoint(item.point)]
          const proof = key.proveDelegated([item.point], own, publicShare)
          answers.push(sealFor(item, { partials: own, proof }))
        } else {
          answers.push({})
          points.push(item.point)
          partials.push(key.delegatePoint(item.point))
        }
        await setImmediate()
      }
      const response: DelegateResponse = { operator, version: key.version, answers }
      if (session !== undefined && points.length > 0) {
        const proof = key.proveDelegated(points, partials, publicShare)
        const nonce = randomBytes(12)
        const cipher = gcm(session.key, nonce, sha256(body))
        response.batch = toHex(concatBytes(nonce, cipher.encrypt(concatBytes(...partials, proof))))
      }
      const audited = request.requests.map((signed, i): AuditedDelegation => {
        const ephemeral = hashOf(signed.ephemeralPubKey)
        const target = hashOf(signed.targetPubKey)
        const what = `${ephemeral} ${target}`
        const repeated = seen.get(what) === true
        const code = response.answers[i]?.error
        if (code === undefined) seen.set(what, true)
        return {
          ephemeral,
          target,
          authorization: hashOf(signed.authorization),
          repeated,
          ...(code && { code }),
        }
      })
      return {
        response,
        audited,
        manager: session?.app,
        isGranted: answers.some(({ error }) => !error),
      }
    },
  }
}

async function verifyAuthorization(
  { ephemeralPubKey, targetPubKey }: SignedDelegation,
  signer: Address | undefined,
  gateway: Address | undefined,
): Promise<AuthorizedRequest> {
  if (signer === undefined) throw refused('signature', 'The request is not signed.')
  if (signer !== gateway)
    throw refused('gateway', 'The signer is not the gateway that the contract names.')
  const point = parseHex(ephemeralPubKey) ?? new Uint8Array()
  parseDelegationPoint(point)
  const isSealed = targetPubKey.startsWith(SEALED_PREFIX)
  const target = isSealed ? targetPubKey.slice(SEALED_PREFIX.length) : targetPubKey
  return { point, recipient: parseRsaPublicKeyDer(parseHex(target) ?? new Uint8Array()), isSealed }
}

/**
 * Caches a result of `load` for 15 seconds from the start of the load, and a failure for one
 * second.
 */
function cacheBriefly<K, T>(now: () => number, load: (key: K) => Promise<T>) {
  const cache = new LruMap<K, { loadedMs: number; value: Promise<T> }>(MAX_SESSIONS)
  return (key: K): Promise<T> => {
    const last = cache.get(key)
    if (last !== undefined && now() < last.loadedMs + CACHE_MS) return last.value
    const entry = { loadedMs: now(), value: load(key) }
    cache.set(key, entry)
    // Otherwise every unauthenticated request would cause another RPC call to a failing chain.
    entry.value.catch(() => {
      entry.loadedMs = now() - CACHE_MS + FAILURE_CACHE_MS
    })
    return entry.value
  }
}

const hashOf = (text: string): Hash32 => toHex(createHash('sha256').update(text).digest())

function codeOf(thrown: unknown): ErrorCode {
  const error = asEigenxError(thrown)
  if (isEigenxError(error, 'INTERNAL')) throw thrown
  return error.code
}

function refused(reason: string, message: string): EigenxError<'DELEGATION_REFUSED'> {
  return new EigenxError('DELEGATION_REFUSED', message, { reason })
}
