/**
 * The delegation manager: a container in a pod, whose helper attests it to the operators. The app's
 * first wallet signs the responses.
 *
 * It is stateless. It finds the operators through the pod's initdata and the chain, and a tenant's
 * gateway calls it as it would call nox-kms.
 * @module
 */
import { createAdaptorServer } from '@hono/node-server'
import * as z from 'zod'
import { configIn } from '../../helper/config/initdata-file.ts'
import { asHttpServer } from '../../helper/http.ts'
import { createRequestKey } from '../../helper/identity/request-key.ts'
import type { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import type { QuorumView } from '../../helper/quorum/types.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { createClient } from '../../sdk/client/client.ts'
import { parseProblem, unexpected } from '../../sdk/client/problem.ts'
import type { Transport } from '../../sdk/client/types.ts'
import { startSecp256k1 } from '../../sdk/crypto/secp256k1-mcl.ts'
import { configInvalid, EigenxError } from '../../sdk/errors.ts'
import type { HttpExchange } from '../../sdk/http/node-http.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { toViemAccount } from '../../sdk/viem.ts'
import { parseSecretsRequest } from '../../sdk/wire/secrets.ts'
import { createManagerApp } from './app.ts'
import { createDelegator, type DelegatorDeps } from './round.ts'
import { createSessions, type SessionRequest } from './sessions.ts'

/** The helper may still be waiting for its operators. */
const HELPER_TIMEOUT_MS = 60_000
/** Operators serve the previous key version for much longer than this. */
const VIEW_POLL_MS = 30_000
const SessionResponse = z.object({ request: z.string() })

export type ManagerOptions = {
  tenants: readonly NonNullable<Domain['delegation']>[]
  /** Opened on all addresses of the pod; 0 picks a free one. */
  port: number
  /** Connects to the pod's helper. */
  helper: Transport
  exchange: HttpExchange
  viewer: typeof createQuorumViewer
  /** Reports operators that sent an invalid response. */
  log: (text: string) => void
}

export type RunningManager = {
  port: number
  /** The address that signs responses; gateways are configured with it. */
  signer: Address
  stop: () => void
}

/** @throws EigenxError of the helper; CONFIG_INVALID where the port cannot be opened */
export async function startManager(options: ManagerOptions): Promise<RunningManager> {
  const { tenants: platforms, port, helper, exchange, viewer, log } = options
  await startSecp256k1()
  const account = await toViemAccount(createClient({ transport: helper }))
  const attest = () => requestSession(helper)
  const sessions = createSessions({ exchange, attest, now: Date.now })
  const { ccInitData } = parseSecretsRequest((await sessions.evidence()).body)
  const config = configIn(parseInitdata(ccInitData), 'the helper')
  const followed = platforms.map((delegation) => ({
    ...delegation,
    ...pollView(viewer(config, { memory: {}, delegation })),
  }))
  const delegators = followed.map(({ chainId, contract, view }) => {
    const onFaultyOperator: DelegatorDeps['onFaultyOperator'] = ({ operator, message }) =>
      log(`operator ${operator} ${message}`)
    const deps = { exchange, chainId, contract, view, sessions, onFaultyOperator }
    return [chainId, createDelegator(deps)] as const
  })
  const { fetch } = createManagerApp({ delegators: new Map(delegators), account })
  const server = asHttpServer(createAdaptorServer({ fetch, overrideGlobalObjects: false }))
  const stop = () => {
    for (const { end } of followed) end()
    server.close()
    server.closeAllConnections()
  }
  return await new Promise((resolve, reject) => {
    server.once('error', (cause) => {
      stop()
      reject(configInvalid('port', `port ${port} cannot be opened`, { cause }))
    })
    server.listen(port, () => {
      const address = server.address()
      const opened = typeof address === 'object' && address !== null ? address.port : port
      resolve({ port: opened, signer: account.address, stop })
    })
  })
}

async function requestSession(helper: Transport): Promise<SessionRequest> {
  const { publicPem, open } = await createRequestKey()
  const { status, body } = await helper({
    path: '/RequestSession',
    body: JSON.stringify({ publicKey: new TextDecoder().decode(publicPem) }),
    timeoutMs: HELPER_TIMEOUT_MS,
  })
  if (status !== 200) throw parseProblem(status, body)
  const response = SessionResponse.safeParse(tryJson(body)).data
  if (response === undefined) throw unexpected('no request')
  return { body: utf8ToBytes(response.request), unwrap: open }
}

/** Polls the view. After a failed poll, the last good view stays in use. */
function pollView(read: () => Promise<QuorumView>) {
  const poll = async () => {
    const { operators, tables, attestationTime } = await read()
    const table = tables.find(({ version }) => version === attestationTime)
    if (table !== undefined) return { operators, table }
    throw new EigenxError('KEY_NOT_READY', 'the operators have no key for this tenant', {})
  }
  let current = poll()
  current.catch(() => undefined)
  const timer = setInterval(() => {
    const next = poll()
    next.then(
      () => {
        current = next
      },
      () => {
        current = current.catch(() => next)
        current.catch(() => undefined)
      },
    )
  }, VIEW_POLL_MS)
  return { view: () => current, end: () => clearInterval(timer) }
}
