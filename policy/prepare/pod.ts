/**
 * A pod manifest (or a workload with a pod template) as `release prepare` reads it.
 * @module
 */

import { MARKER_ROOT } from '../container-guard.ts'
import { quote } from '../findings.ts'
import { readYaml, type YamlDocument } from '../yaml/pod-yaml.ts'
import { allContainers, type Pod, podSpec } from './pod-spec.ts'
import { createRefusalReport, podInvalid, podRefusal, type Refuse, WHOLE_FILE } from './refusals.ts'
import { asRecord, listObjects, type Resources, readResources } from './resources.ts'

export { podInvalid }

/** On the objects that `release prepare` adds for a peer pod's volume. Its value is the server's name. */
export const DISK_SERVER_LABEL = 'eigenx.dev/disk-server'

/** A value of the file and its location: the index of its document, and the path from the root. */
export type ManifestEdit = { document: number; path: readonly string[]; value: unknown }
export type ManifestObject = ManifestEdit & { value: Readonly<Record<string, unknown>> }

export type Manifest = Resources & {
  pod: Pod
  /** The Pod or its workload. */
  workload: ManifestObject
  /** The Pod, or the workload's pod template. */
  template: ManifestObject
  /** The PersistentVolumeClaims of the file that the pod can use, by name. */
  claims: ReadonlyMap<string, ManifestObject>
  /** The file's other objects that may be in the pod's namespace. */
  neighbours: readonly ManifestObject[]
  annotations: Readonly<Record<string, unknown>>
  /** The kind of the Pod or its workload, such as `Deployment`. */
  kind: string
  /** The name prefix of its pods. */
  name: string
  /** A Pod, not a workload's template. */
  isBarePod: boolean
  /** Whether its Job numbers its pods (`completionMode: Indexed`). */
  isIndexed: boolean
  overrides: YamlDocument['overrides']
  /**
   * @param path - As in a refusal: `spec.containers[0].tty`, or `app.command` for a container by
   * its name.
   */
  lineOf: (path: string) => number
  /** The whole file with this pod in it, one more annotation of the pod, and further edits. */
  write: (
    pod: Pod,
    annotation: { name: string; value: string },
    edits?: readonly ManifestEdit[],
  ) => string
}

/**
 * @param workload - Which of several in the file, by its name or as `Kind/name`.
 * @param refuse - Gets malformed fields if the pod can be read without them, instead of an error.
 * @throws EigenxError CONFIG_INVALID, INPUT_TOO_LARGE
 */
export function parsePod(yaml: string, workload?: string, refuse?: Refuse): Manifest {
  const file = parseManifestFile(yaml)
  return readManifest(file, chooseWorkload(file.workloads, workload, file.documents), refuse)
}

/** A file of Kubernetes objects, with any number of pods and workloads. */
export type ManifestFile = {
  documents: readonly YamlDocument[]
  objects: readonly ManifestObject[]
  workloads: readonly Workload[]
}

/** @throws EigenxError CONFIG_INVALID, INPUT_TOO_LARGE */
export function parseManifestFile(
  yaml: string,
  invalid = (cause: string): Error => podInvalid(WHOLE_FILE, cause),
): ManifestFile {
  const documents = readYaml(yaml, (why, at) =>
    invalid(at === undefined ? REFUSALS[why] : `${REFUSALS[why]} See ${at}.`),
  )
  const objects = documents.flatMap(({ value }, index) => locateObjects(index, value, []))
  return { documents, objects, workloads: objects.flatMap(readWorkload) }
}

/** Reads one workload of the file. @throws as `parsePod` */
export function readManifest(
  { documents, objects }: ManifestFile,
  chosen: Workload,
  refuse?: Refuse,
): Manifest {
  const { object, title, template, path, namespace, isIndexed } = chosen
  const lineOf = (refusalPath: string) => findLine(documents[object.document], chosen, refusalPath)
  const values = documents.map(({ value }) => value)

  return {
    pod: readSpec(template.spec, lineOf, refuse),
    ...readResources(values, namespace),
    workload: object,
    template: { ...object, path, value: template },
    claims: findClaims(objects, namespace),
    neighbours: objects.filter((other) => other !== object && mayBeInNamespace(other, namespace)),
    annotations: asRecord(asRecord(template.metadata).annotations),
    kind: chosen.kind,
    name: chosen.name,
    isBarePod: title.startsWith('Pod/'),
    isIndexed,
    overrides: documents.flatMap((document) => document.overrides),
    lineOf,
    write: createWriter(documents, chosen),
  }
}

/** An object without a namespace gets one only when it is applied. */
function mayBeInNamespace({ value }: ManifestObject, namespace: unknown): boolean {
  const ownNamespace = asRecord(value.metadata).namespace
  return ownNamespace == null || namespace == null || ownNamespace === namespace
}

