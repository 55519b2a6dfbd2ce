/** The merge of a new conversion into a pod.yaml that the user has edited. */
import { expect, it } from 'vitest'
import { parseManifestFile } from '../../../policy/prepare/pod.ts'
import { mergeManifest } from '../../../toolkit/compose/merge-manifest.ts'
import { converted, IMPORT } from './follow-kit.ts'
import { convert } from './kit.ts'

const COMPOSE = `services:
  app:
    image: app:1
    environment: { A: one, B: two }
    volumes: [files:/files]
  db:
    image: db:1
volumes: { files: {} }
`
const DIGEST = `@sha256:${'ab'.repeat(32)}`
type Edit = [old: string | RegExp, now: string]

function apply(text: string, edits: Edit[]): string {
  return edits.reduce((before, [old, now]) => {
    expect(before.replace(old, now), `${old}`).not.toBe(before)
    return before.replace(old, now)
  }, text)
}

function merge(ofPod: Edit[], ofCompose: Edit[], { compose = COMPOSE, hasBase = true } = {}) {
  const base = convert(compose).manifest
  const theirs = convert(apply(compose, ofCompose)).manifest
  const merged = mergeManifest({
    base: hasBase ? base : undefined,
    ours: apply(base, ofPod),
    theirs,
  })
  const objects = parseManifestFile(merged.text).objects.map(({ value }) => Object(value))
  const pod = objects.find(({ kind }) => kind === 'Deployment').spec.template.spec
  return { ...merged, objects, pod }
}

it('keeps edits, comments, digests and the namespace, also for a container that changes lists', () => {
  const { text, pod, objects, conflicts } = merge(
    [
      ['10Gi', '77Gi'],
      ['app:1', `app:7${DIGEST}`],
      ['db:1', `db:1${DIGEST}`],
      ['- { name: B, value: two }', '# Mine.\n            - { name: B, value: mine }'],
      [/metadata: \{ name: ([\w-]+)/g, 'metadata: { namespace: team, name: $1'],
    ],
    [
      [
        'A: one, B: two }',
        'A: new, B: two, C: added }\n    depends_on: [db]\n    ports: ["80:80"]',
      ],
    ],
  )
  expect(conflicts).toEqual([])
  expect(text).toMatch(/^# Edit this file.*77Gi.*# Mine\./s)
  expect(pod.containers).toMatchObject([
    { image: `app:7${DIGEST}`, env: [{ value: 'new' }, { value: 'mine' }, { value: 'added' }] },
  ])
  expect(pod.initContainers).toEqual([
    { name: 'db', image: `db:1${DIGEST}`, restartPolicy: 'Always' },
  ])
  expect(objects.map(({ metadata }) => metadata.namespace)).toEqual(['team', 'team', 'team'])
})

it('takes a changed image of the Compose file, and removes a service that is only pinned', () => {
  const { pod, replacedImages } = merge(
    [
      ['app:1', `app:7${DIGEST}`],
      ['db:1', `db:1${DIGEST}`],
    ],
    [
      ['app:1', 'app:2'],
      [/ {2}db:\n.*\n/, ''],
    ],
  )
  expect(pod.containers).toMatchObject([{ name: 'app', image: 'app:2' }])
  expect(replacedImages).toMatchObject([{ ours: `app:7${DIGEST}`, theirs: 'app:2' }])
})

it('finds a renamed Deployment, and keeps the user’s variable when the Compose file has none left', () => {
  const { pod, objects } = merge(
    [
      ['{ name: shop }', '{ name: own }'],
      ['value: two }', 'value: two }\n            - { name: X, value: x }'],
    ],
    [[/ +environment.*\n/, '']],
  )
  expect([objects[1].metadata.name, pod.containers[0].env]).toEqual([
    'own',
    [{ name: 'X', value: 'x' }],
  ])
})

it.each<[string, Edit, Edit]>([
  ['two values', ['value: one', 'value: mine'], ['A: one', 'A: new']],
  [
    'a later duplicate',
    ['value: two }', 'value: two }\n            - { name: A, value: mine }'],
    ['A: one', 'A: new'],
  ],
  ['a deleted variable', [/ +- \{ name: A.*\n/, ''], ['A: one', 'A: new']],
  [
    'an edited service that is removed',
    ['value: one', 'value: mine'],
    [/ {2}app:.*(?= {2}db:)/s, ''],
  ],
  ['a grown claim that is removed', ['10Gi', '77Gi'], [/ +volumes: \[.*\n/, '']],
])('%s is a conflict', (_, ofPod, ofCompose) => {
  expect(merge([ofPod], [ofCompose]).conflicts).toHaveLength(1)
})

it('orders the init containers as the Compose file does', () => {
  const compose =
    'services:\n  a: { image: a }\n  b: { image: b }\n  c: { image: c, depends_on: [a, b] }'
  const { pod } = merge(
    [['image: a', `image: a${DIGEST}`]],
    [['image: a', 'image: a, depends_on: [b]']],
    { compose },
  )
  expect(pod.initContainers).toMatchObject([{ name: 'b' }, { name: 'a' }])
})

it('without a base, keeps what no Compose file decides, and takes any other difference for a conflict', () => {
  const compose = COMPOSE.replace('app:1', 'app:1\n    ports: ["80:80"]')
  const own: Edit[] = [
    ['10Gi', '77Gi'],
    [/shop-data/g, 'own-claim'],
    ['app:1', `app:1${DIGEST}`],
    [/, annotations: \{[^}]*\}/, ''],
    ['value: two }', 'value: two }\n            - { name: X, value: x }'],
  ]
  const { text, kept, conflicts } = merge(own, [], { compose, hasBase: false })
  expect([text, conflicts]).toEqual([apply(convert(compose).manifest, own), []])
  expect(kept).toContainEqual(expect.stringContaining('[app].env[X]'))
  const edits: Edit[] = [
    ['A: one', 'A: new'],
    ['db:1', 'db:2'],
  ]
  expect(merge([], edits, { hasBase: false }).conflicts).toHaveLength(2)
})

it('a conflict names both values, and seals nothing', async () => {
  const app = await converted({ 'compose.yaml': COMPOSE, '.env': 'KEY=first' })
  app.edit('pod.yaml', 'value: one', 'value: mine')
  app.edit('compose.yaml', 'A: one', 'A: new')
  app.files['.env'] = 'KEY=second'
  expect(await app.refused(IMPORT)).toContain(
    'app.env[A].value: pod.yaml has "mine", and compose.yaml gives "new"',
  )
})
