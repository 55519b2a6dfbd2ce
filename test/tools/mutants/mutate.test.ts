import { expect, test } from 'vitest'
import { instrument } from './mutate.ts'

function changesIn(text: string): string[] {
  const changes: string[] = []
  instrument(text, ({ is }) => void changes.push(is))
  return changes
}

test.each([
  ['a condition is dropped', 'const x = isOld && isBad', ['isOld', 'isBad']],
  ['a check is skipped', 'if (isBad) refuse()', ['false', 'undefined']],
  ['an awaited check is skipped', 'await check(x)', ['undefined']],
  ['a bound moves', 'const x = (a ?? 0) < b', ['(a ?? 0) <= b']],
  ['a comparison always holds', 'const x = list.find((y) => y === z)', ['true']],
  ['all becomes any', 'const x = list.every(isGood)', ['list.some(isGood)']],
  ['a filter is dropped', 'const x = list.filter(isGood)', ['list']],
  ['an entry is dropped', "const x = ['a', 'b']", ["['b']", "['a']"]],
  ['a choice is swapped', 'const x = isBad ? 1 : 2', ['!(isBad)']],
  ['a switch is turned', 'const x = { strict: true }', ['false']],
  ['one is forgotten', 'const x = size + 1', ['size']],
  ['types, names and errors stay', 'const x: A | true = a?.b.every(c); throw new E(a && b)', []],
])('%s', (_name, text, changes) => {
  expect(changesIn(text)).toEqual(changes)
})

test('each mutant can be activated at run time, and the code behaves as before if none is', () => {
  const changes: string[] = []
  const text = instrument(
    'const f = (a, b) => a > 1 && (b + 1).toString() !== "2"\nf',
    ({ is }) => {
      changes.push(is)
      return changes.length - 1
    },
  )
  const run = (active: number) => {
    const f = new Function('MUTANT', `${text.replace(/f$/, 'return f')}`)
    return f((id: number) => id === active)
  }
  const answers = (active: number) => [run(active)(1, 2), run(active)(2, 1), run(active)(2, 2)]
  expect(answers(-1)).toEqual([false, false, true])
  expect(changes.map((_, id) => answers(id))).not.toContainEqual(answers(-1))
})

test('an instrumented call is not parsed as a continuation of the previous line', () => {
  const text = instrument('let a = String\nlist.push(a)\nif (list) list.push(a)', () => 1)
  const list: unknown[] = []
  new Function('MUTANT', 'list', text)(() => false, list)
  expect(list).toEqual([String, String])
})

test('an export list is not instrumented', () => {
  const text = "export { type A, b, c as d } from './other.ts'"
  expect(instrument(text, () => 1)).toBe(text)
})
