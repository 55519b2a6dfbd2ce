/**
 * One quorum round: sends the attested request to all operators in parallel, and combines the first
 * t valid partial keys into the app key.
 *
 * A partial key is valid if it decrypts with the pod's RSA key and matches the operator's public
 * share in a certified output. The operator encrypts a hash of its response together with the
 * partial key, so the network can drop a response but not modify it. The release's environment is
 * accepted when t operators with valid partial keys of one key version return the same one: at
 * least one of them is honest as long as fewer than t are Byzantine. Every refusal is recorded.
 *
 * The first t partial keys are verified as a batch, which costs as much as verifying one. If the
 * batch fails, they and all later ones are verified individually: the faulty operator is reported,
 * and the next valid response takes its place.
 *
 * An overloaded operator responds with Retry-After and a queue ticket, and is not contacted again
 * before that time. If the evidence would expire first, the next round continues with this round's
 * tickets and valid partial keys.
 *
 * Operators that run eigenx-kms-go publish no certified shares and encrypt no hash. For them the
 * helper reads the environment from the chain, and `go-search.ts` finds t valid partial keys.
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { EigenxError, isEigenxError, type OperatorRefusal } from '../../sdk/errors.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { TICKET_HEADER } from '../../sdk/wire/limits.ts'
import { combineGrants } from './combine.ts'
import { createGoSearch } from './go-search.ts'
import { agreeOnMarks } from './marks.ts'
import { explainFailure, explainRefusal, protocolRefusal, summariseRefusals } from './refusals.ts'
import { assignKeyVersion, decryptResponse, verifyGrant } from './response.ts'
import type {
  Grant,
  OperatorEndpoint,
  Outcome,
  QuorumCache,
  QuorumDeps,
  QuorumRequest,
  QuorumResult,
} from './types.ts'

/**
 * A release has up to 256 KiB of sealed environment, which doubles in hex, and 128 KiB of public
 * environment, which Go's escaping of JSON inside a JSON string can enlarge sevenfold.
 */
const MAX_RESPONSE_BYTES = 2 * 1024 * 1024
/**
 * Operators accept evidence whose block is at most ten minutes behind the finalized block. On
 * Ethereum finality advances in steps of 6.4 minutes, so a round may span one step but not two.
 */
const MAX_ROUND_MS = 360_000
/** Spreads the retries of pods that received the same Retry-After. */
const RETRY_JITTER_MS = 1_000
/** Our operators never send a longer Retry-After. A longer one is shortened to this. */
const MAX_RETRY_AFTER_MS = 120_000

export function createQuorumCache(): QuorumCache {
  return { grants: new Map(), retries: new Map() }
}

/** @param random - From 0 to 1. */
export function jitteredRetryAfterMs(retryAfterSeconds: number, random: number): number {
  return Math.min(MAX_RETRY_AFTER_MS, 1000 * retryAfterSeconds) + RETRY_JITTER_MS * random
}

/**
 * @throws EigenxError QUORUM_NOT_REACHED with every refusal, OPERATORS_DISAGREE, KEY_MISMATCH
 */
