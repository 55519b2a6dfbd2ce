/** Server-side apply of a release's manifest. The check before publishing takes the same steps. @module */
import { INITDATA_ANNOTATION } from '../../../policy/initdata/parse.ts'
import { MAX_ANNOTATIONS } from '../../../policy/prepare/limits.ts'
import {
  type ManifestEdit,
  type ManifestFile,
  type ManifestObject,
  parseManifestFile,
} from '../../../policy/prepare/pod.ts'
import { asRecord, listObjects } from '../../../policy/prepare/resources.ts'
import type { YamlDocument } from '../../../policy/yaml/pod-yaml.ts'
import { tryJson } from '../../../sdk/bytes.ts'
import { isSameInitdata } from '../rollout/expected.ts'
import type { Kubectl, KubectlResult } from '../rollout/kubectl.ts'
import { referenceOf } from '../rollout/observe.ts'
import {
  adoptFields,
  findLeftoverStrategy,
  keepReplicas,
  LiveObject,
  scales,
  wasAutoscaled,
} from '../rollout/ownership.ts'
import { keepRequests } from './expansion.ts'
import { listServerEdits } from './servers.ts'

/** As with client-side apply, the manifest wins over `kubectl edit` and `kubectl scale`. */
const SERVER_SIDE: readonly string[] = ['--server-side', '--force-conflicts']
/** A controller may write the object's status between our read and our patch. */
const ADOPTION_ATTEMPTS = 3
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration'
const AUTOSCALERS: readonly unknown[] = ['HorizontalPodAutoscaler', 'ScaledObject']

type Run = Kubectl['run']

/** `check` changes only which field manager owns a field, and `dry-run` changes nothing. */
export type ApplyMode = 'apply' | 'check' | 'dry-run'

/** @returns Those of the manifest's objects that exist, or kubectl's error. */
export async function readLiveObjects(run: Run, yaml: string): Promise<LiveObject[] | string> {
  const flags = ['--ignore-not-found', '--show-managed-fields', '-o', 'json']
  const { isOk, out, err } = await run(['get', '-f', '-', ...flags], yaml)
  if (!isOk && !err.includes('(NotFound)')) return err
  return listObjects([tryJson(out)]).flatMap((one) => LiveObject.safeParse(one).data ?? [])
}

/** @param live - From `readLiveObjects`. */
export async function applyManifest(
  run: Run,
  yaml: string,
  live: readonly LiveObject[],
  mode: ApplyMode,
): Promise<KubectlResult> {
  const isAdopted = mode !== 'dry-run' && (await adoptObjects(run, yaml, live))
  const file = parseManifestFile(keepLiveInitdata(yaml, live))
  const liveOf = (wanted: ManifestObject['value']): LiveObject | undefined =>
    live.find((one) => isSame(wanted, one))
  const kept = [
    ...(await listReplicaEdits(run, file, live)),
    ...(await listServerEdits(run, file, liveOf)),
    ...keepRequests(file, liveOf),
  ]
  const apply = (
    flags: readonly string[],
    edits: readonly ManifestEdit[],
    isWanted?: (document: YamlDocument) => boolean,
  ): Promise<KubectlResult> =>
    run(
      ['apply', ...flags, ...(mode === 'apply' ? [] : ['--dry-run=server']), '-f', '-'],
      formatManifest(file, [...kept, ...edits], isWanted),
    )
  const result = await apply(SERVER_SIDE, file.objects.flatMap(keepLastApplied))
  if (result.isOk) return result
  // Only client-side apply takes a list with two entries of one name, such as a repeated variable.
  const hasDuplicates = result.err.includes('duplicate entries for key')
  if (!hasDuplicates && (isAdopted || listAdoptions(yaml, live).length === 0)) return result
  // A kuberc file may make server-side apply the default.
  const second = await apply(
    ['--server-side=false'],
    file.objects.flatMap((one) => dropRollingUpdate(one, live)),
    (document) => !isLargeConfigMap(document),
  )
  if (!second.isOk || !file.documents.some(isLargeConfigMap)) return second.isOk ? second : result
  const large = await apply(SERVER_SIDE, [], isLargeConfigMap)
  return large.isOk ? { ...second, out: second.out + large.out } : large
}

/** Client-side apply copies each object into an annotation, which cannot hold the HTTPS sidecar. */
const isLargeConfigMap = ({ value }: YamlDocument): boolean =>
  asRecord(value).kind === 'ConfigMap' && JSON.stringify(value).length > MAX_ANNOTATIONS

/** Another build of Node.js may compress the same initdata differently, which would replace every pod. */
function keepLiveInitdata(yaml: string, live: readonly LiveObject[]): string {
  const file = parseManifestFile(yaml)
  const edits = file.workloads.flatMap(({ object, path: template }): ManifestEdit[] => {
    const path = [...template, 'metadata', 'annotations', INITDATA_ANNOTATION]
    const read = (from: unknown): unknown =>
      path.slice(object.path.length).reduce((value, key) => asRecord(value)[key], from)
    const [wanted, value] = [
      read(object.value),
      read(live.find((one) => isSame(object.value, one))),
    ]
    const isKept = wanted !== value && isSameInitdata(wanted, value)
    return isKept ? [{ document: object.document, path, value }] : []
  })
  return edits.length === 0 ? yaml : formatManifest(file, edits)
}

