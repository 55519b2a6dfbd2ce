import { expect, test } from 'vitest'
import { measureToml } from '../../../policy/initdata/toml-structure.ts'

test.each([
  ['an unterminated string ends before its line break', 'a="b.c\nd=1', { separators: 3 }],
  ['an unterminated string ends with the text', 'a="b.c{', { separators: 1, isNewer: false }],
  ['an unterminated block ends with the text', 'a="""b\n".{', { separators: 1, isNewer: false }],
  ['an escaped quote ends no string', 'a="\\".{"', { separators: 1, escapes: 1, isNewer: false }],
  ['an escaped backslash starts no escape', 'a="\\\\x"', { escapes: 1, isNewer: false }],
])('%s', (_, text, counts) => {
  expect(measureToml(text)).toMatchObject(counts)
})

test('the count of escapes stops at the first one above the limit', () => {
  expect(measureToml(`a="${'\\n'.repeat(100)}"`, 10).escapes).toBe(11)
})