export async function runQuorumRound(
  deps: QuorumDeps,
  request: QuorumRequest,
): Promise<QuorumResult> {
  const { memory = createQuorumCache() } = request
  for (const [source, { dueMs }] of memory.retries)
    if (dueMs + MAX_ROUND_MS < performance.now()) memory.retries.delete(source)
  const finished = new AbortController()
  const signal =
    request.signal === undefined
      ? finished.signal
      : AbortSignal.any([finished.signal, request.signal])
  const lowestThreshold = Math.min(request.threshold, ...request.tables.map((t) => t.threshold))
  const quorumImpossible = new AbortController()
  const pending = new Map(
    request.operators.map((operator, index) => [
      index,
      requestPartialKey(deps, { ...request, memory }, operator, {
        signal,
        quorumImpossible: quorumImpossible.signal,
      }).then((outcome) => ({ index, outcome })),
    ]),
  )
  const grants: Grant[] = []
  const refusals: OperatorRefusal[] = []
  const searchGoSet = createGoSearch(request)
  let mismatch = false
  let verifyIndividually = false
  const dropInvalidGrants = (suspects: readonly Grant[]): void => {
    for (const grant of suspects) {
      const outcome = verifyGrant(request, { grant })
      if ('grant' in outcome) continue
      refusals.push(outcome.refusal)
      grants.splice(grants.indexOf(grant), 1)
    }
  }
  try {
    while (pending.size > 0) {
      if (grants.length + pending.size < lowestThreshold) quorumImpossible.abort()
      const { index, outcome: received } = await Promise.race(pending.values())
      pending.delete(index)
      const outcome = verifyIndividually ? verifyGrant(request, received) : received
      if ('refusal' in outcome) {
        refusals.push(outcome.refusal)
        continue
      }
      const others = grants.filter((grant) => haveSameVersionAndEnvironment(grant, outcome.grant))
      // Share one copy of the environment instead of holding one per operator.
      const environment = others[0]?.environment ?? outcome.grant.environment
      const grant = { ...outcome.grant, environment }
      grants.push(grant)
      const threshold = grant.table?.threshold ?? request.threshold
      if (others.length + 1 < threshold) continue
      const group = [grant, ...others]
      const found =
        grant.table === undefined
          ? await searchGoSet(grant, others)
          : combineGrants(request, group.slice(0, threshold))
      if (found !== undefined) {
        dropInvalidGrants(grants.filter((other) => !group.includes(other)))
        const used = group.filter(({ operator }) => found.used.includes(operator))
        const marks = await findMarks(request, used, [...pending.values()], signal)
        // A later refresh must see the release as it is then.
        memory.grants.clear()
        const receipts = used.flatMap((member) => member.receipts)
        return { ...found, threshold, table: grant.table, environment, marks, receipts, refusals }
      }
      if (!verifyIndividually) dropInvalidGrants([...grants])
      verifyIndividually = true
      mismatch ||= group.every((member) => grants.includes(member))
    }
  } finally {
    finished.abort()
  }
  if (!verifyIndividually) dropInvalidGrants([...grants])
  for (const operator of memory.grants.keys())
    if (!grants.some((grant) => grant.operator === operator)) memory.grants.delete(operator)
  const failure = mismatch
    ? new EigenxError(
        'KEY_MISMATCH',
        'the partial keys do not combine to the key of the pinned master public key',
        {},
      )
    : explainMissedQuorum(request, grants, refusals)
  // Valid partial keys that disagree mean that a release was confirmed during the round, or that an
  // operator is Byzantine. The next round must not reuse them.
  if (!isEigenxError(failure, 'QUORUM_NOT_REACHED')) memory.grants.clear()
  throw failure
}

/** @param pending - The responses that have not arrived. Their grants can outvote a mark. */
function findMarks(
  request: QuorumRequest,
  used: readonly Grant[],
  pending: readonly Promise<{ outcome: Outcome }>[],
  signal: AbortSignal,
): Promise<string[]> {
  const matches = (late: Grant): boolean =>
    used.every((grant) => haveSameVersionAndEnvironment(late, grant))
  // Without public shares, a further partial key cannot be verified.
  const further = (request.tables.length === 0 ? [] : pending).map((response) =>
    response.then(({ outcome }) =>
      'grant' in outcome && matches(outcome.grant) ? outcome.grant : undefined,
    ),
  )
  const isValid = (grant: Grant): boolean => 'grant' in verifyGrant(request, { grant })
  return agreeOnMarks(used, further, isValid, signal)
}

