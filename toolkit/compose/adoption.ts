/** What a `pod.yaml` without a lock file tells about its conversion. Pure. @module */
import { asRecord } from '../../policy/prepare/resources.ts'
import type { Fields } from './merge.ts'
import { CLAIM_VOLUME } from './mounts.ts'
import { listOf, podOf, withPod } from './objects.ts'

/**
 * The base of the first merge has only what no Compose file decides, such as the claim's size or a
 * Service's annotations. So `pod.yaml` keeps those, and every other difference is a conflict.
 */
export function adoptionBase(
  ours: ReadonlyMap<string, Fields>,
  theirs: ReadonlyMap<string, Fields>,
): Map<string, Fields> {
  const claimsOf = (workload: Fields | undefined): Fields[] =>
    listOf(podOf(workload).volumes).filter(({ name }) => name === CLAIM_VOLUME)
  const hasClaim = claimsOf(ours.get('Deployment')).length > 0
  const strip = (object: Fields): Fields => {
    const { data: _data, binaryData: _binary, ...rest } = object
    const { ports: _ports, strategy, ...spec } = asRecord(object.spec)
    if (object.kind === 'Service') return { ...object, spec }
    if (object.kind !== 'Deployment') return rest
    const { automountServiceAccountToken, enableServiceLinks } = podOf(object)
    return withPod(
      { ...object, spec: { ...spec, ...(hasClaim && { strategy }) } },
      {
        automountServiceAccountToken,
        enableServiceLinks,
        volumes: hasClaim ? claimsOf(object) : [],
      },
    )
  }
  return new Map(
    [...theirs]
      .filter(([key, { kind }]) => ours.has(key) || (hasClaim && kind === 'PersistentVolumeClaim'))
      .map(([key, object]) => [key, strip(object)]),
  )
}
