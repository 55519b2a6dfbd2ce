/** A document that is parsed again comes from a cache. */
import { expect, it } from 'vitest'
import { MAX_YAML_TOKENS, readYaml } from '../../../policy/yaml/pod-yaml.ts'

const read = (text: string) => readYaml(text, (why) => new Error(why))

it('every copy of a document counts against the limit on tokens', () => {
  const copies = `---\na:${'\n'.repeat(2048)}`.repeat(MAX_YAML_TOKENS / 2048)
  expect(() => read(copies)).toThrow(expect.objectContaining({ code: 'INPUT_TOO_LARGE' }))
})

it('each copy of a document has its own value and lines', () => {
  const [first, second] = read('---\na: [1] # one\n'.repeat(2))
  first?.write([[['a', '0'], 2]])
  Object(first?.value).a.push(3)
  expect([second?.value, second?.lineOf(['a'])]).toEqual([{ a: [1] }, 4])
  expect(second?.write([[['b'], 2]])).toContain('# one')
})
