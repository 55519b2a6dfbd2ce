/**
 * A worker thread that handles `POST /secrets`. `threads.ts` starts it.
 *
 * It verifies evidence, evaluates the policy and encrypts the response. It calls the main thread to
 * read the chain, to sign and to append to the audit log. So it never holds a key share, only the
 * partial keys of its current requests.
 * @module
 */

import { parentPort, workerData } from 'node:worker_threads'
import { cloudAnchorsOf } from '../../certs/cloud-tpm/roots.ts'
import { createChainQueries } from '../authorize/chain.ts'
import { isTokenMethod } from '../authorize/token.ts'
import type { DecisionDeps } from '../authorize/types.ts'
import { readAnchors } from '../collateral/anchors.ts'
import { createSeenCrls } from '../collateral/seen-crls.ts'
import { startSnpService, startTdxService } from '../collateral/start.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { decisionSettings } from '../config/to-policy.ts'
import type { RouteResponse } from '../http/responses.ts'
import { decideRequest, readRequest, type SecretsDeps } from '../http/secrets.ts'
import { createLog } from '../telemetry/log.ts'
import { connect } from './calls.ts'
import type { MainThreadApi, PodRequest, ThreadData, WorkerApi } from './threads.ts'

type MainThread = ReturnType<typeof connect<MainThreadApi, WorkerApi>>

const now = (): number => Date.now()

async function start({ config }: ThreadData): Promise<void> {
  if (parentPort === null) throw new RangeError('this module must run in a worker thread')
  // The main thread has already logged what the collateral folders hold.
  const log = createLog({ level: 'silent', destination: { write: () => undefined } })
  const anchors = await readAnchors(config.development)

  // The main thread calls these only after `ready` at the end, so they may use what is made below.
  const api: WorkerApi = {
    handle: (request) => handleRequest(request, deps, main),
    addCrls: (lists) => lists.forEach(seenCrls.learn),
    refresh: () => Promise.all([snp.refresh(), tdx?.refresh()]),
  }
  const main = connect<MainThreadApi, WorkerApi>(parentPort, api)

  // These services read the vendors' collateral, and share its certificate revocation lists (CRLs)
  // with the other threads. `asEvent` calls the main thread without waiting for a result.
  const seenCrls = createSeenCrls((list) => void main.shareCrl.asEvent(list))
  const input = { config, anchors, log, now, seen: seenCrls }
  const snp = await startSnpService(input)
  const tdx = await startTdxService(input)

  const decision: DecisionDeps = {
    settings: decisionSettings(config),
    anchors: anchors.snp,
    ...cloudAnchorsOf(anchors),
    findVcek: main.findVcek,
    charge: (caller, requests) => void main.charge.asEvent(caller, requests),
    revocation: snp.deps,
    ...(tdx === undefined ? {} : { tdx: tdx.deps }),
    keys: { sign: main.sign },
    chain: chainThrough(main, config),
  }
  const deps = secretsDepsOf(main, config, decision)
  await main.ready.asEvent()
}

/** @returns `undefined` if the main thread must handle the request. */
async function handleRequest(
  { callId, requestId, accept, ...admitted }: PodRequest,
  deps: SecretsDeps,
  main: MainThread,
): Promise<RouteResponse | undefined> {
  // Stands in for the request's Hono context, which stays in the main thread.
  const context = {
    get: () => requestId,
    req: {
      path: '/secrets',
      header: (name: string) => (name === 'accept' ? accept : undefined),
    },
  }
  const read = readRequest(deps, context, admitted)
  if ('refusal' in read) return read.refusal
  // Only the main thread can enforce that a token is used once.
  if (isTokenMethod(read.request.attestationMethod)) return undefined

  const quota = async (holders: readonly string[]) => {
    await main.takeQuota(callId, holders)
    // The main thread frees the slot itself, also if this thread exits.
    return () => undefined
  }
  const decision = { ...deps.decision, quota }
  // A worker has no socket, so it cannot tell that the client has disconnected.
  const admittedInWorker = { ...admitted, isGone: () => false }
  return decideRequest({ ...deps, decision }, context, admittedInWorker, read.request)
}

function chainThrough(main: MainThread, config: KmsConfig): DecisionDeps['chain'] {
  const { finality, chainId, maxLagSeconds } = config.chain
  return createChainQueries({
    reader: {
      chainId,
      finality,
      pinnedBlock: main.pinnedBlock,
      latestBlock: main.latestBlock,
      blockByNumber: main.blockByNumber,
      blockByHash: main.blockByHash,
      call: main.call,
      logs: main.logs,
      close: () => undefined,
    },
    appController: config.contracts.appController,
    freshnessSeconds: config.attestation.freshnessSeconds,
    serveStopped: config.policy.serveStoppedApps,
    maxLagSeconds,
    now,
  })
}

/** Logs, metrics and audit records go to the main thread. */
function secretsDepsOf(main: MainThread, config: KmsConfig, decision: DecisionDeps): SecretsDeps {
  return {
    operator: config.operator.address,
    decision,
    log: {
      info: (fields: object, text: string) => void main.log.asEvent('info', fields, text),
      error: (fields: object, text: string) => void main.log.asEvent('error', fields, text),
    } as SecretsDeps['log'],
    now,
    clock: () => performance.now(),
    requestTimeoutMs: config.limits.requestTimeoutMs,
    record: (decided, steps, details) =>
      main.record(decided, steps, config.log.level === 'debug' ? details : undefined),
    onRefused: (code) => void main.onRefused.asEvent(code),
  }
}

void start(workerData)
