/**
 * Evaluates a pod's initdata against a release: may this pod get the release's keys?
 *
 * A pod is allowed in one of three ways, strongest first:
 * - **initdata**: the release pins SHA-384 of the whole decoded document. The developer approved
 *   exactly this document, so most findings become warnings. The exceptions are in `UNPINNABLE`,
 *   such as a missing policy, or a line `default X := true` that gives the host control (other
 *   spellings of such a rule are not searched for, since the developer signed them). The document
 *   must also not contradict the release's ContainerPolicy.
 * - **container-policy**: the rules are known and pin images, every container is one of the
 *   release, and the command and environment of each are pinned: the app's by ContainerPolicy.args
 *   and .env, the command of further ones by their hash in EIGENX_TEE_IMAGES. The pod's deployer
 *   wrote policy_data, so everything else in it that can change the program is refused: scratch
 *   mounts, through which one container could write the code of another, sysctls, and a working
 *   directory other than `/`. User ids, capabilities, a read-only root, and how many containers run
 *   the same command remain the deployer's choice.
 * - **digest-only**: as before, but commands or variables are not pinned. The operator must allow
 *   this, and the grant gets a mark.
 *
 * ContainerPolicy applies to the containers that run the release's image, not to the sandbox or to
 * additional images. `args` is the whole command (entrypoint and arguments), compared exactly;
 * `cmdOverride` alone is satisfied only by a command that consists of it, and beside `args` must be
 * its end; `env` and `envOverride` must be contained in the container's environment.
 * `restartPolicy` exists nowhere in a Kata policy: without an initdata pin it is refused by name.
 * @module
 */

import { bytesToHex } from '../../sdk/bytes.ts'
import { finding, withSeverity } from '../findings.ts'
import { analysePolicyOf } from '../read/analyse.ts'
import { findRuleSet } from '../rule-sets/known.ts'
import type {
  Finding,
  Initdata,
  PolicyAnalysis,
  PolicyContainer,
  PolicyVerdict,
  ReleaseDemand,
} from '../types.ts'
import {
  checkCodeVariables,
  checkCommands,
  checkContainerPolicy,
  checkEnvironment,
  isPause,
} from './container.ts'
import { checkContainerGuard, listLogRecipients } from './container-guard.ts'
import { applyGuardedStart } from './guarded-start.ts'
import { checkGuestFiles } from './guest-files.ts'
import { opensSecrets } from './guest-settings.ts'
import { PIN_KEYS } from './release.ts'
import { checkVolume, nameVolumeMounts } from './volume.ts'

export type JudgeInput = {
  /** The pod's initdata, from `parseInitdata`. */
  initdata: Initdata
  /** What the release requires of its pods. */
  demand: ReleaseDemand
  /** The operator serves releases whose commands nothing pins. */
  allowDigestOnly: boolean
}

type Unparsed = Pick<Initdata, 'sha384' | 'toml'>

/**
 * Without a pin, any host chooses the initdata that operators analyse. genpolicy writes about
 * 100 KiB for a large pod, and `release prepare` always pins.
 */
export const MAX_UNPINNED_INITDATA = 512 * 1024

const INITDATA_PATH = 'initdata'
const POLICY_FILE = 'policy.rego'

/**
 * The findings about an initdata's files that do not depend on a release.
 * @param find As in `analysePolicy`.
 * @param maxGuardedPolicy Limits `applyGuardedStart`, which changes findings but no verdict: guarded
 *   start is refused without a pin whatever its result, and none of its findings is `UNPINNABLE`.
 */
export function analyseFiles(
  files: Initdata['data'],
  find = findRuleSet,
  maxGuardedPolicy?: number,
): Pick<PolicyVerdict, 'analysis' | 'findings'> {
  // The checks share parsed files through this copy, so an operator's cache does not retain them.
  const data = { ...files }
  const read = data[POLICY_FILE] === undefined ? undefined : analysePolicyOf(data, find)
  // The policy lets the host read the streams, but a guest that gets the key writes only ciphertext.
  const analysis =
    read && listLogRecipients(data).length > 0 ? { ...read, logsReadable: false } : read
  const findings = [
    ...checkGuestFiles(data),
    ...checkVolume(data),
    ...checkContainerGuard(data),
    ...(analysis
      ? nameVolumeMounts(data, analysis)
      : [finding('POLICY_MISSING', `${INITDATA_PATH}#data`)]),
  ]
  // Sealed values are public in the manifest. A host that can set a variable or upload a file to
  // the app could have one unsealed there.
  const opened = findings.find(
    ({ code, severity }) =>
      code === 'OTHERS_MAY_SEAL' || (code === 'HOST_FILES' && severity === 'refuse'),
  )
  if (opened !== undefined && opensSecrets(data))
    findings.push(finding('HOST_OPENS_SECRETS', opened.path))
  return { analysis, findings: applyGuardedStart(data, analysis, findings, maxGuardedPolicy) }
}

