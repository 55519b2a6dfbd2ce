/**
 * Decides whether the pods of a release will get their key, for `release publish`, `release status`
 * and `deploy`. The facts are the operators' own responses, and say nothing about a pod's host. Pure.
 * @module
 */

import { findStricterOperators } from '../../../kms/config/guest-service.ts'
import type { PublishedPolicy } from '../../../kms/config/published-policy.ts'
import { toLine } from '../../../kms/telemetry/fields.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { type PlatformRow, rowOfMethod } from '../../../sdk/wire/platforms.ts'
import { pinItems } from '../../chain/pins.ts'
import {
  type AppFacts,
  findCommonEpoch,
  IS_CERTAIN,
  listObstacles,
  type Obstacle,
  type OperatorFacts,
} from '../../network/operator-state.ts'
import {
  findCrlConflict,
  findHostConflict,
  findMissingCollateral,
} from '../../network/served-hosts.ts'
import { usablePlatforms } from '../folder/method.ts'
import {
  type Candidate,
  listCandidates,
  NO_METHOD,
  type ReleasedPod,
  whyPodIsRefused,
} from './guest-refusals.ts'

export const ONLY_WITH_SECURE_BOOT =
  'The operators serve the Azure image only with Secure Boot, which a peer pod lacks by default. Build the image with "image podvm": docs/how-to/azure.md.'

const ONLY_ON_BARE_METAL =
  'The pod is a peer pod, but the operators serve this release only on bare-metal guests. Name your cloud’s method in attestation.method and pins.methods, as "init --method" does.'

const OF_GUEST: readonly Obstacle['code'][] = ['no-method', 'unlisted', 'guest-refused']
const OF_APP: readonly Obstacle['code'][] = ['app-not-allowed', 'other-registry', 'too-old']

export type ServiceFacts = AppFacts & {
  /** The registered holders of a share. */
  operators: readonly OperatorFacts[]
  threshold: number
  nowSeconds: number
  /** Seconds until a timelock lets the pods start. Guests must still be listed then. */
  delaySeconds?: number | undefined
  /** Unknown in a rollback, where the folder holds a later release. */
  pod?: ReleasedPod | undefined
  /** None of the pods' bootstrap URLs works from this machine. */
  isCutOff?: boolean | undefined
}

export type KeyService = {
  /** `refused`: so many operators are known to refuse that the others are below the threshold. */
  verdict: 'ready' | 'unconfirmed' | 'refused'
  /** What was measured. */
  summary: string
  warnings: string[]
  /** Of the operators that do not count for the release's best guest. */
  obstacles: readonly OperatorObstacle[]
  /** Present exactly if the verdict is `refused`. */
  refusal?: EigenxError<'QUORUM_NOT_REACHED'>
}

type OperatorObstacle = Obstacle & { operator: string }

/** The operators' service for one guest. */
type Tally = {
  obstacles: OperatorObstacle[]
  /** The policies of the operators without an obstacle. */
  serving: Map<string, PublishedPolicy>
  /** Those operators, and the ones whose obstacle is uncertain. */
  atMost: number
  /** Why the pod may not be able to boot this guest, although a threshold serves it. */
  doubt?: string | undefined
}

export const notConfirmed = (reason: string, warnings: string[] = []): KeyService => ({
  verdict: 'unconfirmed',
  summary: `${reason} It is not confirmed that pods get their key.`,
  warnings,
  obstacles: [],
})

export function decideKeyService(facts: ServiceFacts): KeyService {
  const { publicEnv, operators, threshold, pod } = facts
  const policies = operators.flatMap(({ policy }) => policy ?? [])
  const enabled = policies.flatMap(({ methods }) => methods)
  const allowed = pinItems(publicEnv[PIN_KEYS.methods])
  const offered = allowed.length > 0 ? allowed : enabled
  // Such a release is meant for owner signatures, so it may be published.
  if (offered.includes('ecdsa') && !offered.some(rowOfMethod)) {
    const summary = 'No method with hardware evidence is allowed, so no pod gets a key.'
    return { verdict: 'unconfirmed', summary, warnings: [summary], obstacles: [] }
  }
  const rows = usablePlatforms(pod?.method, publicEnv).filter((row) => enabled.includes(row.method))
  const count = createCounter(facts)
  const pinned = pinItems(publicEnv[PIN_KEYS.measurements])
  const guests = (pinned.length > 0 ? pinned : [undefined]).map((measurement) => {
    const [tally = count(undefined)] = rows
      .flatMap((row) => listCandidates(policies, row, measurement, startOf(facts)))
      .map((guest): Tally => ({ ...count(guest), doubt: findDoubt(facts, guest, count) }))
      .sort(bestFirst(threshold))
    return { ...tally, measurement }
  })
  const best = guests.reduce((a, b) => (bestFirst(threshold)(a, b) <= 0 ? a : b))
  const { obstacles, serving, atMost, doubt } = best
  const lacking = guests.filter(
    (one) =>
      one.serving.size < threshold && one.obstacles.some(({ code }) => OF_GUEST.includes(code)),
  )
  const warnings = [
    ...[...new Set([best, ...lacking])].flatMap((one) => describeObstacles(facts, one)),
    ...rows.flatMap((row) => warnOfStricter(facts, serving, row)).slice(0, 1),
    ...(doubt === undefined ? [] : [doubt]),
  ]
  const isSole = guests.every((one) => one.serving.size === serving.size)
  const name = isSole ? 'this guest' : nameOf(best.measurement)
  const ready = obstacles.some(({ code }) => OF_APP.includes(code)) ? 'ready for this app' : 'ready'
  const summary = `${serving.size} of ${operators.length} operators are ${ready} and list ${name}; pods need ${threshold}.`
  if (atMost < threshold)
    return { verdict: 'refused', summary, warnings, obstacles, refusal: toRefusal(threshold, best) }
  return serving.size >= threshold && doubt === undefined && !facts.isCutOff
    ? { verdict: 'ready', summary, warnings, obstacles }
    : { ...notConfirmed(summary, warnings), obstacles }
}

