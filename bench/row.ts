import type { Budget } from './budgets.ts'
import type { Ratio } from './statistics.ts'

/** One line of the benchmark table. */
export type Row = {
  name: string
  value: number
  /** `units` is CPU time, as `units.ts` defines it. */
  unit: string
  /** Of a paired ratio, which misses its budget only if its lower quartile does. */
  quartiles?: Ratio['quartiles']
  budget?: Budget
  note?: string
  /** What the time goes into; printed where the budget is missed. */
  why?: string
}
