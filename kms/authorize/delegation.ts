/**
 * Authorizes requests for a tenant's key, and computes this operator's partial decryptions.
 *
 * A *tenant* is a contract with a threshold key of its own. Its *gateway* signs each request to
 * decrypt a secret for a *reader*. Its *managers* are attested pods, which forward batches of
 * requests in a session. Anyone may forward a batch without a session.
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
import { sha256 } from '@noble/hashes/sha2.js'
import { randomBytes } from '@noble/hashes/utils.js'
import { concatBytes, lowerHex, parseHex, toHex } from '../../sdk/bytes.ts'
import type { TenantSettings } from '../../sdk/chain/nox-compute.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { POINT_BYTES, parseDelegationPoint } from '../../sdk/crypto/delegation.ts'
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
} from '../../sdk/wire/delegation.ts'
import { encryptOaep, parseRsaPublicKeyDer, type RsaPublicKey } from '../../sdk/wire/rsa-oaep.ts'
import type { AuditedDelegation } from '../audit/audit-log.ts'
import type { TenantConfig } from '../config/operator-toml.ts'
import type { KeyService } from '../epoch/key-versions.ts'
import { asEigenxError } from '../errors.ts'
import { createRateLimiter, type RateLimiter, rateLimited } from '../rate-limiter.ts'
import { cacheBriefly } from './cache-briefly.ts'
import { createSessions, type Session } from './delegation-sessions.ts'
import { createSignerRecovery } from './delegation-signer.ts'
import { createOwnGatewayCheck } from './shared-gateway.ts'
import type { DecisionDeps } from './types.ts'

const MINUTE_MS = 60_000
/** Per tenant. */
const MAX_SEEN = 16_384
/** One for its managers, and one for all others. */
const QUOTAS_PER_TENANT = 2
/** To `keys.at`, the time 0 means now. */
const ACTIVE_VERSION = 0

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
type ServedVersion = ReturnType<KeyService['at']>
/** `isSealed`: the partial decryption is encrypted to the reader, even in a manager's session. */
type AuthorizedRequest = { point: Uint8Array; readerKey: RsaPublicKey; isSealed: boolean }
/** The verdict on one request of a batch. */
type Verdict = AuthorizedRequest | ErrorCode

export type Delegations = ReturnType<typeof createDelegations>

export function createDelegations({ operator, tenants, decision, now }: DelegationDeps) {
  const tenantStates = tenants.map(
    (tenant): TenantState => ({
      ...tenant,
      seen: new LruMap(MAX_SEEN),
      limiter: createRateLimiter(MINUTE_MS, QUOTAS_PER_TENANT),
    }),
  )
  const managers = tenants.flatMap((tenant) => tenant.managers)
  const sessions = createSessions(managers, decision, now)
  const readContract = cacheBriefly(now, (tenant: DelegationTenant) => tenant.read())
  const refuseSharedGateway = createOwnGatewayCheck(tenantStates, readContract)

  /**
   * @param body - The batch as received, to which a session's response is bound as associated data.
   * @throws EigenxError for a failure that affects the whole batch
   */
  const respond = async (batch: DelegateRequest, body: Uint8Array) => {
    const tenant = findTenant(tenantStates, batch)
    const session =
      batch.session === undefined
        ? undefined
        : await sessions.authenticate(batch.session, tenant.managers)
    const waitMs = tenant.limiter.wait(quotaOf(session), now())
    if (waitMs > 0) throw rateLimited(waitMs)

    const { publicKey: keyInContract, gateway } = await readContract(tenant)
    const key = tenant.keys.at(batch.version ?? ACTIVE_VERSION)
    // `mpk` is the public key. A tenant's is a secp256k1 point, padded with zeros.
    const servedKey = toHex(key.output.mpk.subarray(0, POINT_BYTES))
    if (keyInContract !== servedKey)
      throw refused('key', 'The contract names another key, or is changing it.')
    await refuseSharedGateway(tenant, gateway)

    const verdicts = await authorizeEach(batch, { tenant, gateway, session }, now)
    const response = await buildResponse(verdicts, { operator, key, session }, body)
    return {
      response,
      audited: auditEach(batch, response, tenant.seen),
      manager: session?.app,
      isGranted: response.answers.some(({ error }) => !error),
    }
  }

  return { openSession: sessions.open, respond }
}

function findTenant(
  tenants: readonly TenantState[],
  { contract, chainId }: DelegateRequest,
): TenantState {
  const found = tenants.find(
    (tenant) => tenant.chainId === chainId && tenant.contract === lowerHex(contract),
  )
  if (found !== undefined) return found
  throw requestInvalid('contract', 'This operator has no share of the key of that contract.')
}

/** Which of a tenant's two quotas a request counts against. */
const quotaOf = (session: Session | undefined): string =>
  session === undefined ? 'others' : 'managers'

