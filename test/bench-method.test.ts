/** The benchmark's arithmetic, on a simulated machine whose speed changes. */
import { expect, test } from 'vitest'
import { measurePairs } from '../bench/statistics.ts'
import { startConverter, startMeter } from '../bench/units.ts'

test('five units measure five, although the machine is slower in the middle of the run', async () => {
  let unitSeconds = 0.001
  let cpuSeconds = 0
  const meter = startMeter(
    () => cpuSeconds,
    startConverter(() => unitSeconds),
  )

  for (let step = 0; step < 300; step++) {
    unitSeconds = step >= 50 && step < 250 ? 0.002 : 0.001
    await meter.count(async () => {
      cpuSeconds += 5 * unitSeconds
    })
  }

  expect(meter.total().units / 300).toBeCloseTo(5, 1)
})

test('a machine that slows steadily does not make equal work look slower', async () => {
  let seconds = 1
  const work = async () => {
    seconds *= 2
    return seconds
  }

  expect((await measurePairs(8, work, work)).quartiles).toEqual([0.5, 2])
})

test('a paired ratio is the subject over the baseline', async () => {
  expect(
    await measurePairs(
      4,
      async () => 6,
      async () => 2,
    ),
  ).toEqual({ value: 3, quartiles: [3, 3] })
})
