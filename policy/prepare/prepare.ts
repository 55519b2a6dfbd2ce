/**
 * `release prepare`: from a pod manifest and the guest's configuration files to everything a
 * release needs: the policy.rego with our rules, the initdata document, the annotation, and the
 * values to put on chain.
 *
 * Offline and deterministic: the same input gives the same bytes. An image's defaults (entrypoint,
 * variables, working directory, user) are not known offline, so they must be in the manifest or in
 * the supplied image configuration. A command is never guessed.
 * @module
 */

import { bytesToHex, utf8ToBytes } from '../../sdk/bytes.ts'
import { inputTooLarge } from '../../sdk/errors.ts'
import { GUARD_TABLE } from '../container-guard.ts'
import { finding } from '../findings.ts'
import {
  encodeInitdata,
  INITDATA_ANNOTATION,
  parseInitdata,
  stringifyInitdata,
} from '../initdata/parse.ts'
import type { JsonObject } from '../json.ts'
import { brokerPort, opensSecrets } from '../judge/guest-settings.ts'
import { readHelperConfig } from '../judge/helper-config.ts'
import { judgePolicy } from '../judge/judge.ts'
import { PIN_KEYS } from '../judge/release.ts'
import { EIGENX_POLICY_FORMAT } from '../read/eigenx-data.ts'
import { joinPolicy, MAX_POLICY } from '../read/rego.ts'
import { normalizeSysctl } from '../read/sysctls.ts'
import { EIGENX_RULES } from '../rule-sets/eigenx/rules.ts'
import type {
  Finding,
  Initdata,
  InitdataAlgorithm,
  PolicyVerdict,
  ReleaseDemand,
} from '../types.ts'
import { writeNewYaml } from '../yaml/write.ts'
import type { ClaimRecord } from './claims.ts'
import { type ImageConfig, makeContainer, type PreparedContainer } from './container.ts'
import {
  checkSealedVariables,
  describeGuard,
  reportDeniedLogs,
  requestGuardDevice,
} from './container-guard.ts'
import { inlineVariables } from './environment.ts'
import type { IsTemplate } from './filled.ts'
import { planGuardedStart } from './guarded-start.ts'
import {
  checkCredentials,
  guestFiles,
  namedPlatform,
  REGISTRY_CREDENTIALS,
} from './guest-config.ts'
import { addHelper, HELPER_NEEDS } from './helper.ts'
import { findHostScripts } from './host-scripts.ts'
import {
  checkHostAliases,
  describeHosts,
  reportUnpinnedHosts,
  withoutGuardAliases,
} from './hosts.ts'
import { checkSizes, longestLine, MAX_HELPER_CONFIG, MAX_POLICY_LINE } from './limits.ts'
import { formatGuardTable, refuseMarked } from './marker.ts'
import {
  describeVolume,
  markPlaceholders,
  planPersistentVolume,
  refuseCdiVariable,
  type VolumeContext,
} from './persistent-volume.ts'
import { checkPod, type Manifest, type ManifestEdit, parsePod } from './pod.ts'
import { allContainers, mapContainers, type Pod, type PodContainer } from './pod-spec.ts'
import { planPorts } from './ports.ts'
import { createRefusalReport, type Refuse, WHOLE_FILE } from './refusals.ts'
import { isSealed } from './resources.ts'
import { type PolicyMount, planVolumes } from './volumes.ts'

