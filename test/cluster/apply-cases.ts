/** What server-side apply must keep and remove, also after the client-side apply of 0.6.0. @module */
import { expect } from 'vitest'
import type { ApplyMode } from '../../toolkit/release/deploy/apply.ts'
import type { Kubectl } from '../../toolkit/release/rollout/kubectl.ts'
import {
  KINDS,
  type Kind,
  manifestOf,
  toYaml,
  type Variant,
} from '../toolkit/release/rollout/manifests.ts'

export type Namespace = {
  name: string
  run: Kubectl['run']
  apply: (objects: object[], mode?: ApplyMode) => Promise<void>
}

/** No node takes its pods. */
const idle = (kind: Kind, variant: Variant = {}) =>
  manifestOf(kind, { ...variant, pod: { nodeSelector: { no: 'node' } } })
const core = (kind: string, rest: object) => ({
  ...{ apiVersion: 'v1', kind, metadata: { name: 'app' } },
  ...rest,
})

async function kubectl({ run }: Namespace, line: string, ...objects: object[]): Promise<string> {
  const { isOk, out, err } = await run(line.split(' '), toYaml(...objects))
  expect(isOk, err).toBe(true)
  return out
}
const applyAsBefore = (namespace: Namespace, ...objects: object[]) =>
  kubectl(namespace, 'apply -f -', ...objects)
const read = async (namespace: Namespace, kind: string) =>
  JSON.parse(await kubectl(namespace, `get ${kind}/app --show-managed-fields -o json`))

async function deploy({ apply }: Namespace, ...objects: object[]): Promise<void> {
  for (const mode of ['dry-run', 'check', 'apply'] as const) await apply(objects, mode)
}

const AUTOSCALER = {
  ...{ apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', metadata: { name: 'app' } },
  spec: {
    scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'app' },
    ...{ minReplicas: 3, maxReplicas: 9 },
  },
}
const withReplicas = (replicas?: number, release: Variant['release'] = 'new') =>
  idle('Deployment', { spec: { replicas }, release })
const replicasOf = async (namespace: Namespace) =>
  (await read(namespace, 'deployment')).spec.replicas

export const APPLY_CASES: Record<string, (namespace: Namespace) => Promise<void>> = {
  async 'UDP joins TCP on one port'(namespace) {
    const serviceOf = (...protocols: string[]) => {
      const ports = protocols.map((one) => ({
        name: one.toLowerCase(),
        port: 30303,
        protocol: one,
      }))
      return core('Service', { spec: { ports } })
    }
    await applyAsBefore(namespace, serviceOf('TCP'))
    const { clusterIP } = (await read(namespace, 'service')).spec
    await deploy(namespace, serviceOf('TCP', 'UDP'))
    expect((await read(namespace, 'service')).spec).toMatchObject({
      clusterIP,
      ports: [{ protocol: 'TCP' }, { protocol: 'UDP' }],
    })
  },

  async 'a file grows to 1 MiB, and another is removed'(namespace) {
    await applyAsBefore(namespace, core('ConfigMap', { data: { a: 'small', removed: '' } }))
    const data = { a: 'x'.repeat(1024 * 1024 - 1) }
    await deploy(namespace, core('ConfigMap', { data }))
    await namespace.apply([core('ConfigMap', { data })])
    expect(Object.entries((await read(namespace, 'configmap')).data).join() === `a,${data.a}`).toBe(
      true,
    )
  },

  async 'removed fields go in one step, also after a teammate’s client-side apply'(namespace) {
    const [http, tcp] = [{ httpGet: { port: 80 } }, { tcpSocket: { port: 80 } }]
    const before = idle('Deployment', {
      container: { env: [{ name: 'OLD', value: '1' }], readinessProbe: http },
    })
    for (const round of ['first', 'second']) {
      await applyAsBefore(namespace, before)
      const applied = (await read(namespace, 'deployment')).metadata.generation
      await deploy(namespace, idle('Deployment', { container: { readinessProbe: tcp } }))
      const { metadata, spec } = await read(namespace, 'deployment')
      const [{ env, readinessProbe }] = spec.template.spec.containers
      expect([env, readinessProbe.httpGet], round).toEqual([undefined, undefined])
      expect(metadata.generation).toBe(applied + 1)
    }
  },

  async 'an unchanged manifest of 0.6.0 changes no object, and a dry run changes no owner'(
    namespace,
  ) {
    const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } }
    const spec = { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }] }
    const objects = [
      ...KINDS.map((kind) => idle(kind, kind === 'StatefulSet' ? { spec } : {})),
      core('PersistentVolumeClaim', { spec: claim }),
    ]
    const readAll = async () => {
      const json = await kubectl(namespace, 'get -f - --show-managed-fields -o json', ...objects)
      return JSON.parse(json).items.map(({ spec, metadata }: Record<string, never>) => ({
        spec,
        isClientSide: JSON.stringify(metadata).includes('kubectl-client-side-apply'),
      }))
    }
    await applyAsBefore(namespace, ...objects)
    const before = await readAll()
    await namespace.apply(objects, 'dry-run')
    expect(await readAll()).toEqual(before)
    await namespace.apply(objects)
    expect(await readAll()).toEqual(before.map((one: object) => ({ ...one, isClientSide: false })))
  },

  async 'a strategy changes to one without rollingUpdate'(namespace) {
    const onDelete = { spec: { updateStrategy: { type: 'OnDelete' } } }
    await namespace.apply([idle('Deployment'), idle('StatefulSet'), idle('DaemonSet')])
    await deploy(
      namespace,
      idle('Deployment', { spec: { strategy: { type: 'Recreate' } } }),
      idle('StatefulSet', onDelete),
      idle('DaemonSet', onDelete),
    )
    expect((await read(namespace, 'deployment')).spec.strategy).toEqual({ type: 'Recreate' })
    expect((await read(namespace, 'statefulset')).spec.updateStrategy).toEqual({ type: 'OnDelete' })
  },

  async 'a client-side apply removes a field of an object that deploy created'(namespace) {
    await namespace.apply([core('ConfigMap', { data: { a: '1', removed: '1' } })])
    await applyAsBefore(namespace, core('ConfigMap', { data: { a: '1' } }))
    expect((await read(namespace, 'configmap')).data).toEqual({ a: '1' })
  },

  async 'a repeated variable is applied as before'(namespace) {
    const env = Array(2).fill({ name: 'TWICE', value: '1' })
    await deploy(namespace, idle('Deployment', { container: { env } }))
    expect((await read(namespace, 'deployment')).spec.template.spec.containers[0].env).toEqual(env)
  },

  async 'replicas follow the manifest, unless an autoscaler owns them'(namespace) {
    await applyAsBefore(namespace, withReplicas(1))
    await kubectl(namespace, 'scale deployment/app --replicas=2')
    await namespace.apply([withReplicas(1)])
    expect(await replicasOf(namespace)).toBe(1)
    await applyAsBefore(namespace, AUTOSCALER)
    await expect.poll(() => replicasOf(namespace), { interval: 2000, timeout: 120_000 }).toBe(3)
    await namespace.apply([withReplicas(1, 'old')])
    expect(await replicasOf(namespace)).toBe(3)
    await kubectl(namespace, 'delete hpa/app')
    await namespace.apply([withReplicas(4)])
    expect(await replicasOf(namespace)).toBe(4)
    // The autoscaler has not written the field yet.
    await applyAsBefore(namespace, AUTOSCALER)
    await namespace.apply([withReplicas(undefined), AUTOSCALER])
    expect(await replicasOf(namespace)).toBe(4)
  },
}
