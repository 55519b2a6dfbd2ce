/** Merges a new conversion into the text of `pod.yaml`, whose comments stay. Pure. @module */
import { isDeepStrictEqual } from 'node:util'
import { parseManifestFile } from '../../policy/prepare/pod.ts'
import { asRecord } from '../../policy/prepare/resources.ts'
import type { YamlDocument } from '../../policy/yaml/pod-yaml.ts'
import { type Notice, note } from '../notices.ts'
import { adoptionBase } from './adoption.ts'
import {
  type Fields,
  indexItems,
  interleave,
  type MergeReport,
  mapVersions,
  mergeItem,
  type Versions,
} from './merge.ts'
import { listOf, podOf, withPod } from './objects.ts'

const WORKLOAD = 'Deployment'
/** Tells an init container from the others while both are in one list. */
const LIST = 'list'
/** A container, or its variables, ports or mounts; or a Service's port. */
const DECIDED = /(?:\]|\.(?:env|ports|volumeMounts))$/
const HEADER = /^# Edit this file.*\n/

/**
 * @param texts - `base` is absent while an app without a lock is adopted.
 * @returns `text` is valid only without conflicts.
 * @throws EigenxError CONFIG_INVALID, INPUT_TOO_LARGE
 */
export function mergeManifest(texts: {
  base: string | undefined
  ours: string
  theirs: string
}): MergeReport & { text: string } {
  const report: MergeReport = { conflicts: [], kept: [], added: [], replacedImages: [] }
  if (texts.base === texts.theirs) return { ...report, text: texts.ours }
  const theirs = indexDocuments(texts.theirs)
  if (texts.base === texts.ours) {
    // A newer version's comments alone are no reason to change the file.
    const isSame = isDeepStrictEqual(valuesOf(indexDocuments(texts.ours)), valuesOf(theirs))
    return { ...report, text: isSame ? texts.ours : texts.theirs }
  }
  const ours = indexDocuments(texts.ours, theirs.get(WORKLOAD))
  const own = valuesOf(ours)
  const { namespace } = asRecord(own.get(WORKLOAD)?.metadata)
  const converted = valuesOf(theirs, namespace)
  const objects = {
    base:
      texts.base === undefined
        ? adoptionBase(own, converted)
        : valuesOf(indexDocuments(texts.base), namespace),
    ours: own,
    theirs: converted,
  }
  const documents = [...new Set([...ours.keys(), ...theirs.keys()])].flatMap((key) => {
    const versions = mapVersions(objects, (all) => all.get(key))
    const merged =
      key === WORKLOAD
        ? mergeWorkload(versions, report)
        : mergeItem(versions, { path: key, field: '', report })
    const document = ours.get(key) ?? theirs.get(key)
    if (merged === undefined || document === undefined) return []
    return document.write(isDeepStrictEqual(merged, document.value) ? [] : [[[], merged]])
  })
  const text = documents.join('---\n')
  const [header = ''] = HEADER.test(text) ? [] : (HEADER.exec(texts.ours) ?? [])
  return { ...report, text: header + text }
}

/** Leaves out what every path into the pod begins with. */
export const shortenPath = (path: string): string =>
  path.replace(/^Deployment\.spec\.template\.spec\./, '').replace(/^containers\[(.*?)\]/, '$1')

/**
 * An edit of pod.yaml looks the same as a pod.yaml or a lock file of another commit. So each command
 * names the places where the pod does not get exactly what the Compose file says.
 */
export function describeOverrides(path: string, ours: string, theirs: string): Notice[] {
  const { conflicts, added, kept } = mergeManifest({ base: undefined, ours, theirs })
  const paths = [
    ...conflicts.map((one) => one.path),
    ...added,
    ...kept.filter((one) => DECIDED.test(one)),
  ].map(shortenPath)
  return paths.length > 0
    ? [note(`${path} differs from the Compose file at ${paths.join(', ')}.`)]
    : []
}

/**
 * By kind and name. The app's Deployment is found even if the user has renamed it.
 * @param converted - The Deployment of the conversion.
 */
function indexDocuments(text: string, converted?: YamlDocument): Map<string, YamlDocument> {
  const { documents } = parseManifestFile(text)
  const titleOf = (document: YamlDocument | undefined): string => {
    const { kind, metadata } = asRecord(document?.value)
    return `${kind}/${asRecord(metadata).name}`
  }
  const workloads = documents.filter(({ value }) => asRecord(value).kind === WORKLOAD)
  const workload =
    workloads.length === 1
      ? workloads[0]
      : workloads.find((one) => titleOf(one) === titleOf(converted))
  return indexItems(documents, (one) => (one === workload ? WORKLOAD : titleOf(one)))
}

/** @param namespace - That of the user's Deployment, which every converted object inherits. */
function valuesOf(
  documents: ReadonlyMap<string, YamlDocument>,
  namespace?: unknown,
): Map<string, Fields> {
  return new Map(
    [...documents].map(([key, { value }]) => {
      const object = asRecord(value)
      if (namespace == null) return [key, object]
      return [key, { ...object, metadata: { ...asRecord(object.metadata), namespace } }]
    }),
  )
}

/** A service moves between the two lists of containers when another service begins to depend on it. */
function mergeWorkload(versions: Versions<Fields | undefined>, report: MergeReport): unknown {
  const joined = mapVersions(versions, (workload) => {
    if (workload === undefined) return undefined
    const { initContainers, containers, ...pod } = podOf(workload)
    const early = listOf(initContainers).map((one) => ({ ...one, [LIST]: 'initContainers' }))
    return withPod(workload, { ...pod, containers: [...early, ...listOf(containers)] })
  })
  const merged = mergeItem(joined, { path: WORKLOAD, field: '', report })
  if (merged === undefined) return undefined
  const { containers: all, ...pod } = podOf(asRecord(merged))
  const early = new Map(
    listOf(all).flatMap(({ [LIST]: list, ...one }) => (list ? [[String(one.name), one]] : [])),
  )
  const orders = mapVersions(versions, (workload) =>
    listOf(podOf(workload).initContainers).map(({ name }) => String(name)),
  )
  const initContainers = mergeOrder(orders, report).flatMap((name) => early.get(name) ?? [])
  return withPod(asRecord(merged), {
    ...pod,
    ...(initContainers.length > 0 && { initContainers }),
    containers: listOf(all).filter((one) => !(LIST in one)),
  })
}

/** Init containers start in the order of their list. */
function mergeOrder({ base, ours, theirs }: Versions<string[]>, report: MergeReport): string[] {
  const agree = (a: readonly string[], b: readonly string[]): boolean =>
    isDeepStrictEqual(
      a.filter((name) => b.includes(name)),
      b.filter((name) => a.includes(name)),
    )
  if (agree(base, ours)) return interleave(theirs, ours)
  if (!agree(base, theirs) && !agree(ours, theirs))
    report.conflicts.push({ path: 'the order of initContainers', ours, theirs })
  return interleave(ours, theirs)
}