export type PrepareInput = {
  podYaml: string
  /** Other files of `[data]`: `eigenx.toml`, and `aa.toml` or `cdh.toml` of your own. */
  files: Readonly<Record<string, string>>
  /** Which workload of the file, by its name or as `Kind/name`. */
  workload?: string
  /** Image as written in the manifest -> its configuration. */
  imageConfigs?: Readonly<Record<string, ImageConfig>>
  /** Image without a digest -> the digest that its tag has now, for the remedy. */
  tagDigests?: Readonly<Record<string, string>>
  /** The container that the release is about; the first one by default. */
  appContainer?: string
  /** The host may read the containers' output (`kubectl logs`). */
  allowLogs?: boolean
  /** age recipients to whom the guest encrypts the containers' output. Implies `requireGuard`. */
  logsTo?: readonly string[]
  /** The helper requests the key only in a guest that refuses containers with sealed values. */
  requireGuard?: boolean
  /**
   * Containers start only through the guest's container guard, which supplies `sealed.NAME`,
   * verifies the files of ConfigMaps, and gives each container its own image.
   */
  guardedStart?: boolean
  /** With `guardedStart`: the secret that a value requests. Default: `NAME` for `sealed.NAME`. */
  secretOf?: (value: string) => string | undefined
  /** The guest admits connections only to declared and probed ports. Needs `guardedStart`. */
  declaredPortsOnly?: boolean
  /** With `guardedStart`: the guard writes `localhost` and the pod's `hostAliases` into /etc/hosts. */
  pinHosts?: boolean
  /** The host may run the manifest's exec probes and lifecycle hooks, at any time. */
  allowExecProbes?: boolean
  /**
   * Lets a pod with several images start on Kata 4.3 and later, where the host can run a
   * container's command on another image of the pod.
   */
  allowImageSwap?: boolean
  /** `false`: the guest refuses a blank disk for the persistent volume instead of formatting it. */
  volumeCreate?: boolean
  /**
   * For a pod with a new claim: sets its `volumeMode` to Block, and moves the pod's disk-backed
   * emptyDirs into memory.
   */
  convertVolumes?: boolean
  /** Names of the release's secrets. The CDH pulls images with `default/credential/registry`. */
  resources?: readonly string[]
  /** Of the helper, with its digest, where it runs as a container of the pod. */
  helperImage?: string
  algorithm?: InitdataAlgorithm
  /** Further annotations of the pod. They are not part of the initdata. */
  annotations?: Readonly<Record<string, string>>
  /** Changes the pod before anything is derived from it. Refusals keep the manifest's lines. */
  editPod?: (pod: Pod) => Pod
}

export type PreparedRelease = {
  /** The manifest's file with the annotation, to be deployed as it is. */
  podYaml: string
  policyRego: string
  initdataToml: string
  /** SHA-384 of the document, lower-case hex. */
  initdataSha384: string
  annotation: { name: string; value: string }
  /**
   * The entries for the release's publicEnv. The initdata determines everything that runs, so
   * nothing else is pinned. Go operators even refuse the pods of a release with a ContainerPolicy.
   */
  pins: Readonly<Record<string, string>>
  imageDigest: string
  /** The image's repository, `ghcr.io/org/app`; empty if the pod pulls it from several. */
  registry: string
  /** Variables that the CDH unseals with keys from the helper; `path` as in a refusal. */
  sealed: readonly { path: string; value: string }[]
  /** Includes the findings that an operator reports for this release's key requests. */
  findings: readonly Finding[]
}

/** Of a pod without sealed values. */
export const GUEST_FILES = guestFiles({ broker: false, credentials: false })

/**
 * @throws EigenxError CONFIG_INVALID, which names every field that has to change; INPUT_TOO_LARGE
 */
export function prepareRelease(input: PrepareInput): PreparedRelease {
  const { manifest: _manifest, claim: _claim, ...prepared } = prepareWithManifest(input)
  return prepared
}

type ToolkitInput = PrepareInput &
  Partial<Pick<VolumeContext, 'diskServer' | 'isSimulated'>> & { isTemplate?: IsTemplate }

