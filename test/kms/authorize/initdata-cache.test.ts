import { throws } from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import type { BoundInitdata } from '../../../certs/binding/launch.ts'
import { bindUnparsed, readInitdata } from '../../../kms/authorize/initdata.ts'
import { createInitdataCache } from '../../../kms/authorize/initdata-cache.ts'
import { evaluatePolicy } from '../../../kms/authorize/release.ts'
import { startTrail } from '../../../kms/authorize/trail.ts'
import { parseDecoded, parseInitdata } from '../../../policy/initdata/parse.ts'
import { releaseDemand } from '../../../policy/judge/release.ts'
import { makeInitdata, makeRelease } from '../kit.ts'

it('the initdata cache holds 40 apps whose requests alternate', () => {
  const { read } = createInitdataCache()
  const apps = Array.from({ length: 40 }, (_, app) => makeInitdata(`# ${app}`.padEnd(40_000)))
  expect(new Set([...apps, ...apps].map((app) => read(app))).size).toBe(40)
})

it('the initdata cache evicts the least recently used entry, and skips oversized ones', () => {
  const cache = createInitdataCache(256 * 1024)
  const read = (policy: string) => cache.read(makeInitdata(policy))
  const [idle, busy] = [read('idle'), read('busy')]
  for (let app = 0; app < 70; app++) {
    read(`${app}`)
    expect(read('busy')).toBe(busy)
  }
  expect(read('idle')).not.toBe(idle)
  expect(read('x'.repeat(9000))).not.toBe(read('x'.repeat(9000)))
})

it.each([
  ['analyses', Array(20).fill({ exec: Array(4096).fill([]) }), 7, 1],
  ['verdicts for many releases', Array(64).fill({ unknown: 0 }), 1, 1500],
])(
  'the initdata cache counts %s that are far larger than their text',
  (_, containers, documents, releases) => {
    const ordinary = readInitdata({}, makeInitdata())
    for (let format = 0; format < documents; format++) {
      const policy = `policy_data := ${JSON.stringify({ format, containers })}`
      const parsed = parseDecoded(readInitdata({}, makeInitdata(policy)))
      for (let release = 0; release < releases; release++)
        evaluatePolicy({ ...parsed, parse: () => parsed }, releaseDemand(makeRelease()), false)
    }
    expect(readInitdata({}, makeInitdata()) === ordinary).toBe(false)
  },
)

it('cached initdata that does not parse retains nothing of its request', async () => {
  const refuse = () => {
    const trail = startTrail()
    const decoded = readInitdata({}, Buffer.from('not TOML'))
    const { initdata } = bindUnparsed(decoded, trail, () => ({}) as BoundInitdata)
    throws(initdata.parse, { code: 'INITDATA_INVALID' })
    return new WeakRef(trail)
  }
  const [first] = [refuse(), refuse()]
  await setImmediate()
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  expect(first.deref()).toBeUndefined()
})

it('a parsed file with many escapes takes little more memory than its text', () => {
  const text = `version="0.1.0"\nalgorithm="sha384"\n[data]\na="${'a\\n'.repeat(100_000)}"\n`
  setFlagsFromString('--expose-gc')
  const measure = () => {
    runInNewContext('gc')()
    return process.memoryUsage().heapUsed
  }
  const before = measure()
  const parsed = Array.from({ length: 8 }, () => parseInitdata(Buffer.from(text)))
  expect((measure() - before) / parsed.length).toBeLessThan(5 * text.length)
})