/** kubectl applies in the file's order, and a pod that precedes its ConfigMap reports a failed mount. */
const isPrerequisite = ({ value }: YamlDocument): boolean =>
  listObjects([value]).some(({ kind }) => kind === 'Namespace' || kind === 'ConfigMap')

function formatManifest(
  { documents, workloads }: ManifestFile,
  edits: readonly ManifestEdit[],
  isWanted: (document: YamlDocument) => boolean = () => true,
): string {
  const firstWorkload = workloads[0]?.object.document ?? documents.length
  const rank = ([index, one]: [number, YamlDocument]): number =>
    index < firstWorkload || isPrerequisite(one) ? 0 : 1
  const ordered = [...documents.entries()].sort((a, b) => rank(a) - rank(b))
  const texts = ordered.flatMap(([index, one]) =>
    !isWanted(one)
      ? []
      : one.write(
          edits.flatMap(({ document, path, value }) =>
            document === index ? [[path, value] as const] : [],
          ),
        ),
  )
  // kubectl up to 1.32 reads a file that begins with a brace as JSON.
  return `---\n${texts.join('---\n')}`
}

/**
 * A later `kubectl apply` on the client's side removes only the fields that this annotation lists. The
 * API server fills the annotation in if it is present, and drops it from an object that is too large.
 */
function keepLastApplied({ document, path, value }: ManifestObject): ManifestEdit[] {
  if (value.metadata == null) return []
  const metadata = asRecord(value.metadata)
  const annotations = { ...asRecord(metadata.annotations), [LAST_APPLIED]: '{}' }
  return [{ document, path: [...path, 'metadata'], value: { ...metadata, annotations } }]
}

/** On the client's side, `null` removes a field. */
function dropRollingUpdate(
  { document, path, value }: ManifestObject,
  live: readonly LiveObject[],
): ManifestEdit[] {
  const found = live.find((one) => isSame(value, one))
  const name = found && findLeftoverStrategy(found, value)
  if (name === undefined) return []
  const strategy = { ...asRecord(asRecord(value.spec)[name]), rollingUpdate: null }
  return [{ document, path: [...path, 'spec', name], value: strategy }]
}

const isSame = (
  wanted: Readonly<Record<string, unknown>>,
  { kind, metadata }: LiveObject,
): boolean => {
  const { name, namespace = metadata.namespace } = asRecord(wanted.metadata)
  return wanted.kind === kind && name === metadata.name && namespace === metadata.namespace
}

const scopeOf = ({ metadata: { namespace } }: LiveObject): string[] =>
  namespace === undefined ? [] : [`--namespace=${namespace}`]

/** @returns The arguments of a `kubectl patch` for each object whose fields need another owner. */
function listAdoptions(yaml: string, live: readonly LiveObject[]): string[][] {
  const { objects } = parseManifestFile(yaml)
  return live.flatMap((one) => {
    const wanted = objects.find(({ value }) => isSame(value, one))?.value
    const managedFields = wanted && adoptFields(one, wanted)
    if (wanted === undefined || managedFields === undefined) return []
    const patch = { metadata: { resourceVersion: one.metadata.resourceVersion, managedFields } }
    return [
      [
        'patch',
        referenceOf(wanted),
        ...scopeOf(one),
        '--type=merge',
        `--patch=${JSON.stringify(patch)}`,
      ],
    ]
  })
}

async function adoptObjects(
  run: Run,
  yaml: string,
  live: readonly LiveObject[],
  attempts = ADOPTION_ATTEMPTS,
): Promise<boolean> {
  let isDone = true
  for (const args of listAdoptions(yaml, live)) if (!(await run(args)).isOk) isDone = false
  if (isDone || attempts === 1) return isDone
  const anew = await readLiveObjects(run, yaml)
  return typeof anew !== 'string' && adoptObjects(run, yaml, anew, attempts - 1)
}

/** Without this, every `deploy` would return an autoscaled workload to the manifest's number. */
async function listReplicaEdits(
  run: Run,
  { objects, workloads }: ManifestFile,
  live: readonly LiveObject[],
): Promise<ManifestEdit[]> {
  const declared = objects
    .map(({ value }) => value)
    .filter(({ kind }) => AUTOSCALERS.includes(kind))
  const isAutoscaled = async (one: LiveObject): Promise<boolean> => {
    if (declared.some((autoscaler) => scales(autoscaler, one))) return true
    const { isOk, out } = await run([
      'get',
      'horizontalpodautoscalers',
      ...scopeOf(one),
      '-o',
      'json',
    ])
    return isOk ? listObjects([tryJson(out)]).some((its) => scales(its, one)) : wasAutoscaled(one)
  }
  const edits: ManifestEdit[] = []
  for (const { object } of workloads) {
    const found = live.find((one) => isSame(object.value, one))
    if (found?.spec.replicas === undefined || !(await isAutoscaled(found))) continue
    const { replicas: wanted, ...rest } = asRecord(object.value.spec)
    const replicas = keepReplicas(found, wanted)
    const spec = replicas === undefined ? rest : { replicas, ...rest }
    if (replicas !== wanted)
      edits.push({ document: object.document, path: [...object.path, 'spec'], value: spec })
  }
  return edits
}