/** Verifies each request of a batch, and charges it to the tenant's quota. */
async function authorizeEach(
  { chainId, requests }: DelegateRequest,
  {
    tenant,
    gateway,
    session,
  }: { tenant: TenantState; gateway: Address | undefined; session: Session | undefined },
  now: () => number,
): Promise<Verdict[]> {
  const { limiter, secretsPerMinute } = tenant
  const quota = quotaOf(session)
  const costPerSecretMs = MINUTE_MS / secretsPerMinute
  const signerOf = createSignerRecovery(chainId)

  const verdicts: Verdict[] = []
  for (const signed of requests) {
    const verdict = await verifyAuthorization(signed, signerOf(signed), gateway).catch(
      refusalCodeOrRethrow,
    )

    // Anyone can send invalid requests, so they cost the tenant only if its manager forwards them.
    const isFree = isRefusal(verdict) && session === undefined
    if (isFree) verdicts.push(verdict)
    else if (limiter.wait(quota, now()) > 0) verdicts.push('RATE_LIMITED')
    else {
      limiter.take(quota, costPerSecretMs, now())
      verdicts.push(verdict)
    }

    // Yield, so that key requests wait for one signature check and not for the whole batch.
    await setImmediate()
  }
  return verdicts
}

/** Each partial decryption is sealed to its reader, or goes to the manager under a joint proof. */
async function buildResponse(
  verdicts: readonly Verdict[],
  {
    operator,
    key,
    session,
  }: { operator: Address; key: ServedVersion; session: Session | undefined },
  body: Uint8Array,
): Promise<DelegateResponse> {
  const publicShare = publicShareOf(publicSharesOf(key.output), operator)
  const sealToReader = ({ point, readerKey }: AuthorizedRequest) => {
    const partial = key.delegatePoint(point)
    const proof = key.proveDelegated([point], [partial], publicShare)
    const plaintext = sealedPartial.encode({ operator, ephemeral: point, partial, proof })
    return { sealed: toHex(encryptOaep(readerKey, plaintext)) }
  }

  const answers: DelegateResponse['answers'] = []
  const forManager: { points: Uint8Array[]; partials: Uint8Array[] } = { points: [], partials: [] }
  for (const verdict of verdicts) {
    if (isRefusal(verdict)) answers.push({ error: verdict })
    else if (verdict.isSealed || session === undefined) answers.push(sealToReader(verdict))
    else {
      // An empty answer stands for the next entry of `forManager`.
      answers.push({})
      forManager.points.push(verdict.point)
      forManager.partials.push(key.delegatePoint(verdict.point))
    }
    await setImmediate()
  }

  const response: DelegateResponse = { operator, version: key.version, answers }
  if (session !== undefined && forManager.points.length > 0) {
    const proof = key.proveDelegated(forManager.points, forManager.partials, publicShare)
    const nonce = randomBytes(12)
    const cipher = gcm(session.key, nonce, sha256(body))
    const ciphertext = cipher.encrypt(concatBytes(...forManager.partials, proof))
    response.batch = toHex(concatBytes(nonce, ciphertext))
  }
  return response
}

/** The audit entries of a batch. Adds the served requests to `seen`, so that replays are marked. */
function auditEach(
  { requests }: DelegateRequest,
  { answers }: DelegateResponse,
  seen: TenantState['seen'],
): AuditedDelegation[] {
  return requests.map((signed, index): AuditedDelegation => {
    const ephemeral = hashOf(signed.ephemeralPubKey)
    const target = hashOf(signed.targetPubKey)
    const code = answers[index]?.error

    const fingerprint = `${ephemeral} ${target}`
    const repeated = seen.get(fingerprint) === true
    if (code === undefined) seen.set(fingerprint, true)

    const authorization = hashOf(signed.authorization)
    return { ephemeral, target, authorization, repeated, ...(code && { code }) }
  })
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
  // Throws unless the bytes are a curve point.
  parseDelegationPoint(point)
  const isSealed = targetPubKey.startsWith(SEALED_PREFIX)
  const target = isSealed ? targetPubKey.slice(SEALED_PREFIX.length) : targetPubKey
  return { point, readerKey: parseRsaPublicKeyDer(parseHex(target) ?? new Uint8Array()), isSealed }
}

const isRefusal = (verdict: Verdict): verdict is ErrorCode => typeof verdict === 'string'

const hashOf = (text: string): Hash32 => toHex(createHash('sha256').update(text).digest())

function refusalCodeOrRethrow(thrown: unknown): ErrorCode {
  const error = asEigenxError(thrown)
  if (isEigenxError(error, 'INTERNAL')) throw thrown
  return error.code
}

function refused(reason: string, message: string): EigenxError<'DELEGATION_REFUSED'> {
  return new EigenxError('DELEGATION_REFUSED', message, { reason })
}
