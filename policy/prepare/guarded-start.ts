/** Plans the guarded start of a pod: its marked containers, and the guard's table. @module */
import type { GuardTable } from '../guard-table.ts'
import type { ImageConfig, PreparedContainer } from './container.ts'
import {
  findSecretVariables,
  markContainer,
  nameOfPlaceholder,
  type SecretNamer,
} from './marker.ts'
import { createPinner, type PinMount } from './pinned-files.ts'
import type { Manifest } from './pod.ts'
import { allContainers, mapContainers, type Pod, type PodContainer } from './pod-spec.ts'
import type { Refuse } from './refusals.ts'

export type GuardedStart = {
  /** With the markers, and an empty variable for each secret. */
  pod: Pod
  pin: PinMount
  /** @param deployed - The pod with its final mounts. */
  tableOf: (deployed: Pod) => GuardTable
}

/** @param unmarked - The manifest's containers as they were written. */
export function planGuardedStart(
  manifest: Manifest,
  unmarked: readonly PreparedContainer[],
  configOf: (container: PodContainer) => ImageConfig | undefined,
  refuse: Refuse,
  secretOf: SecretNamer = nameOfPlaceholder,
): GuardedStart {
  const variables = new Map<string, ReturnType<typeof findSecretVariables>>()
  const pod = mapContainers(manifest.pod, (container) => {
    const own = unmarked
      .filter(({ name }) => name === container.name)
      .flatMap((prepared) => findSecretVariables(prepared, configOf(container), secretOf))
    variables.set(container.name, own)
    return markContainer(container, configOf(container), own, refuse)
  })
  const pin = createPinner(manifest, refuse, secretOf)
  const tableOf = (deployed: Pod): GuardTable =>
    new Map(
      allContainers(deployed).map(({ name, volumeMounts = [] }) => [
        name,
        {
          variables: variables.get(name) ?? [],
          mounts: volumeMounts.flatMap((mount) => pin(mount) ?? []),
        },
      ]),
    )
  return { pod, pin, tableOf }
}
