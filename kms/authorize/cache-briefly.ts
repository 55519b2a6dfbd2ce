/** A short-lived cache for the contract reads that delegation requests cause. @module */
import { LruMap } from '../../sdk/lru.ts'

const CACHE_MS = 15_000
const FAILURE_CACHE_MS = 1_000
const CACHE_ENTRIES = 64

/**
 * Caches a result of `load` for 15 seconds from the start of the load, and a failure for one
 * second.
 */
export function cacheBriefly<K, T>(now: () => number, load: (key: K) => Promise<T>) {
  const cache = new LruMap<K, { loadedMs: number; value: Promise<T> }>(CACHE_ENTRIES)
  return (key: K): Promise<T> => {
    const last = cache.get(key)
    if (last !== undefined && now() < last.loadedMs + CACHE_MS) return last.value
    const entry = { loadedMs: now(), value: load(key) }
    cache.set(key, entry)
    // Otherwise every unauthenticated request would cause another RPC call to a failing chain.
    entry.value.catch(() => {
      entry.loadedMs = now() - CACHE_MS + FAILURE_CACHE_MS
    })
    return entry.value
  }
}
