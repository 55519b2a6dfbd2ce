/**
 * The variables of a container as kubelet and containerd make them: the image's, then those of
 * ConfigMaps, then the manifest's own, each with the references in it expanded. Sources: Kubernetes
 * `pkg/kubelet/kubelet_pods.go` (makeEnvironmentVariables), `pkg/kubelet/container/helpers.go` and
 * `third_party/forked/golang/expansion`; containerd's CRI plugin for PATH.
 * @module
 */

import { quote } from '../findings.ts'
import type { BootShape } from '../read/eigenx-data.ts'
import { expandReferences } from './expansion.ts'
import { MAX_CONTAINER_TEXT, MAX_POLICY_LINE } from './limits.ts'
import type { Manifest } from './pod.ts'
import type { PodContainer } from './pod-spec.ts'
import { type Refuse, refuseAtOnce } from './refusals.ts'
import { asRecord, isSealed } from './resources.ts'

export type Environment = {
  /**
   * Every variable whose value is known, the image's among them. `$(NAME)` stays where NAME is a
   * boot value.
   */
  fixed: ReadonlyMap<string, string>
  /** Variables that the cluster fills at boot, such as the pod's address. */
  open: readonly string[]
  /** Expands a word of the manifest's command. */
  expand: (text: string, path: string) => string
  /**
   * The open variables that others refer to, each with the shape that the rules demand of it.
   * @param args - The whole command, with every result of `expand`.
   */
  bootValues: (args: readonly string[]) => Readonly<Record<string, BootShape>>
}

/** `holes` counts the references to boot values in `text`. */
type Value = { text: string; holes: number }
/** A shape, or `word` where only `open_env` of the rules constrains the value. */
type Variable = Value | BootShape | 'word'

const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const REFERENCE = /\$\(([\w.-]+)\)/g

/** @param imageEnv - `NAME=value`; kubelet knows none of them when it expands. */
export function makeEnvironment(
  manifest: Manifest,
  container: PodContainer,
  imageEnv: readonly string[],
  refuseInPod: Refuse = refuseAtOnce,
): Environment {
  const refuse: Refuse = (kind, path, ...values) =>
    refuseInPod(kind, `${container.name}.${path}`, ...values)
  const own = new Map<string, Variable>()
  const { expand, spend, used } = createExpander(manifest, own, refuse)
  for (const [name, text] of readEnvFrom(manifest, container, refuse)) {
    if (!spend(name.length + text.length + 1)) break
    own.set(name, { text, holes: 0 })
  }
  const written = container.env ?? []
  const isNumbered = manifest.isIndexed && !written.some(({ name }) => name === POD_NUMBER.name)
  for (const { name, value = '', valueFrom } of isNumbered ? [...written, POD_NUMBER] : written) {
    // The value may refer to the one that the variable had so far.
    const variable =
      valueFrom === undefined
        ? expand(value, `env.${name}`)
        : (shapeOf(valueFrom) ?? readKey(manifest, valueFrom, `env.${name}.valueFrom`, refuse))
    // An optional key that the ConfigMap does not have changes nothing.
    if (variable === undefined) continue
    if (valueFrom !== undefined && typeof variable === 'object' && !spend(variable.text.length))
      break
    own.delete(name)
    own.set(name, variable)
  }
  const fixed = readImageEnv(imageEnv)
  const open: string[] = []
  let holes = 0
  for (const [name, variable] of own)
    if (typeof variable === 'string') {
      fixed.delete(name)
      open.push(name)
    } else {
      fixed.set(name, variable.text)
      holes += variable.holes
    }
  if (!fixed.has('PATH') && !own.has('PATH')) fixed.set('PATH', DEFAULT_PATH)
  for (const [name, shape] of used)
    if (own.get(name) !== shape) refuse('boot-value-ambiguous', `env.${name}`, name)
  return {
    fixed,
    open: open.sort(),
    expand: (word, path) => {
      const value = expand(word, path)
      holes += value.holes
      return value.text
    },
    bootValues: (args) => {
      const namesIn = (text: string): string[] =>
        [...text.matchAll(REFERENCE)].flatMap(([, name = '']) => (used.has(name) ? name : []))
      if (namesIn(args[0] ?? '').length > 0) refuse('boot-value-as-program', 'command')
      // The rules would fill in a reference that kubelet leaves as it is, too.
      const lines = [...fixed].map(([name, text]) => `${name}=${text}`)
      if ([...args, ...lines].flatMap(namesIn).length > holes)
        refuse('boot-value-ambiguous', 'env', [...used.keys()].join(') or $('))
      return Object.fromEntries(used)
    },
  }
}

