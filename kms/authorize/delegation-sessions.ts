/** The sessions of attested managers, which forward a tenant's delegation requests. @module */
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { randomBytes } from '@noble/hashes/utils.js'
import { toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, requestInvalid } from '../../sdk/errors.ts'
import { LruMap } from '../../sdk/lru.ts'
import { sessionIdOf } from '../../sdk/wire/delegation.ts'
import { SESSION_LABEL } from '../../sdk/wire/limits.ts'
import { encryptOaep } from '../../sdk/wire/rsa-oaep.ts'
import type { SecretsRequest } from '../../sdk/wire/secrets.ts'
import { cacheBriefly } from './cache-briefly.ts'
import { authorizePod } from './decide.ts'
import type { DecisionDeps } from './types.ts'

const SESSION_MS = 600_000
/** Per manager. */
const MAX_SESSIONS = 64

export type Session = { app: Address; key: Uint8Array; releaseBlock: string; expiresMs: number }

export function createSessions(
  allManagers: readonly Address[],
  decision: DecisionDeps,
  now: () => number,
) {
  const secret = randomBytes(32)
  const sessions = new Map(
    allManagers.map((app) => [app, new LruMap<string, Session>(MAX_SESSIONS)]),
  )
  const servedReleaseBlocks = cacheBriefly(now, async (app: Address) => {
    const { release, previous } = await decision.chain.decideApp(app)
    return [release, await previous?.()].map((served) => served?.block.number.toString())
  })

  return {
    /**
     * Issues a ten-minute session key to an attested manager, encrypted to the RSA key in its
     * evidence.
     * @throws EigenxError
     */
    open: async (request: SecretsRequest, caller = '') => {
      const { appId, extraData } = request
      if (toHex(extraData) !== toHex(utf8ToBytes(SESSION_LABEL)))
        throw requestInvalid('extra_data', `The evidence must be made for ${SESSION_LABEL}.`)

      const [app, appSessions] = [...sessions].find(([manager]) => manager === appId) ?? []
      if (appSessions === undefined || app === undefined)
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
      appSessions.set(sessionIdOf(key), { app, key, releaseBlock: release.block, expiresMs })
      return { expires: Math.floor(expiresMs / 1000), key: toHex(encryptOaep(recipient, key)) }
    },

    /**
     * The session of one of these managers, until it expires or its release is no longer served.
     * @throws EigenxError PEER_UNAUTHENTICATED, APP_*, CHAIN_*
     */
    authenticate: async (id: string, managers: readonly Address[]): Promise<Session> => {
      const [session] = managers.flatMap((app) => sessions.get(app)?.get(id) ?? [])
      if (session !== undefined) {
        const isValid =
          session.expiresMs > now() &&
          (await servedReleaseBlocks(session.app)).includes(session.releaseBlock)
        if (isValid) return session
        sessions.get(session.app)?.delete(id)
      }
      throw new EigenxError('PEER_UNAUTHENTICATED', 'There is no such session.', {
        reason: 'session',
      })
    },
  }
}
