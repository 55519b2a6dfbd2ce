import { expect, it } from 'vitest'
import { LruMap } from '../../sdk/lru.ts'

it('evicts the least recently used entry', () => {
  const map = new LruMap<string, number>(3)
  map.set('a', 1).set('b', 2).set('c', 3)
  expect(map.get('a')).toBe(1)
  map.set('c', 4).set('d', 5)
  expect([...map]).toEqual([
    ['a', 1],
    ['c', 4],
    ['d', 5],
  ])
  expect(map.get('b')).toBeUndefined()
})
