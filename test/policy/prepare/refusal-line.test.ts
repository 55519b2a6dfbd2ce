import { expect, it } from 'vitest'
import { parseManifestFile, readManifest } from '../../../policy/prepare/pod.ts'

it.each([
  ['initContainers', 'containers'],
  ['containers', 'initContainers'],
])('a refusal has the line of its container if %s precede %s', (first, second) => {
  const file = parseManifestFile(`apiVersion: v1
kind: Pod
metadata: { name: app }
spec:
  ${first}:
    - name: a
      image: a
  ${second}: [{ name: b, image: b }]
`)
  const [manifest] = file.workloads.map((workload) => readManifest(file, workload))

  expect([manifest?.lineOf('a.image'), manifest?.lineOf('b.image')]).toEqual([7, 8])
})
