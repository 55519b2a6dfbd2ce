import { expect, it } from 'vitest'
import { createInitdataCache } from '../../../kms/authorize/initdata-cache.ts'
import { makeInitdata } from '../kit.ts'

it('the initdata cache holds 40 apps whose requests alternate', () => {
  const read = createInitdataCache()
  const apps = Array.from({ length: 40 }, (_, app) => makeInitdata(`# ${app}`.padEnd(40_000)))
  expect(new Set([...apps, ...apps].map((app) => read(app))).size).toBe(40)
})

it('the initdata cache evicts the least recently used entry, and skips oversized ones', () => {
  const cache = createInitdataCache(256 * 1024)
  const read = (policy: string) => cache(makeInitdata(policy))
  const [idle, busy] = [read('idle'), read('busy')]
  for (let app = 0; app < 70; app++) {
    read(`${app}`)
    expect(read('busy')).toBe(busy)
  }
  expect(read('idle')).not.toBe(idle)
  expect(read('x'.repeat(9000))).not.toBe(read('x'.repeat(9000)))
})