/** `prepareRelease`, which also returns the manifest with the pod as `podYaml` has it, and its claim. */
export function prepareWithManifest(
  input: ToolkitInput,
): PreparedRelease & Pick<Draft, 'manifest' | 'claim'> {
  const { refuse, settle } = createRefusalReport()
  const parsed = parsePod(input.podYaml, input.workload, refuse)
  const draft = draftRelease(parsed, input, refuse)
  const { manifest, files, containers, app } = draft
  const policyRego = joinPolicy(EIGENX_RULES, draft.data)
  if (longestLine(policyRego) > MAX_POLICY_LINE)
    refuse('line-too-long', 'spec.containers', MAX_POLICY_LINE)
  settle(manifest.lineOf)
  if (policyRego.length > MAX_POLICY)
    throw inputTooLarge(
      'config',
      'policy.rego',
      MAX_POLICY,
      `the policy exceeds ${MAX_POLICY} characters`,
    )
  const initdataToml = stringifyInitdata({
    algorithm: input.algorithm ?? 'sha384',
    data: { ...files, 'policy.rego': policyRego },
  })
  const annotation = {
    name: INITDATA_ANNOTATION,
    value: encodeInitdata(utf8ToBytes(initdataToml)),
  }
  // Parse the output again, so that the pin covers the initdata as an operator reads it.
  const { initdata, pins, verdict } = describeInitdata(utf8ToBytes(annotation.value))
  const same = containers.filter(({ imageDigest }) => imageDigest === app?.imageDigest)
  const { document, path } = manifest.template
  const annotations = Object.entries(input.annotations ?? {}).map(([name, value]) => ({
    document,
    path: [...path, 'metadata', 'annotations', name],
    value,
  }))
  return {
    podYaml: [
      manifest.write(manifest.pod, annotation, [...draft.edits, ...annotations]),
      ...draft.added.map(writeNewYaml),
    ].join('---\n'),
    manifest,
    claim: draft.claim,
    policyRego,
    initdataToml,
    initdataSha384: bytesToHex(initdata.sha384),
    annotation,
    pins,
    imageDigest: app?.imageDigest ?? '',
    registry: app && same.every(({ registry }) => registry === app.registry) ? app.registry : '',
    sealed: brokerPort(files) === undefined ? [] : draft.sealed,
    findings: [
      ...draft.findings,
      ...checkSizes(manifest, annotation, policyRego, files),
      ...verdict.findings,
    ],
  }
}

/** The parts of a release; invalid if anything was refused. */
type Draft = Pick<PreparedRelease, 'sealed' | 'findings'> & {
  /** With the pod as it is to be deployed. */
  manifest: Manifest
  edits: readonly ManifestEdit[]
  /** Further objects for the manifest's file. */
  added: readonly object[]
  claim: ClaimRecord | undefined
  files: PrepareInput['files']
  containers: readonly PreparedContainer[]
  app: PreparedContainer | undefined
  data: JsonObject
}

