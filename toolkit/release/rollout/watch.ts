/**
 * Polls a rollout until it succeeds or time runs out. Each poll gives a verdict: a status, and the
 * obstacles in the rollout's way. Key records tell which key requests the operators granted or refused.
 * @module
 */
import { createAges, trackUptimes } from './ages.ts'
import { type AppliedChange, trackEarlierCrashes } from './earlier-crashes.ts'
import type { Expected } from './expected.ts'
import type { Pod } from './objects.ts'
import type { Obstacle } from './obstacle.ts'
import type { KeyRecords, NoRecords } from './receipts.ts'
import { pollRecords } from './record-poller.ts'
import { decideRollout, type RolloutVerdict } from './rollout.ts'
import type { ClusterState } from './rollout-progress.ts'
import type { PodOutcome } from './target.ts'
import { listServerObstacles } from './volume.ts'

const POLL_SECONDS = 1.5
const MIN_PAUSE_SECONDS = POLL_SECONDS / 3
const MAX_REASONS = 6
const MAX_SHOWN_OBSTACLES = 32
const NEXT_STEP =
  'Correct the cause and deploy again, or roll back. See docs/how-to/troubleshooting-a-pod.md.'
const KEEP_WAITING = 'To keep waiting, run this command again.'

/** A verdict takes the place of the state if the workload is gone, or cannot be read. */
export type Observation = ClusterState | RolloutVerdict

export type WatchDeps = {
  expected: Expected
  change: AppliedChange
  /** @param isWholeNamespace - With all pods of the namespace, which may be many. */
  observe: (isWholeNamespace: boolean) => Promise<Observation>
  readRecords: () => Promise<KeyRecords | NoRecords>
  /** Monotonic. */
  seconds: () => number
  now: () => Date
  /** Returns early if `signal` aborts. */
  sleep: (seconds: number) => Promise<void>
  onObstacle: (line: string) => void
  onProgress: (elapsedSeconds: number, summary: string) => void
}

/**
 * Polls a rollout and prints its progress, until it succeeds, time runs out or `signal` aborts.
 * @param timeoutSeconds - Pods that are up by then still get the time to show that they stay up.
 * @returns The outcome, and the last pods that were seen.
 */
export async function watchRollout(
  deps: WatchDeps,
  timeoutSeconds: number,
  signal: AbortSignal,
): Promise<PodOutcome & { pods: readonly Pod[] }> {
  const deadlines = trackDeadlines(timeoutSeconds)
  const printer = createObstaclePrinter(deps.onObstacle)
  const pollRollout = createRolloutPoller(deps, deadlines, printer, signal)

  let scope: Scope = 'workload'
  while (!signal.aborted) {
    const nextPollAt = deps.seconds() + POLL_SECONDS
    const poll: Poll | 'interrupted' = await pollRollout(scope)
    if (poll === 'interrupted') break
    const { verdict, elapsed, pods }: Poll = poll
    deadlines.recordObstacles(verdict.obstacles, elapsed)

    // A success must hold for the whole namespace, where another workload may still run an earlier release.
    if (isSuccess(verdict) && scope === 'workload') {
      scope = 'namespace'
      continue
    }
    if (isSuccess(verdict) || deadlines.isTimeUp(verdict, elapsed))
      return { status: verdict.status, reasons: explain(verdict, deadlines.isOverdue), pods }

    for (const obstacle of verdict.obstacles) printer.showOnce(obstacle)
    deps.onProgress(elapsed, verdict.summary)
    await deps.sleep(Math.max(MIN_PAUSE_SECONDS, nextPollAt - deps.seconds()))
  }
  return { status: 'interrupted', reasons: [], pods: [] }
}

/** Whose pods a poll reads. */
type Scope = 'workload' | 'namespace'
type Poll = { verdict: RolloutVerdict; elapsed: number; pods: readonly Pod[] }

/** Returns a function that reads the cluster once and gives a verdict. It caches the key records between calls. */
function createRolloutPoller(
  deps: WatchDeps,
  deadlines: ReturnType<typeof trackDeadlines>,
  printer: ObstaclePrinter,
  signal: AbortSignal,
): (scope: Scope) => Promise<Poll | 'interrupted'> {
  const startedAt = deps.seconds()
  const podHistory = { uptimes: trackUptimes(deps.now), crashes: trackEarlierCrashes(deps.change) }
  const keyRecords = pollRecords(deps.readRecords, deps.seconds)

  /**
   * Cached records may lack a recent grant, so they are reread before the watch reports a newly
   * missing key, or ends as applied or timed out.
   */
  function needsFreshRecords(
    verdict: RolloutVerdict,
    elapsed: number,
    hasPodStarted: boolean,
  ): boolean {
    if (verdict.status === 'deployed') return false
    const isKeyNewlyMissing =
      verdict.status === 'no-key' && (hasPodStarted || verdict.obstacles.some(printer.isNew))
    const endsWithoutConfirmedKey =
      verdict.status === 'applied' || deadlines.isTimeUp(verdict, elapsed)
    return isKeyNewlyMissing || endsWithoutConfirmedKey
  }

  return async (scope) => {
    keyRecords.refresh() // The query runs in the background.
    const observation = await deps.observe(scope === 'namespace')
    const awaitsVolume = isClusterState(observation) && (await isVolumePending(deps, observation))
    if (signal.aborted) return 'interrupted'

    const elapsed = deps.seconds() - startedAt
    const { hasPodStarted } = updatePodHistory(podHistory, observation, elapsed, awaitsVolume)
    // A response from before a pod's start may lack its grant, so it must not stand in for a failed query.
    if (hasPodStarted) keyRecords.expire()

    let verdict = decide(deps.expected, observation, podHistory, keyRecords.latest())
    if (needsFreshRecords(verdict, elapsed, hasPodStarted))
      verdict = decide(deps.expected, observation, podHistory, await keyRecords.readAnew())
    return { verdict, elapsed, pods: isClusterState(observation) ? observation.pods : [] }
  }
}

