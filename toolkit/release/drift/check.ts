/** `release status --check`: finds the release's pods in a manifest file, and compares each. @module */
import { join } from 'node:path'
import * as z from 'zod'
import { createFindings, makeFinding, refusal } from '../../../policy/findings.ts'
import { JOB_INDEX_VARIABLE } from '../../../policy/prepare/downward-api.ts'
import {
  diskServerOf,
  type Manifest,
  type ManifestFile,
  parseManifestFile,
  readManifest,
  type Workload,
} from '../../../policy/prepare/pod.ts'
import { mapContainers } from '../../../policy/prepare/pod-spec.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import { readPolicyData } from '../../../policy/read/policy-data.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { Container, PolicyData } from '../../assessment/policy-data.ts'
import { type Io, readIfThere, readTextInput, UsageError } from '../../io.ts'
import { readFolderConfig, readReleaseJson } from '../folder/folder.ts'
import { toManifestFacts } from '../folder/manifest-facts.ts'
import { MANIFEST } from '../prepare/prepare.ts'
import { compareDiskServer } from './disk-server.ts'
import { separateJsonObjects } from './json-stream.ts'
import { collectRefusals, comparePod, hasInitdata, type ReleasedPod } from './pod.ts'
import { listSecrets } from './secrets.ts'

/** `release prepare` writes paths, such as `/srv/../etc`, that the assessment's schema does not admit. */
const Mount = Container.shape.mounts.element.extend({ destination: z.string() })
const Policy = PolicyData.extend({
  containers: z.array(Container.extend({ cwd: z.string(), mounts: z.array(Mount) })),
})

const ENDED: readonly unknown[] = ['Failed', 'Succeeded']

export type DriftOptions = {
  /** A path, or `-`. Default: the folder's pod.yaml. */
  manifest?: string | undefined
  refuseSecrets?: boolean | undefined
}

export type Drift = {
  /** The pods and workloads whose containers were compared, as `Kind/name`. */
  compared: readonly string[]
  findings: readonly Finding[]
}

export const hasDrift = ({ findings }: Drift): boolean =>
  findings.some(({ severity }) => severity === 'refuse')

/** @throws UsageError; EigenxError CONFIG_INVALID, INPUT_TOO_LARGE */
export async function findDrift(io: Io, folder: string, options: DriftOptions): Promise<Drift> {
  const ownPath = join(folder, 'pod.yaml')
  const { manifest: path = ownPath, refuseSecrets = false } = options
  const isOptional = options.manifest === undefined && !refuseSecrets
  const ownText = await (isOptional ? readIfThere : readTextInput)(io, ownPath, MANIFEST)
  if (ownText === undefined) {
    const message = 'The file is missing, so no manifest was compared with the release.'
    return { compared: [], findings: [makeFinding('warn', 'NOT_COMPARED', ownPath, message)] }
  }
  const own = parseFile(ownPath, ownText)
  const file = path === ownPath ? own : parseFile(path, await readTextInput(io, path, MANIFEST))
  const { initdata, config } = await readFolderConfig(io, folder)
  const { workload: title, baseline } = (await readReleaseJson(io, folder)) ?? {}
  const [source] = selectWorkloads(own, initdata, (one) => titleOf(one) === title)
  if (source === undefined) return lacksPod(ownPath)
  const prepared = readManifest(own, source, () => {})
  // Versions before 0.5.0 recorded no baseline.
  const released = {
    initdata,
    policy: readPolicyData(initdata.data, Policy),
    requiresPolicy: !isOptional,
    facts: baseline ?? toManifestFacts(prepared),
  }
  const selected = selectWorkloads(
    file,
    initdata,
    (one) => titleOf(one) === titleOf(source) || (file !== own && isPodOf(one, source)),
  )
  const workloads = withoutEnded(selected, initdata)
  if (workloads.length === 0) return lacksPod(path)

  const findings = createFindings()
  for (const workload of workloads)
    for (const one of compareWorkload(file, workload, prepared, released))
      findings.push({ ...one, path: `${titleOf(workload)}#${one.path}` })
  const server = config.volume?.server
  for (const one of server ? compareDiskServer(server, workloads, { file, prepared: own }) : [])
    findings.push(one)
  if (file !== own && workloads.every(({ kind }) => kind !== 'Pod')) {
    const message =
      'The file has only a pod template, and webhooks and LimitRanges change Pods. Check a Pod too: docs/how-to/check-a-deployment.md.'
    findings.push(makeFinding('warn', 'NOT_COMPARED', path, message))
  }
  for (const name of file.documents.flatMap(({ value }) => listSecrets(value, true))) {
    const message =
      'The manifest holds a Kubernetes Secret, which must not be committed. Apply the Secret separately, or seal its values with "secrets set".'
    findings.push(
      makeFinding(refuseSecrets ? 'refuse' : 'warn', 'SECRET_IN_MANIFEST', name, message),
    )
  }
  return { compared: released.policy ? workloads.map(titleOf) : [], findings: findings.list() }
}

