import { describe, expect, it } from 'vitest'
import {
  type BoundInitdata,
  bindInitdata,
  bindTdxInitdata,
  type NamedInitdata,
} from '../../../certs/binding/launch.ts'
import { refusalOf } from '../../kit/errors.ts'

const filled = (length: number, value: number) => new Uint8Array(length).fill(value)
const LAUNCH = filled(48, 0x5a)
const RTMR = filled(48, 0)

type Entry = { value: Uint8Array; enforcesInitdata: boolean; bindsInitdata: boolean }
type Platform = {
  binding: string
  check: string
  size: number
  bind: (anchor: Uint8Array, about: NamedInitdata, known?: Entry[]) => BoundInitdata
}
const platforms: Platform[] = [
  {
    binding: 'host_data',
    check: 'initdata.host-data',
    size: 32,
    bind: (hostData, about, known = []) =>
      bindInitdata({ hostData, measurement: LAUNCH }, about, known),
  },
  {
    binding: 'mr_config_id',
    check: 'initdata.mr-config-id',
    size: 48,
    bind: (mrConfigId, about, known = []) =>
      bindTdxInitdata(
        { mrConfigId, mrTd: LAUNCH, rtmrs: [RTMR, RTMR, RTMR, RTMR] },
        about,
        known.map(({ value, ...flags }) => ({ mrtd: value, ...flags })),
      ),
  },
]

describe.each(platforms)('$binding', ({ binding, check, size, bind }) => {
  it.each([
    ['x', 3],
    ['sha256', 32],
    ['sha384', 48],
    ['sha512', 64],
  ])('compares every byte of the padded or truncated %s digest', (algorithm, length) => {
    const digest = Uint8Array.from({ length }, (_, index) => index + 1)
    const fitted = Uint8Array.from({ length: size }, (_, index) => digest[index] ?? 0)
    expect(bind(fitted, { algorithm, digest }).binding).toBe(binding)
    for (const [index, value] of fitted.entries())
      expect(
        refusalOf(() => bind(fitted.with(index, value ^ 0x80), { algorithm, digest })),
      ).toEqual({ code: 'INITDATA_MISMATCH', details: { anchor: binding } })
  })

  const entry = (enforcesInitdata: boolean, bindsInitdata = false, value = LAUNCH) => ({
    value,
    enforcesInitdata,
    bindsInitdata,
  })
  // The host writes the field, so under an image that nobody knows it proves nothing about what
  // runs.
  it.each([
    ['enforces it', [entry(true)], 'launch', 'self', ['passed', 'not-applicable']],
    ['guards REPORT_DATA as well', [entry(true, true)], 'launch', 'image', ['passed', 'passed']],
    ['guards REPORT_DATA alone', [entry(false, true)], 'self', 'self', []],
    ['is known for neither', [entry(false)], 'self', 'self', []],
    ['is not the listed one', [entry(true, true, filled(48, 1))], 'self', 'self', []],
    [
      'is listed twice, the second time for more',
      [entry(false), entry(true, true)],
      'launch',
      'image',
      ['passed', 'passed'],
    ],
    ['is on no list', [], 'self', 'self', []],
  ] as const)(
    'reports what vouches for the initdata under an image that %s',
    (_, known, anchored, zero, results) => {
      const digest = filled(48, 0xcc)
      const [enforced = 'not-applicable', binds = 'not-applicable'] = results
      const inputs = { listed: String(known.some(({ value }) => value === LAUNCH)) }
      for (const isSet of [true, false])
        expect(
          bind(filled(size, isSet ? 0xcc : 0), { algorithm: 'sha384', digest }, [...known]),
        ).toMatchObject({
          binding: isSet ? binding : 'report_data',
          vouchedBy: isSet ? anchored : zero,
          imageEnforcesInitdata: enforced === 'passed',
          checks: [
            { name: check, result: isSet ? 'passed' : 'not-applicable' },
            { name: 'initdata.enforced-by-image', result: enforced, inputs },
            { name: 'initdata.image-binds-initdata', result: binds, inputs },
          ],
        })
    },
  )
})
