/**
 * Tells which crashes happened before a deployment's change took effect, such as a grown volume. The
 * kubelet waits up to five minutes between attempts, so such a crash stays on record after the repair.
 * Attempts are compared by their number, because the node's clock may differ from ours. Pure.
 * @module
 */
import type { Pod } from './objects.ts'
import { type Obstacle, UNTIL_TIMEOUT } from './obstacle.ts'
import { idOf, listPodObstacles } from './pods.ts'

/** After its disk server and claim are ready, the guest must still reconnect, and grow the file system. */
const GROWTH_SECONDS = 45

export type AppliedChange = {
  /** Unix milliseconds. An older pod may have crashed for the very reason that the change removes. */
  appliedAt: number
  /** Present if a claim was smaller than its request, in which case a new pod can crash too early as well. */
  readIsExpanding?: (() => Promise<boolean>) | undefined
}

export type IsEarlierCrash = (pod: Pod, obstacle: Obstacle) => boolean

type EarlierCrashes = {
  /** @param isPending - The disk server or a claim is not ready. */
  update: (nowSeconds: number, pods: readonly Pod[], isPending: boolean) => void
  has: IsEarlierCrash
}

export function trackEarlierCrashes({ appliedAt, readIsExpanding }: AppliedChange): EarlierCrashes {
  const lastAttempts = new Map<string, number>()
  const keyOf = (pod: Pod, { container }: Obstacle): string => `${idOf(pod)}/${container}`
  let inEffectAt: number | undefined
  return {
    update(nowSeconds, pods, isPending) {
      inEffectAt = isPending ? nowSeconds + GROWTH_SECONDS : (inEffectAt ?? nowSeconds)
      if (nowSeconds > inEffectAt) return
      for (const pod of pods)
        if (readIsExpanding !== undefined || pod.metadata.creationTimestamp < appliedAt)
          for (const one of listPodObstacles(pod, []))
            if (one.failedAttempt !== undefined)
              lastAttempts.set(keyOf(pod, one), one.failedAttempt)
    },
    has: (pod, obstacle) =>
      obstacle.failedAttempt !== undefined &&
      obstacle.failedAttempt === lastAttempts.get(keyOf(pod, obstacle)),
  }
}

/** In place of such a crash, which is still shown, but ends no wait. */
export const awaitNextAttempt = (crash: Obstacle): Obstacle[] => [
  { ...crash, id: `${crash.id}/earlier`, patienceSeconds: UNTIL_TIMEOUT },
  {
    id: `next attempt of ${crash.container}`,
    text: `The container ${crash.container} failed before this deployment took effect. Waiting for its next attempt, which Kubernetes makes within five minutes.`,
    next: 'To keep waiting, run this command again.',
    patienceSeconds: UNTIL_TIMEOUT,
  },
]
