/**
 * `POST /secrets`: evidence in, an encrypted partial key out. Byte-compatible with Go operators:
 * tolerant JSON, plain-text refusals; further fields are ignored by Go clients.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { toHex } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, type ErrorCode, isEigenxError } from '../../sdk/errors.ts'
import {
  encodeSecretsResponse,
  parseSecretsRequest,
  type Receipt,
  type SecretsRequest,
} from '../../sdk/wire/secrets.ts'
import {
  type AuditedDecision,
  type CompactDecision,
  compactDecision,
  type DecisionDetails,
  detailsOf,
} from '../audit/audit-log.ts'
import { authorizeSecrets, type DecisionBasis } from '../authorize/decide.ts'
import type { DecisionDeps } from '../authorize/types.ts'
import type { Step } from '../decision.ts'
import { asEigenxError } from '../errors.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import type { StepTime } from '../telemetry/metrics.ts'
import { goResponseOf } from './go-responses.ts'
import { type AdmittedRequest, parseFailure, type RouteHandler } from './guard.ts'
import { json, type RequestContext, type RouteResponse, refuseAsGo } from './responses.ts'

/** Go's cap on this route. */
export const MAX_SECRETS_BODY = 2 * 1024 * 1024

export type SecretsDeps = {
  operator: Address
  decision: DecisionDeps
  log: Pick<Log, 'info' | 'error'>
  /** Unix milliseconds. */
  now: () => number
  /** Monotonic milliseconds. */
  clock: () => number
  /** After this many milliseconds the guard has sent a timeout response. */
  requestTimeoutMs: number
  /** Appends a decision to the audit log. */
  record: (
    decision: CompactDecision,
    steps: readonly StepTime[],
    details?: DecisionDetails,
  ) => Receipt | undefined | Promise<Receipt | undefined>
  onRefused: (code: ErrorCode) => void
}

export function secretsHandler(deps: SecretsDeps): RouteHandler<RequestContext> {
  return async (c, admitted) => {
    const read = readRequest(deps, c, admitted)
    return 'refusal' in read ? read.refusal : decideRequest(deps, c, admitted, read.request)
  }
}

export function readRequest(
  deps: SecretsDeps,
  c: RequestContext,
  { body, caller }: Pick<AdmittedRequest, 'body' | 'caller'>,
): { request: SecretsRequest } | { refusal: RouteResponse } {
  try {
    return { request: parseSecretsRequest(body) }
  } catch (thrown) {
    const error = asEigenxError(thrown)
    if (isEigenxError(error, 'INTERNAL')) throw thrown
    deps.onRefused(error.code)
    const fields = { requestId: c.get('requestId'), caller, ...errorFields(error) }
    deps.log.info(fields, 'request refused')
    const text = parseFailure(c, error.shortMessage)
    return { refusal: refuseAsGo(c, error, { status: 400, text }) }
  }
}

export async function decideRequest(
  deps: SecretsDeps,
  c: RequestContext,
  admitted: AdmittedRequest,
  request: SecretsRequest,
): Promise<RouteResponse> {
  const requestId = c.get('requestId')
  const recorder = createRecorder(deps, requestId, admitted, request)
  const beforeStep = (step: Step): void => {
    requireInTime(deps, admitted)
    recorder.beginStep(step)
  }
  // A grant is audited within `authorizeSecrets`, because the response carries the audit receipt.
  const auditGrant = (basis: DecisionBasis, keyVersion: number) =>
    recorder.audit(basis, { verdict: 'granted', status: 200, keyVersion })

  const decision = await authorizeSecrets(
    { ...deps.decision, caller: admitted.caller },
    request,
    Math.floor(deps.now() / 1000),
    beforeStep,
    auditGrant,
  )

  if (decision.verdict === 'refused') {
    const { step, error, checks, findings } = decision
    const goResponse = goResponseOf(error, step, request.attestationMethod)
    const { code, shortMessage: reason } = error
    await recorder.audit(decision, {
      verdict: 'refused',
      status: goResponse.status,
      step,
      code,
      reason,
    })
    if (isEigenxError(error, 'INTERNAL'))
      deps.log.error({ requestId, ...errorFields(error.cause) }, 'a decision failed')
    return refuseAsGo(c, error, goResponse, { checks, findings })
  }

  const { extraData } = request
  return json(c, encodeSecretsResponse({ ...decision.grant, extraData, operator: deps.operator }))
}

/** Times the steps of one decision, and appends its verdict to the audit log. */
function createRecorder(
  deps: SecretsDeps,
  requestId: string,
  admitted: AdmittedRequest,
  request: SecretsRequest,
) {
  const steps: StepTime[] = []
  let current: Step = 'parse'
  let sinceMs = deps.clock()

  const beginStep = (next: Step) => {
    const nowMs = deps.clock()
    steps.push({ step: current, ms: nowMs - sinceMs })
    current = next
    sinceMs = nowMs
  }

  const audit = (
    basis: DecisionBasis,
    outcome: Pick<
      AuditedDecision,
      'verdict' | 'status' | 'keyVersion' | 'step' | 'code' | 'reason'
    >,
  ) => {
    // Records the time of the step that is still running.
    beginStep(current)

    const { checks, findings, marks, binding, release, machine, generations } = basis
    const record: AuditedDecision = {
      requestId,
      caller: admitted.caller,
      route: 'secrets',
      app: request.appId,
      method: request.attestationMethod,
      checks,
      findings,
      marks,
      binding,
      release,
      machine,
      measurement: basis.measurement,
      guest: basis.guest,
      generations,
      recipient: toHex(sha256(request.rsaPubkeyTmp)),
      durationMs: deps.now() - admitted.arrivedMs,
      ...outcome,
    }
    // Empties `steps`: a request can still be refused after its grant was audited.
    const unreportedSteps = steps.splice(0)
    return deps.record(compactDecision(record), unreportedSteps, detailsOf(record))
  }

  return { beginStep, audit }
}

/**
 * Ends a decision whose response nobody waits for, before it spends more work or a one-time token.
 */
function requireInTime(deps: SecretsDeps, admitted: AdmittedRequest): void {
  if (deps.now() - admitted.arrivedMs < deps.requestTimeoutMs && !admitted.isGone()) return
  throw new EigenxError(
    'TIMEOUT',
    'The request timed out.',
    { what: 'request', afterMs: deps.requestTimeoutMs },
    { stage: 'request' },
  )
}
