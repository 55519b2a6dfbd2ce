/** Compares a pod with its release: what the agent policy denies, and what changes the guest. Pure. @module */
import { makeFinding, quote, refusal } from '../../../policy/findings.ts'
import { INITDATA_ANNOTATION } from '../../../policy/initdata/parse.ts'
import { parseAnnotation } from '../../../policy/initdata/short-form.ts'
import { readOpenPorts } from '../../../policy/open-ports.ts'
import { checkPod } from '../../../policy/prepare/check-pod.ts'
import { isPeerPod } from '../../../policy/prepare/persistent-volume.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import { listPortUses } from '../../../policy/prepare/ports.ts'
import { type RefusalKind, type Refuse, textOf } from '../../../policy/prepare/refusals.ts'
import { normalizeSysctl } from '../../../policy/read/sysctls.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { equalBytes, utf8ToBytes } from '../../../sdk/bytes.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import type { PolicyData } from '../../assessment/policy-data.ts'
import { warnOfAnnotation } from '../folder/kata-annotations.ts'
import { type ManifestFacts, toManifestFacts } from '../folder/manifest-facts.ts'
import { countVcpus } from '../folder/vcpus.ts'
import { compareContainer, type Difference } from './container.ts'
import { comparePinnedFiles } from './files.ts'

export type ReleasedPod = {
  initdata: Initdata
  /** `undefined` for a policy that `release prepare` did not write. */
  policy: PolicyData | undefined
  /** Whether the check fails without `policy`. */
  requiresPolicy: boolean
  facts: ManifestFacts
}

const REMEDY =
  'Turn off the webhook or patch that does this, or make the change in your manifest, then prepare and publish.'
/** The rules admit containerd's defaults in every pod. */
export const DEFAULT_SYSCTLS: Readonly<Record<string, string>> = {
  'net.ipv4.ip_unprivileged_port_start': '0',
  'net.ipv4.ping_group_range': '0 2147483647',
}
/** `compareContainer` reports these in its own words, or finds them in the release. */
const COMPARED: readonly RefusalKind[] = [
  'volume-device',
  'no-command',
  'image-without-digest',
  'image-malformed',
]
/** A later Kubernetes adds fields, and an extended resource need not be a device. */
const UNCERTAIN: readonly RefusalKind[] = ['field-unknown', 'device-named']

/** Turns the reasons for which `release prepare` refuses a pod into findings. */
export function collectRefusals(findings: Finding[]): Refuse {
  return (kind, path, ...values) => {
    const { message, hint } = textOf(kind, values)
    if (UNCERTAIN.includes(kind))
      findings.push(makeFinding('warn', 'NOT_COMPARED', path, `${message} The pod may be denied.`))
    else if (!COMPARED.includes(kind))
      findings.push(refusal('POD_DIFFERS', path, `${message} ${hint}`))
  }
}

export function hasInitdata(annotations: Manifest['annotations'], { sha384 }: Initdata): boolean {
  const value = annotations[INITDATA_ANNOTATION]
  const found =
    typeof value === 'string' && unlessRefused(() => parseAnnotation(utf8ToBytes(value)))
  return found ? equalBytes(found.sha384, sha384) : false
}

export function comparePod(manifest: Manifest, released: ReleasedPod): Finding[] {
  const findings = [...compareGuest(manifest, released), ...findClosedPorts(manifest, released)]
  const { policy, facts } = released
  if (policy === undefined) {
    const message =
      'The containers were not compared, because this version cannot read the policy. Prepare the release again.'
    const severity = released.requiresPolicy ? 'refuse' : 'warn'
    return [...findings, makeFinding(severity, 'NOT_COMPARED', 'spec', message)]
  }
  const differences = [
    ...compareSpec(manifest, policy, facts, collectRefusals(findings)),
    ...comparePinnedFiles(manifest, released.initdata),
  ]
  for (const [path, message] of differences)
    findings.push(refusal('POD_DIFFERS', path, `${message} ${REMEDY}`))
  return findings
}

