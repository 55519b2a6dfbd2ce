/**
 * k-of-m agreement: waits until k providers have returned equal responses to one request.
 *
 * k is more than half of the providers, so two different results cannot both reach it. A provider
 * in the minority is outvoted and reported. Without k equal responses the request fails.
 * @module
 */
import { EigenxError } from '../errors.ts'
import {
  ACCESS_HINT,
  type Fault,
  isAccessFault,
  NO_HEADER,
  RATE_LIMITED,
  type RpcResult,
} from './provider.ts'

/** The result that k providers agree on. `absent` is a JSON-RPC null. */
export type QuorumResult<T> = { kind: 'value'; value: T } | { kind: 'absent' } | { kind: 'revert' }

/**
 * A provider that contradicts the quorum or serves another chain; `provider` is its index in the
 * configuration.
 */
export type ProviderAlarm = { provider: number; what: string; kind: 'disagrees' | 'wrong-chain' }

export type QuorumQuery<T> = {
  /** Short public text for errors and alarms, e.g. `finalized block`. */
  what: string
  quorum: number
  /**
   * One promise per provider, in configured order. They never reject. `undefined` as a value means
   * absent.
   */
  responses: readonly Promise<RpcResult<T | undefined>>[]
  /** Two values are equal if their canonical forms are. */
  canonical: (value: T) => string
  /** Whether an honest provider can return `own` where others return `others`. That raises no alarm. */
  differsByPruning?: ((own: T, others: T) => boolean) | undefined
  onAlarm: (alarm: ProviderAlarm) => void
}

/** One provider's response, unless it is a fault such as a timeout. */
type Vote<T> = Exclude<RpcResult<T | undefined>, { kind: 'fault' }>
/** One distinct result, and the providers that voted for it. */
type Candidate<T> = { result: QuorumResult<T>; providers: number[] }
/** `candidates` is by the result's canonical form. `winner` has reached the quorum. */
type Tally<T> = {
  candidates: Map<string, Candidate<T>>
  faults: Fault[]
  winner: Candidate<T> | undefined
}

const ABSENT = 'absent'
const PRUNED_HINT = 'Use RPC providers that keep old events.'

/**
 * Resolves with the first result that k providers share. With k = 2 and the responses A, A, B, it
 * resolves at the second A, and B still raises an alarm. Without a quorum, it rejects once all
 * providers have responded.
 */
export function awaitQuorum<T>(query: QuorumQuery<T>): Promise<QuorumResult<T>> {
  const { responses, quorum, what } = query
  const tally: Tally<T> = { candidates: new Map(), faults: [], winner: undefined }
  let pending = responses.length

  return new Promise((resolve, reject) => {
    const onResponse = (response: RpcResult<T | undefined>, provider: number) => {
      pending--
      if (response.kind === 'fault') recordFault(query, tally, response.fault, provider)
      else {
        const agreed = recordVote(query, tally, response, provider)
        if (agreed !== undefined) resolve(agreed)
      }

      const isQuorumMissed = pending === 0 && tally.winner === undefined
      if (isQuorumMissed) reject(explainMissedQuorum(query, tally))
    }

    responses.forEach((response, provider) => {
      response.then((settled) => onResponse(settled, provider)).catch(reject)
    })
    if (responses.length === 0) reject(unavailable(what, quorum, 0, []))
  })
}

function recordFault<T>(
  { what, onAlarm }: QuorumQuery<T>,
  tally: Tally<T>,
  fault: Fault,
  provider: number,
): void {
  tally.faults.push(fault)
  // Of all faults, only a wrong chain id raises an alarm.
  if (fault.startsWith('serves chain')) onAlarm({ provider, what, kind: 'wrong-chain' })
}

/** @returns The result, if this vote completes the quorum. */
function recordVote<T>(
  query: QuorumQuery<T>,
  tally: Tally<T>,
  vote: Vote<T>,
  provider: number,
): QuorumResult<T> | undefined {
  const { quorum, what, onAlarm } = query
  const [canonicalForm, result] = readVote(vote, query.canonical)
  const candidate = tally.candidates.get(canonicalForm) ?? { result, providers: [] }
  candidate.providers.push(provider)
  tally.candidates.set(canonicalForm, candidate)

  // After the quorum is reached, a vote can only raise an alarm.
  if (tally.winner !== undefined) {
    if (contradicts(query, candidate, tally.winner)) onAlarm({ provider, what, kind: 'disagrees' })
    return undefined
  }
  if (candidate.providers.length < quorum) return undefined

  // This vote completes the quorum. Report the providers that have disagreed so far.
  tally.winner = candidate
  for (const other of tally.candidates.values()) {
    if (!contradicts(query, other, candidate)) continue
    for (const outvoted of other.providers) onAlarm({ provider: outvoted, what, kind: 'disagrees' })
  }
  return result
}

