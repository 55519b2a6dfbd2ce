import { createHash } from 'node:crypto'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parseCcel } from '../../../certs/intel/ccel.ts'
import { checkReplay, extendRtmr, replayEvents, sha384 } from '../../../certs/intel/event-log.ts'
import { bytesToHex, concatBytes, utf8ToBytes } from '../../../sdk/bytes.ts'
import { refusalOf } from '../../kit/errors.ts'
import { testProperty } from '../../kit/property.ts'
import { expectTyped } from '../../kit/typed-errors.ts'

const u16 = (value: number) => Uint8Array.of(value & 0xff, value >> 8)
const u32 = (value: number) => Uint8Array.of(value, value >> 8, value >> 16, value >>> 24)
const malformedLog = { code: 'EVIDENCE_MALFORMED' }

/** Header with SHA-384 alone. */
function header(algorithms: [number, number][] = [[0x0c, 48]], type = 3): Uint8Array {
  const data = concatBytes(
    utf8ToBytes('Spec ID Event03\0'),
    new Uint8Array(8),
    u32(algorithms.length),
    ...algorithms.flatMap(([id, size]) => [u16(id), u16(size)]),
    Uint8Array.of(0),
  )
  return concatBytes(u32(0), u32(type), new Uint8Array(20), u32(data.length), data)
}

function record(
  index: number,
  data: Uint8Array,
  rest: { type?: number; digest?: Uint8Array } = {},
) {
  const { type = 6, digest = sha384(data) } = rest
  return concatBytes(u32(index), u32(type), u32(1), u16(0x0c), digest, u32(data.length), data)
}

describe('replay', () => {
  it('extends as the module does', () => {
    const digest = new Uint8Array(48).fill(7)
    const expected = createHash('sha384').update(new Uint8Array(48)).update(digest).digest('hex')
    expect(bytesToHex(extendRtmr(new Uint8Array(48), digest))).toBe(expected)
  })

  it('an MRTD event leaves every RTMR at zero', () => {
    const events = parseCcel(concatBytes(header(), record(0, Uint8Array.of(1))))
    expect(events.map(({ register }) => register)).toEqual(['mrtd'])
    expect(replayEvents(events).every((register) => register.every((byte) => byte === 0))).toBe(
      true,
    )
  })

  it('needs all four registers', () => {
    const events = parseCcel(
      concatBytes(header(), ...[1, 2, 3, 4].map((index) => record(index, Uint8Array.of(index)))),
    )
    const rtmrs = replayEvents(events)
    expect(checkReplay(events, rtmrs).map(({ inputs }) => inputs.events)).toEqual(
      Array(4).fill('1'),
    )
    for (const index of [0, 1, 2, 3]) {
      const [a, b, c, d] = rtmrs.map((value, at) =>
        at === index ? value.with(0, (value[0] ?? 0) ^ 1) : value,
      )
      if (a === undefined || b === undefined || c === undefined || d === undefined)
        throw new Error()
      expect(refusalOf(() => checkReplay(events, [a, b, c, d]))).toEqual({
        code: 'EVIDENCE_INVALID',
        details: { check: 'tdx.event-log-replay' },
      })
    }
  })
})

