/**
 * A pod manifest (or a workload with a pod template) as `release prepare` reads it. What the rules
 * cannot fix, or deny anyway, is refused by the name of its field, with a remedy.
 * @module
 */

import * as z from 'zod'
import { configInvalid, isEigenxError } from '../../sdk/errors.ts'
import { fillIn, quote } from '../findings.ts'
import { POD_SYSCTL } from '../read/eigenx-data.ts'
import { type Pod, type PodContainer, podSpec } from './pod-spec.ts'
import { readYaml, type YamlDocument } from './pod-yaml.ts'
import refusals from './refusals.json' with { type: 'json' }

export type Manifest = {
  pod: Pod
  /** The data of each ConfigMap in the file. */
  configMaps: ReadonlyMap<string, Readonly<Record<string, string>>>
  /** Whether its Job numbers its pods (`completionMode: Indexed`). */
  isIndexed: boolean
  /**
   * @param path - As in a refusal: `spec.containers[0].tty`, or `app.command` for a container by
   * its name.
   */
  lineOf: (path: string) => number
  /** The whole file with this pod in it, and one more annotation of the pod. */
  write: (pod: Pod, annotation: { name: string; value: string }) => string
}

/**
 * @param workload - Which of several in the file, by its name or as `Kind/name`.
 * @throws EigenxError CONFIG_INVALID, INPUT_TOO_LARGE
 */
export function parsePod(yaml: string, workload?: string): Manifest {
  const documents = readYaml(yaml, (why, at) =>
    podInvalid(WHOLE_FILE, at === undefined ? REFUSALS[why] : `${REFUSALS[why]} See ${at}.`),
  )
  const all = documents.flatMap((document) => findWorkloads(document, document.value, []))
  const { document, template, path, namespace, isIndexed } = chooseWorkload(all, workload)
  const lineOf = (at: string) => {
    const steps = at.split(/[.[\]]+/)
    const tries =
      steps[0] === 'spec'
        ? [steps.slice(1)]
        : ['containers', 'initContainers'].map((list) => [list, ...steps])
    return Math.max(...tries.map((rest) => document.lineOf([...path, 'spec', ...rest])))
  }
  const write: Manifest['write'] = (pod, { name, value }) => {
    const metadata = asRecord(template.metadata)
    const annotations = { ...asRecord(metadata.annotations), [name]: value }
    const changes = [
      [[...path, 'metadata'], { ...metadata, annotations }],
      [[...path, 'spec'], pod],
    ] as const
    return documents.map((one) => one.write(one === document ? changes : [])).join('---\n')
  }
  const parsed = podSpec.safeParse(dropNulls(template.spec))
  if (parsed.success)
    return {
      pod: parsed.data,
      configMaps: readConfigMaps(documents, namespace),
      isIndexed,
      lineOf,
      write,
    }
  const issue = parsed.error.issues[0]
  const steps = issue?.path.map(String) ?? []
  const key = issue?.code === 'unrecognized_keys' ? issue.keys[0] : undefined
  const at = ['spec', ...steps, ...(key === undefined ? [] : [key.slice(0, 64)])].join('.')
  const message = key === undefined ? `${issue?.message ?? 'It does not fit'}.` : UNKNOWN_FIELD
  throw withLine(podInvalid(at, message), lineOf)
}

/** To Kubernetes, a field that is null is not there. */
function dropNulls(spec: unknown): unknown {
  const text = JSON.stringify(spec ?? {}, (_, value: unknown) => value ?? undefined)
  return JSON.parse(text)
}

const UNKNOWN_FIELD = 'Kubernetes has no field of that name there, or none that is known here.'

/** In a refusal. Whoever wrote the file may call it otherwise, so no message says this name. */
const WHOLE_FILE = 'pod.yaml'

export function podInvalid(path: string, message: string, hint?: string) {
  const at = path === WHOLE_FILE ? '' : `, at ${path}`
  return configInvalid(path, `The pod manifest cannot be released as it is${at}: ${message}`, {
    hint,
  })
}

type Refusal = keyof typeof refusals

