/** Reviews with different hashes never look the same. */
import { expect, test } from 'vitest'
import { layoutColumns } from '../../../sdk/node/terminal.ts'
import { compareContainer, linesOf, type Section } from '../../../toolkit/assessment/differences.ts'
import type { Line } from '../../../toolkit/assessment/labels.ts'
import type { Container } from '../../../toolkit/assessment/policy-data.ts'
import { escapeLine } from '../../../toolkit/inspect/escapes.ts'
import { renderReport } from '../../../toolkit/inspect/html.ts'
import { describeChange, describeStep } from '../../../toolkit/inspect/review-text.ts'
import { formatReport } from '../../../toolkit/inspect/text.ts'
import { inspect, releaseOf, variables } from './apps.ts'
import { appOf } from './kit.ts'

const release = { id: 1n }
const step = { release, cause: release } as never
const PLAIN = releaseOf([variables({ A: 'x' })])

test.each([
  ['directory', ''],
  ['content', '/a:1: '],
  ['+', 'content: /a:1: '],
  ['variable', 'content: /a:1:'],
])('values of "%s %s" stay distinct without the spaces at their ends', (label, start) => {
  const parts = ['', ' ', '\\', 'u{20}', ':2:', '\t', '\u00a0']
  let values = [start]
  for (let length = 0; length < 4; length++)
    values = [...new Set(values.flatMap((value) => parts.map((part) => value + part)))]
  const seen = values.map((value) => escapeLine([label, value])[1].trim())
  expect(new Set(seen).size).toBe(values.length)
  expect(seen.join('')).toMatch(/^[ -~]+$/)
})

test.each(['', '    user: app', '  - a  # b', 'run \\'])(
  'the line %j of a file needs no escape',
  (text) => {
    const line = ['content', `/a:1: ${text}`] as const
    expect(escapeLine(line)).toEqual(line)
  },
)

test.each(['content', '+', ''])(
  'a value that a terminal wraps cannot imitate a line "%s"',
  (label) => {
    const prefix = label === 'content' ? '' : 'content: '
    const print = (...values: string[]) =>
      layoutColumns(values.map((value) => escapeLine([label, prefix + value])))
        .map((line) => `  ${line}`.padEnd(80))
        .join('')
        .trimEnd()
    const honest = print('/a:1: # log in', '/a:2: require-login')
    expect(print(honest.slice(honest.indexOf('/a:1:')))).not.toBe(honest)
  },
)

test('both reports show a space at the end of a new, changed or unreviewed value', async () => {
  const padded = releaseOf([variables({ A: 'x ' })])
  const { hashes: accepted } = await inspect([PLAIN], { strict: true })
  for (const { report } of [
    await inspect([padded], { strict: true }),
    await inspect([PLAIN, padded], { strict: true, accepted }),
    await inspect([padded]),
  ])
    for (const form of [renderReport(report), formatReport(report, (_, text) => text, true).join()])
      expect(form).toContain('A=x\\u{20}')
})

const mountAt = (destination: string, read_only = false): Partial<Container> => ({
  mounts: [{ kind: 'files', destination, read_only }],
})
test.each<[string, Partial<Container>, Partial<Container>]>([
  ['a path that imitates a note', mountAt('/a', true), mountAt('/a (read-only)')],
  ['another spelling of a path', mountAt('/a'), mountAt('/link/../a')],
  [
    'a name that imitates a note',
    { env: ['A=sealed.B'] },
    { env: ['A (the secret B)=sealed.e30.e30.x'] },
  ],
])('a review shows %s', (_, honest, imitation) => {
  const { containers, pod } = appOf([PLAIN]).current?.workloads[0] ?? expect.unreachable()
  const base = containers[0] ?? expect.unreachable()
  const one = compareContainer({ ...base, ...honest }, pod)
  const other = compareContainer({ ...base, ...imitation }, pod)
  expect(linesOf(other)).not.toEqual(linesOf(one))
  expect(describeStep(step, [], [[other]])).not.toEqual(describeStep(step, [], [[one]]))
  expect(describeChange(step, [[one]], [[other]]).join()).toContain('exact name')
})

test('a change shows where a mount was inserted, or moved to', () => {
  const podOf = (names: string): Section[][] => {
    const lines = [...names].map((name): Line => ['pinned mount', `/${name}`])
    return [[{ heading: ['container', 'app'], image: [], lines, repeats: [] }]]
  }
  const extend = (start: string): string[] => [
    start,
    ...[...'abcde'].flatMap((name) => (start.includes(name) ? [] : extend(start + name))),
  ]
  const seen = extend('').map((names) => String(describeChange(step, podOf('abc'), podOf(names))))
  expect(new Set(seen).size).toBe(seen.length)
})

test.each(['pinned mount: /a', 'wallet in variable: W', 'RPC provider: https://a'])(
  'a wrapped value cannot imitate the unchanged line "%s"',
  (line) => {
    const value = `variable: A=x      ${line}`
    expect(escapeLine(['+', value])[1]).toContain(`\\u{20}${line}`)
  },
)

test('a change shows whether a variable that names a file of the host is the image’s own', () => {
  const { containers, pod } = appOf([PLAIN]).current?.workloads[0] ?? expect.unreachable()
  const base = containers[0] ?? expect.unreachable()
  const sectionOf = (env: string[], own: string[]): Section =>
    compareContainer({ ...base, env, readonly_root: true }, pod, {
      repository: '',
      commit: '',
      config: { env: own },
    })
  const env = ['A=/etc/hosts']
  const [before, ofPod, ofImage] = [sectionOf([], []), sectionOf(env, []), sectionOf(env, env)]
  expect(linesOf(ofImage)).not.toEqual(linesOf(ofPod))
  for (const describe of [describeStep, describeChange])
    expect(describe(step, [[before]], [[ofImage]])).not.toEqual(
      describe(step, [[before]], [[ofPod]]),
    )
})