function readVote<T>(
  vote: Vote<T>,
  canonical: (value: T) => string,
): [canonicalForm: string, result: QuorumResult<T>] {
  if (vote.kind === 'revert') return ['revert', { kind: 'revert' }]
  if (vote.value === undefined) return [ABSENT, { kind: ABSENT }]
  return [`value:${canonical(vote.value)}`, { kind: 'value', value: vote.value }]
}

/** A provider that lags behind lacks a block; that is no contradiction. */
function contradicts<T>(
  query: QuorumQuery<T>,
  candidate: Candidate<T>,
  winner: Candidate<T>,
): boolean {
  const isAbsent = candidate.result.kind === ABSENT || winner.result.kind === ABSENT
  return candidate !== winner && !isAbsent && !isExplainedByPruning(query, candidate, winner)
}

function isExplainedByPruning<T>(
  { differsByPruning }: QuorumQuery<T>,
  { result: own }: Candidate<T>,
  { result: others }: Candidate<T>,
): boolean {
  if (own.kind !== 'value' || others.kind !== 'value') return false
  return differsByPruning?.(own.value, others.value) === true
}

/** Two distinct results, other than `absent`, are a disagreement. Otherwise too few responded. */
function explainMissedQuorum<T>(
  query: QuorumQuery<T>,
  { candidates, faults }: Tally<T>,
): EigenxError {
  const { what, quorum } = query
  const rivals = [...candidates.values()].filter(({ result }) => result.kind !== ABSENT)
  const hasPruned = rivals.some((candidate) =>
    rivals.some((other) => isExplainedByPruning(query, candidate, other)),
  )
  if (rivals.length > 1)
    return new EigenxError(
      'CHAIN_DISAGREES',
      `Chain providers contradict each other about ${what}`,
      { what },
      {
        hint: hasPruned
          ? PRUNED_HINT
          : 'At one block honest providers always agree: find the wrong one by its alarm in the log and replace it.',
      },
    )

  const mostVotes = Math.max(
    0,
    ...[...candidates.values()].map((candidate) => candidate.providers.length),
  )
  return unavailable(what, quorum, mostVotes, faults)
}

/** @param got - The largest number of equal responses. */
export function unavailable(
  what: string,
  needed: number,
  got: number,
  faults: readonly Fault[],
): EigenxError<'CHAIN_UNAVAILABLE'> {
  const counts = new Map<Fault, number>()
  for (const fault of faults) counts.set(fault, (counts.get(fault) ?? 0) + 1)
  const reasons = [...counts].sort().map(([fault, count]) => `${count} ${fault}`)
  const why = reasons.length === 0 ? '' : ` (${reasons.join(', ')})`
  const error = new EigenxError(
    'CHAIN_UNAVAILABLE',
    `Too few chain providers responded to the request for ${what}: ${got} of ${needed}${why}`,
    { needed, got },
    { hint: hintFor(faults) },
  )
  // For `isOutage` and the other tests of an error below.
  faultsByError.set(error, faults)
  return error
}

function hintFor(faults: readonly Fault[]): string {
  if (faults.includes(RATE_LIMITED))
    return 'An RPC provider is rate limiting. Raise its request limit, or use an API key that fewer clients share.'
  if (faults.some(isAccessFault)) return ACCESS_HINT
  if (faults.includes(NO_HEADER))
    return 'After history expiry, an RPC provider must serve eth_getHeaderByNumber and eth_getHeaderByHash. Use such providers, or archive nodes.'
  if (faults.includes('pruned history')) return PRUNED_HINT
  return 'Check that the configured providers are up, in sync and serve the configured chain.'
}

export const OUTAGES: readonly Fault[] = [RATE_LIMITED, 'unreachable', 'busy', 'cancelled']
const faultsByError = new WeakMap<object, readonly Fault[]>()
const faultsOf = (error: unknown): readonly Fault[] => faultsByError.get(Object(error)) ?? []

/** Whether a request failed regardless of its content, so that a smaller one would fail too. */
export function isOutage(error: unknown): boolean {
  const faults = faultsOf(error)
  return faults.length > 0 && faults.every((fault) => OUTAGES.includes(fault))
}

/** Whether a provider refused a failed request with error 4444. */
export const isExpiredHistory = (error: unknown): boolean =>
  faultsOf(error).includes('pruned history')

/** For `catch`, where the caller can do without an old block whose header the providers lack. */
export function missingHeaderAsNothing(error: unknown): undefined {
  if (!faultsOf(error).includes(NO_HEADER)) throw error
}
