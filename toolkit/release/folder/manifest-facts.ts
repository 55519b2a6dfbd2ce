/** The facts of a prepared manifest that its agent policy does not hold. Pure. @module */
import * as z from 'zod'
import { makeEnvironment } from '../../../policy/prepare/environment.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers, type PodContainer } from '../../../policy/prepare/pod-spec.ts'
import { listPortCauses } from '../../../policy/prepare/ports.ts'
import { fingerprint } from '../../chain/release-info.ts'
import { listGuestAnnotations } from './kata-annotations.ts'
import { podLimit, withDefaultLimits } from './vcpus.ts'

export const ManifestFacts = z.object({
  runtimeClass: z.string(),
  cpuMillicores: z.number(),
  /** The numbers of vCPUs whose measurements the release pins, if they are known. */
  vcpus: z.array(z.int()).readonly().optional(),
  /** A fingerprint of each annotation that may change the measurement. */
  annotations: z.record(z.string(), z.string()),
  /** By container, the fields that the manifest sets. The policy's other values are the image's. */
  fields: z.record(z.string(), z.array(z.string())),
  /** By port, the containers that declare it and the probes that use it. */
  portCauses: z.record(z.string(), z.string()).optional(),
  /** The `ClaimRecord` of the persistent volume. */
  claim: z
    .object({
      id: z.string(),
      hasNamespace: z.boolean().optional(),
      bytes: z.number().optional(),
      containers: z.array(z.string()).optional(),
    })
    .optional(),
})
export type ManifestFacts = z.infer<typeof ManifestFacts>

export function toManifestFacts(manifest: Manifest, vcpus?: readonly number[]): ManifestFacts {
  const { pod, annotations } = manifest
  const portCauses = listPortCauses(pod)
  return {
    runtimeClass: String(pod.runtimeClassName ?? ''),
    cpuMillicores: Math.max(
      0,
      Math.min(podLimit(withDefaultLimits(manifest)), Number.MAX_SAFE_INTEGER),
    ),
    ...(vcpus && { vcpus }),
    ...(Object.keys(portCauses).length > 0 && { portCauses }),
    annotations: Object.fromEntries(
      listGuestAnnotations(manifest)
        .sort()
        .map((name) => [name, fingerprint(JSON.stringify(annotations[name]))]),
    ),
    fields: Object.fromEntries(
      allContainers(pod).map((one) => [one.name, listFields(manifest, one)]),
    ),
  }
}

/** The fields with which a container overrides its image, such as `args[0]` and `env.MODE`. */
export function listFields(manifest: Manifest, container: PodContainer): string[] {
  // No manifest can hold this value, so it shows whether the container sets PATH.
  const { fixed, open } = makeEnvironment(manifest, container, ['PATH=\0'], () => {})
  const variables = [...fixed.keys(), ...open].filter((name) => fixed.get(name) !== '\0')
  const { command = [], args = [], workingDir, securityContext } = container
  const { runAsUser, runAsGroup } = { ...manifest.pod.securityContext, ...securityContext }
  const single = {
    workingDir,
    'securityContext.runAsUser': runAsUser,
    'securityContext.runAsGroup': runAsGroup,
  }
  return [
    ...(command.length > 0 ? ['command'] : args.map((_, index) => `args[${index}]`)),
    ...variables.sort().map((name) => `env.${name}`),
    ...Object.entries(single).flatMap(([name, value]) => (value === undefined ? [] : name)),
  ]
}
