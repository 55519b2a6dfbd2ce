/** Starts the slowest test files first, so that none of them runs alone at the end. @module */
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const SLOWEST =
  /\/test\/(boot\/.*|package|cluster\/production|upgrade\/rolling|tools\/soak\/soak)\.long\./

export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (SLOWEST.test(moduleId) ? 0 : 1)
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b))
  }
}
