/** Which of an app's releases an inspection evaluates. Pure. @module */
import type { AppHistory } from '../../sdk/chain/app-history.ts'
import type { Timelock } from '../../sdk/chain/timelock.ts'
import type { AppStatus } from '../../sdk/chain/types.ts'
import { type Assessed, findHolders, keysOf } from '../assessment/release.ts'
import { rankOf, type Verdict, worstVerdict } from '../assessment/verdict.ts'

export { type Assessed, assessReleases } from '../assessment/release.ts'
export type { Verdict } from '../assessment/verdict.ts'
export { toWorkload, type Workload } from '../assessment/workload.ts'

export type AppFacts = {
  owner: string
  /** With EigenCompute's AppController: who can upgrade the app. */
  admins?: readonly string[] | undefined
  status: AppStatus
  timelock: Timelock | undefined
  isOwnRegistry: boolean
  /** Oldest first. */
  releases: readonly Assessed[]
  completeness: AppHistory['completeness']
  current: Assessed | undefined
  pending: Assessed | undefined
  /** What the pending release keeps or makes valid. `release` is absent if it cannot be read. */
  kept?: { release: Assessed | undefined; until: number } | undefined
  /** The releases whose pods get the key now, the newest first. */
  served: readonly Assessed[]
  /** Why the current or pending release cannot be read. */
  unavailable: string | undefined
}

const MAX_NAMED = 3

/** The current release, and those that operators serve beside it or in its place. */
export const runningOf = ({ current, served }: AppFacts): Assessed[] => [
  ...new Set([current ?? [], served].flat()),
]

/** The releases that get a key once the pending one is confirmed. */
export const comingOf = ({ pending, kept }: AppFacts): Assessed[] =>
  [pending, kept?.release].filter((one) => one !== undefined)

/** Every release that had, has or will get the key, oldest first. */
export function allHoldersOf(app: AppFacts, generations: readonly number[]): Assessed[] {
  const ahead = [...runningOf(app), ...comingOf(app)]
  const held = findHolders(app.releases, [...generations, ...keysOf(ahead)])
  return app.releases.filter((one) => held.includes(one) || ahead.includes(one))
}

/** @returns `null` if none is known to have a volume, but a release or its eigenx.toml cannot be read. */
export function hasVolume(
  { completeness }: AppFacts,
  releases: readonly Assessed[],
): boolean | null {
  if (releases.some(({ workloads }) => workloads.some(({ config }) => config?.volume))) return true
  const isKnown = ({ pins, workloads }: Assessed): boolean =>
    pins.length > 0 && workloads.filter(({ config }) => config).length === pins.length
  return completeness !== 'gaps' && releases.length > 0 && releases.every(isKnown) ? false : null
}

/** The worst verdict, with one sentence for each of the first releases that share it. */
export function evaluateAll(
  releases: readonly Assessed[],
  verdictOf: (release: Assessed) => Verdict,
): Verdict {
  const worst = worstVerdict({ result: 'passed', reason: '' }, ...releases.map(verdictOf))
  const { result, needsReview } = worst
  const culprits = releases.filter((one) => rankOf(verdictOf(one)) === rankOf(worst))
  const reason = [
    ...culprits.slice(0, MAX_NAMED).map((one) => `Release ${one.id} ${verdictOf(one).reason}.`),
    ...(culprits.length > MAX_NAMED ? [`And ${culprits.length - MAX_NAMED} more.`] : []),
  ].join(' ')
  return { result, reason, ...(needsReview && { needsReview }) }
}
