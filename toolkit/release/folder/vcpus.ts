/**
 * The number of vCPUs of a pod under Kata's Rust runtime. Each number has its own SEV-SNP measurement.
 * Sources: Kata 4.1, `resource/src/cpu_mem/initial_size.rs`; Kubernetes, `PodLimits`.
 * @module
 */
import { makeFinding } from '../../../policy/findings.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { mapContainers, type Pod } from '../../../policy/prepare/pod-spec.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Finding } from '../../../policy/types.ts'
import { listGuestAnnotations, warnOfAnnotation } from './kata-annotations.ts'

/** `overhead_vcpus`, as the drop-in of `image extension` sets it. */
const OVERHEAD_MILLICORES = 400

type PodInFile = Pick<Manifest, 'pod'> & Partial<Pick<Manifest, 'neighbours'>>

/** Says which measurement the pod's guest has, or names the annotations that leave it open. */
export function checkGuest(
  manifest: Pick<Manifest, 'annotations'> & PodInFile,
  isPinned: boolean,
  counts?: readonly number[],
): Finding[] {
  const warnings = listGuestAnnotations(manifest).map(warnOfAnnotation)
  const pod = withDefaultLimits(manifest)
  return warnings.length > 0 ? warnings : checkVcpus(pod, pod.runtimeClassName, isPinned, counts)
}

/** @returns `undefined` for a RuntimeClass whose sizing is unknown. */
export function countVcpus(limitMillicores: number, runtimeClass: unknown): number | undefined {
  if (!/^kata-qemu-snp-runtime-rs/.test(String(runtimeClass))) return undefined
  return Math.ceil((limitMillicores + OVERHEAD_MILLICORES) / 1000)
}

/**
 * @param isPinned - The release names its measurements, so another one needs a new release.
 * @param counts - Of the pinned measurements, if they are known.
 */
export function checkVcpus(
  pod: unknown,
  runtimeClass: unknown,
  isPinned: boolean,
  counts?: readonly number[],
): Finding[] {
  const count = countVcpus(podLimit(pod), runtimeClass)
  if (count === undefined) return []
  const listers = isPinned ? 'Operators and EIGENX_TEE_MEASUREMENTS' : 'Operators'
  const size = `The guest has ${count} vCPU${count === 1 ? '' : 's'}: the pod’s CPU limits plus 0.4, rounded up.`
  if (counts?.includes(count))
    return [makeFinding('info', 'GUEST_VCPUS', 'spec', `${size} Its measurement is pinned.`)]
  if (counts !== undefined) {
    const remedy = `The pinned measurements are for ${counts.join(', ')} vCPUs, so the pod would get no key. Change the limits, including a LimitRange’s default, or have the network list a measurement for ${count} and run "release prepare --network FILE".`
    return [makeFinding('warn', 'GUEST_VCPUS', 'spec', `${size} ${remedy}`)]
  }
  const message = `${size} ${listers} must list the measurement of "measure snp --vcpus ${count}".`
  return [makeFinding(isPinned && count > 1 ? 'warn' : 'info', 'GUEST_VCPUS', 'spec', message)]
}

/** The pod as a LimitRange of the same file changes it. Without a default, Kubernetes uses the maximum. */
export function withDefaultLimits({ pod, neighbours = [] }: PodInFile): Pod {
  const [cpu] = neighbours
    .filter(({ value }) => value.kind === 'LimitRange')
    .flatMap(({ value }) => [asRecord(value.spec).limits].flat().map(asRecord))
    .filter(({ type }) => type === 'Container')
    .flatMap((range) => asRecord(range.default).cpu ?? asRecord(range.max).cpu ?? [])
  if (typeof cpu !== 'string' && typeof cpu !== 'number') return pod
  return mapContainers(pod, ({ resources, ...container }) => ({
    ...container,
    resources: { ...resources, limits: { cpu, ...resources?.limits } },
  }))
}

/** The CPU limit of the whole pod, in millicores. */
export function podLimit(pod: unknown): number {
  const listOf = (key: string): unknown[] => [asRecord(pod)[key] ?? []].flat()
  let [running, peak] = [0, 0]
  for (const container of listOf('initContainers')) {
    peak = Math.max(peak, running + millicores(container))
    if (asRecord(container).restartPolicy === 'Always') running += millicores(container)
  }
  for (const container of listOf('containers')) running += millicores(container)
  return millicores(pod) || Math.max(peak, running)
}

function millicores(owner: unknown): number {
  const text = String(asRecord(asRecord(asRecord(owner).resources).limits).cpu)
  return Math.round(text.endsWith('m') ? Number(text.slice(0, -1)) : Number(text) * 1000) || 0
}