/** Never rejects: any failure is returned as this operator's refusal. */
async function requestPartialKey(
  deps: QuorumDeps,
  request: QuorumRequest & { memory: QuorumCache },
  operator: OperatorEndpoint,
  signals: { signal: AbortSignal; quorumImpossible: AbortSignal },
): Promise<Outcome> {
  const { address, url } = operator
  const { grants, retries } = request.memory
  // A bootstrap server may pair an address with a false URL, so its views are cached by URL.
  const source = request.bootstrapServer === undefined ? address : url
  const deadlineMs = performance.now() + (request.maxRoundMs ?? MAX_ROUND_MS)
  if (!request.allowPlainHttp && !isSecureUrl(url))
    return { refusal: protocolRefusal(address, 'registered a plain http address: not contacted') }
  try {
    const cachedResponse = grants.get(address)
    const cachedOutcome =
      cachedResponse?.source === source ? assignKeyVersion(request, cachedResponse) : undefined
    if (cachedOutcome !== undefined && 'grant' in cachedOutcome) return cachedOutcome
    for (;;) {
      const retry = retries.get(source)
      if (retry !== undefined && !(await waitUntil(retry.dueMs, deadlineMs, signals)))
        return { refusal: retry.refusal }
      const response = await deps.exchange({
        method: 'POST',
        url: `${url}/secrets`,
        headers: {
          'content-type': 'application/json',
          accept: 'application/json, application/problem+json',
          ...(retry?.ticket === undefined ? {} : { [TICKET_HEADER]: retry.ticket }),
        },
        body: request.body,
        timeoutMs: request.timeoutMs,
        maxBytes: MAX_RESPONSE_BYTES,
        peer: `operator ${address}`,
        keepAlive: true,
        signal: signals.signal,
      })
      retries.delete(source)
      if (response.status === 200) {
        const decrypted = decryptResponse(deps, request, operator, response.body)
        if ('refusal' in decrypted) return decrypted
        const outcome = assignKeyVersion(request, decrypted)
        // Without public shares, invalid partial keys could not be removed from the cache later.
        const isCacheable = 'grant' in outcome && request.tables.length > 0
        if (isCacheable && !signals.signal.aborted) grants.set(address, { ...decrypted, source })
        return outcome
      }
      const refusal = explainRefusal(address, response)
      const isBusy = response.status === 429 || response.status === 503
      if (!isBusy || response.retryAfter === undefined) return { refusal }
      const dueMs = performance.now() + jitteredRetryAfterMs(response.retryAfter, Math.random())
      retries.set(source, { dueMs, ticket: response.ticket ?? retry?.ticket, refusal })
    }
  } catch (error) {
    return { refusal: explainFailure(address, error) }
  }
}

/** @returns `false` if the retry would miss the deadline, or the round no longer needs it. */
async function waitUntil(
  dueMs: number,
  deadlineMs: number,
  { signal, quorumImpossible }: { signal: AbortSignal; quorumImpossible: AbortSignal },
): Promise<boolean> {
  if (dueMs > deadlineMs) return false
  try {
    const ms = Math.max(0, dueMs - performance.now())
    await sleep(ms, undefined, { signal: AbortSignal.any([signal, quorumImpossible]) })
    return true
  } catch {
    return false
  }
}

function explainMissedQuorum(
  request: QuorumRequest,
  grants: readonly Grant[],
  refusals: OperatorRefusal[],
): EigenxError {
  const largest = (same: (a: Grant, b: Grant) => boolean): Grant[] =>
    grants
      .map((grant) => grants.filter((other) => same(grant, other)))
      .reduce((best, group) => (group.length > best.length ? group : best), [])
  const group = largest((a, b) => a.table === b.table)
  const needed = group[0]?.table?.threshold ?? request.tables[0]?.threshold ?? request.threshold
  if (group.length >= needed)
    return new EigenxError(
      'OPERATORS_DISAGREE',
      'the operators gave valid partial keys, but different environments of the release',
      { what: 'environment of the release' },
      {
        hint: 'This is normal for about a minute while a release is being confirmed; otherwise an operator is faulty.',
      },
    )
  const got = largest(haveSameVersionAndEnvironment).length
  const reasons = refusals.length === 0 ? '' : `: ${summariseRefusals(refusals)}`
  return new EigenxError(
    'QUORUM_NOT_REACHED',
    `${got} of ${needed} needed operators gave a good partial key${reasons}`,
    { needed, got, refusals },
    // `console.log` does not print objects nested as deeply as the refusals.
    { hint: 'details.refusals has each operator’s reason; JSON.stringify(error) shows it.' },
  )
}

function haveSameVersionAndEnvironment(a: Grant, b: Grant): boolean {
  return (
    a.table === b.table &&
    a.environment.encryptedEnv === b.environment.encryptedEnv &&
    a.environment.publicEnv === b.environment.publicEnv
  )
}
