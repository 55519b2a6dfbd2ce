/** YAML is read as Kubernetes reads it, and written back without a change of meaning. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { readYaml, type YamlDocument } from '../../../policy/yaml/pod-yaml.ts'
import recorded from './kubernetes-yaml.json' with { type: 'json' }

const read = (text: string): YamlDocument[] =>
  readYaml(text, (why, at) => new Error(`${why} ${at}`))
const values = (text: string): unknown[] => read(text).map(({ value }) => value)
const edit = (text: string, path: string[], value: unknown): string =>
  read(text)
    .map((document, index) => document.write(index === 0 ? [[path, value]] : []))
    .join('---\n')

describe('what Kubernetes reads', () => {
  it.each(recorded.cases)(
    'parses YAML as Kubernetes does, before and after an edit: $name',
    ({ yaml, expect: [first, ...others] }) => {
      expect(values(yaml)).toEqual([first, ...others])
      expect(values(edit(yaml, ['new'], 1))).toEqual([{ ...first, new: 1 }, ...others])
    },
  )

  it('reports a duplicate key only if its values differ', () => {
    expect(read('a: 1\nb: 1\nb: 1\na: 2')[0]?.overrides).toEqual([{ key: 'a', line: 4 }])
  })
})

describe('an edit', () => {
  it('keeps comments, order, quotes and numbers, and other documents byte for byte', () => {
    const edited = `# Source: chart/templates/pod.yaml
kind: Pod # beside
metadata:
  # above
  labels: { b: '1', a: "x" }
  owner: 0x5FbDB2315678afecb367f032d93F642f64180aa3
spec:
  2: 9007199254740993
  1: 0400
  empty: null
  list:
    # first
    - name: a
      script: |
        one

          two
  image: old
`
    const other = 'kind:   Service\nports:\n- &p {port: 1}   # odd\n- *p\n'
    const text = `${edited}---\n${other}`
    expect(edit(text, ['spec', 'image'], 'new')).toBe(text.replace('old', 'new'))
  })

  it('does not reach other users of an anchor', () => {
    const text = 'a: &x { image: old }\nb: *x\nc: { <<: *x }\n'
    const old = { image: 'old' }
    expect(values(edit(text, ['a', 'image'], 'new'))).toEqual([
      { a: { image: 'new' }, b: old, c: old },
    ])
  })

  it('turns JSON into a block, which kubectl does not take for JSON', () => {
    expect(edit('{"a": "\\ud83d\\ude00\\/"}', ['b'], 'on')).toBe('"a": "😀/"\nb: "on"\n')
  })

  const pieces = [...' \t\n\r:-?#,[]{}&*!|>\'"%@`\\.0a\u0085\u00a0\u2028\ufeff\u007f😀']
  const words = ['0x1F', '0o7', '1e3', 'on', 'null', '<<', '---', '__proto__', 'k'.repeat(1030)]
  const text = fc
    .array(fc.constantFrom(...pieces, ...words), { maxLength: 5 })
    .map((all) => all.join(''))
  const { json } = fc.letrec<{ json: unknown }>((tie) => ({
    json: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(text, fc.integer(), fc.boolean(), fc.constant(null)),
      fc.array(tie('json'), { maxLength: 3 }),
      fc.array(fc.tuple(text, tie('json')), { maxLength: 3 }).map(Object.fromEntries),
    ),
  }))
  const style = fc.constantFrom('x', "'x'", '"x"', '|\n  x', '>-\n  x', '[x]', '\n  - x # c')

  it('writes any value so that every reader gets it back, and the rest as it was', () => {
    const property = fc.property(json, json, style, (kept, value, old) => {
      const first = edit(`kept: ${old}\nedited: ${old}\n`, ['kept'], kept)
      const second = edit(first, ['edited'], value)
      const wanted = JSON.stringify({ kept, edited: value })
      expect(JSON.stringify(values(second)[0])).toBe(wanted)
      expect(JSON.stringify(parse(second))).toBe(wanted)
      // What Go refuses, or takes for a line end.
      expect(second).not.toMatch(/[\r\x7f-\x9f\u2028\u2029\ufeff]|\|-?\n[ \n]*\t/)
      expect(second.split('\nedited:')[0]).toBe(first.split('\nedited:')[0])
    })
    fc.assert(property, { seed: 34, numRuns: 100 })
  })
})
