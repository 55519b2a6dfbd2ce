/** Replaces stopwatches: work that ends while timers are frozen waited for no timeout. @module */
import { onTestFinished, vi } from 'vitest'

/** Until the test ends, `setTimeout` fires only through `vi.advanceTimersByTime`. I/O goes on. */
export function freezeTimers(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
}

/** A timeout that is longer than a test may run, so a test that waits for the timeout fails. */
export const NEVER_MS = 600_000
