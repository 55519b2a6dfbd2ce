/** Reads a workload, its pods, its disk server and the namespace's warnings through kubectl. @module */
import { nameDiskServer } from '../../../policy/prepare/disk-server.ts'
import { diskServerOf, type Manifest, type ManifestObject } from '../../../policy/prepare/pod.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import { tryJson } from '../../../sdk/bytes.ts'
import { listClaimNames } from '../drift/disk-server.ts'
import { OTHER_MANAGER } from './controllers.ts'
import { type Kubectl, TOO_MUCH_OUTPUT } from './kubectl.ts'
import { Claim, Event, Pod, parseList, Workload } from './objects.ts'
import { type Obstacle, RETRY_SECONDS, UNTIL_TIMEOUT } from './obstacle.ts'
import { isReady } from './pods.ts'
import { quote } from './quote.ts'
import type { RolloutVerdict } from './rollout.ts'
import type { Observation } from './watch.ts'

/** A finished Job that stays for longer is seen by a poll. */
const UNSEEN_TTL_SECONDS = 10

type Fields = Readonly<Record<string, unknown>>
type Applied = Pick<Manifest, 'kind' | 'name' | 'workload'>

/** As kubectl names an object. Custom kinds need their group: OpenKruise has a StatefulSet too. */
export function referenceOf({ apiVersion, kind, metadata }: Fields): string {
  const [group = '', version] = String(apiVersion).split('/')
  return `${kind}${group.includes('.') ? `.${version}.${group}` : ''}/${asRecord(metadata).name}`
}

/** @param run - In the workload's namespace. */
export async function observe(
  run: Kubectl['run'],
  manifest: Manifest,
  isWide: boolean,
): Promise<Observation> {
  const name = nameDiskServer(manifest.name)
  const kind = 'StatefulSet'
  const applied = manifest.neighbours.find(
    (one) => one.value.kind === kind && diskServerOf(one) === name,
  )
  const [app, disk] = await Promise.all([
    observeWorkload(run, manifest, isWide),
    applied && observeWorkload(run, { kind, name, workload: applied }, false),
  ])
  if (!('pods' in app) || applied === undefined || disk === undefined) return app
  if (!('pods' in disk)) return disk
  const server = { name, perReplica: asRecord(applied.value.spec).volumeClaimTemplates != null }
  const claims = await readClaims(
    run,
    applied,
    disk.pods.filter((pod) => !isReady(pod)),
  )
  return { ...app, disk: { server, workload: disk.workload, pods: disk.pods, claims } }
}

/** The claims of these pods of a disk server. */
async function readClaims(
  run: Kubectl['run'],
  server: ManifestObject,
  pods: readonly Pod[],
): Promise<Claim[]> {
  if (pods.length === 0) return []
  const { shared, templates } = listClaimNames(server)
  const names = new Set([
    ...shared,
    ...templates.flatMap((one) => pods.map((pod) => `${one}-${pod.metadata.name}`)),
  ])
  const { out } = await run(['get', 'persistentvolumeclaims', '-o', 'json'])
  return (parseList(Claim, out) ?? []).filter(({ metadata }) => names.has(metadata.name))
}

async function observeWorkload(
  run: Kubectl['run'],
  manifest: Applied,
  isWide: boolean,
): Promise<Observation> {
  const applied = manifest.workload.value
  const listPods = (...filter: string[]) => run(['get', 'pods', ...filter, '-o', 'json'])
  // In this order, the pods are at least as new as the controller's account of them.
  const found = await run(['get', referenceOf(applied), '--show-managed-fields', '-o', 'json'])
  if (found.err.includes('(NotFound)')) return describeDeleted(manifest)
  if (!found.isOk) return describeUnreadable(found.err)
  const [wide, warnings] = await Promise.all([
    isWide ? listPods() : listPods(selectPods(manifest)),
    run(['get', 'events', '--field-selector=type=Warning', '-o', 'json']),
  ])
  const listed =
    isWide && wide.err === TOO_MUCH_OUTPUT ? await listPods(selectPods(manifest)) : wide
  if (!listed.isOk) return describeUnreadable(listed.err)
  const workload = Workload.safeParse(tryJson(found.out) ?? applied).data
  const pods = parseList(Pod, listed.out)
  if (workload === undefined || pods === undefined)
    return describeUnreadable('the response is not in the form of a workload or a list of pods')
  return { workload, pods, events: parseList(Event, warnings.out) ?? [] }
}

/** By the workload's selector: old pods may lack a label of the new template, such as a version. */
function selectPods({ kind, name, workload }: Applied): string {
  if (kind === 'Pod') return `--field-selector=metadata.name=${name}`
  const { selector } = asRecord(workload.value.spec)
  if (kind === 'Job' && selector == null) return `--selector=job-name=${name}`
  const labels = kind === 'ReplicationController' ? selector : asRecord(selector).matchLabels
  const pairs = Object.entries(asRecord(labels)).map((pair) => pair.join('='))
  return `--selector=${pairs.join()}`
}

const stopAt = (summary: string, obstacle: Obstacle): RolloutVerdict => ({
  status: 'not-ready',
  summary,
  obstacles: [obstacle],
})

const describeUnreadable = (error: string): RolloutVerdict =>
  stopAt('The state of the pods cannot be read.', {
    id: 'unreadable',
    text: quote(error),
    next: 'Your Kubernetes account must be able to read the workload and its pods. To keep waiting, run this command again.',
    patienceSeconds: error.includes('(Forbidden)') ? RETRY_SECONDS : UNTIL_TIMEOUT,
  })

function describeDeleted({ kind, name, workload }: Applied): RolloutVerdict {
  const ttl = asRecord(workload.value.spec).ttlSecondsAfterFinished
  if (kind === 'Job' && typeof ttl === 'number' && ttl <= UNSEEN_TTL_SECONDS) {
    const summary = `Job ${name} was deleted before its result could be read. Raise its ttlSecondsAfterFinished.`
    return { status: 'applied', summary, obstacles: [] }
  }
  return stopAt('The manifest was applied.', {
    id: 'deleted',
    text: `${kind} ${name} has been deleted since.`,
    next: OTHER_MANAGER,
    patienceSeconds: 0,
  })
}