const titleOf = ({ kind, name }: Workload): string => `${kind}/${name}`
const metadataOf = ({ template }: Workload, key: string) =>
  asRecord(asRecord(template.metadata)[key])

function parseFile(path: string, text: string): ManifestFile {
  const name = path === '-' ? 'standard input' : path
  return parseManifestFile(
    separateJsonObjects(text),
    (cause) => new UsageError(`cannot read ${name}: ${cause}`),
  )
}

function lacksPod(path: string): Drift {
  const message =
    'The manifest has no pod of this release. Check the command that wrote the manifest.'
  return { compared: [], findings: [refusal('RELEASE_DIFFERS', path, message)] }
}

/** A chart or a namespace may also have workloads that are not confidential, or of another app. */
function selectWorkloads(
  { workloads }: ManifestFile,
  initdata: Initdata,
  isOwn: (workload: Workload) => boolean,
): Workload[] {
  const [only, ...others] = workloads.filter(({ object }) => diskServerOf(object) === undefined)
  return workloads.filter(
    (one) =>
      (one === only && others.length === 0) ||
      isOwn(one) ||
      hasInitdata(metadataOf(one, 'annotations'), initdata),
  )
}

/** `kubectl get` keeps listing evicted pods. If all pods have ended, as a Job's do, those of the release count. */
function withoutEnded(workloads: readonly Workload[], initdata: Initdata): Workload[] {
  const live = workloads.filter(
    ({ kind, object }) => kind !== 'Pod' || !ENDED.includes(asRecord(object.value.status).phase),
  )
  return live.length > 0
    ? live
    : workloads.filter((one) => hasInitdata(metadataOf(one, 'annotations'), initdata))
}

/** A controller gives its pods the template's labels, and names that begin with its own. */
function isPodOf(pod: Workload, source: Workload): boolean {
  const labels = metadataOf(pod, 'labels')
  const expected = Object.entries(metadataOf(source, 'labels'))
  // The pods of an earlier release may have other values in labels such as the chart's version.
  const selector = Object.entries(
    asRecord(asRecord(asRecord(source.object.value.spec).selector).matchLabels),
  )
  const isMatch =
    selector.length > 0
      ? selector.every(([key, value]) => labels[key] === value)
      : pod.name.startsWith(`${source.name}-`) &&
        expected.every(([key, value]) => labels[key] === value)
  return pod.kind === 'Pod' && source.kind !== 'Pod' && !pod.isSecondary && isMatch
}

/** A Pod from the cluster comes without its ConfigMaps and its controller, so `prepared` supplies both. */
function compareWorkload(
  file: ManifestFile,
  workload: Workload,
  prepared: Manifest,
  released: ReleasedPod,
): Finding[] {
  const findings: Finding[] = []
  const found = readManifest(file, workload, collectRefusals(findings))
  const { kind, name, isIndexed } = found.isBarePod ? prepared : found
  const pod = mapContainers(found.pod, (container) => ({
    ...container,
    // The Job controller takes the index from a label or from an annotation, by its version.
    env: container.env?.map((one) =>
      isIndexed && one.name === JOB_INDEX_VARIABLE.name && one.valueFrom?.fieldRef
        ? JOB_INDEX_VARIABLE
        : one,
    ),
  }))
  const configMaps = new Map([...prepared.configMaps, ...found.configMaps])
  const binaryData = new Map([...prepared.binaryData, ...found.binaryData])
  const secrets = new Map([...prepared.secrets, ...found.secrets])
  return [
    ...findings,
    ...comparePod(
      { ...found, kind, name, isIndexed, pod, configMaps, binaryData, secrets },
      released,
    ),
  ]
}
