/** Why an operator would not serve an app, whatever guest its pods boot. Pure. @module */
import type { PublishedPolicy } from '../../kms/config/published-policy.ts'
import type { Health } from '../../kms/peer/health.ts'
import type { AppProbe, ProbeResult } from '../../kms/peer/probe.ts'
import { MASTER_KEY, type PeerKey } from '../../kms/telemetry/set-view.ts'
import { findNewerPin } from './operator-features.ts'

/** The final block of an older poll does not show whether the operator's providers lag. */
const RECENT_POLL_SECONDS = 15

/** The responses of one share holder. A response that did not arrive is absent. */
export type OperatorFacts = {
  operator: string
  /** `insecure`: its URL has no TLS, so nothing was sent. */
  probe: ProbeResult | { kind: 'insecure' }
  app?: AppProbe | undefined
  health?: Health | undefined
  policy?: PublishedPolicy | undefined
  features?: readonly string[] | undefined
}

export type AppFacts = {
  publicEnv: Readonly<Record<string, string>>
  appController: string
  /** The final block at which the release was seen to be in effect. */
  finalBlock?: bigint | undefined
}

/**
 * Whether each obstacle is certain. An uncertain one may end within seconds, or may concern only
 * this machine.
 */
export const IS_CERTAIN = {
  insecure: true,
  'not-ready': true,
  'app-not-allowed': true,
  'other-registry': true,
  'too-old': true,
  'no-crl': true,
  'no-method': true,
  unlisted: true,
  'guest-refused': true,
  unreachable: false,
  'no-providers': false,
  'no-collateral': false,
  'catching-up': false,
} as const

/** `message` completes a sentence that begins with the operator's address. */
export type Obstacle = { code: keyof typeof IS_CERTAIN; message: string }

const keyOf = ({ probe }: OperatorFacts): PeerKey | undefined =>
  probe.kind === 'report' ? probe.report.keys.get(MASTER_KEY) : undefined

/** Partial keys combine only within one epoch, so the epoch of most ready operators counts. */
export function findCommonEpoch(operators: readonly OperatorFacts[]): PeerKey | undefined {
  const keys = operators
    .flatMap((one) => keyOf(one) ?? [])
    .filter(({ whyNot }) => whyNot === undefined)
  const count = ({ outputHash }: PeerKey): number =>
    keys.filter((key) => key.outputHash === outputHash).length
  return keys.toSorted((a, b) => count(b) - count(a) || Number(b.epoch) - Number(a.epoch))[0]
}

export function* listObstacles(
  facts: OperatorFacts,
  common: PeerKey | undefined,
  { publicEnv, ...chain }: AppFacts,
): Generator<Obstacle> {
  const { probe, app, health, policy, features } = facts
  if (probe.kind === 'insecure')
    yield { code: 'insecure', message: 'has a URL without TLS, which pods do not contact' }
  else if (probe.kind !== 'report')
    yield {
      code: probe.kind === 'busy' ? 'catching-up' : 'unreachable',
      message: `cannot be checked from this machine: ${probe.problem}`,
    }
  const key = keyOf(facts)
  if (key?.whyNot !== undefined) yield { code: 'not-ready', message: `is not ready: ${key.whyNot}` }
  if (key && common && key.outputHash !== common.outputHash)
    yield {
      code: 'catching-up',
      message: `has epoch ${key.epoch}, and other operators have epoch ${common.epoch}`,
    }
  if (app?.kind === 'not-allowed')
    yield { code: 'app-not-allowed', message: 'does not have this app in policy.allowed_apps' }
  if (app?.kind === 'busy') yield { code: 'catching-up', message: 'sheds key requests' }
  if (app?.kind === 'failed')
    yield { code: 'unreachable', message: `gets no key requests from this machine: ${app.problem}` }
  const pin = findNewerPin(publicEnv)
  if (pin && features?.includes(pin.feature) === false)
    yield { code: 'too-old', message: `needs an upgrade: it does not know ${pin.name}` }
  if (health) yield* listChainObstacles(health, chain)
  if (!(policy && health && app && features))
    yield {
      code: 'unreachable',
      message: 'did not send its policy and status, or is older than 0.4.0',
    }
}

function* listChainObstacles(
  health: Health,
  { appController, finalBlock = 0n }: Omit<AppFacts, 'publicEnv'>,
): Generator<Obstacle> {
  const { finality, dependencies = [] } = health
  const other = findOtherRegistry(health, appController)
  if (other !== undefined) yield other
  // An operator stays ready for the first 30 seconds of an outage of its providers.
  for (const { kind, platform, state, name, summary } of dependencies)
    if (['chain', 'rpc'].includes(kind) && platform === undefined && state === 'critical')
      yield { code: 'no-providers', message: `reports of its ${name}: ${summary}` }
  if (finality && finality.seenSecondsAgo < RECENT_POLL_SECONDS && finality.block < finalBlock)
    yield {
      code: 'catching-up',
      message: `has the final block ${finality.block}, and your RPC providers have ${finalBlock}`,
    }
}

export function findOtherRegistry(
  { appController: own }: Health,
  expected: string,
): Obstacle | undefined {
  if (own === undefined || own === expected.toLowerCase()) return undefined
  return { code: 'other-registry', message: `reads releases from another contract, ${own}` }
}
