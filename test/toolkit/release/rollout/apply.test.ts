import { expect, it } from 'vitest'
import { applyManifest } from '../../../../toolkit/release/deploy/apply.ts'
import type { Kubectl } from '../../../../toolkit/release/rollout/kubectl.ts'

it('applies Namespaces and ConfigMaps in the file’s order, and before the pods', async () => {
  const yaml = ['ServiceAccount', 'Pod', 'ConfigMap', 'Service', 'Namespace', 'ConfigMap']
    .map((kind, index) => `apiVersion: v1\nkind: ${kind}\nmetadata: { name: object-${index} }\n`)
    .join('---\n')
  const echo: Kubectl['run'] = async (_args, input = '') => ({ isOk: true, out: input, err: '' })
  const { out } = await applyManifest(echo, yaml, [], 'apply')
  expect(out.match(/(?<=object-)\d/g)?.map(Number)).toEqual([0, 2, 4, 5, 1, 3])
})
