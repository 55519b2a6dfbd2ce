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
} from '../audit/book.ts'
import { authorizeSecrets, type Grounds } from '../authorize/decide.ts'
import type { DecisionDeps } from '../authorize/types.ts'
import type { Step } from '../decision.ts'
import { asEigenxError } from '../errors.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import type { StepTime } from '../telemetry/metrics.ts'
import { type Answer, type Asked, json, refuseAsGo } from './answers.ts'
import { answerAsGo } from './go-answers.ts'
import { parseFailure, type Received, type RouteHandler } from './guard.ts'

/** Go's cap on this route. */
export const MAX_SECRETS_BODY = 2 * 1024 * 1024

export type SecretsDeps = {
  operator: Address
  decision: DecisionDeps
  log: Pick<Log, 'info' | 'error'>
  /** Unix milliseconds. */
  now: () => number
  /** Milliseconds that only go forward. */
  clock: () => number
  /** After this time the guard has answered the caller, milliseconds. */
  requestTimeoutMs: number
  /** Puts a decision on record, as an `AuditBook` does. */
  record: (
    decision: CompactDecision,
    steps: readonly StepTime[],
    details?: DecisionDetails,
  ) => Receipt | undefined | Promise<Receipt | undefined>
  turnedAway: (code: ErrorCode) => void
}

export function secretsHandler(deps: SecretsDeps): RouteHandler<Asked> {
  return async (c, received) => {
    const read = readRequest(deps, c, received)
    return 'refusal' in read ? read.refusal : answerRequest(deps, c, received, read.request)
  }
}

export function readRequest(
  deps: SecretsDeps,
  c: Asked,
  { body, caller }: Pick<Received, 'body' | 'caller'>,
): { request: SecretsRequest } | { refusal: Answer } {
  try {
    return { request: parseSecretsRequest(body) }
  } catch (thrown) {
    const error = asEigenxError(thrown)
    if (isEigenxError(error, 'INTERNAL')) throw thrown
    deps.turnedAway(error.code)
    const fields = { requestId: c.get('requestId'), caller, ...errorFields(error) }
    deps.log.info(fields, 'request refused')
    const text = parseFailure(c, error.shortMessage)
    return { refusal: refuseAsGo(c, error, { status: 400, text }) }
  }
}

export async function answerRequest(
  deps: SecretsDeps,
  c: Asked,
  received: Received,
  request: SecretsRequest,
): Promise<Answer> {
  const requestId = c.get('requestId')
  const steps: StepTime[] = []
  let current: Step = 'parse'
  let sinceMs = deps.clock()
  const endStep = (next: Step) => {
    const nowMs = deps.clock()
    steps.push({ step: current, ms: nowMs - sinceMs })
    current = next
    sinceMs = nowMs
  }
  const writeDown = (
    { checks, findings, marks, binding, release, machine, generations }: Grounds,
    end: Pick<AuditedDecision, 'verdict' | 'status' | 'keyVersion' | 'step' | 'code' | 'reason'>,
  ) => {
    endStep(current)
    const record: AuditedDecision = {
      requestId,
      caller: received.caller,
      route: 'secrets',
      app: request.appId,
      method: request.attestationMethod,
      checks,
      findings,
      marks,
      binding,
      release,
      machine,
      generations,
      recipient: toHex(sha256(request.rsaPubkeyTmp)),
      durationMs: deps.now() - received.arrivedMs,
      ...end,
    }
    return deps.record(compactDecision(record), steps.splice(0), detailsOf(record))
  }
  const decision = await authorizeSecrets(
    { ...deps.decision, caller: received.caller },
    request,
    Math.floor(deps.now() / 1000),
    (step) => {
      demandInTime(deps, received)
      endStep(step)
    },
    (grounds, keyVersion) => writeDown(grounds, { verdict: 'granted', status: 200, keyVersion }),
  )
  if (decision.verdict === 'refused') {
    const { step, error, checks, findings } = decision
    const answer = answerAsGo(error, step, request.attestationMethod)
    const { code, shortMessage: reason } = error
    await writeDown(decision, { verdict: 'refused', status: answer.status, step, code, reason })
    if (isEigenxError(error, 'INTERNAL'))
      deps.log.error({ requestId, ...errorFields(error.cause) }, 'a decision failed')
    return refuseAsGo(c, error, answer, { checks, findings })
  }
  const { extraData } = request
  const answer = { ...decision.grant, extraData, operator: deps.operator }
  return json(c, encodeSecretsResponse(answer))
}

/** Nothing more is worked, and no evidence spent, for an answer that nobody waits for. */
function demandInTime(deps: SecretsDeps, received: Received): void {
  if (deps.now() - received.arrivedMs < deps.requestTimeoutMs && !received.isGone()) return
  throw new EigenxError(
    'TIMEOUT',
    'The request was not answered in time.',
    { what: 'request', afterMs: deps.requestTimeoutMs },
    { stage: 'request' },
  )
}
