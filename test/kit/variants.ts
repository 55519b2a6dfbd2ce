/**
 * Splits the cases of a long test between its own tier and the extended tier. The extended tier runs
 * every long test that imports this module.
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
