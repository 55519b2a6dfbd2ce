import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { PAGES, ROOT } from './tools/reference/pages.ts'

const read = (path: string) => readFileSync(new URL(path, ROOT), 'utf8')

test.each(Object.entries(PAGES))('%s is what `npm run generate` writes', (path, write) => {
  expect(read(path)).toBe(write())
})

test.each(Object.keys(PAGES).filter((path) => path.startsWith('docs/')))(
  'the index links to %s',
  (path) => {
    expect(read('docs/README.md')).toContain(`](${path.replace('docs/', '')})`)
  },
)

test('every function of eigenx-tee-sdk has an example', () => {
  const [sdk = ''] = read('docs/reference/sdk.md').split('\n## eigenx-tee/')
  const [introduction = '', ...exports] = sdk.split('\n### ')
  const functions = exports.filter((part) => part.includes('```ts\nfunction '))
  const without = functions.filter((part) => !part.includes('\nExample:\n'))
  expect(functions.length).toBeGreaterThan(20)
  const names = without.map((part) => part.split('\n')[0])
  expect(names.filter((name) => !introduction.includes(`${name}(`))).toEqual([])
})

test('every option in the SDK reference says what it does, and its default', () => {
  const sections = read('docs/reference/sdk.md').split('\n### ')
  const options = sections
    .filter((part) => /^(?:\w+Options|\w+Input|Client|ErrorExtras|[a-z]\w+)\n/.test(part))
    .flatMap((part) => [
      ...part.matchAll(
        /(?:\/\*\*((?:(?!\*\/).)*)\*\/\n|[\n{;]) +(?!options)(\w+)\?:(?![^\n]*,\n)/gs,
      ),
    ])
  expect(options.length).toBeGreaterThan(40)
  const unexplained = options.filter(([, comment = '']) => !/\w\W+@default \S/.test(comment))
  expect(unexplained.map(([, , name]) => name)).toEqual([])
  expect(sections.find((part) => part.startsWith('MnemonicOptions'))).toContain(
    '12 words are another wallet',
  )
})