/** @param refusalPath - Begins with `spec`, or with the name of a container of either list. */
function findLine(
  document: YamlDocument | undefined,
  { template, path: templatePath }: Workload,
  refusalPath: string,
): number {
  const steps = refusalPath.split(/[.[\]]+/)
  const lineAt = (path: string[]): number => document?.lineOf([...templatePath, ...path]) ?? 1
  if (steps[0] === 'spec') return lineAt(steps)

  const initContainers = [asRecord(template.spec).initContainers].flat()
  const isInitContainer = initContainers.some((container) => asRecord(container).name === steps[0])
  return lineAt(['spec', isInitContainer ? 'initContainers' : 'containers', ...steps])
}

function createWriter(
  documents: readonly YamlDocument[],
  { object, template, path }: Workload,
): Manifest['write'] {
  return (pod, annotation, edits = []) => {
    const metadata = asRecord(template.metadata)
    const annotations = { ...asRecord(metadata.annotations), [annotation.name]: annotation.value }
    const hasPinnedConfigMap = createPinnedConfigMapTest(pod)

    const texts = documents.map((document, index) => {
      const changes: [path: readonly string[], value: unknown][] = []
      if (index === object.document) {
        changes.push([[...path, 'metadata'], { ...metadata, annotations }])
        changes.push([[...path, 'spec'], pod])
      } else if (document.mayBeFolded && hasPinnedConfigMap(document.value)) {
        // Writing the whole document anew unfolds its text, which Helm would otherwise change.
        changes.push([[], document.value])
      }
      for (const edit of edits) if (edit.document === index) changes.push([edit.path, edit.value])
      return document.write(changes)
    })

    const text = texts.join('---\n')
    // kubectl up to 1.32 reads a file that begins with a brace as JSON.
    return text.trimStart().startsWith('{') ? `---\n${text}` : text
  }
}

/** @returns A test of whether a document has a ConfigMap with the pod's variables or pinned files. */
function createPinnedConfigMapTest(pod: Pod): (document: unknown) => boolean {
  const names = new Set<unknown>(
    allContainers(pod).flatMap(({ env = [], envFrom = [] }) => [
      ...env.flatMap(({ valueFrom }) => valueFrom?.configMapKeyRef?.name ?? []),
      ...envFrom.flatMap(({ configMapRef }) => configMapRef?.name ?? []),
    ]),
  )

  // Only guarded start pins the files of volumes. It shows in the marker before each command.
  const hasGuardedStart = pod.containers[0]?.command?.[0]?.startsWith(MARKER_ROOT) === true
  if (hasGuardedStart)
    for (const volume of pod.volumes ?? [])
      for (const source of [volume, asRecord(volume.projected).sources].flat())
        names.add(asRecord(asRecord(source).configMap).name)

  return (document) =>
    listObjects([document]).some(
      ({ kind, metadata }) => kind === 'ConfigMap' && names.has(asRecord(metadata).name),
    )
}

/** Faulty fields go to `refuse` if the pod can be read without them. Otherwise they are thrown. */
function readSpec(written: unknown, lineOf: Manifest['lineOf'], refuse: Refuse | undefined): Pod {
  const spec = dropNulls(written)
  const parsed = podSpec.safeParse(spec)
  if (parsed.success) return parsed.data

  // A fault without a reason is an unknown field.
  const faults = parsed.error.issues.flatMap((issue): { steps: string[]; reason?: string }[] => {
    const steps = issue.path.map(String)
    if (issue.code !== 'unrecognized_keys') return [{ steps, reason: issue.message }]
    return issue.keys.map((key) => ({ steps: [...steps, key] }))
  })

  // Try again without the faulty fields, so that one run also finds the pod's other problems.
  for (const { steps } of faults) deleteField(spec, steps)
  const canContinue = podSpec.safeParse(spec).success && refuse !== undefined

  const fatal = createRefusalReport()
  const refuseField = canContinue ? refuse : fatal.refuse
  for (const { steps, reason } of faults) {
    const at = ['spec', ...steps.map((step) => step.slice(0, 64))].join('.')
    if (reason === undefined) refuseField('field-unknown', at)
    else refuseField('field-invalid', at, reason)
  }
  fatal.throwIfRefused(lineOf)
  return podSpec.parse(spec)
}

function deleteField(root: unknown, steps: readonly string[]): void {
  const parent = steps.slice(0, -1).reduce((at, step) => asRecord(at)[step], root)
  Reflect.deleteProperty(asRecord(parent), steps.at(-1) ?? '')
}

/** Kubernetes treats a null field as absent. @returns A deep copy. */
function dropNulls(spec: unknown): unknown {
  const text = JSON.stringify(spec ?? {}, (_, value: unknown) => value ?? undefined)
  return JSON.parse(text)
}

const REFUSALS = {
  malformed: 'It is not well-formed YAML.',
  nested: 'It is nested too deeply.',
  anchors: 'It repeats its anchors too often.',
} as const

