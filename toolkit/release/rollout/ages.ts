/** For how long something has been present in every poll of a rollout. @module */
import type { Pod } from './objects.ts'
import { hasSucceeded, readyPeriodOf } from './pods.ts'
import type { ClusterState } from './rollout-progress.ts'

type Ages = {
  /**
   * Forgets the ids that are absent.
   * @param present - Each id, and its age if it is new.
   * @returns Whether an id is new.
   */
  update: (nowSeconds: number, present: readonly (readonly [id: string, age: number])[]) => boolean
  /** Seconds for which the id has been present in every update. */
  of: (id: string | undefined) => number
}

export function createAges(): Ages {
  let since = new Map<string | undefined, number>()
  let last = 0
  return {
    update(nowSeconds, present) {
      const hasNew = present.some(([id]) => !since.has(id))
      last = nowSeconds
      since = new Map(present.map(([id, age]) => [id, since.get(id) ?? nowSeconds - age]))
      return hasNew
    },
    of: (id) => last - (since.get(id) ?? last),
  }
}

type Uptimes = {
  /** @returns Whether a pod has become ready, or has succeeded, since the last update. */
  update: (nowSeconds: number, state: ClusterState) => boolean
  /** For how long the pod has been ready without a restart. */
  of: (pod: Pod) => number
}

export function trackUptimes(now: () => Date): Uptimes {
  const ages = createAges()
  let isFirst = true
  let succeeded = 0
  return {
    update(nowSeconds, { pods, workload }) {
      // The node's clock may differ from ours. So it counts only for a pod that is up from the
      // start, and has never crashed.
      const periods = pods
        .flatMap((pod) => readyPeriodOf(pod) ?? [])
        .map(({ id, since, hasRestarted }) => {
          const age = isFirst && !hasRestarted ? (now().getTime() - since) / 1000 : 0
          return [id, Math.max(0, age)] as const
        })
      const before = succeeded
      succeeded = pods.filter(hasSucceeded).length + (workload.status.succeeded ?? 0)
      isFirst = false
      return ages.update(nowSeconds, periods) || succeeded > before
    },
    of: (pod) => ages.of(readyPeriodOf(pod)?.id),
  }
}
