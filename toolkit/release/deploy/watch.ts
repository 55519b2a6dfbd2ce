/** Follows a rollout until its verdict is final, and shows each obstacle once. @module */
import type { Expected } from './expected.ts'
import type { Pod } from './objects.ts'
import type { Obstacle } from './obstacle.ts'
import { readyPeriodOf } from './pods.ts'
import type { KeyRecords, NoRecords } from './receipts.ts'
import { pollRecords } from './record-poller.ts'
import { type ClusterState, decideRollout, type RolloutVerdict } from './rollout.ts'
import type { PodOutcome } from './target.ts'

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
  const [uptimes, obstacleAges] = [createAges(), createAges()]
  const records = pollRecords(deps.readRecords, seconds)
  const shown = new Set<string>()
  let isWide = false
  for (let poll = 0; !signal.aborted; poll++) {
    const polledAt = seconds()
    records.refresh()
    const seen = await deps.observe(isWide)
    if (signal.aborted) break
    const elapsed = seconds() - startedAt
    const pods = 'pods' in seen ? seen.pods : []
    // The node's clock may differ from ours, so it counts only for pods that are up from the start.
    const periods = pods.flatMap((pod) => readyPeriodOf(pod) ?? [])
    const headStart = (since: number): number =>
      poll === 0 ? Math.max(0, (deps.now().getTime() - since) / 1000) : 0
    if ('pods' in seen)
      uptimes.update(
        elapsed,
        periods.map(({ id, since }) => [id, headStart(since)]),
      )
    const upSecondsOf = (pod: Pod): number => uptimes.of(readyPeriodOf(pod)?.id)
    const decide = (known: KeyRecords | NoRecords): RolloutVerdict =>
      'pods' in seen ? decideRollout({ ...seen, expected, records: known, upSecondsOf }) : seen
    const isLate = ({ settlesWithinSeconds: more }: RolloutVerdict): boolean =>
      elapsed >= timeoutSeconds + (more === undefined ? 0 : more + 2 * POLL_SECONDS)
    const isOverdue = ({ id, patienceSeconds }: Obstacle): boolean =>
      obstacleAges.of(id) >= patienceSeconds
    const ends = (one: RolloutVerdict): boolean =>
      isSuccess(one) || isLate(one) || one.obstacles.some(isOverdue)

    let verdict = decide(records.latest())
    // Records from before this state of the cluster can prove a grant, but not the lack of one.
    const isNews = (one: Obstacle): boolean => !shown.has(one.cause ?? one.id)
    const doubtsKey = verdict.status === 'no-key' && verdict.obstacles.some(isNews)
    const awaitsKey =
      verdict.status === 'no-key' &&
      pods.some((pod) => upSecondsOf(pod) === 0 && readyPeriodOf(pod))
    if (verdict.status !== 'deployed' && (ends(verdict) || doubtsKey || awaitsKey))
      verdict = decide(await records.readAnew())
    obstacleAges.update(
      elapsed,
      verdict.obstacles.map(({ id }) => [id, 0]),
    )
    if (isSuccess(verdict) && !isWide) {
      isWide = true
      continue
    }
    if (ends(verdict)) return { status: verdict.status, reasons: explain(verdict, isOverdue), pods }
    for (const obstacle of verdict.obstacles)
      if (isNews(obstacle) && shown.size < MAX_NOTICES) {
        shown.add(obstacle.cause ?? obstacle.id)
        deps.onObstacle(obstacle.text)
      }
    deps.onProgress(elapsed, verdict.summary)
    await deps.sleep(Math.max(POLL_SECONDS / 3, polledAt + POLL_SECONDS - seconds()))
  }
  return { status: 'interrupted', reasons: [], pods: [] }
}

const isSuccess = ({ status }: RolloutVerdict): boolean =>
  status === 'deployed' || status === 'applied'

/** The state, each cause once, and the next step. */
function explain(verdict: RolloutVerdict, isOverdue: (one: Obstacle) => boolean): string[] {
  const { status, summary, obstacles } = verdict
  if (isSuccess(verdict)) return status === 'deployed' ? [] : [summary]
  const ordered = [...obstacles.filter((one) => !isOverdue(one)), ...obstacles.filter(isOverdue)]
  const causes = new Map(ordered.map((one) => [one.cause ?? one.id, one.text]))
  const next = ordered.findLast((one) => one.next !== undefined)?.next
  return [
    summary,
    ...[...causes.values()].slice(-MAX_REASONS),
    next ?? (obstacles.length > 0 ? NEXT_STEP : KEEP_WAITING),
  ]
}

type Ages = {
  /** Forgets the ids that are absent. @param present - Each id, and its age if it is new. */
  update: (nowSeconds: number, present: readonly (readonly [id: string, age: number])[]) => void
  /** Seconds for which the id has been present in every update. */
  of: (id: string | undefined) => number
}

function createAges(): Ages {
  let since = new Map<string | undefined, number>()
  let last = 0
  return {
    update(nowSeconds, present) {
      last = nowSeconds
      since = new Map(present.map(([id, age]) => [id, since.get(id) ?? nowSeconds - age]))
    },
    of: (id) => last - (since.get(id) ?? last),
  }
}