export type Workload = Pick<Manifest, 'kind' | 'name'> & {
  object: ManifestObject
  /** `Deployment/web` */
  title: string
  namespace: unknown
  isIndexed: boolean
  /** A Helm hook or test, a Rollout or a disk server: it is chosen only by name or if it is alone. */
  isSecondary: boolean
  /** The Pod or the pod template: it has `metadata` and `spec`. */
  template: Readonly<Record<string, unknown>>
  /** From the root of the document to the template. */
  path: readonly string[]
}

/** Where each kind keeps the pod's template. */
const TEMPLATES: Readonly<Record<string, readonly string[]>> = {
  Pod: [],
  PodTemplate: ['template'],
  CronJob: ['spec', 'jobTemplate', 'spec', 'template'],
  ...Object.fromEntries(
    [
      'DaemonSet',
      'Deployment',
      'Job',
      'ReplicaSet',
      'ReplicationController',
      'Rollout',
      'StatefulSet',
    ].map((kind) => [kind, ['spec', 'template']]),
  ),
}

/** The value itself, or the items of a list. */
function locateObjects(document: number, value: unknown, path: string[]): ManifestObject[] {
  const { kind, items } = asRecord(value)
  if (typeof kind !== 'string' || !kind.endsWith('List') || !Array.isArray(items))
    return [{ document, path, value: asRecord(value) }]
  return items.flatMap((item: unknown, index) =>
    locateObjects(document, item, [...path, 'items', String(index)]),
  )
}

/** As in `readResources`, a claim of the pod's own namespace wins over one that may be there. */
function findClaims(objects: readonly ManifestObject[], namespace: unknown): Manifest['claims'] {
  const certain = new Map<string, ManifestObject>()
  const possible = new Map<string, ManifestObject>()
  for (const object of objects) {
    const { name, namespace: claimNamespace } = asRecord(object.value.metadata)
    if (object.value.kind !== 'PersistentVolumeClaim' || typeof name !== 'string') continue
    if ((claimNamespace ?? 'default') === (namespace ?? 'default')) certain.set(name, object)
    else if (claimNamespace == null || namespace == null) possible.set(name, object)
  }
  return new Map([...possible, ...certain])
}

/** The name of the disk server to which the object belongs, if it does. */
export const diskServerOf = ({ value }: ManifestObject): unknown =>
  asRecord(asRecord(value.metadata).labels)[DISK_SERVER_LABEL]

function readWorkload(object: ManifestObject): Workload[] {
  const { value, path } = object
  const { kind, metadata } = value
  if (typeof kind !== 'string') return []
  const steps = Object.hasOwn(TEMPLATES, kind) ? TEMPLATES[kind] : undefined
  if (steps === undefined) return []
  const follow = (to: readonly string[]) =>
    asRecord(to.reduce<unknown>((at, step) => asRecord(at)[step], value))
  const { name, generateName, namespace, annotations } = asRecord(metadata)
  // A Rollout of Argo may take its template from a Deployment.
  if (kind === 'Rollout' && follow(steps).spec === undefined) return []
  const isSecondary =
    kind === 'Rollout' ||
    'helm.sh/hook' in asRecord(annotations) ||
    diskServerOf(object) !== undefined
  const title = `${kind}/${String(name ?? '')}`
  const isIndexed = follow(steps.slice(0, -1)).completionMode === 'Indexed'
  return [
    {
      object,
      title,
      kind,
      name: String(name ?? generateName ?? ''),
      namespace,
      isIndexed,
      isSecondary,
      template: follow(steps),
      path: [...path, ...steps],
    },
  ]
}

const MAX_NAMED_KINDS = 16

function chooseWorkload(
  all: readonly Workload[],
  wanted: string | undefined,
  documents: readonly YamlDocument[],
): Workload {
  const found =
    wanted === undefined
      ? all.filter(({ isSecondary }) => !isSecondary || all.length === 1)
      : all.filter(({ title }) => title === wanted || title.split('/')[1] === wanted)
  const [only, ...more] = found
  if (only !== undefined && more.length === 0) return only
  const titles = all.map(({ title }) => title.slice(0, 128)).join(', ')
  if (titles !== '') throw podRefusal('one-workload', WHOLE_FILE, titles)
  if (documents.some(({ value }) => Object.hasOwn(Object(value), 'services')))
    throw podRefusal('compose-file', WHOLE_FILE)
  const kinds = listObjects(documents.map(({ value }) => value)).map(({ kind }) =>
    typeof kind === 'string' ? quote(kind) : 'a document without a kind',
  )
  const others = [...new Set(kinds)].slice(0, MAX_NAMED_KINDS).join(', ')
  throw podRefusal('no-workload', WHOLE_FILE, others, Object.keys(TEMPLATES).join(', '))
}