function draftRelease(parsed: Manifest, input: ToolkitInput, refuse: Refuse): Draft {
  const { helperImage, appContainer, diskServer, isSimulated = false } = input
  const hasSidecar = helperImage !== undefined
  const edited = input.editPod?.(parsed.pod) ?? parsed.pod
  checkPod(edited, refuse, input.allowExecProbes === true)
  checkHostAliases(edited, refuse, input.guardedStart === true && input.pinHosts === true)
  const configOf = ({ image }: PodContainer) => ownValue(input.imageConfigs, image)
  const convert = input.convertVolumes === true
  const volume = planPersistentVolume(
    { ...parsed, pod: edited },
    { configOf, convert, hasSidecar, diskServer, isSimulated, refuse },
  )
  const guardTable = describeGuard(input, refuse)
  const isMarked = input.guardedStart === true
  // The marker takes the place of the guard's CDI device.
  const isGuarded = guardTable !== '' && !isMarked
  if (isGuarded && !volume) refuseCdiVariable({ ...parsed, pod: edited }, { configOf, refuse })
  const own = isGuarded ? requestGuardDevice(volume?.pod ?? edited) : (volume?.pod ?? edited)
  const pod = hasSidecar ? addHelper(own, helperImage, input.files['eigenx.toml'] ?? '') : own
  const written = allContainers(pod)
  if (new Set(written.map(({ name }) => name)).size !== written.length)
    refuse('names-twice', 'spec.containers')
  const guardsTpm = namedPlatform(input.files)?.cloudTpm !== undefined
  const makeContainers = (of: Pod, report: Refuse): PreparedContainer[] =>
    allContainers(of).map((item) =>
      makeContainer({ ...parsed, pod: of }, item, {
        config: configOf(item),
        tagDigest: ownValue(input.tagDigests, item.image),
        guardsTpm,
        refuse: report,
      }),
    )
  const unmarked = makeContainers(pod, refuse)
  for (const container of unmarked) refuseMarked(container, refuse)
  const start = isMarked
    ? planGuardedStart(
        { ...parsed, pod },
        unmarked,
        configOf,
        refuse,
        input.secretOf,
        input.isTemplate,
      )
    : undefined
  // Refusals are about the manifest as it was written.
  const containers = start ? makeContainers(start.pod, () => {}) : unmarked
  const app = containers.find(({ name }) => name === (appContainer ?? name))
  if (app === undefined)
    refuse('no-such-container', 'spec.containers', JSON.stringify(appContainer))

  const sealed = containers.flatMap(({ name, env }) =>
    Object.entries(env).flatMap(([variable, value]) =>
      isSealed(value) ? [{ path: `${name}.env.${variable}`, value }] : [],
    ),
  )
  const encrypted = written.filter((item) => configOf(item)?.isEncrypted === true)
  if (hasSidecar) for (const { path } of sealed) refuse('sealed-for-hub', path)
  if (hasSidecar && !Object.hasOwn(input.files, 'cdh.toml'))
    for (const { name } of encrypted) refuse('encrypted-for-hub', `${name}.image`)
  const hasCredentials = input.resources?.includes(REGISTRY_CREDENTIALS) === true
  const broker = !hasSidecar && (sealed.length > 0 || encrypted.length > 0)
  const table = volume && describeVolume(volume, containers, input.volumeCreate !== false)
  const given = {
    ...guestFiles({ broker, credentials: hasCredentials && !hasSidecar }),
    ...input.files,
  }
  const opensSealed = opensSecrets(given) || (broker && sealed.length > 0)

  const hosts = isMarked && input.pinHosts === true ? describeHosts(pod, refuse) : ''
  const volumes = planVolumes(
    { ...parsed, pod: start?.pod ?? pod },
    configOf,
    opensSealed,
    refuse,
    start?.pin,
    hosts !== '',
  )
  const guarded = start?.tableOf(volumes.pod)
  const ports = planPorts({ ...parsed, pod }, input, configOf, refuse)
  const tables = [
    table?.toml,
    guardTable,
    ports.toml,
    hosts,
    guarded && formatGuardTable(guarded, refuse),
  ]
  const files = appendTables(given, tables.join(''), refuse)
  const unpinnedMounts = (name: string): PolicyMount[] =>
    (volumes.mounts.get(name) ?? []).filter(
      ({ destination }) =>
        !guarded?.get(name)?.mounts.some((pin) => pin.destination === destination),
    )
  const deployed = new Map(containers.map((item) => [item.name, item.deployed]))
  const final = mapContainers(withoutGuardAliases(volumes.pod), (item) => {
    const container = { ...item, ...deployed.get(item.name) }
    return isMarked ? inlineVariables(parsed, container) : container
  })
  const entries = containers.map(({ name, data }) => {
    const mounts = volumes.mounts.get(name) ?? []
    return { ...data, mounts: volume ? markPlaceholders(volume, name, mounts, refuse) : mounts }
  })
  const imageCount = new Set(containers.map(({ imageDigest }) => imageDigest)).size
  const allowsReading = input.allowLogs === true || (input.logsTo ?? []).length > 0
  const allowsSwap = imageCount > 1 && (isMarked || input.allowImageSwap === true)
  return {
    manifest: { ...parsed, pod: final },
    edits: volume?.edits ?? [],
    added: volume?.server?.objects ?? [],
    claim: volume?.claim,
    files,
    containers,
    app,
    sealed,
    data: {
      ...policyData(pod, entries, allowsReading),
      shared_scratch: volumes.isShared,
      ...(allowsSwap && { image_swap: true }),
    },
    findings: [
      ...containers.flatMap((container) => container.findings),
      ...containers.flatMap((container) =>
        checkSealedVariables(pod, container, isGuarded, isMarked),
      ),
      ...(allowsReading ? [] : [reportDeniedLogs(pod, hasSidecar, isMarked)]),
      ...ports.findings,
      ...reportUnpinnedHosts(pod, containers, guarded, input.pinHosts === true),
      ...volumes.findings,
      ...(volume?.findings ?? []),
      ...(table?.findings ?? []),
      ...(imageCount > 1 && !allowsSwap
        ? [finding('SEVERAL_IMAGES', 'pod.yaml#spec.containers', imageCount)]
        : []),
      ...unmarked.flatMap((item) => findHostScripts(item, unpinnedMounts(item.name))),
      ...(hasSidecar ? HELPER_NEEDS : []),
      ...(hasCredentials ? checkCredentials(files, hasSidecar) : []),
    ],
  }
}