const isClusterState = (observation: Observation): observation is ClusterState =>
  'pods' in observation

type PodHistory = {
  uptimes: ReturnType<typeof trackUptimes>
  crashes: ReturnType<typeof trackEarlierCrashes>
}

function updatePodHistory(
  { uptimes, crashes }: PodHistory,
  observation: Observation,
  elapsed: number,
  awaitsVolume: boolean,
): { hasPodStarted: boolean } {
  if (!isClusterState(observation)) return { hasPodStarted: false }
  crashes.update(elapsed, observation.pods, awaitsVolume)
  return { hasPodStarted: uptimes.update(elapsed, observation) }
}

function decide(
  expected: Expected,
  observation: Observation,
  { uptimes, crashes }: PodHistory,
  records: KeyRecords | NoRecords,
): RolloutVerdict {
  if (!isClusterState(observation)) return observation // Already a verdict: the workload is gone or unreadable.
  return decideRollout({
    ...observation,
    expected,
    records,
    upSecondsOf: uptimes.of,
    isEarlierCrash: crashes.has,
  })
}

/** Time is up after the timeout, or once an obstacle is overdue: it has lasted for its `patienceSeconds`. */
function trackDeadlines(timeoutSeconds: number) {
  const ages = createAges()
  const isOverdue = ({ id, patienceSeconds }: Obstacle): boolean => ages.of(id) >= patienceSeconds
  return {
    isOverdue,
    isTimeUp: (verdict: RolloutVerdict, elapsed: number): boolean =>
      elapsed - timeoutSeconds >= graceSecondsOf(verdict) || verdict.obstacles.some(isOverdue),
    recordObstacles(obstacles: readonly Obstacle[], elapsed: number): void {
      const initialAge = 0
      ages.update(
        elapsed,
        obstacles.map(({ id }) => [id, initialAge]),
      )
    },
  }
}

type ObstaclePrinter = {
  /** No obstacle with this cause has been shown. */
  isNew: (obstacle: Obstacle) => boolean
  showOnce: (obstacle: Obstacle) => void
}

function createObstaclePrinter(show: (line: string) => void): ObstaclePrinter {
  const shown = new Set<string>()
  const isNew = ({ cause, id }: Obstacle): boolean => !shown.has(cause ?? id)
  return {
    isNew,
    showOnce(obstacle) {
      if (!isNew(obstacle) || shown.size >= MAX_SHOWN_OBSTACLES) return
      shown.add(obstacle.cause ?? obstacle.id)
      show(obstacle.text)
    },
  }
}

async function isVolumePending(
  { expected, change }: WatchDeps,
  { disk, workload, events }: ClusterState,
): Promise<boolean> {
  if (disk && listServerObstacles({ expected, workload, events }, disk).length > 0) return true
  return (await change.readIsExpanding?.()) === true
}

/** 'deployed': the pods have their key. 'applied': no pod starts now, or no key could be checked. */
const isSuccess = ({ status }: RolloutVerdict): boolean =>
  status === 'deployed' || status === 'applied'

/** After the timeout, pods that are up get the time to stay up, and two polls in which to see that. */
const graceSecondsOf = ({ settlesWithinSeconds }: RolloutVerdict): number =>
  settlesWithinSeconds === undefined ? 0 : settlesWithinSeconds + 2 * POLL_SECONDS

/** The state, each cause once, the next step, and how to read the log of a container that crashed. */
function explain(verdict: RolloutVerdict, isOverdue: (obstacle: Obstacle) => boolean): string[] {
  const { status, summary, obstacles } = verdict
  if (status === 'deployed') return []
  if (status === 'applied')
    return [summary, ...obstacles.slice(-MAX_REASONS).map(({ text }) => text)]

  // Overdue obstacles ended the wait. They go last, so that they are kept and their advice wins.
  const ordered = [
    ...obstacles.filter((obstacle) => !isOverdue(obstacle)),
    ...obstacles.filter(isOverdue),
  ]
  const causes = new Map(ordered.map((obstacle) => [obstacle.cause ?? obstacle.id, obstacle.text]))
  const next = ordered.findLast((obstacle) => obstacle.next !== undefined)?.next
  const log = ordered.flatMap((obstacle) => obstacle.log ?? []).slice(-1)
  const step = next ?? (obstacles.length > 0 ? NEXT_STEP : KEEP_WAITING)
  return [summary, ...[...causes.values()].slice(-MAX_REASONS), [step, ...log].join(' ')]
}
