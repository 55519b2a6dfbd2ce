import type { Run, Target } from './kit.ts'

/** A target with a planted bug, for the fuzzer's own tests. */
export const planted = (run: Run): Target => ({
  name: 'planted',
  seeds: () => [Uint8Array.of(1, 2, 3, 4)],
  dictionary: [],
  prepare: () => run,
  cost: 1,
})
