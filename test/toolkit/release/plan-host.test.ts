/** A container's new position is no change of the host's permissions, but a permission's new container is. */
import { expect, test } from 'vitest'
import type { Change } from '../../../toolkit/chain/changes.ts'
import { readReleaseFolder } from '../../../toolkit/release/folder/folder.ts'
import { compareReleases, planUpgrade } from '../../../toolkit/release/plan/plan.ts'
import { explainPod } from '../../../toolkit/release/plan/plan-pod.ts'
import { describePlan } from '../../../toolkit/release/publish/outcome-text.ts'
import { memoize } from '../../kit/memoize.ts'
import { imageOf } from './deploy-kit.ts'
import { checkout, readerOf } from './kit.ts'

const PERMISSIONS = {
  livenessProbe: { exec: { command: ['/ready'] } },
  volumeMounts: [{ name: 'conf', mountPath: '/conf' }],
}

/** @param names - Of the containers. A star gives a container two permissions. */
const folderOf = memoize(async (names: string) => {
  const containers = names.split(' ').map((name) => ({
    name: name.replace('*', ''),
    image: imageOf(0),
    command: ['/run'],
    ...(name.endsWith('*') && PERMISSIONS),
  }))
  const volumes = [{ name: 'conf', configMap: { name: 'conf' } }]
  const spec = {
    runtimeClassName: 'kata-qemu-snp',
    automountServiceAccountToken: false,
    containers,
    volumes,
  }
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app' }, spec }
  const app = checkout({ 'pod.yaml': JSON.stringify(pod) })
  await app.prepare('--allow-exec-probes')
  return readReleaseFolder(readerOf(app.files), 'release')
})

const listHostLines = (changes: readonly Change[]): string[] =>
  changes
    .filter(({ subject }) => subject === 'host')
    .map(({ action, detail = '' }) => (action === 'add' ? detail.replace(/:.*/, '') : action))

test.each([
  ['web store*', 'web worker store*', []],
  ['web worker store*', 'web store*', []],
  ['web store*', 'store* web', []],
  ['web store*', 'web worker* store*', ['Container 2', 'Container 2']],
  ['web worker* store*', 'web store*', ['remove', 'remove']],
  ['web store*', 'web* store', ['remove', 'remove', 'Container 1', 'Container 1']],
  ['web* store', 'web store*', ['remove', 'remove', 'Container 2', 'Container 2']],
])('from "%s" to "%s", and back, the host’s lines are %j', async (from, to, expected) => {
  const [old, next] = [await folderOf(from), await folderOf(to)]
  const head = planUpgrade(undefined, old).content
  const { content, changes } = planUpgrade(head, next)
  expect(listHostLines(changes)).toEqual(expected)

  for (const { initdata } of [old, next]) {
    const rollback = compareReleases(content, head, undefined, { initdata })
    expect(listHostLines(rollback)).toHaveLength(expected.length)
  }
})

test('no line of a new container’s plan names another container', async () => {
  const [old, next] = [await folderOf('web store*'), await folderOf('web worker store*')]
  const head = planUpgrade(undefined, old).content
  const plan = describePlan(explainPod(planUpgrade(head, next), head, [next, old]).changes)
  expect(plan).toContain('worker: new container')
  expect(plan).not.toMatch(/web|store/)
})
