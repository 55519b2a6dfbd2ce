/** How many disk servers `deploy` applies. The manifest cannot know what the cluster's autoscalers do. @module */

import { nameDiskServer } from '../../../policy/prepare/disk-server.ts'
import { diskServerOf, type ManifestEdit, type ManifestFile } from '../../../policy/prepare/pod.ts'
import { asRecord, listObjects } from '../../../policy/prepare/resources.ts'
import { countServers, listAutoscalers } from '../../../policy/prepare/server-placement.ts'
import { tryJson } from '../../../sdk/bytes.ts'
import type { Kubectl } from '../rollout/kubectl.ts'
import { type LiveObject, wasAutoscaled } from '../rollout/ownership.ts'

type Fields = Readonly<Record<string, unknown>>

/** Never fewer than the replicas that the app keeps, or that its autoscaler may start. */
export async function listServerEdits(
  run: Kubectl['run'],
  { objects, workloads }: ManifestFile,
  liveOf: (wanted: Fields) => LiveObject | undefined,
): Promise<ManifestEdit[]> {
  const sets = workloads.filter(({ kind }) => kind === 'StatefulSet')
  const edits: ManifestEdit[] = []
  for (const { name, object: app } of sets) {
    const server = sets.find(({ object }) => diskServerOf(object) === nameDiskServer(name))?.object
    const { replicas: written, volumeClaimTemplates } = asRecord(server?.value.spec)
    if (server === undefined || volumeClaimTemplates == null) continue
    const { namespace } = asRecord(app.value.metadata)
    const scope = namespace ? [`--namespace=${namespace}`] : []
    const { isOk, out } = await run(['get', 'horizontalpodautoscalers', ...scope, '-o', 'json'])
    const declared = objects.map(({ value }) => value)
    // The manifest's version of an autoscaler is about to replace the cluster's.
    const others = listObjects([tryJson(out)])
      .map((one) => ({ ...one, kind: 'HorizontalPodAutoscaler' }))
      .filter((one) => !declared.some((its) => isNamesake(its, one)))
    const replicas = chooseServers({
      wanted: asRecord(app.value.spec).replicas,
      autoscalers: listAutoscalers([...declared, ...others], name),
      areAutoscalersKnown: isOk,
      app: liveOf(app.value),
      server: liveOf(server.value),
    })
    if (replicas !== undefined && replicas !== written)
      edits.push({ ...server, path: [...server.path, 'spec', 'replicas'], value: replicas })
  }
  return edits
}

const isNamesake = (a: Fields, b: Fields): boolean =>
  a.kind === b.kind && asRecord(a.metadata).name === asRecord(b.metadata).name

type Scaling = {
  /** The app's `replicas` in the manifest. */
  wanted: unknown
  autoscalers: ReturnType<typeof listAutoscalers>
  areAutoscalersKnown: boolean
  app: LiveObject | undefined
  server: LiveObject | undefined
}

function chooseServers(scaling: Scaling): number | undefined {
  const { wanted, autoscalers, areAutoscalersKnown, app, server } = scaling
  const count = countServers(wanted, autoscalers)
  if (wanted === 0 || app === undefined) return count
  // Without a known maximum, the user's own number of servers stays.
  const isOpen =
    autoscalers.length === 0 && (wanted == null || (!areAutoscalersKnown && wasAutoscaled(app)))
  const running = isOpen ? [app, server] : autoscalers.length > 0 ? [app] : []
  return Math.max(count ?? 0, ...running.map((one) => Number(one?.spec.replicas ?? 0)))
}
