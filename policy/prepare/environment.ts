/**
 * The variables of a container as kubelet and containerd make them: the image's, then those of
 * ConfigMaps, then the manifest's own, each with the references in it expanded. Sources: Kubernetes
 * `pkg/kubelet/kubelet_pods.go` (makeEnvironmentVariables), `pkg/kubelet/container/helpers.go` and
 * `third_party/forked/golang/expansion`; containerd's CRI plugin for PATH.
 *
 * A variable is either fixed (its text is known now) or a boot value (the cluster fills it at boot, so
 * the policy leaves it `open` and checks only its shape). A *boot reference* is a `$(NAME)` that names a
 * boot value, as in `http://$(POD_IP)`. It stays in the text. `refuse` may record a problem and return.
 * @module
 */

import { quote } from '../findings.ts'
import { countPlaceholders } from '../placeholders.ts'
import type { BootShape, VariableShape } from '../read/eigenx-data.ts'
import { isPaddedName } from '../read/eigenx-data.ts'
import { splitVariable } from '../variable.ts'
import {
  type ClusterValue,
  describeClusterValue,
  JOB_INDEX_VARIABLE,
  type ValueFrom,
} from './downward-api.ts'
import { expandReferences } from './expansion.ts'
import { MAX_CONTAINER_TEXT, MAX_POLICY_LINE } from './limits.ts'
import type { Manifest } from './pod.ts'
import { type PodContainer, PROBES } from './pod-spec.ts'
import { type Refuse, refuseAtOnce } from './refusals.ts'
import { asRecord, isSealed } from './resources.ts'
import { isServiceLink } from './service-links.ts'

export type Environment = {
  /**
   * Every variable whose value is known, the image's among them. `$(NAME)` stays where NAME is a
   * boot value.
   */
  fixed: ReadonlyMap<string, string>
  /** Variables that the cluster fills at boot, such as the pod's address. */
  open: readonly string[]
  /** The image's `NAME=value` entries that containerd sends before another value of that name. */
  overridden: readonly string[]
  /**
   * Variables of the image that the deployed manifest must repeat: kubelet would otherwise replace
   * them with the address of a Service of that name.
   */
  restated: readonly { name: string; value: string }[]
  /** The manifest's variables in which `${sealed.NAME}` was written without an escape. */
  templates: ReadonlyMap<string, Value>
} & CommandMethods

/** Call `expand` on the whole command before the other two methods. */
type CommandMethods = {
  /** Expands one argument of the manifest's command, and records the boot values that it names. */
  expand: (text: string, path: string) => Value
  /** Refuses a boot value as the program, and a `$(NAME)` that only the rules would expand. */
  checkCommand: (command: Command) => void
  /** The shape that the rules require of each boot value, by whether a variable or the command refers to it. */
  describeBootValues: () => {
    referenced: Readonly<Record<string, BootShape>>
    unreferenced: Readonly<Record<string, VariableShape>>
  }
}

/** An expanded text, with the number of its boot references and of its `${sealed.NAME}`. */
type Value = { text: string; bootReferences: number; placeholders: number }
/** A container's whole command, after `expand`. */
export type Command = { args: readonly string[]; bootReferences: number }
type Variable = Value | ClusterValue

const isBootValue = (variable: Variable): variable is ClusterValue => 'shape' in variable

/** A value that kubelet does not expand. */
const verbatim = (text: string): Value => ({
  text,
  bootReferences: 0,
  placeholders: countPlaceholders(text),
})

export const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const SEALED_AFTER_BLANK = /^\s+sealed\.\S*\.ey/
const REFERENCE = /\$\(([\w.-]+)\)/g

/**
 * Works out a container's environment variables from its manifest and its image. A variable is
 * `fixed` if its text is known now, apart from references to values that the cluster sets at boot.
 * It is `open` if it is such a value itself, like the pod's IP.
 * @param imageEnv - The image's `NAME=value` entries.
 */