function appendTables(
  files: PrepareInput['files'],
  tables: string,
  refuse: Refuse,
): PrepareInput['files'] {
  const written = readHelperConfig(files)
  if (written.volume !== undefined) refuse('volume-table', WHOLE_FILE)
  if (written[GUARD_TABLE] !== undefined) refuse('guard-table', WHOLE_FILE)
  const config = files['eigenx.toml']
  if (tables !== '' && `${config}${tables}`.length > MAX_HELPER_CONFIG)
    refuse('guard-table-size', WHOLE_FILE, tables.length, MAX_HELPER_CONFIG)
  return config === undefined ? files : { ...files, 'eigenx.toml': config + tables }
}

const ownValue = <T>(
  record: Readonly<Record<string, T>> | undefined,
  key: string,
): T | undefined => (record !== undefined && Object.hasOwn(record, key) ? record[key] : undefined)

export type InitdataDescription = {
  initdata: Initdata
  pins: Readonly<Record<string, string>>
  /** An operator's findings about the initdata, for a release that pins it. */
  verdict: PolicyVerdict
}

/**
 * The pins of existing initdata, and the findings that remain under those pins.
 * @throws EigenxError INITDATA_INVALID
 */
export function describeInitdata(received: Uint8Array): InitdataDescription {
  const initdata = parseInitdata(received)
  const initdataSha384 = bytesToHex(initdata.sha384)
  const demand: ReleaseDemand = {
    imageDigest: '',
    additionalImages: [],
    initdataSha384: [initdataSha384],
    minBinding: undefined,
    containerPolicy: { args: [], cmdOverride: [], env: {}, envOverride: {}, restartPolicy: '' },
  }
  const verdict = judgePolicy({ initdata, demand, allowDigestOnly: false })
  return { initdata, pins: { [PIN_KEYS.initdata]: initdataSha384 }, verdict }
}

function policyData(pod: Pod, containers: readonly JsonObject[], allowLogs: boolean): JsonObject {
  // kubelet adds the API server's variables in any case.
  const links = pod.enableServiceLinks === false ? 'kubernetes_links' : 'service_links'
  return {
    format: EIGENX_POLICY_FORMAT,
    containers,
    env_patterns: ['hostname', links],
    sysctls: Object.fromEntries(
      (pod.securityContext?.sysctls ?? []).map(({ name, value }) => [normalizeSysctl(name), value]),
    ),
    request_defaults: { ReadStreamRequest: allowLogs },
  }
}
