/**
 * The manager's sessions with operators. Each operator verifies this pod's evidence once per
 * session, and encrypts its responses with a session key that only the pod has received.
 * @module
 */
import * as z from 'zod'
import { explainRefusal } from '../../helper/quorum/refusals.ts'
import type { OperatorEndpoint } from '../../helper/quorum/types.ts'
import { parseHex, tryJson } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import type { HttpExchange } from '../../sdk/http/node-http.ts'
import { SESSION_PATH, sessionIdOf } from '../../sdk/wire/delegation.ts'
import type { FailureLog } from './failure-log.ts'

const SESSION_TIMEOUT_MS = 8_000
/** Operators accept evidence whose block is at most ten minutes old. */
const EVIDENCE_TTL_MS = 240_000
const RENEW_BEFORE_MS = 60_000
/** How long an operator counts as serving only sealed requests, once it has said so. */
const SEALED_ONLY_MS = 120_000

const SessionResponse = z.object({ expires: z.int(), key: z.string() })

/** The attested request body, and decryption with the RSA key that it binds. */
export type SessionRequest = { body: Uint8Array; unwrap: (ciphertext: Uint8Array) => Uint8Array }
export type Session = { id: string; key: Uint8Array }
export type Sessions = {
  /** Cached, and renewed before operators would refuse it as stale. */
  evidence: () => Promise<SessionRequest>
  /**
   * @returns `undefined` if the operator serves only sealed requests, which need no session.
   * @throws EigenxError PEER_UNAUTHENTICATED if the operator refuses a session; another error if its
   *   response is malformed
   */
  of: (operator: OperatorEndpoint) => Promise<Session | undefined>
  forget: (operator: Address) => void
}

export type SessionsDeps = {
  exchange: HttpExchange
  attest: () => Promise<SessionRequest>
  /** Unix milliseconds. */
  now: () => number
  logFailure: FailureLog
}

/** An operator's session and its expiry. No `session`: the operator serves only sealed requests. */
type Lease = { session: Session | undefined; expiresMs: number }

export function createSessions(deps: SessionsDeps): Sessions {
  const { now, logFailure } = deps
  const evidence = cacheEvidence(deps)
  const leases = new Map<Address, Lease>()
  const pendingRenewals = new Map<Address, Promise<Lease>>()

  async function sessionOf(operator: OperatorEndpoint): Promise<Session | undefined> {
    // A missing lease counts as expired.
    const { session, expiresMs = 0 } = leases.get(operator.address) ?? {}
    const isRenewalDue = now() >= expiresMs - RENEW_BEFORE_MS
    if (!isRenewalDue) return session

    // Renew in the background while the lease is valid: new evidence needs a new RSA key, which can
    // take longer than a request may wait.
    const renewal = pendingRenewals.get(operator.address) ?? renew(operator)
    const isStillValid = now() < expiresMs
    return isStillValid ? session : (await renewal).session
  }

  function renew(operator: OperatorEndpoint): Promise<Lease> {
    const { address } = operator
    const renewal = openSession(deps, operator, evidence).finally(() =>
      pendingRenewals.delete(address),
    )
    pendingRenewals.set(address, renewal)

    renewal.then(
      (lease) => leases.set(address, lease),
      (error: unknown) => logFailure(describeSession(address), error),
    )
    return renewal
  }

  return { evidence, of: sessionOf, forget: (operator) => void leases.delete(operator) }
}

/** All operators get the same evidence. A failure is not cached. */
function cacheEvidence({ attest, now }: SessionsDeps): Sessions['evidence'] {
  let cached: { madeMs: number; request: Promise<SessionRequest> } | undefined

  return () => {
    if (cached !== undefined && now() <= cached.madeMs + EVIDENCE_TTL_MS) return cached.request

    const fresh = { madeMs: now(), request: attest() }
    cached = fresh
    fresh.request.catch(() => {
      if (cached === fresh) cached = undefined
    })
    return fresh.request
  }
}

async function openSession(
  { exchange, now, logFailure }: SessionsDeps,
  { address, url }: OperatorEndpoint,
  evidence: Sessions['evidence'],
): Promise<Lease> {
  const { body, unwrap } = await evidence().catch((error: unknown) => {
    // Not the operator's fault.
    const code = isEigenxError(error) ? error.code : 'INTERNAL'
    throw noSession(`the helper gave no evidence (${code})`)
  })

  const response = await exchange({
    method: 'POST',
    url: `${url}${SESSION_PATH}`,
    headers: { 'content-type': 'application/json' },
    body,
    timeoutMs: SESSION_TIMEOUT_MS,
    maxBytes: 16_384,
    peer: `operator ${address}`,
  })

  if (response.status !== 200) {
    const { code, message } = explainRefusal(address, response)
    const servesOnlySealed = code === 'METHOD_DISABLED'
    if (!servesOnlySealed) throw noSession(`${message} (${code})`)

    const advice = 'The operator serves only sealed reads; check managers in its operator.toml.'
    logFailure(describeSession(address), noSession(`${message} ${advice}`))
    return { session: undefined, expiresMs: now() + SEALED_ONLY_MS }
  }

  const opened = SessionResponse.parse(tryJson(response.body))
  const key = unwrap(parseHex(opened.key) ?? new Uint8Array())
  return { session: { id: sessionIdOf(key), key }, expiresMs: 1000 * opened.expires }
}

const describeSession = (operator: Address): string => `the session with operator ${operator}`

const noSession = (reason: string): EigenxError<'PEER_UNAUTHENTICATED'> =>
  new EigenxError('PEER_UNAUTHENTICATED', `no session: ${reason}`, { reason: 'session' })
