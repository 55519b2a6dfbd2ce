import fc from 'fast-check'
import { expect, test } from 'vitest'
import { diff } from '../../../toolkit/inspect/diff.ts'

function expectComplete(...lists: number[][]) {
  const [before = [], after = []] = lists.map((list) => list.map((key) => ({ key })))
  const edits = diff(before, after, ({ key }) => String(key))
  const without = (list: typeof before, sign: string) => {
    const listed = new Set(edits.flatMap(([own, item]) => (own === sign ? item : [])))
    return list.filter((item) => !listed.has(item))
  }
  expect(without(before, '-')).toEqual(without(after, '+'))
  expect(edits.flatMap(([sign, item]) => (sign === '-' ? [] : item))).toEqual(after)
  return edits.flatMap(([sign, { key }]) => (sign === '=' ? [] : sign + key))
}

test('what a diff calls unchanged is equal in both lists, and in the same order', () => {
  const list = fc.array(fc.nat(5), { maxLength: 12 })
  fc.assert(fc.property(list, list, (before, after) => void expectComplete(before, after)))
})

test('a moved item is removed and added', () => {
  expect(expectComplete([1, 2, 3, 4], [2, 3, 4, 1])).toEqual(['-1', '+1'])
})

test('long lists give their few changes, and a complete diff if the search is too large', () => {
  const long = Array.from({ length: 2000 }, (_, at) => at)
  expect(expectComplete(long, long.with(0, 5000).with(1999, 7))).toEqual([
    '-0',
    '+5000',
    '-1999',
    '+7',
  ])
  expect(expectComplete(long, long.toReversed())).toHaveLength(4000)
})
