import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { makeEnvironment } from '../../../policy/prepare/environment.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { refusalOf } from '../../kit/errors.ts'
import { container, type Manifest, podYaml } from './kit.ts'

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const MAP = stringify({ kind: 'ConfigMap', metadata: { name: 'c' }, data: { A: 'map' } })
function make(changes: Manifest, spec: Manifest = {}, imageEnv: string[] = []) {
  const manifest = parsePod(`${MAP}---\n${podYaml(spec, [container(changes)])}`)
  const [only] = manifest.pod.containers
  if (only === undefined) throw new Error('no container')
  return makeEnvironment(manifest, only, imageEnv)
}
const from = (name: string, valueFrom: Manifest) => ({ name, valueFrom })
const field = (fieldPath: string) => ({ fieldRef: { fieldPath } })

describe('the environment of a container', () => {
  it('the manifest’s variables override those of ConfigMaps and the image', () => {
    const env = [
      { name: 'A', value: 'own' },
      { name: 'B', value: '$(A)' },
    ]
    const { fixed, open } = make({ env, envFrom: [{ configMapRef: { name: 'c' } }] }, {}, [
      'A=image',
      'C=c=d',
      '=odd',
      'none',
    ])
    expect([...fixed]).toEqual([
      ['A', 'own'],
      ['C', 'c=d'],
      ['B', 'own'],
      ['PATH', PATH],
    ])
    expect(open).toEqual([])
  })

  it('refuses a name that the guest would trim', () => {
    for (const variable of [{ name: 'A ', value: 'b' }, from(' A', field('metadata.name'))])
      expect(() => make({ env: [variable] })).toThrow('begins or ends with white space')
    expect(() => make({}, {}, ['A\t=b'])).toThrow('begins or ends with white space')
  })

  it('adds to what a variable had before, as kubelet does', () => {
    const env = [
      { name: 'A', value: '$(A):own' },
      { name: 'A', value: '$(A):$(A)' },
      from('A', { configMapKeyRef: { name: 'c', key: 'B', optional: true } }),
      from('B', { configMapKeyRef: { name: 'c', key: 'B', optional: true } }),
    ]
    const { fixed } = make({ env, envFrom: [{ configMapRef: { name: 'c' } }] })
    expect(Object.fromEntries(fixed)).toEqual({ A: 'map:own:map:own', PATH })
    const open = [from('A', field('status.podIP')), { name: 'A', value: '$(A):80' }]
    expect(refusalOf(() => make({ env: open }))).not.toBe('accepted')
  })

  it('has the ConfigMap of its own namespace', () => {
    const map = (namespace: string | undefined, data: unknown) =>
      stringify({ kind: 'ConfigMap', metadata: { name: 'c', namespace }, data })
    const seen = (namespace: string | undefined, ...maps: string[]) => {
      const pod = podYaml({}).replace('name: demo', `name: demo\n  namespace: ${namespace ?? ''}`)
      return parsePod([...maps, pod].join('---\n')).configMaps.get('c')
    }
    const [none, prod, test] = [undefined, 'prod', 'test'].map((name) =>
      map(name, { A: `${name}` }),
    )
    expect(seen('prod', `${prod}`, `${test}`)).toEqual({ A: 'prod' })
    expect(seen('prod', `${test}`)).toBeUndefined()
    expect(seen('prod', `${prod}`, `${none}`)).toEqual({ A: 'prod' })
    expect(seen(undefined, `${none}`, `${test}`)).toEqual({ A: 'undefined' })
    expect(seen(undefined, `${test}`)).toEqual({ A: 'test' })
    expect(seen('prod', map('prod', undefined))).toEqual({})
    expect(refusalOf(() => seen('prod', map('prod', { PORT: 80 })))).toMatchObject({
      code: 'CONFIG_INVALID',
    })
  })

  it('leaves variables filled at boot unpinned, unless a later entry sets them', () => {
    const env = [
      from('Z', { resourceFieldRef: {} }),
      from('PATH', field('status.podIP')),
      from('A', field('metadata.name')),
      { name: 'A', value: '1' },
      { name: 'B', value: '1' },
      from('B', field("metadata.labels['metadata.annotations']")),
    ]
    const { fixed, open, expand } = make({ env }, {}, ['PATH=/bin', 'Z=1'])
    expect(refusalOf(() => expand('$(B)', 'args[0]'))).not.toBe('accepted')
    expect([...fixed]).toEqual([['A', '1']])
    expect(open).toEqual(['B', 'PATH', 'Z'])
  })

  it('leaves JOB_COMPLETION_INDEX of an indexed Job unpinned, unless the pod sets it', () => {
    const job = (changes: Manifest) =>
      stringify({
        kind: 'Job',
        spec: {
          completionMode: 'Indexed',
          template: { spec: { containers: [container(changes)] } },
        },
      })
    const openOf = (yaml: string) => {
      const manifest = parsePod(yaml)
      const [only] = manifest.pod.containers
      return only && makeEnvironment(manifest, only, ['JOB_COMPLETION_INDEX=7']).open
    }
    expect(openOf(job({}))).toEqual(['JOB_COMPLETION_INDEX'])
    expect(openOf(job({ env: [{ name: 'JOB_COMPLETION_INDEX', value: '1' }] }))).toEqual([])
    expect(openOf(job({}).replace('Indexed', 'NonIndexed'))).toEqual([])
  })

  it.each<[string, Manifest, string]>([
    ['an annotation', { env: [from('A', field("metadata.annotations['x']"))] }, 'env.A.valueFrom'],
    ['a Secret', { env: [from('A', { secretKeyRef: {} })] }, 'env.A.valueFrom'],
    [
      'a missing key',
      { env: [from('A', { configMapKeyRef: { name: 'c', key: 'constructor' } })] },
      'env.A.valueFrom',
    ],
    ['a whole Secret', { envFrom: [{ secretRef: { name: 's' } }] }, 'envFrom[0]'],
    [
      'a whole Secret beside a map',
      { envFrom: [{ configMapRef: { name: 'c' }, secretRef: { name: 's' } }] },
      'envFrom[0]',
    ],
    ['nothing at all', { envFrom: [{}] }, 'envFrom[0]'],
    ['another file', { envFrom: [{ configMapRef: { name: 'd' } }] }, 'envFrom[0]'],
  ])('refuses variables from %s', (_, changes, path) => {
    expect(refusalOf(() => make(changes))).toEqual({
      code: 'CONFIG_INVALID',
      details: { path: `app.${path}` },
    })
  })

  it('knows which names the cluster gives a value', () => {
    const expand = (name: string, spec: Manifest = {}) =>
      refusalOf(() => make({}, spec).expand(`$(${name})`, 'args[0]')) === 'accepted'
    const none = { enableServiceLinks: false }
    expect([expand('DB_SERVICE_HOST'), expand('DB_SERVICE_HOST', none)]).toEqual([false, true])
    expect(expand('KUBERNETES_SERVICE_HOST', none)).toBe(false)
    expect(expand('MY_KUBERNETES_SERVICE_HOST', none)).toBe(true)
    expect([expand('DB_HOST'), expand('db_SERVICE_HOST')]).toEqual([true, true])
  })
})
