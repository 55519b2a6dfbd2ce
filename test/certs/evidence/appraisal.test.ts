import { describe, expect, it } from 'vitest'
import * as z from 'zod'
import {
  appraise,
  choiceOf,
  count,
  date,
  type Finding,
  flag,
  hexBits,
  hexBytes,
  listOf,
  onList,
  optionsOf,
  rulesFrom,
} from '../../../certs/evidence/appraisal.ts'
import { imageFields, isWindow, strongest, WINDOW_ORDER } from '../../../certs/evidence/images.ts'
import type { Check } from '../../../certs/evidence/types.ts'
import { refusalOf } from '../../kit/errors.ts'

describe('an appraisal', () => {
  const judge = (...findings: Finding[]) => {
    const trace: Check[] = []
    const rules = findings.map((finding, index) =>
      rulesFrom<object>('the book')(`rule-${index}`, {}).evaluate(() => finding),
    )
    const refusal = refusalOf(() => appraise(rules, {}, {}, trace))
    return { refusal, trace }
  }

  it('goes on to the first rule that fails', () => {
    const [open, good, bad] = [
      { inputs: {} },
      { passed: true, inputs: {} },
      { passed: false, inputs: {} },
    ]
    expect(judge(open, good, bad, good)).toEqual({
      refusal: { code: 'EVIDENCE_NOT_ALLOWED', details: { check: 'rule-2' } },
      trace: ['not-applicable', 'passed', 'failed'].map((result, index) => ({
        name: `rule-${index}`,
        source: 'the book',
        result,
        inputs: {},
      })),
    })
    expect(judge(open, good).refusal).toBe('accepted')
  })

  it('names the level that is too old', () => {
    const level = { component: 'snp', required: 2, reported: 1 }
    expect(judge({ passed: true, inputs: {}, level }).refusal).toBe('accepted')
    expect(judge({ passed: false, inputs: {}, level }).refusal).toEqual({
      code: 'TCB_TOO_OLD',
      details: level,
    })
  })

  it('a rule fails if any of its findings fails', () => {
    const rule = rulesFrom<object>()('several', {}).evaluate(() => [
      { passed: true, inputs: {} },
      { passed: false, inputs: {} },
    ])
    expect(refusalOf(() => appraise([rule], {}, {}, []))).toMatchObject({
      details: { check: 'several' },
    })
  })

  it('records what it compared as text', () => {
    const inputs = {
      bytes: Uint8Array.of(1, 255),
      bits: 255n,
      list: ['a', 2],
      flag: true,
      number: 7,
    }
    expect(judge({ inputs }).trace[0]?.inputs).toEqual({
      bytes: '01ff',
      bits: '0xff',
      list: 'a, 2',
      flag: 'true',
      number: '7',
    })
  })

  it('has the options of all its rules', () => {
    const rules = [
      rulesFrom<object>()('a', { one: flag(true) }).evaluate(() => ({ inputs: {} })),
      rulesFrom<object>()('b', { two: flag(false) }).evaluate(() => ({ inputs: {} })),
    ]
    expect(z.strictObject(optionsOf(rules)).parse({})).toEqual({ one: true, two: false })
  })
})

it.each<[string, z.ZodType, [unknown, unknown][], unknown[]]>([
  ['bytes', hexBytes(2), [['01ff', Uint8Array.of(1, 255)]], ['01FF', '01f', '01ff00', '0x01', '']],
  [
    'bits',
    hexBits,
    [
      ['0x0', 0n],
      ['0xffffffffffffffff', 2n ** 64n - 1n],
    ],
    ['ff', '0x', '0xFF', '0x10000000000000000', 255],
  ],
  [
    'a number',
    count(2, 4),
    [
      [2, 2],
      [4, 4],
    ],
    [1, 5, 2.5, '3'],
  ],
  [
    'a choice',
    choiceOf(['a', 'b']),
    [
      [undefined, ['a', 'b']],
      [['b'], ['b']],
      [
        ['b', 'a'],
        ['b', 'a'],
      ],
    ],
    [[], ['c'], ['a', 'b', 'a']],
  ],
  [
    'a list',
    listOf(z.string(), 2),
    [
      [undefined, []],
      [
        ['a', 'b'],
        ['a', 'b'],
      ],
    ],
    [['a', 'b', 'c'], [1]],
  ],
  [
    'a day',
    date,
    [['2026-05-01', 1_777_593_600]],
    ['2026-02-30', '2026-5-1', '2026-05-01T00:00:00Z'],
  ],
])('the schema for %s accepts only the canonical form', (_, type, good, bad) => {
  for (const [text, value] of good) expect(type.parse(text)).toEqual(value)
  for (const text of bad) expect(type.safeParse(text).success, String(text)).toBe(false)
})

describe('a known image', () => {
  it('enforcesInitdata and bindsInitdata default to false', () => {
    expect(z.strictObject(imageFields).parse({})).toEqual({
      enforcesInitdata: false,
      bindsInitdata: false,
    })
  })

  it('refuses a validity window that ends before it begins', () => {
    expect([{}, { from: 2 }, { until: 1 }, { from: 1, until: 1 }].every(isWindow)).toBe(true)
    expect(isWindow({ from: 2, until: 1 })).toBe(false)
    const entry = z.strictObject(imageFields).refine(isWindow, WINDOW_ORDER)
    const { error } = entry.safeParse({ from: '2026-05-02', until: '2026-05-01' })
    expect(error?.issues.map(({ path }) => path)).toEqual([['until']])
  })

  it('picks the image entry with the strongest initdata guarantees', () => {
    const entry = (enforcesInitdata: boolean, bindsInitdata: boolean) => ({
      enforcesInitdata,
      bindsInitdata,
    })
    const [none, binds, enforces, both] = [
      entry(false, false),
      // Under an image that runs anything, whatever makes the evidence says nothing.
      entry(false, true),
      entry(true, false),
      entry(true, true),
    ]
    expect(strongest([none, binds, both, enforces])).toBe(both)
    expect(strongest([binds, enforces, none])).toBe(enforces)
    expect(strongest([none, binds])).toBe(none)
    expect(strongest([])).toBeUndefined()
  })
})

it('an empty allowlist does not apply, and any other admits only its entries', () => {
  const [one, other] = [Uint8Array.of(1), Uint8Array.of(2)]
  const passed = (...allowed: Uint8Array[]) => onList('x', one, allowed).passed
  expect([passed(), passed(other, one), passed(other)]).toEqual([undefined, true, false])
})