/** @param values - Take the places of `{0}`, `{1}` … in the words of `refusals.json`. */
export function podRefusal(kind: Refusal, path: string, ...values: (string | number)[]) {
  const { message, hint }: { message: string; hint?: string } = refusals[kind]
  return podInvalid(path, fillIn(message, values), hint && fillIn(hint, values))
}

/** @returns The refusal of a field with the line that it stands in; anything else as it is. */
export function withLine(error: unknown, lineOf: Manifest['lineOf']): unknown {
  if (!isEigenxError(error, 'CONFIG_INVALID')) return error
  const { shortMessage, details, hint } = error
  return configInvalid(details.path, `${shortMessage} (line ${lineOf(details.path)})`, { hint })
}

const REFUSALS = {
  malformed: 'It is not well-formed YAML.',
  nested: 'It is nested too deeply.',
  anchors: 'It repeats its anchors too often.',
} as const

type Workload = {
  document: YamlDocument
  /** `Deployment/web` */
  title: string
  namespace: unknown
  isIndexed: boolean
  /** A Helm hook or test, which is chosen only by name or if it is alone. */
  isHook: boolean
  /** The pod, or what pods are made from: it has `metadata` and `spec`. */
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
    ['DaemonSet', 'Deployment', 'Job', 'ReplicaSet', 'ReplicationController', 'StatefulSet'].map(
      (kind) => [kind, ['spec', 'template']],
    ),
  ),
}

function findWorkloads(
  document: YamlDocument,
  value: unknown,
  path: readonly string[],
): readonly Workload[] {
  const { kind, items, metadata } = asRecord(value)
  if (typeof kind !== 'string') return []
  if (kind.endsWith('List') && Array.isArray(items))
    return items.flatMap((item: unknown, index) =>
      findWorkloads(document, item, [...path, 'items', String(index)]),
    )
  const steps = Object.hasOwn(TEMPLATES, kind) ? TEMPLATES[kind] : undefined
  if (steps === undefined) return []
  const follow = (to: readonly string[]) =>
    asRecord(to.reduce<unknown>((at, step) => asRecord(at)[step], value))
  const { name, namespace, annotations } = asRecord(metadata)
  const isHook = 'helm.sh/hook' in asRecord(annotations)
  const title = `${kind}/${String(name ?? '')}`
  const isIndexed = follow(steps.slice(0, -1)).completionMode === 'Indexed'
  return [
    {
      document,
      title,
      namespace,
      isIndexed,
      isHook,
      template: follow(steps),
      path: [...path, ...steps],
    },
  ]
}

function chooseWorkload(all: readonly Workload[], wanted: string | undefined): Workload {
  const found =
    wanted === undefined
      ? all.filter(({ isHook }) => !isHook || all.length === 1)
      : all.filter(({ title }) => title === wanted || title.split('/')[1] === wanted)
  const [only, ...more] = found
  if (only !== undefined && more.length === 0) return only
  const titles = all.map(({ title }) => title.slice(0, 128)).join(', ')
  throw podRefusal('one-workload', WHOLE_FILE, titles || 'no pod and no workload')
}

/**
 * Those that a pod of the namespace can see. `kubectl` chooses where what names none goes: most
 * likely to `default`.
 */
function readConfigMaps(
  documents: readonly YamlDocument[],
  wanted: unknown,
): Manifest['configMaps'] {
  const own = new Map<string, Readonly<Record<string, string>>>()
  const others = new Map(own)
  const values = documents.flatMap(({ value }) => {
    const { items } = asRecord(value)
    return Array.isArray(items) ? items : [value]
  })
  for (const value of values) {
    const { kind, metadata, data } = asRecord(value)
    const { name, namespace } = asRecord(metadata)
    if (kind !== 'ConfigMap' || typeof name !== 'string') continue
    const texts = z.record(z.string(), z.string()).safeParse(data ?? {})
    if (!texts.success) throw podRefusal('config-map-value', WHOLE_FILE, quote(name))
    if ((namespace ?? 'default') === (wanted ?? 'default')) own.set(name, texts.data)
    else if (namespace == null || wanted == null) others.set(name, texts.data)
  }
  return new Map([...others, ...own])
}

const asRecord = (value: unknown): Readonly<Record<string, unknown>> => Object(value)