const startOf = ({ nowSeconds, delaySeconds = 0 }: ServiceFacts): number =>
  nowSeconds + delaySeconds

/** @param guest - `undefined` if no operator enables a method of the release. */
type Counter = (guest: Candidate | undefined) => Tally

function createCounter(facts: ServiceFacts): Counter {
  const common = findCommonEpoch(facts.operators)
  const operators = facts.operators.map((one) => ({
    ...one,
    own: [...listObstacles(one, common, facts)],
  }))
  const release = { publicEnv: facts.publicEnv, pod: facts.pod, nowSeconds: startOf(facts) }
  return (guest) => {
    const tally: Tally = { obstacles: [], serving: new Map(), atMost: 0 }
    for (const { operator, policy, health, own } of operators) {
      const all = [
        policy && (guest ? whyPodIsRefused(policy, guest, release) : NO_METHOD),
        ...own,
        policy && health && guest && findMissingCollateral(policy, health, guest.method, facts),
      ].filter((one) => one !== undefined)
      const certain = all.find(({ code }) => IS_CERTAIN[code])
      const found = certain ?? all[0]
      if (certain === undefined) tally.atMost++
      if (found) tally.obstacles.push({ operator, code: found.code, message: found.message })
      else if (policy) tally.serving.set(operator, policy)
    }
    return tally
  }
}

function findDoubt(
  { operators, threshold, publicEnv, pod, nowSeconds }: ServiceFacts,
  guest: Candidate,
  count: Counter,
): string | undefined {
  const { serving } = count(guest)
  if (serving.size < threshold) return undefined
  const isCloud = (method: string): boolean => rowOfMethod(method)?.cloud !== undefined
  // A network without a cloud's method may serve peer pods of a local hypervisor.
  const needsCloud = pod?.isPeerPod && operators.some(({ policy }) => policy?.methods.some(isCloud))
  if (needsCloud && !isCloud(guest.method)) return ONLY_ON_BARE_METAL
  if (
    guest.platform === 'azure' &&
    count({ ...guest, requireSecureBoot: false }).serving.size < threshold
  )
    return ONLY_WITH_SECURE_BOOT
  const counted = operators.filter(({ operator }) => serving.has(operator))
  return (
    findHostConflict([...serving.values()], threshold, guest.method, publicEnv) ??
    findCrlConflict(counted, guest.method, { publicEnv, nowSeconds, threshold })
  )
}

function bestFirst(threshold: number): (a: Tally, b: Tally) => number {
  const rank = ({ serving, atMost, doubt }: Tally): number =>
    serving.size >= threshold ? (doubt === undefined ? 3 : 2) : Number(atMost >= threshold)
  // Any other platform would get these reasons too, so they explain the least.
  const vague = ({ obstacles }: Tally): number =>
    obstacles.filter(({ code }) => code === 'no-method' || code === 'unlisted').length
  return (a, b) => rank(b) - rank(a) || b.serving.size - a.serving.size || vague(a) - vague(b)
}

const nameOf = (measurement: string | undefined): string =>
  measurement ? `the pinned guest ${measurement.slice(0, 12)}…` : 'the best guest for this release'

function describeObstacles(
  { operators, threshold }: ServiceFacts,
  { obstacles, serving, atMost, measurement }: Tally & { measurement: string | undefined },
): string[] {
  if (obstacles.length === 0) return []
  const verb = atMost > serving.size ? 'are known to serve' : 'serve'
  const reasons = obstacles.map(({ operator, message }) => `\n  ${operator} ${toLine(message)}`)
  return [
    `${serving.size} of ${operators.length} operators ${verb} ${nameOf(measurement)}, and pods need ${threshold}:${reasons.join('')}`,
  ]
}

/** Only a warning, because the app's hosts may meet the stricter floor. */
function warnOfStricter(
  facts: ServiceFacts,
  serving: Tally['serving'],
  row: PlatformRow,
): string[] {
  const { threshold } = facts
  const stricter = findStricterOperators(serving, row.guests, {
    threshold,
    nowSeconds: startOf(facts),
  })
  if (serving.size < threshold || serving.size - stricter.size >= threshold) return []
  const names = [...stricter].map(([operator, setting]) => `${operator} (${setting})`)
  return [
    `Pods get their key only on hosts that meet the stricter settings of these operators: ${names.join(', ')}.`,
  ]
}

function toRefusal(
  needed: number,
  { obstacles, atMost }: Tally,
): EigenxError<'QUORUM_NOT_REACHED'> {
  const certain = obstacles.filter(({ code }) => IS_CERTAIN[code])
  const refusals = certain.map(({ operator, code, message }) => ({
    operator,
    code: code === 'not-ready' ? 'KEY_NOT_READY' : 'EVIDENCE_NOT_ALLOWED',
    message: toLine(message),
  }))
  return new EigenxError(
    'QUORUM_NOT_REACHED',
    'too few operators serve the release, so none of its pods gets a key',
    { needed, got: atMost, refusals },
    {
      hint: certain.some(({ code }) => OF_GUEST.includes(code))
        ? 'Wait until "network status --guest" passes, or pin a guest that is served: docs/how-to/change-the-guest.md.'
        : 'The operators have to correct this; a new release does not help. "network status" shows what they report.',
    },
  )
}
