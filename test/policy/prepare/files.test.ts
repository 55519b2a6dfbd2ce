import { describe, expect, it } from 'vitest'
import { parseAllDocuments, stringify } from 'yaml'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { appOf, container, podYaml, prepare } from './kit.ts'

const workload = (kind: string): string =>
  `---\n${stringify({ kind, metadata: { name: 'web' }, spec: { template: { spec: { containers: [container()] } } } })}`

describe('a workload that Kubernetes itself does not have', () => {
  it('is released if it is a Rollout, alone or by name', () => {
    const both = workload('Rollout') + workload('Deployment')
    expect(parsePod(workload('Rollout')).kind).toBe('Rollout')
    expect(parsePod(both).kind).toBe('Deployment')
    expect(parsePod(both, 'Rollout/web').kind).toBe('Rollout')
  })

  it('is otherwise named in the refusal', () => {
    expect(() => parsePod(`${workload('CloneSet')}---\na: b\n`)).toThrow(
      'no pod and no workload, only "CloneSet", a document without a kind',
    )
  })
})

it('a pinned ConfigMap leaves without folded text, to which Helm 4 would add blank lines', () => {
  const map = (name: string) =>
    `kind: ConfigMap\nmetadata: { name: ${name} }\ndata:\n  A: >-\n    a\n      b\n`
  const app = container({ envFrom: [{ configMapRef: { name: 'used' } }] })
  const release = prepare({
    podYaml: [podYaml({}, [app]), map('used'), map('other')].join('---\n'),
  })
  const [, used, other] = release.podYaml.split('---\n')
  expect(used).toContain('A: |-')
  expect(parseAllDocuments(used ?? '')[0]?.toJS().data.A).toBe(appOf(release).env.A)
  expect(other).toBe(map('other'))
})
