/** Many pods behind one NAT, and a flood from one address, in the model of `herd-model.ts`. @module */
import { CDH_WAIT_MS } from '../helper/identity/cache.ts'
import { ConfigSchema } from '../kms/config/schema.ts'
import { BUDGETS } from './budgets.ts'
import { type Herd, simulateHerd } from './herd-model.ts'
import type { Row } from './row.ts'

export const DEFAULT_LIMIT = ConfigSchema.shape.limits.parse({}).secrets
/** Shows what the default burst gains and costs. */
const SMALL_BURST = { ...DEFAULT_LIMIT, burst: 20 }
const PODS = 1000
const SET = { operators: 4, threshold: 3, grantMs: 5, refusalMs: 0.3, chainMs: 50 }
/** Of the pods that start during a flood, one in so many has an address of its own. */
const BYSTANDER_EVERY = 50

export function sharedAddressRows(): Row[] {
  const restart = (limit: Herd['limit']) =>
    simulateHerd({ ...SET, limit, pods: PODS, startMs: 0, addressOf: () => 'nat' })
  const [now, before] = [restart(DEFAULT_LIMIT), restart(SMALL_BURST)]
  const late = ({ waitsMs }: typeof now): number => waitsMs.filter((ms) => ms > CDH_WAIT_MS).length
  const [beside, besideBefore] = [bystanderWaits(DEFAULT_LIMIT), bystanderWaits(SMALL_BURST)]
  return [
    {
      name: `model: the last of ${PODS} pods behind one address`,
      value: now.lastMs / before.lastMs,
      unit: 'times that with a burst of 20',
      note: `${(now.lastMs / 1000).toFixed(1)} s against ${(before.lastMs / 1000).toFixed(1)} s`,
    },
    {
      name: 'model: pods behind one address that miss the wait for sealed values',
      value: late(now),
      unit: 'pods',
      budget: BUDGETS.latePods,
      note: `${late(before)} with a burst of 20`,
    },
    {
      name: 'model: the longest wait of another address during a flood',
      value: beside.longest - besideBefore.longest,
      unit: 'ms more than with a burst of 20',
      // Both addresses share the CPU.
      budget: BUDGETS.bystanderAddedMs,
      note: `${beside.text} against ${besideBefore.text}`,
    },
  ]
}

/** The flood is 2,000 valid requests within five seconds, each repeated until it is served. */
function bystanderWaits(limit: Herd['limit']): { longest: number; text: string } {
  const isBystander = (pod: number): boolean => pod % BYSTANDER_EVERY === 0
  const addressOf = (pod: number): string => (isBystander(pod) ? `pod ${pod}` : 'flood')
  const herd = { ...SET, limit, pods: 2 * PODS, startMs: 5000, addressOf, endMs: 20_000 }
  const waits = simulateHerd(herd).waitsMs.filter((_, pod) => isBystander(pod))
  const [longest, mean] = [Math.max(...waits), waits.reduce((a, b) => a + b) / waits.length]
  return { longest, text: `${longest.toFixed(0)} ms (mean ${mean.toFixed(0)})` }
}
