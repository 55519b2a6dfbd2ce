/** Summaries of repeated measurements. @module */

export type Ratio = { value: number; quartiles: readonly [lower: number, upper: number] }

function quantile(values: readonly number[], fraction: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(fraction * values.length)] ?? Number.NaN
}

export const median = (values: readonly number[]): number => quantile(values, 0.5)

/**
 * Measures two things in turn, so that both of a pair meet the machine at the same speed.
 * @returns The median and the quartiles of `subject / baseline`.
 */
export async function measurePairs(
  pairs: number,
  subject: () => Promise<number>,
  baseline: () => Promise<number>,
): Promise<Ratio> {
  const ratios: number[] = []
  while (ratios.length < pairs) {
    // Each goes first in every other pair, so that a drift favours neither.
    const earlyBaseline = ratios.length % 2 === 0 ? await baseline() : undefined
    const measured = await subject()
    ratios.push(measured / (earlyBaseline ?? (await baseline())))
  }
  return { value: median(ratios), quartiles: [quantile(ratios, 0.25), quantile(ratios, 0.75)] }
}
