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

const SESSION_TIMEOUT_MS = 8_000
/** Operators accept evidence whose block is at most ten minutes old. */
const EVIDENCE_TTL_MS = 240_000
const RENEW_BEFORE_MS = 60_000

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
}

export function createSessions({ exchange, attest, now }: SessionsDeps): Sessions {
  const open = new Map<Address, { untilMs: number; session: ReturnType<Sessions['of']> }>()
  let evidence: { madeMs: number; request: Promise<SessionRequest> } | undefined
  const request = () => {
    if (evidence === undefined || now() > evidence.madeMs + EVIDENCE_TTL_MS) {
      const made = { madeMs: now(), request: attest() }
      evidence = made
      made.request.catch(() => {
        if (evidence === made) evidence = undefined
      })
    }
    return evidence.request
  }
  const openSession: Sessions['of'] = async ({ address, url }) => {
    const { body, unwrap } = await request().catch((error: unknown) => {
      // Not the operator's fault.
      throw noSession(
        `the helper gave no evidence (${isEigenxError(error) ? error.code : 'INTERNAL'})`,
      )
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
      if (code === 'METHOD_DISABLED') return undefined
      throw noSession(message)
    }
    const opened = SessionResponse.parse(tryJson(response.body))
    const key = unwrap(parseHex(opened.key) ?? new Uint8Array())
    const known = open.get(address)
    if (known !== undefined) known.untilMs = 1000 * opened.expires - RENEW_BEFORE_MS
    return { id: sessionIdOf(key), key }
  }
  return {
    evidence: request,
    of: (operator) => {
      const { address } = operator
      const known = open.get(address)
      if (known !== undefined && now() < known.untilMs) return known.session
      const session = openSession(operator)
      open.set(address, { untilMs: now() + RENEW_BEFORE_MS, session })
      session.catch(() => open.delete(address))
      return session
    },
    forget: (operator) => void open.delete(operator),
  }
}

const noSession = (reason: string): EigenxError<'PEER_UNAUTHENTICATED'> =>
  new EigenxError('PEER_UNAUTHENTICATED', `no session: ${reason}`, { reason: 'session' })