export function makeEnvironment(
  manifest: Manifest,
  container: PodContainer,
  imageEnv: readonly string[],
  refuseInPod: Refuse = refuseAtOnce,
): Environment {
  const refuse: Refuse = (kind, path, ...values) =>
    refuseInPod(kind, `${container.name}.${path}`, ...values)

  const { ofManifest, expander } = readManifestVariables(manifest, container, refuse)
  const ofImage = readImageEnv(imageEnv)
  const variables = mergeVariables(ofImage, ofManifest, refuse)
  checkVariables(variables, expander, refuse)

  // The deployed manifest must restate each image variable that Kubernetes could overwrite, such as
  // `SHOP_PORT` if a Service is named `shop`.
  const restated = findRestated(manifest, ofImage, ofManifest)
  const deployedNames = [...ofManifest.keys(), ...restated.map(({ name }) => name)]

  return {
    fixed: variables.fixed,
    open: [...variables.open.keys()].sort(),
    overridden: findOverridden(ofImage, deployedNames),
    restated,
    // A template is a fixed variable that contains a secret's placeholder, `${sealed.NAME}`.
    templates: variables.templates,
    // These methods expand and check `$(NAME)` in the container's command.
    ...createCommandMethods(variables, expander, refuse),
  }
}

type MergedVariables = ReturnType<typeof mergeVariables>
type Expander = ReturnType<typeof createExpander>

/** `referenced` holds the boot values that variables name. `expand` adds those of the command. */
function createCommandMethods(
  variables: MergedVariables,
  { expand, referenced }: Expander,
  refuse: Refuse,
): CommandMethods {
  return {
    expand,
    checkCommand: (command) => checkBootReferences(command, variables, referenced, refuse),
    describeBootValues: () => {
      const unreferenced = [...variables.open].filter(([name]) => !referenced.has(name))
      return {
        referenced: Object.fromEntries(referenced),
        unreferenced: Object.fromEntries(unreferenced.map(([name, { shape }]) => [name, shape])),
      }
    },
  }
}

/** Reads in kubelet's order: `envFrom`, then `env`. `expander` replaces `$(NAME)` with these variables. */
function readManifestVariables(
  manifest: Manifest,
  container: PodContainer,
  refuse: Refuse,
): { ofManifest: ReadonlyMap<string, Variable>; expander: Expander } {
  // The expander sees each variable once it is set, so a variable can refer to earlier ones.
  const ofManifest = new Map<string, Variable>()
  const expander = createExpander(manifest, ofManifest, refuse)
  const { expand, reserveText } = expander

  for (const [name, text] of readEnvFrom(manifest, container, refuse)) {
    if (!reserveText(name.length + text.length + 1)) break
    ofManifest.set(name, verbatim(text))
  }

  const written = container.env ?? []
  const getsJobIndex =
    manifest.isIndexed && !written.some(({ name }) => name === JOB_INDEX_VARIABLE.name)
  const entries = getsJobIndex ? [...written, JOB_INDEX_VARIABLE] : written

  for (const { name, value = '', valueFrom } of entries) {
    // The value may refer to the variable's previous value.
    let variable: Variable | undefined
    if (valueFrom === undefined) variable = expand(value, `env.${name}`)
    else
      variable =
        describeClusterValue(manifest, valueFrom) ??
        readKey(manifest, valueFrom, `env.${name}.valueFrom`, refuse)
    // An optional key that the ConfigMap does not have changes nothing.
    if (variable === undefined) continue

    // `expand` has already reserved room for a written value.
    if (valueFrom !== undefined && !isBootValue(variable) && !reserveText(variable.text.length))
      break
    // A redefined variable moves to the end.
    ofManifest.delete(name)
    ofManifest.set(name, variable)
  }
  return { ofManifest, expander }
}

/** See `Environment.restated`. Each `$` is doubled, so that kubelet does not expand the value. */
function findRestated(
  manifest: Manifest,
  ofImage: readonly [string, string][],
  ofManifest: ReadonlyMap<string, Variable>,
): Environment['restated'] {
  return [...new Map(ofImage)]
    .filter(([name]) => !ofManifest.has(name) && isServiceLink(manifest, name))
    .map(([name, text]) => ({ name, value: text.replaceAll('$', () => '$$') }))
}