/** Expands by the variables so far, within one budget for the container. */
function createExpander(manifest: Manifest, own: ReadonlyMap<string, Variable>, refuse: Refuse) {
  const used = new Map<string, BootShape>()
  let room = MAX_CONTAINER_TEXT
  const spend = (length: number): boolean => {
    room -= length
    if (room < 0) refuse('too-much-text', 'env', MAX_CONTAINER_TEXT)
    return room >= 0
  }
  const expand = (written: string, path: string): Value => {
    let holes = 0
    const lookUp = (name: string): string | undefined => {
      const variable = own.get(name)
      if (typeof variable === 'object') {
        const isWhole = path.startsWith('env.') && written === `$(${name})`
        if (isSealed(variable.text) && !isWhole) refuse('sealed-in-text', path, name)
        holes += variable.holes
        return variable.text
      }
      if (variable !== undefined && variable !== 'word' && /^[\w.-]+$/.test(name)) {
        used.set(name, variable)
        holes++
      }
      // Whether there is such a service, and where, only the cluster knows.
      else if (variable !== undefined || isServiceLink(manifest, name))
        refuse('value-at-boot', path, name)
      return undefined
    }
    const text = room < 0 ? '' : expandReferences(written, lookUp, MAX_POLICY_LINE)
    if (text === undefined) refuse('line-too-long', path, MAX_POLICY_LINE)
    return text !== undefined && spend(text.length) ? { text, holes } : { text: '', holes: 0 }
  }
  return { expand, spend, used }
}

function readImageEnv(items: readonly string[]): Map<string, string> {
  return new Map(
    items.flatMap((item): [string, string][] => {
      const at = item.indexOf('=')
      return at > 0 ? [[item.slice(0, at), item.slice(at + 1)]] : []
    }),
  )
}

/** Kubernetes gives it to every container of an indexed Job (`pkg/controller/job/indexed_job_utils.go`). */
const POD_NUMBER = {
  name: 'JOB_COMPLETION_INDEX',
  value: undefined,
  valueFrom: {
    fieldRef: { fieldPath: "metadata.labels['batch.kubernetes.io/job-completion-index']" },
  },
}

type ValueFrom = NonNullable<NonNullable<PodContainer['env']>[number]['valueFrom']>

const FIELD_SHAPES: ReadonlyMap<string, BootShape> = new Map([
  ['status.podIP', 'ip'],
  ['status.hostIP', 'ip'],
  ['metadata.name', 'label'],
  ['metadata.namespace', 'label'],
  ['metadata.uid', 'label'],
  ['spec.serviceAccountName', 'label'],
  ['spec.nodeName', 'domain'],
  ["metadata.labels['apps.kubernetes.io/pod-index']", 'number'],
  [POD_NUMBER.valueFrom.fieldRef.fieldPath, 'number'],
])

/** Facts of the pod are words without blanks; annotations may be anything. */
function shapeOf({ resourceFieldRef, fieldRef }: ValueFrom): BootShape | 'word' | undefined {
  if (resourceFieldRef !== undefined) return 'number'
  if (fieldRef === undefined || fieldRef.fieldPath.startsWith('metadata.annotations'))
    return undefined
  return FIELD_SHAPES.get(fieldRef.fieldPath) ?? 'word'
}

const SERVICE_LINK = /^[A-Z][A-Z0-9_]*_(?:SERVICE_HOST|SERVICE_PORT|PORT)(?:_[A-Z0-9_]+)?$/
/** Longer than the names of a service and of its port together. */
const MAX_SERVICE_LINK = 160

/** kubelet adds the API server's variables in any case. */
function isServiceLink({ pod }: Manifest, name: string): boolean {
  if (name.length > MAX_SERVICE_LINK || !SERVICE_LINK.test(name)) return false
  return pod.enableServiceLinks !== false || name.startsWith('KUBERNETES_')
}

/** A Secret counts only if the file holds it and its values are sealed. */
function* readEnvFrom(
  manifest: Manifest,
  { envFrom = [] }: PodContainer,
  refuse: Refuse,
): Generator<[string, string]> {
  for (const [index, { prefix = '', configMapRef, secretRef }] of envFrom.entries()) {
    const path = `envFrom[${index}]`
    const isMap = configMapRef !== undefined && secretRef === undefined
    const data = isMap
      ? manifest.configMaps.get(configMapRef.name)
      : manifest.secrets.get(String(asRecord(secretRef).name))
    if (isMap && data === undefined) refuse('config-map-missing', path, quote(configMapRef.name))
    else if (data === undefined || !(isMap || Object.values(data).every(isSealed)))
      refuse('secret-of-host', path)
    else for (const [key, value] of Object.entries(data)) yield [`${prefix}${key}`, value]
  }
}

function readKey(
  manifest: Manifest,
  { configMapKeyRef, secretKeyRef }: ValueFrom,
  path: string,
  refuse: Refuse,
): Value | undefined {
  if (configMapKeyRef === undefined) {
    const { name, key } = asRecord(secretKeyRef)
    const text = String(manifest.secrets.get(String(name))?.[String(key)])
    if (isSealed(text)) return { text, holes: 0 }
    refuse('value-of-host', path)
    return undefined
  }
  const { name, key, optional } = configMapKeyRef
  const data = manifest.configMaps.get(name)
  if (data === undefined) refuse('config-map-missing', path, quote(name))
  else if (Object.hasOwn(data, key)) return { text: data[key] ?? '', holes: 0 }
  else if (optional !== true) refuse('config-map-key', path, quote(name))
  return undefined
}
