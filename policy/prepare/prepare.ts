/**
 * `release prepare`: from a pod manifest and the guest's configuration files to everything a
 * release needs: the policy.rego with our rules, the initdata document, the annotation, and the
 * values to put on chain.
 *
 * Offline and deterministic: the same input gives the same bytes. What an image brings along
 * (entrypoint, variables, working directory, user) is not known offline, so it is either written in
 * the manifest or given as the image's configuration; a command is never guessed.
 * @module
 */

import { bytesToHex, utf8ToBytes } from '../../sdk/bytes.ts'
import {
  encodeInitdata,
  INITDATA_ANNOTATION,
  parseInitdata,
  stringifyInitdata,
} from '../initdata/parse.ts'
import type { JsonObject } from '../json.ts'
import { brokerPort, opensSecrets } from '../judge/guest-files.ts'
import { judgePolicy } from '../judge/judge.ts'
import { PIN_KEYS } from '../judge/release.ts'
import { EIGENX_POLICY_FORMAT } from '../read/eigenx-data.ts'
import { joinPolicy } from '../read/rego.ts'
import { EIGENX_RULES } from '../rule-sets/eigenx/rules.ts'
import type {
  Finding,
  Initdata,
  InitdataAlgorithm,
  PolicyVerdict,
  ReleaseDemand,
} from '../types.ts'
import {
  type ImageConfig,
  makeContainer,
  type PreparedContainer,
  SERVICE_ACCOUNT,
} from './container.ts'
import { addHelper, HELPER_NEEDS } from './helper.ts'
import { checkPod, type Manifest, parsePod, podRefusal, withLine } from './pod.ts'
import type { Pod, PodContainer } from './pod-spec.ts'

export type PrepareInput = {
  podYaml: string
  /** Other files of `[data]`: `eigenx.toml`, and `aa.toml` or `cdh.toml` of your own. */
  files: Readonly<Record<string, string>>
  /** Which workload of the file, by its name or as `Kind/name`. */
  workload?: string
  /** Image as written in the manifest -> its configuration. */
  imageConfigs?: Readonly<Record<string, ImageConfig>>
  /** The container that the release is about; the first one by default. */
  appContainer?: string
  /** The host may read the containers' output (`kubectl logs`). */
  allowLogs?: boolean
  /** Of the helper, with its digest, where it runs as a container of the pod. */
  helperImage?: string
  algorithm?: InitdataAlgorithm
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
   * What belongs into the release's publicEnv. The document says all about what runs, so nothing
   * else is pinned; Go operators even refuse pods of a release with a ContainerPolicy.
   */
  pins: Readonly<Record<string, string>>
  imageDigest: string
  /** Where the image is from, `ghcr.io/org/app`; empty where the pod has it from several places. */
  registry: string
  /** Variables that the guest's hub opens with the helper's answers; `path` as in a refusal. */
  sealed: readonly { path: string; value: string }[]
  /** Also what an operator finds who is asked for this release's keys. */
  findings: readonly Finding[]
}

/**
 * Both are always written: a guest without them takes its host's.
 * @param broker - URL of the key broker for the guest's hub; the helper in the guest's image is one.
 *   Evidence, which is all that the helper wants of the agent, needs none.
 */
const guestFiles = (broker = '') => ({
  'aa.toml': broker === '' ? '[token_configs]\n' : `[token_configs.kbs]\nurl = "${broker}"\n`,
  'cdh.toml': `socket = "unix:///run/confidential-containers/cdh.sock"
credentials = []

[kbc]
name = "${broker === '' ? 'offline_fs_kbc' : 'cc_kbc'}"
url = "${broker}"
`,
})

/** Of a pod without sealed values. */
export const GUEST_FILES = guestFiles()
const BROKER = 'http://127.0.0.1:8009'

/**
 * Bytes of a policy's line for agents since Kata 3.30 (`src/agent/policy/src/policy.rs`,
 * POLICY_MAX_COL, which counts the line's end). Each variable has its line.
 */
const MAX_LINE = 64 * 1024 - 1

/** @throws EigenxError CONFIG_INVALID, INPUT_TOO_LARGE */
export function prepareRelease(input: PrepareInput): PreparedRelease {
  const parsed = parsePod(input.podYaml, input.workload)
  const manifest = { ...parsed, pod: input.editPod?.(parsed.pod) ?? parsed.pod }
  try {
    return prepareManifest(manifest, input)
  } catch (error) {
    throw withLine(error, manifest.lineOf)
  }
}