/** Lays the manifest's variables over the image's, and sets apart those that the cluster fills. */
function mergeVariables(
  ofImage: readonly [string, string][],
  ofManifest: ReadonlyMap<string, Variable>,
  refuse: Refuse,
) {
  const fixed = new Map(ofImage)
  const open = new Map<string, ClusterValue>()
  const templates = new Map<string, Value>()
  let bootReferenceCount = 0

  for (const [name, variable] of ofManifest)
    if (isBootValue(variable)) {
      fixed.delete(name)
      open.set(name, variable)
    } else {
      fixed.set(name, variable.text)
      bootReferenceCount += variable.bootReferences
      if (variable.placeholders > 0) templates.set(name, variable)
      if (variable.bootReferences > 0 && isSealed(variable.text))
        refuse('sealed-at-boot', `env.${name}`)
    }

  if (!fixed.has('PATH') && !ofManifest.has('PATH')) fixed.set('PATH', DEFAULT_PATH)
  return { fixed, open, templates, bootReferenceCount }
}

function checkVariables(
  { fixed, open }: MergedVariables,
  { referenced }: Expander,
  refuse: Refuse,
): void {
  for (const [name, text] of fixed)
    if (SEALED_AFTER_BLANK.test(text)) refuse('sealed-after-blank', `env.${name}`)

  for (const name of [...fixed.keys(), ...open.keys()].filter(isPaddedName))
    refuse('variable-name', 'env', quote(name))

  // A later entry may have redefined a boot value that an earlier entry refers to.
  for (const [name, shape] of referenced)
    if (open.get(name)?.asReference !== shape) refuse('boot-value-ambiguous', `env.${name}`, name)
}

function checkBootReferences(
  command: Command,
  { fixed, bootReferenceCount }: MergedVariables,
  referenced: ReadonlyMap<string, BootShape>,
  refuse: Refuse,
): void {
  const namesIn = (text: string): string[] =>
    [...text.matchAll(REFERENCE)].flatMap(([, name = '']) => (referenced.has(name) ? name : []))
  if (namesIn(command.args[0] ?? '').length > 0) refuse('boot-value-as-program', 'command')

  // The rules would also expand a reference that kubelet leaves unexpanded.
  const lines = [...fixed].map(([name, text]) => `${name}=${text}`)
  const expandedByRules = [...command.args, ...lines].flatMap(namesIn).length
  const expandedByKubelet = bootReferenceCount + command.bootReferences
  if (expandedByRules > expandedByKubelet)
    refuse('boot-value-ambiguous', 'env', [...referenced.keys()].join(') or $('))
}

/** Expands with the variables defined so far, within one size limit for the container. */
function createExpander(
  manifest: Manifest,
  ofManifest: ReadonlyMap<string, Variable>,
  refuse: Refuse,
) {
  /** The boot values to which an expanded text refers. */
  const referenced = new Map<string, BootShape>()
  let room = MAX_CONTAINER_TEXT
  const reserveText = (length: number): boolean => {
    room -= length
    if (room < 0) refuse('too-much-text', 'env', MAX_CONTAINER_TEXT)
    return room >= 0
  }

  const expand = (written: string, path: string): Value => {
    let bootReferences = 0
    // `$$` is an escaped `$`, which begins no placeholder.
    let placeholders = countPlaceholders(written.replaceAll('$$', '\0'))
    /** Also counts boot references and placeholders. `undefined` leaves `$(NAME)` in the text. */
    const lookUp = (name: string): string | undefined => {
      const variable = ofManifest.get(name)
      if (variable !== undefined && !isBootValue(variable)) {
        const isWholeVariable = path.startsWith('env.') && written === `$(${name})`
        if (isSealed(variable.text) && !isWholeVariable) refuse('sealed-in-text', path, name)
        bootReferences += variable.bootReferences
        placeholders += variable.placeholders
        return variable.text
      }
      // A boot reference needs a shape that the rules can check, and a name that `REFERENCE` matches.
      if (variable?.asReference !== undefined && /^[\w.-]+$/.test(name)) {
        referenced.set(name, variable.asReference)
        bootReferences++
      }
      // Only the cluster knows whether such a Service exists, and its address.
      else if (variable !== undefined || isServiceLink(manifest, name))
        refuse('value-at-boot', path, name)
      return undefined
    }

    // Text over either limit is refused, and counts as empty.
    const text = room < 0 ? '' : expandReferences(written, lookUp, MAX_POLICY_LINE)
    if (text === undefined) refuse('line-too-long', path, MAX_POLICY_LINE)
    return text !== undefined && reserveText(text.length)
      ? { text, bootReferences, placeholders }
      : verbatim('')
  }
  return { expand, reserveText, referenced }
}

