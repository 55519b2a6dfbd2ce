/**
 * A test of a property. `@fast-check/vitest` has the same function, but importing that package takes three
 * seconds and doubles a worker's heap.
 * @module
 */
import fc from 'fast-check'
import { test } from 'vitest'

export function testProperty<Values extends [unknown, ...unknown[]]>(
  arbitraries: { [At in keyof Values]: fc.Arbitrary<Values[At]> },
  parameters?: fc.Parameters<Values>,
) {
  return (title: string, holds: (...values: Values) => unknown): void => {
    const predicate = async (...values: Values) => (await holds(...values)) !== false
    test(title, () => fc.assert(fc.asyncProperty<Values>(...arbitraries, predicate), parameters))
  }
}
