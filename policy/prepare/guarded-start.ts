/** Plans the guarded start of a pod: its marked containers, and the guard's table. @module */
import type { FilledText, GuardedContainer, GuardTable } from '../guard-table.ts'
import type { Template } from '../placeholders.ts'
import type { ImageConfig, PreparedContainer } from './container.ts'
import { makeEnvironment } from './environment.ts'
import { createFileFinder, findFilledVariables, type IsTemplate } from './filled.ts'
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
  isTemplate: IsTemplate = () => true,
): GuardedStart {
  const variables = new Map<string, ReturnType<typeof findSecretVariables>>()
  const filledVariables = new Map<string, FilledText[]>()
  const pod = mapContainers(manifest.pod, (container) => {
    const own = unmarked
      .filter(({ name }) => name === container.name)
      .flatMap((prepared) => findSecretVariables(prepared, configOf(container), secretOf))
    variables.set(container.name, own)
    filledVariables.set(
      container.name,
      findFilledVariables(manifest, container, isTemplate, refuse),
    )
    return markContainer(container, configOf(container), own, refuse)
  })
  const pinner = createPinner(manifest, refuse, secretOf)
  const findFilledFiles = createFileFinder(pinner, isTemplate, refuse)
  const entryOf = (container: PodContainer): GuardedContainer => {
    const { name, volumeMounts = [] } = container
    // A file that stays as it is has no secret.
    const filled = [...(filledVariables.get(name) ?? []), ...findFilledFiles(container)].filter(
      ({ secrets }) => secrets.length > 0,
    )
    return {
      variables: variables.get(name) ?? [],
      mounts: volumeMounts.flatMap((mount) => pinner.pin(mount) ?? []),
      ...(filled.length > 0 && { filled }),
    }
  }
  const tableOf = (deployed: Pod): GuardTable =>
    new Map(allContainers(deployed).map((container) => [container.name, entryOf(container)]))
  return { pod, pin: pinner.pin, tableOf }
}

/** The texts that the guard would fill. It needs no image, and refuses nothing. */
export function listManifestTemplates(manifest: Manifest): Template[] {
  const { listTemplates } = createPinner(manifest, () => {}, nameOfPlaceholder)
  return allContainers(manifest.pod).flatMap((one) => {
    const container = one.name
    const variables = [...makeEnvironment(manifest, one, [], () => {}).templates]
    const files = (one.volumeMounts ?? []).flatMap(listTemplates)
    return [
      ...variables.map(
        ([name, { text }]): Template => ({ container, kind: 'variable', name, text }),
      ),
      ...files.map((file): Template => ({ container, kind: 'file', ...file })),
    ]
  })
}