/** Refuses what the rules cannot fix and what they deny anyway, by the field's name. */
export function checkPod(pod: Pod): void {
  if (pod.shareProcessNamespace === true)
    throw podRefusal('shared-processes', 'spec.shareProcessNamespace')
  for (const key of ['hostNetwork', 'hostPID', 'hostIPC'] as const)
    if (pod[key] === true) throw podRefusal('namespace-of-host', `spec.${key}`)
  if (pod.hostUsers === false) throw podRefusal('mapped-users', 'spec.hostUsers')
  if ((pod.resourceClaims ?? []).length > 0) throw podRefusal('device', 'spec.resourceClaims')
  if ((pod.ephemeralContainers ?? []).length > 0)
    throw podRefusal('added-later', 'spec.ephemeralContainers')
  for (const [index, { name: sysctl }] of (pod.securityContext?.sysctls ?? []).entries())
    if (!POD_SYSCTL.test(sysctl))
      throw podRefusal('sysctl-of-node', `spec.securityContext.sysctls[${index}].name`)
  for (const [list, containers] of [
    ['containers', pod.containers],
    ['initContainers', pod.initContainers ?? []],
  ] as const)
    for (const [index, item] of containers.entries()) checkContainer(item, `spec.${list}[${index}]`)
  const names = [...pod.containers, ...(pod.initContainers ?? [])].map((item) => item.name)
  if (new Set(names).size !== names.length) throw podRefusal('names-twice', 'spec.containers')
}

/** What a node counts without a device. */
const PLAIN_RESOURCE = /^(?:cpu|memory|ephemeral-storage|hugepages-\w+|kata\.peerpods\.io\/vm)$/
const STOP_SIGNALS = ['SIGTERM', 'SIGKILL', 'SIGINT', 'SIGQUIT', 'SIGWINCH']

function checkContainer(item: PodContainer, path: string): void {
  const refuse = (kind: Refusal, field: string, ...values: string[]) =>
    podRefusal(kind, `${path}.${field}`, ...values)
  if (item.securityContext?.privileged === true)
    throw refuse('privileged', 'securityContext.privileged')
  if (item.tty === true) throw refuse('terminal', 'tty')
  if (item.stdin === true) throw refuse('standard-input', 'stdin')
  if ((item.volumeDevices ?? []).length > 0) throw refuse('device', 'volumeDevices')
  const { limits, requests, claims } = item.resources ?? {}
  if ((claims ?? []).length > 0) throw refuse('device', 'resources.claims')
  for (const [kind, resources] of Object.entries({ limits, requests }))
    for (const resource of Object.keys(resources ?? {}))
      if (!PLAIN_RESOURCE.test(resource))
        throw refuse('device-named', `resources.${kind}`, resource.slice(0, 64))
  for (const mount of item.volumeMounts ?? []) {
    const at = `volumeMounts.${mount.name.slice(0, 64)}`
    if (mount.subPathExpr !== undefined) throw refuse('path-at-boot', `${at}.subPathExpr`)
    if (!['None', undefined].includes(mount.mountPropagation))
      throw refuse('mount-propagation', `${at}.mountPropagation`)
    if (!['Disabled', undefined].includes(mount.recursiveReadOnly))
      throw refuse('recursive-read-only', `${at}.recursiveReadOnly`)
  }
  for (const key of ['livenessProbe', 'readinessProbe', 'startupProbe'] as const)
    if (item[key]?.exec !== undefined) throw refuse('probe-command', `${key}.exec`)
  for (const key of ['postStart', 'preStop'] as const)
    if (item.lifecycle?.[key]?.exec !== undefined)
      throw refuse('hook-command', `lifecycle.${key}.exec`)
  if (!STOP_SIGNALS.includes(item.lifecycle?.stopSignal ?? 'SIGTERM'))
    throw refuse('stop-signal', 'lifecycle.stopSignal', STOP_SIGNALS.join(', '))
  if (item.restartPolicyRules?.some(({ action }) => action === 'RestartAllContainers') === true)
    throw refuse('restart-all', 'restartPolicyRules')
  if (![undefined, '/dev/termination-log'].includes(item.terminationMessagePath))
    throw refuse('termination-log', 'terminationMessagePath')
}
