/** What a cloud adds to the test cluster: a folder for each claim, and an address for each load balancer. @module */
import { mkdir } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cleanup } from '../../../sdk/node/cleanup.ts'
import type { Cluster } from '../cluster.ts'
import { onNode } from '../containerd.ts'

const POLL_MS = 3000

/** On the node. */
export const claimFolder = (name: string): string => `/var/volumes/${name}`

export function startCloud(cluster: Cluster, cleanup: Cleanup): void {
  const served = new Set<string>()
  async function serve(): Promise<void> {
    const { items } = JSON.parse(await cluster.kubectl('get', 'pvc,services', '-o', 'json'))
    for (const { kind, metadata, spec } of items) {
      if (served.has(metadata.uid)) continue
      if (spec.type === 'LoadBalancer')
        await addAddress(cluster, metadata.name, `10.201.0.${served.size + 1}`)
      if (kind === 'PersistentVolumeClaim')
        await addVolume(cluster, metadata.name, spec.resources.requests)
      served.add(metadata.uid)
    }
  }
  const serving = (async () => {
    // The next poll repeats a step that has failed.
    for (; !cleanup.signal.aborted; await sleep(POLL_MS)) await serve().catch(() => {})
  })()
  cleanup.add(() => serving)
}

async function addAddress({ kubectl }: Cluster, name: string, ip: string): Promise<void> {
  const patch = JSON.stringify({ status: { loadBalancer: { ingress: [{ ip }] } } })
  await kubectl('patch', 'service', name, '--subresource=status', '--type=merge', '-p', patch)
}

async function addVolume(cluster: Cluster, name: string, capacity: object): Promise<void> {
  await mkdir(onNode(cluster, claimFolder(name)), { recursive: true })
  const isNode = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node'] }
  await cluster.apply({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name },
    spec: {
      capacity,
      accessModes: ['ReadWriteOnce'],
      claimRef: { namespace: 'default', name },
      local: { path: claimFolder(name) },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [isNode] }] } },
    },
  })
}
