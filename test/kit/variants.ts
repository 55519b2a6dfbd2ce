/**
 * Splits the cases of a test between its own tier and the extended tier. The extended tier runs
 * every test file that imports this module.
 * @module
 */
import { selectedTiers, type Tier } from '../tiers.ts'

export const IS_EXTENDED = selectedTiers().includes('extended')

/** @param isMain - Chooses the cases of the file's own tier. The extended tier gets the others. */
export function selectVariants<T>(
  cases: readonly T[],
  isMain: (one: T, index: number) => boolean,
  tiers: readonly Tier[] = selectedTiers(),
): T[] {
  if (!cases.some(isMain)) throw new Error('no case is a main variant')
  return cases.filter((one, index) =>
    isMain(one, index) ? tiers.some((tier) => tier !== 'extended') : tiers.includes('extended'),
  )
}

/**
 * For a costly property: only the extended tier tries all these inputs, and other tiers the first fifth.
 * Do not combine it with `examples`, which fast-check counts as runs.
 */
export const countRuns = (all: number): number => (IS_EXTENDED ? all : Math.ceil(all / 5))
