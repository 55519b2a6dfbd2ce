import { expect, test, vi } from 'vitest'
import { parseGoJson } from '../../../sdk/wire/go-json.ts'

test('folds only keys that are as long as the name of a field', () => {
  const long = '\u017f'.repeat(100)
  const fold = vi.spyOn(String.prototype, 'toLowerCase')
  const parsed = parseGoJson(`{"${long}":1,"A\u017f\u212a":"x"}`, {
    name: 'T',
    fields: { ask: 'string' },
  })
  const folded = fold.mock.contexts.map(String)
  fold.mockRestore()
  expect(parsed).toEqual({ ask: 'x' })
  expect(folded).not.toContain(long)
})
