/**
 * Fills in what a chart cannot know: image digests, signed references in place of `sealed.NAME`,
 * and the runtime class.
 * @module
 */

import { PLACEHOLDER } from '../../../policy/prepare/marker.ts'
import type { Pod, PodContainer } from '../../../policy/prepare/pod-spec.ts'
import type { ResourceData, Resources } from '../../../policy/prepare/resources.ts'
import type { ListedSecret } from '../../secrets/listing.ts'

export type PodFilling = {
  /** Image as written -> image with its digest. */
  resolved: ReadonlyMap<string, string>
  secrets: readonly ListedSecret[]
  manifest: Resources
  runtimeClass?: string | undefined
}

type Variable = NonNullable<PodContainer['env']>[number]

/** A placeholder that names no container secret stays, and is refused later. */
export function fillPod(pod: Pod, filling: PodFilling): Pod {
  const { resolved, runtimeClass } = filling
  const fill = (container: PodContainer): PodContainer => {
    const env = fillVariables(container, filling)
    const image = resolved.get(container.image) ?? container.image
    return { ...container, image, ...(env.length > 0 && { env }) }
  }
  return {
    ...pod,
    ...(runtimeClass !== undefined && { runtimeClassName: runtimeClass }),
    ...(pod.initContainers && { initContainers: pod.initContainers.map(fill) }),
    containers: pod.containers.map(fill),
  }
}

/**
 * ConfigMaps and Secrets stay as they are: their placeholders become variables of the container,
 * which take precedence.
 */
function fillVariables(
  { env = [], envFrom = [] }: PodContainer,
  { secrets, manifest }: PodFilling,
): Variable[] {
  const references = new Map(secrets.map(({ name, reference }) => [name, reference]))
  const filled = (name: string, value = ''): Variable | undefined => {
    const reference = references.get(PLACEHOLDER.exec(value)?.[1] ?? '')
    return reference === undefined ? undefined : { name, value: reference }
  }
  const dataOf = (configMap: unknown, secret: unknown): ResourceData =>
    (configMap ? manifest.configMaps : manifest.secrets).get(Object(configMap ?? secret).name) ?? {}
  const inherited = new Map(
    envFrom.flatMap(({ prefix = '', configMapRef, secretRef }) =>
      Object.entries(dataOf(configMapRef, secretRef)).map(
        ([key, value]) => [prefix + key, value] as const,
      ),
    ),
  )
  for (const { name } of env) inherited.delete(name)
  return [
    ...[...inherited].flatMap(([name, value]) => filled(name, value) ?? []),
    ...env.map((variable) => {
      const { configMapKeyRef, secretKeyRef } = variable.valueFrom ?? {}
      const { key } = Object(configMapKeyRef ?? secretKeyRef)
      const value = key === undefined ? variable.value : dataOf(configMapKeyRef, secretKeyRef)[key]
      return filled(variable.name, value) ?? variable
    }),
  ]
}
