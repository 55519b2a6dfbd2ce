/**
 * The routes on which `helper serve` gives the container guard a marked container's secrets and the
 * wallet's log line. Only the Unix socket has them, and `secrets-client.ts` is their only client.
 * @module
 */
import { listSecretsOf, readGuardTable } from '../../policy/guard-table.ts'
import type { Initdata } from '../../policy/types.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { memoize } from '../../sdk/memoize.ts'
import { SECRETS_ROUTE, WALLET_ROUTE } from '../containers/paths.ts'
import { type App, json } from '../http.ts'
import { CDH_WAIT_MS, type IdentityCache } from '../identity/cache.ts'
import type { AppIdentity } from '../identity/identity.ts'
import { MNEMONIC_SECRET } from '../identity/mnemonic-secret.ts'
import { selectMnemonic } from '../keys/keyring.ts'
import { findSecret, secretNotFound } from '../keys/secrets.ts'
import { formatWalletLine } from '../keys/wallet-line.ts'

const INITDATA_PIN = 'EIGENX_TEE_INITDATA_SHA384'

const walletLineOf = memoize(formatWalletLine)

/** Adds the routes to the socket's app, if the pod has guarded start. */
export function withSecretsRoute(
  app: App,
  initdata: Initdata,
  identityCache: Pick<IdentityCache, 'get'>,
): App {
  const table = readGuardTable(initdata.data)
  if (table === undefined) return app
  return {
    ...app,
    handle: async (request) => {
      const { method, path } = request
      const isGuard = method === 'POST' && request.header('eigenx-request') === 'true'
      const container = path.startsWith(SECRETS_ROUTE)
        ? table.get(path.slice(SECRETS_ROUTE.length))
        : undefined
      if (!isGuard || (container === undefined && path !== WALLET_ROUTE))
        return await app.handle(request)
      try {
        const identity = await identityCache.get(CDH_WAIT_MS)
        requirePinned(identity, initdata)
        if (container === undefined) return json(walletLineOf(identity))
        return json(listSecretsOf(container).map((name) => [name, readSecret(identity, name)]))
      } catch (error) {
        return json(isEigenxError(error) ? `${error.code}: ${error.shortMessage}` : 'INTERNAL', 503)
      }
    },
  }
}

/** In unpinned initdata the host writes the table, and could put a secret into any variable. */
function requirePinned({ appId, environment }: AppIdentity, { sha384 }: Initdata): void {
  const pin = environment.get(INITDATA_PIN)
  const hashes = pin?.sealed === false ? pin.value.toLowerCase().split(',') : []
  if (hashes.some((hash) => hash.trim().replace(/^0x/, '') === bytesToHex(sha384))) return
  const reason = 'the release does not pin this pod’s initdata'
  throw new EigenxError('RELEASE_INVALID', reason, { appId, reason })
}

function readSecret(identity: AppIdentity, name: string): string {
  if (name === MNEMONIC_SECRET) return selectMnemonic(identity).mnemonic
  const secret = findSecret(identity.environment, name)
  if (secret?.sealed !== true) throw secretNotFound(name)
  return secret.value
}
