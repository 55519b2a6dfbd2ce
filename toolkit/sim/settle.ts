/** Concurrent starts that leave nothing running if one of them fails. @module */

/**
 * Like `Promise.all`, but rejects only after everything has settled, so that every started task has
 * registered its cleanup.
 * @param onFailure - Cancels the other tasks.
 */
export async function settleAll<const T extends readonly unknown[]>(
  promises: T,
  onFailure: () => Promise<void>,
): Promise<{ -readonly [K in keyof T]: Awaited<T[K]> }> {
  const all = Promise.all(promises)
  // The task's error is the one to report.
  await all.catch(onFailure).catch(() => undefined)
  await Promise.allSettled(promises)
  return all
}
