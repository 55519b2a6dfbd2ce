/**
 * Assesses one initdata document. It passes only if every part of it is understood, and nothing but
 * its images and what is shown for review decides what runs. Pure.
 *
 * Any agent policy has an `analysis`, which is an outline. Only one whose rules are known also has
 * a `policy`, with every field. The container guard is a hook in the guest that runs before each
 * container starts. The guard table, in the initdata, lists the variables and files that it adds.
 * @module
 */
import { type EigenxConfig, parseStoredEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { type GuardTable, readGuardTable } from '../../policy/guard-table.ts'
import { listLogRecipients } from '../../policy/judge/container-guard.ts'
import { analyseFiles } from '../../policy/judge/judge.ts'
import { describePorts } from '../../policy/open-ports.ts'
import { readPolicyData } from '../../policy/read/policy-data.ts'
import type { Finding, Initdata, PolicyAnalysis } from '../../policy/types.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { unlessRefused } from '../../sdk/errors.ts'
import type { FileContents } from '../chain/disclosed-files.ts'
import {
  describeContainer,
  findHiddenCode,
  listSharedPaths,
  markFillable,
  type PodContext,
  reviewAccess,
} from './container.ts'
import { listFileSettings } from './file-settings.ts'
import { applyGuard } from './guarded.ts'
import { listHelperAccess, mayRemoveFilter } from './helper-access.ts'
import { type Label, type Line, PHRASES } from './labels.ts'
import { BoundedPolicyData, type Container, type PolicyData } from './policy-data.ts'
import { assumeKnownSidecar, UNKNOWN_SIDECAR } from './sidecar.ts'
import { rewordForUsers } from './user-texts.ts'
import { parseVariable } from './variables.ts'
import { type Detail, failed, type Review, reviewOf, unknown, type Verdict } from './verdict.ts'
import {
  applyVolume,
  describeDiskServer,
  groupVolumePaths,
  isReviewedAsPlaceholder,
} from './volume.ts'

/** An initdata document without its inflated text, of which a long history would hold too much. */
export type Workload = {
  sha384: string
  /** `algorithm:hex`, as an attestation names it. */
  digest: string
  images: readonly string[]
  /** Empty unless the policy is understood. */
  containers: readonly Container[]
  pod: PodContext
  /** The settings of the whole pod that `--strict` puts up for review. */
  settings: readonly Line[]
  config: EigenxConfig | undefined
  logRecipients: readonly string[]
  /** Everything that decides what its pods run. */
  runs: readonly Detail[]
  warnings: readonly string[]
  /** Why it cannot pass, whatever the user accepts. */
  problem: Verdict | undefined
  reviews: readonly Review[]
}

/** Our rule sets that the assessment knows, and whether each enforces `env_shapes`. */
export const RULE_SET_VERSIONS: ReadonlyMap<string, boolean> = new Map([
  ['2', false],
  ['3', false],
  ['4', true],
  ['5', true],
])
/** Operators refuse these findings in unpinned initdata. Here each is assessed by its field. */
const ASSESSED_BY_FIELD: ReadonlySet<string> = new Set([
  'BOOT_VALUES',
  'ENV_OPEN',
  'EXEC_ALLOWED',
  'GUEST_SETTING_NOT_PINNED',
  'HOST_FILE',
  'HOST_FILES',
])
/** Refusals that make a release `failed`. Any other makes it `unknown`. */
const WAYS_IN: ReadonlySet<string> = new Set([
  'GUARD_NOT_ENFORCED',
  'HOST_OPENS_SECRETS',
  'HOST_POWER',
  'IMAGE_CONTRADICTS',
  'IMAGE_NOT_PINNED',
  'IMAGE_SWAP',
  'RULES_WITHDRAWN',
  'SYSCTL',
  'VOLUME_IN_HOST_FOLDER',
  'WORKING_DIRECTORY',
])

/**
 * Assesses an initdata document: what its pods run, what the user must review, and why it cannot pass.
 * @param files - The contents of pinned files, as far as they are known.
 */
export function toWorkload(
  { sha384, algorithm, digest, data }: Initdata,
  files: FileContents = new Map(),
): Workload {
  const { analysis, findings } = analyseFiles(data)
  const policy = readPolicy(data, analysis)
  const config = unlessRefused(() => parseStoredEigenxToml(data['eigenx.toml'] ?? ''))
  const hasGuardedStart = findings.some(({ code }) => code === 'GUARDED_START')
  const guardTable = hasGuardedStart ? readGuardTable(data) : undefined

  const { containers, pod, containerDetails } = assessContainers(
    analysis,
    policy,
    config,
    guardTable,
    files,
  )
  const reportedFindings = findings
    .filter(({ code }) => !ASSESSED_BY_FIELD.has(code))
    .map(rewordForUsers)
  const guestSettings = listGuestSettings(data, findings)
  const settings = [
    ...listOlderRules(analysis, findings),
    ...listPolicySettings(analysis, policy),
    ...listUnguarded(containers, config),
    ...listFileSettings(data, config),
  ]

  // `runs` lists everything that decides what the pods run.
  const runs = [
    ...containerDetails,
    ...describePolicy(analysis, policy),
    describeOpenPorts(config, guardTable, policy),
    ...listHelperAccess(config, guardTable, policy?.containers),
    ...describeSocket(config),
    ...describeDiskServer(config?.volume),
    ...linesOf('eigenx.toml', data),
    ...guestSettings,
    ...describeRefusals(reportedFindings),
  ]

  return {
    sha384: bytesToHex(sha384),
    digest: `${algorithm}:${bytesToHex(digest)}`,
    images: listImages(analysis),
    containers,
    pod,
    settings,
    config,
    logRecipients: listLogRecipients(data),
    runs,
    warnings: listWarnings(reportedFindings, analysis),
    problem: findProblem(reportedFindings, analysis, policy ? containers : undefined, config),
    reviews: listReviews(containers, pod, guestSettings),
  }
}

/** Returns the containers and their pod as reviews show them, and the details of what really starts. */
function assessContainers(
  analysis: PolicyAnalysis | undefined,
  policy: PolicyData | undefined,
  config: EigenxConfig | undefined,
  guardTable: GuardTable | undefined,
  files: FileContents,
): { containers: readonly Container[]; pod: PodContext; containerDetails: Detail[] } {
  // The policy declares placeholder mounts, which the guest replaces with the volume's mounts.
  const withPlaceholders = policy?.containers ?? []
  const withVolume = applyVolume(withPlaceholders, config?.volume)
  const started = applyGuard(markFillable(withVolume), guardTable, files)

  // Reviews of some volumes show the placeholders, because users have stored those reviews' hashes.
  const reviewed = isReviewedAsPlaceholder(config?.volume)
    ? applyGuard(markFillable(withPlaceholders), guardTable, files)
    : started
  const pod = podContextOf(reviewed, analysis, config)

  const containerDetails = policy
    ? started.flatMap((container) => describeContainer(container, pod))
    : listOutlines(analysis).flatMap(outlineContainer)
  return { containers: reviewed, pod, containerDetails }
}

const listOutlines = (analysis?: PolicyAnalysis): PolicyAnalysis['containers'] =>
  analysis?.containers.filter(({ isSandbox }) => !isSandbox) ?? []

const listImages = (analysis?: PolicyAnalysis): string[] =>
  listOutlines(analysis).map(
    ({ image }) => image?.reference ?? 'an image that the policy does not name',
  )

function podContextOf(
  containers: readonly Container[],
  analysis?: PolicyAnalysis,
  config?: EigenxConfig,
): PodContext {
  return {
    enforcesShapes: RULE_SET_VERSIONS.get(analysis?.rules?.version ?? '') === true,
    volumePaths: config?.volume?.mounts.map(({ path }) => path) ?? [],
    sharedPaths: listSharedPaths(containers, config?.volume ? groupVolumePaths(config.volume) : []),
    isWalletDerived: config?.mnemonic === 'derived',
  }
}

/** What can be said of a container whose policy is not understood. */
function outlineContainer({ image, args, env }: PolicyAnalysis['containers'][number]): Detail[] {
  return [
    ['image', image?.reference ?? 'not named'],
    ['command', JSON.stringify(args)],
    ...env.map((variable): Detail => ['variable', variable]),
  ]
}

function describeOpenPorts(
  config?: EigenxConfig,
  guardTable?: GuardTable,
  policy?: PolicyData,
): Detail {
  // All ports count as open without the guard, or if a container could remove its packet filter.
  const isFilterKept =
    guardTable &&
    policy?.containers.every(({ capabilities }) => !capabilities.some(mayRemoveFilter))
  return ['open ports', describePorts(isFilterKept ? config?.containerGuard?.openPorts : undefined)]
}

function describeRefusals(findings: readonly Finding[]): Detail[] {
  return findings
    .filter(({ severity }) => severity === 'refuse')
    .map(({ code, path, message }): Detail => [code, `${path}: ${message}`])
}

function listWarnings(findings: readonly Finding[], analysis?: PolicyAnalysis): string[] {
  const warnings = findings
    .filter(({ severity }) => severity === 'warn')
    .map(({ code, message }) => `${code}: ${message}`)
  if (analysis?.logsReadable) warnings.push('The host can read whatever the app prints.')
  return warnings
}

function listReviews(
  containers: readonly Container[],
  pod: PodContext,
  guestSettings: Line[],
): Review[] {
  const accessReviews = containers.flatMap((container) => reviewAccess(container, pod) ?? [])
  if (guestSettings.length === 0) return accessReviews

  const question = 'These files change how the guest pulls images or opens secrets. Is that safe?'
  return [...accessReviews, reviewOf(question, guestSettings)]
}

function readPolicy(data: Initdata['data'], analysis?: PolicyAnalysis): PolicyData | undefined {
  const { name, version = '' } = analysis?.rules ?? {}
  if (name !== 'eigenx-tee' || !RULE_SET_VERSIONS.has(version)) return undefined
  return readPolicyData(data, BoundedPolicyData)
}

/** @param containers - `undefined` if the policy is not understood. */
function findProblem(
  findings: readonly Finding[],
  analysis: PolicyAnalysis | undefined,
  containers: readonly Container[] | undefined,
  config: EigenxConfig | undefined,
): Verdict | undefined {
  // Under unknown rules, the findings about the policy's data prove nothing either way.
  if (analysis?.rules === undefined || findings.some(({ code }) => code === 'RULES_UNREVIEWED'))
    return unknown('has an agent policy whose rules this version does not know')

  const refusals = findings.filter(({ severity }) => severity === 'refuse')
  const way = refusals.find(({ code }) => WAYS_IN.has(code))
  if (way !== undefined)
    return failed(`leaves the host a way in: ${way.message.replace(/\.$/, '')}`)
  const padded = refusals.find(({ code }) => code === 'ENV_NAME_PADDED')
  if (padded !== undefined)
    return failed(`disguises a variable: ${padded.message.replace(/\.$/, '')}`)

  // An unknown HTTPS sidecar is left out at first: it has a verdict of its own, which advises an update.
  const hidden = containers?.map(assumeKnownSidecar).map(findHiddenCode).find(Boolean)
  if (hidden !== undefined) return failed(hidden)
  const hasUnknownSidecar = containers?.some(
    (container) => container.guarded?.mayHaveSidecar && findHiddenCode(container),
  )
  if (hasUnknownSidecar) return UNKNOWN_SIDECAR

  if (containers === undefined || refusals.length > 0)
    return unknown('has a setting that this version cannot assess')
  return config === undefined ? unknown('has no eigenx.toml that this version can read') : undefined
}

function describePolicy(analysis?: PolicyAnalysis, policy?: PolicyData): Detail[] {
  const { rules, rulesSha256 = 'none' } = analysis ?? {}
  const patterns = policy?.env_patterns.join(', ').replaceAll('_', ' ')
  return [
    ['agent policy', rules ? `${rules.name} ${rules.version}` : `unknown (${rulesSha256})`],
    ...(patterns ? [['host adds variables', patterns] as const] : []),
    ...listPolicySettings(analysis, policy),
  ]
}

const listOlderRules = (
  analysis: PolicyAnalysis | undefined,
  findings: readonly Finding[],
): Line[] =>
  analysis?.rules && findings.some(({ code }) => code === 'RULES_SUPERSEDED')
    ? [['rule set', analysis.rules.version]]
    : []

function describeSocket(config?: EigenxConfig): Detail[] {
  const allowedContainers = config?.containerGuard?.helperAccess
  if (config === undefined || config.allowSocketGet === false || allowedContainers?.length === 0)
    return []
  const requests = allowedContainers ? 'POST requests without the header' : 'GET requests'
  return [['helper socket', `also serves keys to deprecated ${requests}`]]
}

function listUnguarded(containers: readonly Container[], config?: EigenxConfig): Line[] {
  const hasSealed = containers.some(({ env }) => env.some((item) => parseVariable(item).isSealed))
  return hasSealed && config?.containerGuard === undefined
    ? [['container guard', PHRASES.noGuard]]
    : []
}

function listPolicySettings(analysis?: PolicyAnalysis, policy?: PolicyData): Line[] {
  return [
    ...Object.entries(policy?.sysctls ?? {})
      .sort()
      .map((entry): Line => ['sysctl', entry.join('=')]),
    ...(analysis?.logsReadable ? [['logs', PHRASES.readableLogs] as const] : []),
  ]
}

/** The whole of `aa.toml` or `cdh.toml`, if it has a setting that only the developer may choose. */
function listGuestSettings(data: Initdata['data'], findings: readonly Finding[]): Line[] {
  const isCustom = findings.some(({ code }) => code === 'GUEST_SETTING_NOT_PINNED')
  return isCustom ? (['aa.toml', 'cdh.toml'] as const).flatMap((name) => linesOf(name, data)) : []
}

/** A line that begins with `#` may lie inside a string of several lines, so none is left out. */
const linesOf = (name: Label, data: Initdata['data']): Line[] =>
  (data[name] ?? '').split(/\r?\n/).flatMap((line) => (line.trim() === '' ? [] : [[name, line]]))