/** @param find As in `analysePolicy`. */
export function judgePolicy(input: JudgeInput, find = findRuleSet): PolicyVerdict {
  return judgeAnalysed(input, analyseFiles(input.initdata.data, find))
}

/** The refusal of initdata that lacks a required pin. It needs only the hash and the size. */
export function judgePin(demand: ReleaseDemand, initdata: Unparsed): PolicyVerdict | undefined {
  const isPinned = demand.initdataSha384.includes(bytesToHex(initdata.sha384))
  const findings = isPinned ? [] : checkInitdataPin(demand, initdata)
  return findings.length === 0 ? undefined : verdict(findings, undefined, undefined)
}

/** @param observed - `analyseFiles` of this initdata, which several releases can share. */
export function judgeAnalysed(
  input: JudgeInput,
  observed: ReturnType<typeof analyseFiles>,
): PolicyVerdict {
  const { analysis } = observed
  const sha384 = bytesToHex(input.initdata.sha384)
  if (input.demand.initdataSha384.includes(sha384)) return evaluatePinned(input.demand, observed)
  const findings: Finding[] = [
    ...checkInitdataPin(input.demand, input.initdata),
    ...observed.findings.map((found) => refuseUnlessPinned(found)),
  ]
  // Under unknown rules, or rules that let the host choose images, policy_data proves nothing about
  // what runs.
  if (analysis?.rules === undefined || analysis.rules.pinsImage === false)
    return verdict(findings, undefined, analysis)
  const containers = identifyImages(analysis, input.demand)
  findings.push(...checkImages(containers, input.demand))
  findings.push(...checkLogs(analysis, input.demand), ...checkRestartPolicy(input.demand))
  const own = appContainers(containers, input.demand)
  findings.push(...checkContainerPolicy(own, input.demand.containerPolicy))
  const running = containers.filter((container) => !isPause(container))
  findings.push(...checkCodeVariables(running, input.demand))
  const unpinned = [
    ...checkCommands(running, input.demand),
    ...checkEnvironment(running, input.demand),
  ]
  if (unpinned.length === 0) return verdict(findings, 'container-policy', analysis)
  if (!input.allowDigestOnly) return verdict([...findings, ...unpinned], undefined, analysis)
  const marks = unpinned.map((found): Finding => ({ ...found, severity: 'warn' }))
  return verdict([...findings, ...marks], 'digest-only', analysis)
}

/** The only place that decides: allowed when nothing refuses. */
function verdict(
  findings: readonly Finding[],
  pinnedBy: PolicyVerdict['pinnedBy'],
  analysis: PolicyAnalysis | undefined,
): PolicyVerdict {
  const allowed = pinnedBy !== undefined && !findings.some(isRefusal)
  return { allowed, pinnedBy: allowed ? pinnedBy : undefined, findings, analysis }
}

function evaluatePinned(
  required: ReleaseDemand,
  { analysis, findings }: ReturnType<typeof analyseFiles>,
): PolicyVerdict {
  const contradictions =
    analysis === undefined
      ? []
      : checkContainerPolicy(appContainers(analysis.containers, required), required.containerPolicy)
  return verdict(
    [
      finding('INITDATA_PINNED', INITDATA_PATH),
      // The developer approved these. They stay visible, because a pinned weakness is still one.
      ...findings.map((found): Finding => downgradeToWarning(found)),
      ...contradictions,
    ],
    'initdata',
    analysis,
  )
}

/**
 * Findings that refuse even a pinned document, because the document then does not determine what
 * runs. If a file is missing, the host's own copy is used. Some files, settings, `default` lines
 * and withdrawn rule sets let the host or a registry choose.
 */
const UNPINNABLE: ReadonlySet<string> = new Set([
  'POLICY_MISSING',
  'HOST_POWER',
  'HOST_OPENS_SECRETS',
  'RULES_WITHDRAWN',
  'INITDATA_FILE_UNKNOWN',
  'INITDATA_FILE_MISSING',
  'INITDATA_FILE_MALFORMED',
  'GUEST_SETTING_REFUSED',
])