describe('a CCEL', () => {
  const one = concatBytes(header(), record(4, utf8ToBytes('measured')))

  it.each([
    ['the end of the buffer', new Uint8Array()],
    ['zeros', new Uint8Array(40)],
    ['ones', new Uint8Array(8).fill(0xff)],
  ])('ends with %s', (_, padding) => {
    expect(parseCcel(concatBytes(one, padding))).toHaveLength(1)
  })

  it('skips EV_NO_ACTION events', () => {
    expect(parseCcel(concatBytes(header(), record(1, new Uint8Array(4), { type: 3 })))).toEqual([])
  })

  it.each([
    ['SHA-1', 0x04, 20],
    ['SHA-256', 0x0b, 32],
    ['SHA-512', 0x0d, 64],
    ['SM3', 0x12, 32],
  ])('may have digests by %s beside those by SHA-384', (_, id, size) => {
    const digests = concatBytes(u16(id), new Uint8Array(size), u16(0x0c), sha384())
    const events = concatBytes(u32(1), u32(6), u32(2), digests, u32(0))
    const both: [number, number][] = [
      [id, size],
      [0x0c, 48],
    ]
    expect(parseCcel(concatBytes(header(both), events))).toEqual([
      { register: 0, type: 6, digest: sha384(), content: new Uint8Array() },
    ])
    expect(refusalOf(() => parseCcel(concatBytes(header(), events)))).toMatchObject(malformedLog)
  })

  it('may have a part of the vendor in its header', () => {
    const data = header()
    const vendor = (length: number) => {
      const bytes = concatBytes(data, Uint8Array.of(1, 2, 3))
      bytes[28] = (data[28] ?? 0) + 3
      bytes[data.length - 1] = length
      return concatBytes(bytes, record(4, new Uint8Array()))
    }
    expect(parseCcel(vendor(3))).toHaveLength(1)
    expect(refusalOf(() => parseCcel(vendor(2)))).toMatchObject(malformedLog)
  })

  it.each([
    ['nothing', new Uint8Array()],
    ['another header', header([[0x0c, 48]], 8)],
    [
      'a header that is cut off',
      header()
        .with(28, (header()[28] ?? 0) + 3)
        .with(-1, 3),
    ],
    [
      'no digest by SHA-384',
      concatBytes(
        header([
          [0x0b, 32],
          [0x0c, 48],
        ]),
        ...[u32(1), u32(6), u32(1), u16(0x0b), new Uint8Array(32), u32(0)],
      ),
    ],
    ['another text in its header', header().with(32, 0x73)],
    ['no digest where nothing was done', concatBytes(header(), u32(1), u32(3), u32(0), u32(0))],
    [
      'a digest twice',
      concatBytes(
        header(),
        u32(1),
        u32(6),
        u32(2),
        ...[1, 2].map(() => concatBytes(u16(0x0c), sha384())),
        u32(0),
      ),
    ],
    ['no algorithms', header([])],
    ['an algorithm of another size', header([[0x0c, 32]])],
    [
      'an algorithm twice',
      header([
        [0x0c, 48],
        [0x0c, 48],
      ]),
    ],
    ['no SHA-384', header([[0x0b, 32]])],
    ['an unknown register', concatBytes(header(), record(5, new Uint8Array(1)))],
    ['a record that was cut', one.subarray(0, one.length - 1)],
    [
      'a large size',
      concatBytes(header(), u32(1), u32(6), u32(1), u16(0x0c), new Uint8Array(48), u32(0xffffffff)),
    ],
    ['no digest', concatBytes(header(), u32(1), u32(6), u32(0), u32(1), Uint8Array.of(1))],
    ['text behind its end', concatBytes(one, new Uint8Array(4), utf8ToBytes('text'))],
  ])('is refused with %s', (_, bytes) => {
    expect(refusalOf(() => parseCcel(bytes))).toMatchObject(malformedLog)
  })

  it('is bounded', () => {
    const code = 'INPUT_TOO_LARGE'
    const padded = (length: number) => concatBytes(one, new Uint8Array(length - one.length))
    expect(parseCcel(padded(1024 * 1024))).toHaveLength(1)
    expect(refusalOf(() => parseCcel(padded(1024 * 1024 + 1)))).toMatchObject({ code })
    const events = (count: number) =>
      concatBytes(header(), ...new Array<Uint8Array>(count).fill(record(1, new Uint8Array())))
    expect(parseCcel(events(8192))).toHaveLength(8192)
    expect(refusalOf(() => parseCcel(events(8193)))).toMatchObject({ code })
    const data = (length: number) => concatBytes(header(), record(1, new Uint8Array(length)))
    expect(parseCcel(data(256 * 1024))).toHaveLength(1)
    expect(refusalOf(() => parseCcel(data(256 * 1024 + 1)))).toMatchObject(malformedLog)
  })

  testProperty([fc.uint8Array({ maxLength: 400 })])(
    'a CCEL of random records parses or gives a typed error',
    (bytes) => expectTyped(() => parseCcel(concatBytes(header(), bytes))),
  )
})
