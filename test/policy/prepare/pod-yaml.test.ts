/** Positions and limits of YAML; its meaning is in yaml-meaning.test.ts. */
import { describe, expect, it } from 'vitest'
import { Composer } from 'yaml'
import { MAX_YAML_CHARACTERS, readYaml } from '../../../policy/yaml/pod-yaml.ts'

const read = (text: string) => readYaml(text, (why) => new Error(why)).map(({ value }) => value)

describe('the YAML of a pod', () => {
  it('is read as it is written, document by document', () => {
    expect(read('')).toEqual([])
    expect(read('a: [1, "b", {c: null}]\n---\n- &x d\n- *x\n')).toEqual([
      { a: [1, 'b', { c: null }] },
      ['d', 'd'],
    ])
    expect(read('a: !unknown b')).toEqual([{ a: 'b' }])
    expect(read('[017, 0o17, on, 12:30]')).toEqual([[15, 15, true, '12:30']])
  })

  it('lineOf returns the line of a value, or of its nearest existing parent', () => {
    const [document] = readYaml('a:\n- x\n- name: one\n- name: two\nb: c', (why) => new Error(why))
    const lines = [['a'], ['a', '1'], ['a', 'two'], ['a', 'three'], ['b', 'c', 'd'], ['e']]
    expect(lines.map((path) => document?.lineOf(path))).toEqual([1, 3, 4, 1, 5, 1])
  })

  it.each([
    ['[1,\n2', 'line 2, column 2'],
    ['\na: "x', 'line 2, column 6'],
    ['a: 1\n}', 'line 2, column 1'],
    ['\na: |x\n b', 'line 2, column 5'],
    ['a: 1\n---\n---\nhosts:\n- *.example.com', /line 5, column 3.*quote text that starts with \*/],
    ['a:\n\tb: 1', /line 2, column 1.*not tabs/],
    ['a: "C:\\dir"', /line 1, column 7.*unknown escape/],
    ['a:\u00a0b\nc: d', /line 1.*no-break space/],
    ['a: b: c', /line 1.*quote text that contains/],
    ['a: {{ .Values.a }}', /line 1.*templates/],
    ['a: [chown, 1000:, /data]', /column 16.*quote this text/],
    ['a: [!important, b]', /column 5.*quote this text/],
    ['a: x\u2028y', /column 5.*U\+2028/],
    ['a: "\u001b[0m"', /column 5.*U\+001B/],
    ['a: .inf', /column 4.*infinity/],
    ['a: !!int b', /does not fit its tag/],
    ['<<: 1', /takes a map/],
    ['a: 1\n...\nb: 2', /line 3.*Kubernetes ignores/],
  ])('is refused with the place of its error: %j', (text, place) => {
    expect(() => readYaml(text, (_, at) => new Error(at))).toThrow(place)
  })

  it.each([
    ['an open flow', '['.repeat(60_000)],
    ['closed flows', `${'{'.repeat(5000)}${'}'.repeat(5000)}`],
    ['lists in one line', '- '.repeat(5000)],
    ['keys in one line', '? '.repeat(5000)],
    ['indentation', Array.from({ length: 300 }, (_, i) => `${' '.repeat(i)}a:\n`).join('')],
  ])('refuses deep nesting by %s without a stack overflow', (_name, text) => {
    expect(() => read(text)).toThrow('nested')
  })

  it('may be nested deeper than any pod', () => {
    expect(read(`${'['.repeat(40)}${']'.repeat(40)}`)).toHaveLength(1)
  })

  it('has a limit of characters', () => {
    expect(() => read('#'.repeat(MAX_YAML_CHARACTERS + 1))).toThrow(
      /8388608 characters.\nPass only/,
    )
  })

  it('is taken up to these limits', () => {
    expect(read('#'.repeat(MAX_YAML_CHARACTERS))).toEqual([])
    expect(read(' '.repeat(MAX_YAML_CHARACTERS))).toEqual([])
    const service =
      '---\nkind: Service\nspec:\n  selector: { app: a, part: b }\n  ports: [{ port: 80 }]\n'
    expect(read(service.repeat(500))).toHaveLength(500)
    const nested = (depth: number) => () => read(`${'['.repeat(depth)}${']'.repeat(depth)}`)
    expect(nested(63)).not.toThrow()
    expect(nested(64)).toThrow('nested')
  })

  it.each([
    ['brackets that nothing opened', ']'.repeat(16_000)],
    ['commas alone', `[${','.repeat(16_000)}]`],
    ['a number and a text as one key', '1: a\n"1": b'],
    ['an error in the second document', 'a: 1\n---\n}'],
  ])('refuses YAML with %s as malformed', (_name, text) => {
    expect(() => read(text)).toThrow('malformed')
  })

  it('refuses alias bombs and circular aliases', () => {
    const bomb = Array.from({ length: 12 }, (_, i) =>
      i === 0
        ? 'a0: &a0 [x]'
        : `a${i}: &a${i} [${Array(9)
            .fill(`*a${i - 1}`)
            .join(',')}]`,
    ).join('\n')
    expect(() => read(bomb)).toThrow('anchors')
    expect(() => read('&a {kind: List, items: [*a]}')).toThrow('anchors')
  })

  it('refuses excessive nesting through aliases', () => {
    const chain = Array.from({ length: 70 }, (_, i) => `- &a${i + 1} [*a${i}]\n`).join('')
    expect(() => read(`- &a0 x\n${chain}`)).toThrow('nested')
  })

  it('the yaml library’s Composer still has the onError hook', () => {
    expect(new Composer()).toHaveProperty('onError', expect.any(Function))
  })
})
