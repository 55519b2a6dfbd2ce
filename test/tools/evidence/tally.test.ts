import { describe, expect, it } from 'vitest'
import { malformed } from '../../../certs/evidence/checks.ts'
import { count, countFlips, createRow } from './tally.ts'

const refuse = () => {
  throw malformed('field', 'text')
}

describe('the tally of verdicts', () => {
  it.each([
    ['accepted as it should be', () => 1, undefined, { accepted: 1, wrong: 0 }],
    ['accepted where a refusal was due', () => 1, {}, { accepted: 1, wrong: 1 }],
    ['refused for the right reason', refuse, { field: 'field' }, { refused: 1, wrong: 0 }],
    ['refused for another reason', refuse, { field: 'other' }, { refused: 1, wrong: 1 }],
    ['refused where it should be accepted', refuse, undefined, { refused: 1, wrong: 1 }],
    [
      'a crash instead of a refusal',
      () => {
        throw new TypeError('crash')
      },
      {},
      { refused: 1, wrong: 1 },
    ],
  ])('counts an input that is %s', (_name, verify, expected, counted) => {
    const row = createRow('one')
    count(row, verify, expected)
    expect(row).toMatchObject(counted)
  })

  it('counts each accepted bit flip as a wrong verdict', () => {
    const row = createRow('flips')
    const firstByte = ([first = 0]: Uint8Array) => {
      if (first !== 0) refuse()
    }
    countFlips(row, new Uint8Array(4), firstByte, 1)
    countFlips(row, new Uint8Array(4), firstByte, 5)
    expect(row).toMatchObject({ flipped: 39, wrong: 29 })
  })
})