const isRefusal = (found: Finding) => found.severity === 'refuse'

function downgradeToWarning(found: Finding): Finding {
  if (!isRefusal(found) || UNPINNABLE.has(found.code)) return found
  return withSeverity(found, 'warn')
}

/**
 * Harmless if the developer pinned them. Chosen by the deployer, they can make a pinned command run
 * other files, or expose its output or the guest's loopback ports.
 */
const ONLY_IF_PINNED: ReadonlySet<string> = new Set([
  'GUARDED_START',
  'LOG_RECIPIENT',
  'PERSISTENT_VOLUME',
  'SCRATCH_MOUNT',
  'SYSCTL',
  'VOLUME_DEVICE',
  'WORKING_DIRECTORY',
])

function refuseUnlessPinned(found: Finding): Finding {
  if (!ONLY_IF_PINNED.has(found.code)) return found
  const effect = found.code === 'LOG_RECIPIENT' ? '' : ', and it can change what the command runs'
  const message = `${found.message} Nothing in the release fixes that${effect}: set ${PIN_KEYS.initdata}.`
  return { ...found, severity: 'refuse', message }
}

/** If a release pins initdata, any other document is refused, however strict its policy. */
function checkInitdataPin(required: ReleaseDemand, { sha384, toml }: Unparsed): readonly Finding[] {
  if (required.initdataSha384.length === 0)
    return toml.length > MAX_UNPINNED_INITDATA
      ? [finding('POLICY_TOO_LARGE:unpinned', INITDATA_PATH, MAX_UNPINNED_INITDATA)]
      : []
  return [
    finding(
      'INITDATA_NOT_PINNED',
      INITDATA_PATH,
      required.initdataSha384.length,
      bytesToHex(sha384).slice(0, 16),
    ),
  ]
}

/**
 * Under dm-verity rules an image's name is not enforced, only the root hashes of its layers. A
 * container then has the release image with those hashes, or no known image.
 */
function identifyImages(
  analysis: PolicyAnalysis,
  required: ReleaseDemand,
): readonly PolicyContainer[] {
  if (analysis.rules?.pinsImage !== 'dm-verity') return analysis.containers
  const byRoots = new Map(
    Object.entries(required.layerRoots ?? {}).map(([digest, roots]) => [roots.join(':'), digest]),
  )
  return analysis.containers.map((container) => {
    const digest = byRoots.get(container.layerRoots.join(':'))
    const { image, ...rest } = container
    const reference = image?.reference ?? ''
    return digest === undefined ? rest : { ...rest, image: { reference, digest } }
  })
}

/** Containers that run the release's image. */
function appContainers(
  containers: readonly PolicyContainer[],
  required: ReleaseDemand,
): readonly PolicyContainer[] {
  return containers.filter(
    (container) => !container.isSandbox && container.image?.digest === required.imageDigest,
  )
}

function checkImages(
  containers: readonly PolicyContainer[],
  required: ReleaseDemand,
): readonly Finding[] {
  const findings = containers.flatMap((container) => checkImage(container, required))
  if (appContainers(containers, required).length > 0) return findings
  return [...findings, finding('RELEASE_IMAGE_ABSENT', POLICY_FILE, required.imageDigest)]
}

function checkImage(container: PolicyContainer, required: ReleaseDemand): readonly Finding[] {
  const digest = container.image?.digest
  if (digest === undefined) return [finding('LAYERS_NOT_IN_RELEASE', `${container.path}.storages`)]
  if (digest === required.imageDigest || required.additionalImages.includes(digest)) return []
  return [finding('IMAGE_NOT_IN_RELEASE', container.path, digest)]
}

function checkLogs(analysis: PolicyAnalysis, required: ReleaseDemand): readonly Finding[] {
  if (!analysis.logsReadable) return []
  const found = finding(
    'LOGS_READABLE',
    `${POLICY_FILE}#policy_data.request_defaults.ReadStreamRequest`,
  )
  return [required.allowLogs === true ? { ...found, severity: 'info' } : found]
}

function checkRestartPolicy(required: ReleaseDemand): readonly Finding[] {
  if (required.containerPolicy.restartPolicy === '') return []
  return [finding('CONTAINER_POLICY_INEXPRESSIBLE', 'release.containerPolicy.restartPolicy')]
}