/** In order, with repeated names. containerd drops an entry without `=`. */
function readImageEnv(items: readonly string[]): [name: string, text: string][] {
  return items.filter((item) => item.indexOf('=') > 0).map(splitVariable)
}

/** containerd replaces these two in place, and appends every other variable. */
const REPLACED_IN_PLACE = ['PATH', 'HOSTNAME']

/** @param later - The names that the manifest sets. */
function findOverridden(ofImage: readonly [string, string][], later: readonly string[]): string[] {
  const lastIndex = new Map(
    [...ofImage.map(([name]) => name), ...later].map((name, at) => [name, at]),
  )
  const overridden = ofImage.filter(
    ([name], at) => lastIndex.get(name) !== at && !REPLACED_IN_PLACE.includes(name),
  )
  return [...new Set(overridden.map(([name, text]) => `${name}=${text}`))]
}

/**
 * Writes the variables of ConfigMaps and Secrets into the container. kubelet reads those objects at
 * every restart, and an old pod's policy would deny the values of the next release.
 */
export function inlineVariables(manifest: Manifest, container: PodContainer): PodContainer {
  const { envFrom: _, env = [], ...rest } = container
  const inlined: string[] = []
  const literal = (name: string, text: string): { name: string; value: string } => {
    inlined.push(name)
    return { name, value: text.replaceAll('$', () => '$$') }
  }
  const own = env.flatMap((variable) => {
    const { name, valueFrom } = variable
    if (!valueFrom?.configMapKeyRef && !valueFrom?.secretKeyRef) return variable
    const found = readKey(manifest, valueFrom, '', () => {})
    return found === undefined ? [] : literal(name, found.text)
  })
  // An overridden value matters only if `$(NAME)` reads it first.
  const isOverridden = new Map<string, boolean>()
  for (const { name, value = '' } of own.toReversed()) {
    isOverridden.set(name, true)
    for (const [, read = ''] of value.matchAll(REFERENCE)) isOverridden.set(read, false)
  }
  const inherited = [...new Map(readEnvFrom(manifest, container, () => {}))]
    .filter(([name]) => !isOverridden.get(name))
    .map(([name, text]) => literal(name, text))
  // kubelet expands only literal values in a probe, so the probe's command would change.
  const probes = PROBES.flatMap((key) => container[key]?.exec?.command ?? []).join(' ')
  if (inlined.some((name) => probes.includes(`$(${name})`))) return container
  return container.env || inherited.length > 0 ? { ...rest, env: [...inherited, ...own] } : rest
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
    if (isSealed(text)) return verbatim(text)
    refuse('value-of-host', path)
    return undefined
  }
  const { name, key, optional } = configMapKeyRef
  const data = manifest.configMaps.get(name)
  if (data === undefined) refuse('config-map-missing', path, quote(name))
  else if (Object.hasOwn(data, key)) return verbatim(data[key] ?? '')
  else if (optional !== true) refuse('config-map-key', path, quote(name))
  return undefined
}
