/**
 * The delegation manager: a container in a pod, whose helper attests it to the operators. The app's
 * first wallet signs the responses.
 *
 * It is stateless. It finds the operators through the pod's initdata and the chain, and a tenant's
 * gateway calls it as it would call nox-kms.
 * @module
 */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { getRequestListener } from '@hono/node-server'
import * as z from 'zod'
import { configIn } from '../../helper/config/initdata-file.ts'
import { asHttpServer } from '../../helper/http.ts'
import { createRequestKey } from '../../helper/identity/request-key.ts'
import type { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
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
import { createBacklogDrain } from './backlog.ts'
import { createFailureLog } from './failure-log.ts'
import { createDelegator, type DelegatorDeps } from './round.ts'
import { createSessions, type SessionRequest } from './sessions.ts'
import { createTenantViewer, pollView } from './view.ts'

/** The helper may still be waiting for its operators. */
const HELPER_TIMEOUT_MS = 60_000
/** Each waiting read holds a connection, and a read beyond the queue needs one for its 503. */
const MAX_CONNECTIONS_PER_TENANT = 1024
const SessionResponse = z.object({ request: z.string() })

export type ManagerOptions = {
  tenants: readonly NonNullable<Domain['delegation']>[]
  /** Opened on all addresses of the pod; 0 picks a free one. */
  port: number
  /** Connects to the pod's helper. */
  helper: Transport
  exchange: HttpExchange
  /** @default follows the chain through the providers of the pod's eigenx.toml */
  viewer?: typeof createQuorumViewer
  /** Reports failed polls, sessions and reads, and operators that sent an invalid response. */
  log: (text: string) => void
}

export type RunningManager = {
  port: number
  /** The address that signs responses; gateways are configured with it. */
  signer: Address
  stop: () => void
}

/**
 * @throws EigenxError of the helper; CONFIG_INVALID if the pod's eigenx.toml can never serve, or the
 *   port cannot be opened
 */
export async function startManager(options: ManagerOptions): Promise<RunningManager> {
  const { tenants, helper, viewer = createTenantViewer, log } = options
  const logFailure = createFailureLog(log, () => performance.now())
  const onFaultyOperator: DelegatorDeps['onFaultyOperator'] = ({ operator, code, message }) => {
    // An honest operator that lags would otherwise cause a line for every batch.
    if (code === 'KEY_NOT_READY')
      logFailure(`operator ${operator}`, new EigenxError(code, message, {}))
    else log(`operator ${operator} ${message}`)
  }
  await startSecp256k1()

  const server = asHttpServer(createServer())
  server.maxConnections = MAX_CONNECTIONS_PER_TENANT * tenants.length
  const drainBacklog = createBacklogDrain(server)
  // The costly work follows an operator's response.
  const exchange: HttpExchange = (request) => options.exchange(request).finally(drainBacklog)

  const account = await toViemAccount(createClient({ transport: helper }))
  const attest = () => requestSession(helper)
  const sessions = createSessions({ exchange, attest, now: Date.now, logFailure })
  const { ccInitData } = parseSecretsRequest((await sessions.evidence()).body)
  const config = configIn(parseInitdata(ccInitData), 'the helper')

  const polling = new AbortController()
  const { signal } = polling
  const delegators = tenants.map((delegation) => {
    const { chainId, contract } = delegation
    const view = pollView(
      viewer(config, { memory: {}, delegation }),
      (error) => logFailure(`polling the EpochLog of tenant ${chainId}:${contract}`, error),
      signal,
    )
    const deps = { exchange, chainId, contract, view, sessions, onFaultyOperator }
    return [chainId, createDelegator(deps)] as const
  })

  const { fetch } = createManagerApp({ delegators: new Map(delegators), account, logFailure })
  server.on('request', getRequestListener(fetch, { overrideGlobalObjects: false }))
  const stop = (): void => {
    polling.abort()
    server.close()
    server.closeAllConnections()
  }

  try {
    return { port: await listen(server, options.port), signer: account.address, stop }
  } catch (cause) {
    stop()
    throw configInvalid('port', `port ${options.port} cannot be opened`, { cause })
  }
}

/** @returns The port that was opened. */
async function listen(server: Server, port: number): Promise<number> {
  await once(server.listen(port), 'listening')
  const address = server.address()
  return typeof address === 'object' && address !== null ? address.port : port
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
