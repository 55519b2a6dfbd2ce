/** `kubectl apply` deletes nothing, so a load balancer outlives its ports. The host chooses every value. Pure. @module */
import * as z from 'zod'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { asRecord, listObjects } from '../../../policy/prepare/resources.ts'
import { tryJson } from '../../../sdk/bytes.ts'
import { nameUdpService } from '../../load-balancers.ts'
import { nameService } from '../prepare/https-objects.ts'

const LoadBalancer = z.object({
  metadata: z.object({ name: z.string(), deletionTimestamp: z.never().optional() }),
  spec: z.object({ type: z.literal('LoadBalancer'), selector: z.record(z.string(), z.string()) }),
})

/** @returns The names that we give to the workload's load balancers, without those that the manifest has. */
export function listAbsentServices({ name, neighbours }: Manifest): string[] {
  const present = neighbours.flatMap(({ value }) =>
    value.kind === 'Service' ? [asRecord(value.metadata).name] : [],
  )
  return [name, nameUdpService(name), nameService(name)].filter((one) => !present.includes(one))
}

/** @param json - kubectl's Services. @returns The absent ones that are load balancers for this pod. */
export function findLeftoverServices(manifest: Manifest, json: string): string[] {
  const labels = asRecord(asRecord(manifest.template.value.metadata).labels)
  const live = listObjects([tryJson(json)])
    .flatMap((one) => LoadBalancer.safeParse(one).data ?? [])
    .filter(({ spec }) =>
      Object.entries(spec.selector).every(([key, value]) => labels[key] === value),
    )
  return listAbsentServices(manifest).filter((name) =>
    live.some((one) => one.metadata.name === name),
  )
}
