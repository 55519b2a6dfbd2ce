/**
 * The verdict on one state of a rollout. `deployed` needs three things:
 *
 * 1. Every wanted pod is of this release, and no pod of another release of the app remains.
 * 2. Each pod has been ready for `UP_SECONDS` without a restart, or has succeeded.
 * 3. The operators have receipts for each pod. What the cluster reports never replaces a receipt.
 *
 * Pure.
 * @module
 */
import { listNames } from './controllers.ts'
import type { Expected } from './expected.ts'
import type { Pod } from './objects.ts'
import { type Obstacle, UNTIL_TIMEOUT } from './obstacle.ts'
import { hasSandbox, isBooting, isReady, listAwaitedContainers } from './pods.ts'
import { listObstacles } from './rollout-obstacles.ts'
import { type RolloutFacts, type RolloutProgress, readProgress } from './rollout-progress.ts'

const MAX_CONTAINERS = 8

export type RolloutVerdict = {
  /** The result if the wait ends now. */
  status: 'deployed' | 'applied' | 'no-key' | 'not-ready'
  /** One or two sentences on the state. */
  summary: string
  /** The most telling is last. */
  obstacles: readonly Obstacle[]
  /** Set if nothing is left but to see the pods stay up for this long. */
  settlesWithinSeconds?: number
}

export function decideRollout(facts: RolloutFacts): RolloutVerdict {
  const { expected } = facts
  const progress = readProgress(facts)
  const { goal, key, hasEnded, upSeconds } = progress
  if (expected.kind === 'CronJob' || expected.kind === 'PodTemplate')
    return describeIdle(expected, [...progress.outdated, ...progress.strays])

  const { all: obstacles, isHeld: hasBlockingObstacle } = listObstacles(facts, progress)
  const areAllReady = progress.isUp
  const hasOldPods = progress.outdated.length + progress.leaving.length > 0
  const isRolledOut = areAllReady && !hasOldPods && !hasBlockingObstacle
  const wantsNoPod = goal.pods === 0 && !hasEnded
  if (isRolledOut && wantsNoPod) return describeIdle(expected, [])

  const count = countPods(expected, progress)
  const summary = [count, ...listAwaitedPods(progress)].join(' ')
  const notReady: RolloutVerdict = { status: 'not-ready', summary, obstacles }
  // A missing key is reported first, because it may be why a pod is not ready.
  if (key.kind === 'missing' && (areAllReady || key.refusals.length > 0))
    return { ...notReady, status: 'no-key' }
  // Condition 1. A pod that got its key under an earlier release still has that release's secrets.
  if (!isRolledOut || key.kind === 'earlier') return notReady
  // Condition 2.
  if (!progress.isStable)
    return {
      ...notReady,
      summary: `${count} Each pod must stay up for ${upSeconds} s.`,
      settlesWithinSeconds: upSeconds,
    }
  // Condition 3. Until a pod has a guest, there is no receipt to look for.
  return progress.hasGuest ? decideByReceipts(progress, count) : notReady
}

/** For pods that are up: `deployed` with the operators' receipts, and otherwise only `applied`. */
function decideByReceipts({ key, hasEnded }: RolloutProgress, count: string): RolloutVerdict {
  if (key.kind === 'confirmed') return { status: 'deployed', summary: count, obstacles: [] }
  const subject = hasEnded ? `${count} Its` : 'The pods are ready. Their'
  return {
    status: 'applied',
    summary: `${subject} key is not confirmed, because ${key.cause}.`,
    obstacles: key.refusals.map(({ code, text }) => ({
      id: code,
      text,
      patienceSeconds: UNTIL_TIMEOUT,
    })),
  }
}

const namePods = (pods: readonly Pod[]): string =>
  listNames(pods.map(({ metadata }) => metadata.name))

const countPods = (
  { kind, name }: Expected,
  { goal, running, ready, hasEnded }: RolloutProgress,
): string =>
  hasEnded
    ? `${kind} ${name} has succeeded.`
    : `${ready.length} of ${Math.max(goal.pods, running.length)} pods of this release are ready.`

function listAwaitedPods({ running, outdated, leaving }: RolloutProgress): string[] {
  const booting = running.filter(isBooting)
  const unready = running.filter((pod) => hasSandbox(pod) && !isReady(pod))
  const containers = [...new Set(unready.flatMap(listAwaitedContainers))].slice(0, MAX_CONTAINERS)
  const awaited = `container${containers.length > 1 ? 's' : ''} ${containers.join(', ')}`
  const old = [...outdated, ...leaving]
  return [
    ...(booting.length > 0 ? [`${namePods(booting)} starting (VM, volume, image or key).`] : []),
    ...(containers.length > 0 ? [`Waiting for the ${awaited}.`] : []),
    ...(old.length > 0 ? [`${namePods(old)} outdated, and still there.`] : []),
  ]
}

function describeIdle({ kind, name }: Expected, earlier: readonly Pod[]): RolloutVerdict {
  const rest = earlier.length > 0 ? ` ${namePods(earlier)} still running an earlier release.` : ''
  return { status: 'applied', summary: `${kind}/${name} starts no pod now.${rest}`, obstacles: [] }
}