function prepareManifest(manifest: Manifest, input: PrepareInput): PreparedRelease {
  const { helperImage } = input
  const pod = helperImage === undefined ? manifest.pod : addHelper(manifest.pod, helperImage)
  checkPod(pod)
  const written = [...pod.containers, ...(pod.initContainers ?? [])]
  const prepared = written.map((item) =>
    makeContainer({ ...manifest, pod }, item, input.imageConfigs?.[item.image]),
  )
  const sealed = prepared.flatMap(({ name, env }) =>
    Object.entries(env).flatMap(([variable, value]) =>
      value.startsWith('sealed.') ? [{ path: `${name}.env.${variable}`, value }] : [],
    ),
  )
  if (sealed[0] !== undefined && helperImage !== undefined)
    throw podRefusal('sealed-for-hub', sealed[0].path)
  const encrypted = written.find((item) => input.imageConfigs?.[item.image]?.isEncrypted === true)
  const hasOwnHub = Object.hasOwn(input.files, 'cdh.toml')
  if (encrypted !== undefined && helperImage !== undefined && !hasOwnHub)
    throw podRefusal('encrypted-for-hub', `${encrypted.name}.image`)
  const needsBroker = sealed.length > 0 || encrypted !== undefined
  const files = { ...(needsBroker ? guestFiles(BROKER) : GUEST_FILES), ...input.files }
  const opensSealed = opensSecrets(files) || sealed.length > 0
  const app = findApp(prepared, input.appContainer)
  const data = {
    ...policyData(pod, prepared, input.allowLogs === true),
    shared_scratch: sharesVolumes(pod, written, opensSealed),
  }
  const policyRego = joinPolicy(EIGENX_RULES, data)
  if (policyRego.split('\n').some((line) => utf8ToBytes(line).length > MAX_LINE))
    throw podRefusal('line-too-long', 'spec.containers')
  const initdataToml = stringifyInitdata({
    algorithm: input.algorithm ?? 'sha384',
    data: { ...files, 'policy.rego': policyRego },
  })
  const annotation = {
    name: INITDATA_ANNOTATION,
    value: encodeInitdata(utf8ToBytes(initdataToml)),
  }
  // Read back what was written: the pin is that of the document as an operator reads it.
  const { initdata, pins, verdict } = describeInitdata(utf8ToBytes(annotation.value))
  return {
    podYaml: manifest.write(withoutTags(pod, prepared), annotation),
    policyRego,
    initdataToml,
    initdataSha384: bytesToHex(initdata.sha384),
    annotation,
    pins,
    imageDigest: app.imageDigest,
    registry: findRegistry(app, prepared),
    sealed: brokerPort(files) === undefined ? [] : sealed,
    findings: [
      ...prepared.flatMap((container) => container.findings),
      ...(helperImage === undefined ? [] : HELPER_NEEDS),
      ...verdict.findings,
    ],
  }
}

export type InitdataDescription = {
  initdata: Initdata
  pins: Readonly<Record<string, string>>
  /** How an operator judges the document for a release that pins it. */
  verdict: PolicyVerdict
}

/**
 * The pins of an existing document, and what is left to say where a release has them.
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

/**
 * Is a volume outside of the guest's own memory? The guest opens every file at the top of such a
 * one that begins with `sealed.`, whoever wrote it (kata-agent, `unseal_file`). The sealed values of
 * a pod stand in its manifest, so a host or a visitor could have them opened into a volume.
 */
function sharesVolumes(pod: Pod, written: readonly PodContainer[], opensSealed: boolean): boolean {
  const volumes = new Map((pod.volumes ?? []).map((volume) => [volume.name, volume]))
  const mounts = written.flatMap((container) => container.volumeMounts ?? [])
  const shared = mounts.find(({ name, mountPath }) => {
    const volume = volumes.get(name)
    // The token that a cluster adds to every pod: the agent leaves a copied folder of that name out.
    const isToken = volume?.projected !== undefined && mountPath === SERVICE_ACCOUNT
    return volume?.emptyDir?.medium !== 'Memory' && !isToken
  })
  if (shared !== undefined && opensSealed)
    throw podRefusal('sealed-in-volume', `spec.volumes.${shared.name.slice(0, 64)}`)
  return shared !== undefined
}

/**
 * containerd shows the guest the image as the manifest names it, and no rule of ours lets a tag
 * stand beside a digest.
 */
function withoutTags(pod: Pod, prepared: readonly PreparedContainer[]): Pod {
  const images = new Map(prepared.map(({ name, data }) => [name, String(data.image)]))
  const rename = (item: PodContainer) => ({ ...item, image: images.get(item.name) ?? item.image })
  const { containers, initContainers, ...rest } = pod
  return {
    ...rest,
    ...(initContainers && { initContainers: initContainers.map(rename) }),
    containers: containers.map(rename),
  }
}

function findRegistry(app: PreparedContainer, prepared: readonly PreparedContainer[]): string {
  const others = prepared.filter((item) => item.imageDigest === app.imageDigest)
  return others.every((item) => item.registry === app.registry) ? app.registry : ''
}

function findApp(prepared: readonly PreparedContainer[], name: string | undefined) {
  const app = name === undefined ? prepared[0] : prepared.find((item) => item.name === name)
  if (app !== undefined) return app
  throw podRefusal('no-such-container', 'spec.containers', JSON.stringify(name))
}

function policyData(
  pod: Pod,
  prepared: readonly PreparedContainer[],
  allowLogs: boolean,
): JsonObject {
  // kubelet adds the API server's variables in any case.
  const links = pod.enableServiceLinks === false ? 'kubernetes_links' : 'service_links'
  return {
    format: EIGENX_POLICY_FORMAT,
    containers: prepared.map((container) => container.data),
    env_patterns: ['hostname', links],
    sysctls: Object.fromEntries(
      (pod.securityContext?.sysctls ?? []).map(({ name, value }) => [name, value]),
    ),
    request_defaults: { ReadStreamRequest: allowLogs },
  }
}