function findClosedPorts({ pod }: Manifest, { initdata }: ReleasedPod): Finding[] {
  const open = readOpenPorts(initdata.data)
  return listPortUses(pod)
    .filter(({ port }) => open?.includes(port) === false)
    .map(({ path }) =>
      refusal('POD_DIFFERS', path, `The release does not open this port. ${REMEDY}`),
    )
}

function* compareSpec(
  manifest: Manifest,
  policy: PolicyData,
  facts: ManifestFacts,
  refuse: Refuse,
): Generator<Difference> {
  const { pod } = manifest
  checkPod(pod, refuse, true)
  const containers = allContainers(pod)
  const fieldsByName = new Map(Object.entries(facts.fields))
  for (const container of containers) {
    const { name } = container
    const released = policy.containers.find((one) => one.name === name)
    const fields = fieldsByName.get(name) ?? []
    if (released === undefined) yield [name, 'The release has no such container.']
    else
      for (const [path, message] of compareContainer(
        manifest,
        container,
        { released, fields },
        refuse,
      ))
        yield [`${name}.${path}`, message]
  }
  for (const { name } of policy.containers)
    if (!containers.some((one) => one.name === name))
      yield [name, 'The pod lacks this container of the release.']
  for (const { name, value } of pod.securityContext?.sysctls ?? [])
    if (
      ![policy.sysctls, DEFAULT_SYSCTLS].some(
        (admitted) => admitted[normalizeSysctl(name)] === value,
      )
    )
      yield [
        'spec.securityContext.sysctls',
        `The release does not set ${quote(name)} to this value.`,
      ]
  if (pod.enableServiceLinks !== false && !policy.env_patterns.includes('service_links'))
    yield ['spec.enableServiceLinks', 'The release admits no variables of Services.']
}

function* compareGuest(manifest: Manifest, { initdata, facts }: ReleasedPod): Generator<Finding> {
  const differs = (path: string, message: string): Finding =>
    refusal('GUEST_DIFFERS', path, message)
  if (!hasInitdata(manifest.annotations, initdata))
    yield refusal(
      'RELEASE_DIFFERS',
      `metadata.annotations.${INITDATA_ANNOTATION}`,
      'The initdata is missing, or belongs to another release. Run "release prepare" again, and deploy the pod.yaml that it writes.',
    )
  const actual = toManifestFacts(manifest)
  if (facts.runtimeClass !== '' && actual.runtimeClass !== facts.runtimeClass)
    yield differs(
      'spec.runtimeClassName',
      `The RuntimeClass is ${quote(actual.runtimeClass)}, but the release was prepared for ${quote(facts.runtimeClass)}. ${REMEDY}`,
    )
  for (const name of Object.keys({ ...facts.annotations, ...actual.annotations }))
    yield actual.annotations[name] === facts.annotations[name]
      ? warnOfAnnotation(name)
      : differs(
          `metadata.annotations.${name}`,
          `The annotation is not as prepared, so Kata may boot a guest of another measurement. ${REMEDY}`,
        )
  if (!isPeerPod(manifest.pod)) yield* compareVcpus(actual, facts)
}

function* compareVcpus(
  { cpuMillicores, runtimeClass }: ManifestFacts,
  facts: ManifestFacts,
): Generator<Finding> {
  const path = 'resources.limits.cpu'
  const remedy =
    'Give every container a CPU limit in your manifest, so that no LimitRange sets one, and prepare again.'
  const count = countVcpus(cpuMillicores, runtimeClass)
  const counts = facts.vcpus ?? [countVcpus(facts.cpuMillicores, runtimeClass)]
  const limits = `The pod’s CPU limits add up to ${cpuMillicores}m`
  if (count !== undefined && !counts.includes(count))
    yield refusal(
      'GUEST_DIFFERS',
      path,
      `${limits}, so the guest has ${count} vCPUs and another measurement. The release is for ${counts.join(', ')}. ${remedy}`,
    )
  else if (count === undefined && cpuMillicores !== facts.cpuMillicores)
    yield makeFinding(
      'warn',
      'GUEST_DIFFERS',
      path,
      `${limits} instead of ${facts.cpuMillicores}m, which may change the guest’s vCPUs and measurement. ${remedy}`,
    )
}
