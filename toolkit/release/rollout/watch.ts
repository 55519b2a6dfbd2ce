/** Follows a rollout until its verdict is final, and shows each obstacle once. @module */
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
const MAX_NOTICES = 32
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
 * @param timeoutSeconds - Pods that are up by then still get the time to show that they stay up.
 * @returns The outcome, and the last pods that were seen.
 */
export async function watchRollout(
  deps: WatchDeps,
  timeoutSeconds: number,
  signal: AbortSignal,
): Promise<PodOutcome & { pods: readonly Pod[] }> {
  const { expected, seconds } = deps
  const startedAt = seconds()
  const uptimes = trackUptimes(deps.now)
  const crashes = trackEarlierCrashes(deps.change)
  const obstacleAges = createAges()
  // The operators' records of which key requests they granted or refused.
  const keyRecords = pollRecords(deps.readRecords, seconds)
  const notices = createNotices(deps.onObstacle)

  const isOverdue = ({ id, patienceSeconds }: Obstacle): boolean =>
    obstacleAges.of(id) >= patienceSeconds
  const endsWatch = (verdict: RolloutVerdict, elapsed: number): boolean =>
    isSuccess(verdict) ||
    elapsed - timeoutSeconds >= graceSecondsOf(verdict) ||
    verdict.obstacles.some(isOverdue)

  /** Adds an observation to the history of pods and obstacles, and decides on it. */
  async function judge(
    seen: Observation,
    elapsed: number,
    awaitsVolume: boolean,
  ): Promise<RolloutVerdict> {
    let hasPodStarted = false
    if (isClusterState(seen)) {
      crashes.update(elapsed, seen.pods, awaitsVolume)
      hasPodStarted = uptimes.update(elapsed, seen)
    }
    if (hasPodStarted) keyRecords.expire()

    const history = { upSecondsOf: uptimes.of, isEarlierCrash: crashes.has }
    const decide = (known: KeyRecords | NoRecords): RolloutVerdict =>
      isClusterState(seen) ? decideRollout({ ...seen, expected, records: known, ...history }) : seen
    let verdict = decide(keyRecords.latest())

    // The cached records may lack a recent grant. So query the operators again before
    // reporting a missing key, or ending with anything less than `deployed`.
    const newlyLacksKey =
      verdict.status === 'no-key' && (hasPodStarted || verdict.obstacles.some(notices.isNew))
    const wouldEndUndeployed = verdict.status !== 'deployed' && endsWatch(verdict, elapsed)
    if (newlyLacksKey || wouldEndUndeployed) verdict = decide(await keyRecords.readAnew())

    const initialAge = 0
    obstacleAges.update(
      elapsed,
      verdict.obstacles.map(({ id }) => [id, initialAge]),
    )
    return verdict
  }

  let isWholeNamespace = false
  while (!signal.aborted) {
    const polledAt = seconds()
    keyRecords.refresh() // In the background.
    const seen = await deps.observe(isWholeNamespace)
    const awaitsVolume = isClusterState(seen) && (await isVolumePending(deps, seen))
    if (signal.aborted) break

    const elapsed = seconds() - startedAt
    const verdict = await judge(seen, elapsed, awaitsVolume)
    // Success needs a look at the whole namespace, where pods of an earlier release may still run.
    if (isSuccess(verdict) && !isWholeNamespace) {
      isWholeNamespace = true
      continue
    }
    if (endsWatch(verdict, elapsed)) {
      const pods = isClusterState(seen) ? seen.pods : []
      return { status: verdict.status, reasons: explain(verdict, isOverdue), pods }
    }

    for (const obstacle of verdict.obstacles) notices.showOnce(obstacle)
    deps.onProgress(elapsed, verdict.summary)
    await deps.sleep(Math.max(MIN_PAUSE_SECONDS, polledAt + POLL_SECONDS - seconds()))
  }
  return { status: 'interrupted', reasons: [], pods: [] }
}

const isClusterState = (seen: Observation): seen is ClusterState => 'pods' in seen

type Notices = {
  /** No obstacle with this cause has been shown. */
  isNew: (obstacle: Obstacle) => boolean
  showOnce: (obstacle: Obstacle) => void
}

function createNotices(show: (line: string) => void): Notices {
  const shown = new Set<string>()
  const isNew = ({ cause, id }: Obstacle): boolean => !shown.has(cause ?? id)
  return {
    isNew,
    showOnce(obstacle) {
      if (!isNew(obstacle) || shown.size >= MAX_NOTICES) return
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
