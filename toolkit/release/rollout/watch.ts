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
  /** @param isWide - With all pods of the namespace, which may be many. */
  observe: (isWide: boolean) => Promise<Observation>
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
  const records = pollRecords(deps.readRecords, seconds)
  const notices = createNotices(deps.onObstacle)

  const isOverdue = ({ id, patienceSeconds }: Obstacle): boolean =>
    obstacleAges.of(id) >= patienceSeconds
  const endsWatch = (verdict: RolloutVerdict, elapsed: number): boolean =>
    isSuccess(verdict) ||
    isLate(verdict, elapsed - timeoutSeconds) ||
    verdict.obstacles.some(isOverdue)

  /** Adds an observation to the history of pods and obstacles, and decides on it. */
  async function judge(
    seen: Observation,
    elapsed: number,
    isPending: boolean,
  ): Promise<RolloutVerdict> {
    if (isClusterState(seen)) crashes.update(elapsed, seen.pods, isPending)
    const hasNewStart = isClusterState(seen) && uptimes.update(elapsed, seen)
    if (hasNewStart) records.expire()

    const history = { upSecondsOf: uptimes.of, isEarlierCrash: crashes.has }
    const decide = (known: KeyRecords | NoRecords): RolloutVerdict =>
      isClusterState(seen) ? decideRollout({ ...seen, expected, records: known, ...history }) : seen
    let verdict = decide(records.latest())

    // Records from before this state of the cluster can prove a grant, but not the lack of one.
    const newlyLacksKey =
      verdict.status === 'no-key' && (hasNewStart || verdict.obstacles.some(notices.isNew))
    if (verdict.status !== 'deployed' && (endsWatch(verdict, elapsed) || newlyLacksKey))
      verdict = decide(await records.readAnew())

    obstacleAges.update(
      elapsed,
      verdict.obstacles.map(({ id }) => [id, 0]),
    )
    return verdict
  }

  let isWide = false
  while (!signal.aborted) {
    const polledAt = seconds()
    records.refresh()
    const seen = await deps.observe(isWide)
    const isPending = isClusterState(seen) && (await isChangePending(deps, seen))
    if (signal.aborted) break

    const elapsed = seconds() - startedAt
    const verdict = await judge(seen, elapsed, isPending)
    // Success needs a look at the whole namespace, where pods of an earlier release may still run.
    if (isSuccess(verdict) && !isWide) {
      isWide = true
      continue
    }
    if (endsWatch(verdict, elapsed)) {
      const pods = isClusterState(seen) ? seen.pods : []
      return { status: verdict.status, reasons: explain(verdict, isOverdue), pods }
    }

    for (const obstacle of verdict.obstacles) notices.showOnce(obstacle)
    deps.onProgress(elapsed, verdict.summary)
    await deps.sleep(Math.max(POLL_SECONDS / 3, polledAt + POLL_SECONDS - seconds()))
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

async function isChangePending(
  { expected, change }: WatchDeps,
  { disk, workload, events }: ClusterState,
): Promise<boolean> {
  if (disk && listServerObstacles({ expected, workload, events }, disk).length > 0) return true
  return (await change.isExpanding?.()) === true
}

const isSuccess = ({ status }: RolloutVerdict): boolean =>
  status === 'deployed' || status === 'applied'

const isLate = ({ settlesWithinSeconds: more }: RolloutVerdict, sinceTimeout: number): boolean =>
  sinceTimeout >= (more === undefined ? 0 : more + 2 * POLL_SECONDS)

/** The state, each cause once, the next step, and how to read the log of a container that crashed. */
function explain(verdict: RolloutVerdict, isOverdue: (obstacle: Obstacle) => boolean): string[] {
  const { status, summary, obstacles } = verdict
  if (status === 'deployed') return []
  if (status === 'applied')
    return [summary, ...obstacles.slice(-MAX_REASONS).map(({ text }) => text)]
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
