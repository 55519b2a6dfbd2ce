/**
 * Checks that a guest image runs nothing until it has applied the initdata that its attestation
 * evidence names. Reads files and runs none of them.
 * @module
 */

import { FILTER_FOLDERS, IP_VERSIONS } from '../../helper/containers/filter-rules.ts'
import { refusal } from '../../policy/findings.ts'
import { opensEvidenceRoute } from '../../policy/read/evidence-route.ts'
import type { Finding } from '../../policy/types.ts'
import {
  DEFAULT_POLICY,
  deniesEverything,
  readAgentConfig,
  readDefaultPolicy,
} from './agent-config.ts'
import { type Anchor, type AnchorProblems, extendsPcr8, findAnchorProblems } from './anchors.ts'
import { checkCaBundles } from './ca-bundles.ts'
import { type HelperStatus, inspectHelper } from './helper-status.ts'
import {
  AA_UNIT,
  AGENT_UNIT,
  CDH_UNIT,
  detectLayout,
  findAgent,
  type Layout,
  PROVISION_UNIT,
  REST_UNIT,
} from './layout.ts'
import { usesNitroTpm } from './nitro-tpm.ts'
import { checkNodeFixes } from './node-runtime.ts'
import { checkLauncherInputs, checkPodVmCmdline, describeUnknownUnits } from './podvm/own-build.ts'
import { invalidImage, type Rootfs, withRootfs } from './rootfs.ts'
import { ignoresFailure, readUnit } from './systemd.ts'
import { findVolumeProblems } from './volume-support.ts'

export type CheckOptions = {
  /** The anchor that must be enforced. @default any */
  anchor?: Anchor | undefined
  /** Folder or tar archive of Kata's CoCo extension disk. */
  extension?: string | undefined
  /** The text of a podVM's measured kernel command line. */
  cmdline?: string | undefined
}

export type ImageReport = {
  layout: Layout
  /** Any finding disqualifies the image. */
  findings: readonly Finding[]
  anchors: AnchorProblems
  helper: HelperStatus
  /** Why a pod with a persistent volume would not start. Other pods are not affected. */
  volumeProblems: readonly string[]
  /** Outdated software, and units that the builder must review. */
  warnings: readonly string[]
}

/** @param image - Folder or tar archive of the root file system. */
export function checkImage(
  image: string,
  { anchor, extension, cmdline }: CheckOptions = {},
): Promise<ImageReport> {
  return withRootfs(image, (root) =>
    extension === undefined
      ? checkRootfs(root, anchor, undefined, cmdline)
      : withRootfs(extension, (disk) => checkRootfs(root, anchor, disk, cmdline)),
  )
}

export function checkRootfs(
  root: Rootfs,
  anchor?: Anchor,
  extension?: Rootfs,
  cmdline?: string,
): ImageReport {
  const [agent, layout] = [findAgent(root), detectLayout(root)]
  if (agent === undefined || layout === undefined)
    throw invalidImage('this is not the root file system of a guest: it has no kata-agent')
  if (layout === 'kata' && cmdline !== undefined)
    throw invalidImage('--cmdline goes with a root file system only for a podVM')
  const anchors = findAnchorProblems(root, layout, extension)
  const findings = [
    ...checkAgent(root, agent),
    ...(layout === 'podvm' ? checkProvisioning(root) : []),
    ...checkHostAccess(root, layout),
    ...checkAnchors(root, anchors, anchor),
  ]
  const warnings = [...checkOutdated(root), ...(extension ? checkCaBundles(extension) : [])]
  warnings.push(...checkFilterPrograms(root))
  if (layout === 'podvm') {
    const isOnCloud = anchors.pcr8 === undefined || anchors.nitro_tpm === undefined
    findings.push(...checkLauncherInputs(root, isOnCloud), ...checkPodVmCmdline(cmdline))
    warnings.push(...describeUnknownUnits(root))
  }
  const helper = inspectHelper(root, layout)
  const volumeProblems = findVolumeProblems(root, layout, extension)
  return { layout, findings, anchors, helper, volumeProblems, warnings }
}

export function checkOutdated(root: Rootfs): string[] {
  return [...checkNodeFixes(root), ...checkCaBundles(root)]
}

function checkFilterPrograms(root: Rootfs): string[] {
  const missing = ['nsenter', ...IP_VERSIONS.map(({ program }) => program)].filter(
    (name) => !FILTER_FOLDERS.some((folder) => root.has(`${folder}/${name}`)),
  )
  if (missing.length === 0) return []
  return [
    `The image lacks ${missing.join(', ')}, so no pod with declared_ports_only starts. Add the packages iptables and util-linux.`,
  ]
}

function* checkAgent(root: Rootfs, agent: string): Generator<Finding> {
  // The binary contains this path only if it was built with the agent-policy feature.
  if (!root.bytes(agent)?.includes(DEFAULT_POLICY))
    yield refusal(
      'AGENT_WITHOUT_POLICY',
      'kata-agent',
      'It was built without policy support and allows every request. Build it with AGENT_POLICY=yes.',
    )
  const { path, text } = readDefaultPolicy(root)
  if (text === undefined)
    yield refusal('DEFAULT_POLICY_UNKNOWN', path, 'The default agent policy is not in the image.')
  else if (!deniesEverything(text))
    yield refusal(
      'DEFAULT_POLICY_ALLOWS',
      path,
      'The default agent policy may allow requests before initdata replaces it. It must contain only `package agent_policy` and `default … := false` lines.',
    )
  for (const name of [AA_UNIT, CDH_UNIT, AGENT_UNIT]) {
    const { values } = readUnit(root, name)
    const files = values('Service.EnvironmentFile').map((file) => root.text(file.replace(/^-/, '')))
    const settings = [...values('Service.Environment'), ...values('Service.ExecStart'), ...files]
    const found = /KATA_AGENT_POLICY_FILE|SKIP_SEALED_SECRET_VERIFICATION/.exec(settings.join('\n'))
    if (found) yield refusal('AGENT_ENVIRONMENT', name, `Remove ${found[0]} from its environment.`)
  }
}

function* checkProvisioning(root: Rootfs): Generator<Finding> {
  const { values } = readUnit(root, PROVISION_UNIT)
  const stops = /^(?:poweroff|reboot|halt|exit)/.test(values('Unit.FailureAction').at(-1) ?? '')
  if (!stops || values('Service.ExecStart').some(ignoresFailure))
    yield refusal(
      'STARTS_WITHOUT_INITDATA',
      PROVISION_UNIT,
      'The guest keeps booting if the initdata is invalid. Set FailureAction=poweroff, and do not prefix ExecStart with "-".',
    )
  for (const name of [AA_UNIT, CDH_UNIT, AGENT_UNIT]) {
    const { dependencies } = readUnit(root, name)
    const lists = [dependencies('Requires', 'BindsTo'), dependencies('After')]
    if (!lists.every((units) => units.includes(PROVISION_UNIT)))
      yield refusal(
        'STARTS_BEFORE_INITDATA',
        name,
        `It starts even if ${PROVISION_UNIT} fails. Add that unit to Requires= and After=.`,
      )
  }
}

function* checkHostAccess(root: Rootfs, layout: Layout): Generator<Finding> {
  const { path, settings } = readAgentConfig(root)
  const commandOf = (name: string): string =>
    readUnit(root, name).values('Service.ExecStart').join(' ')
  const evidenceOpen = (where: string): Finding =>
    refusal(
      'EVIDENCE_FOR_EVERYBODY',
      where,
      'Any container, and any SSRF bug in one, can request attestation reports. Limit api-server-rest to the "resource" feature.',
    )

  if (path.startsWith('/run/'))
    yield refusal('HOST_WRITES_FILES', path, 'The agent configuration is not part of the image.')
  if (settings.debug_console === true)
    yield refusal('HOST_SHELL', path, 'debug_console gives the host a root shell.')
  if (layout === 'kata') {
    if (/^(?:all|attestation)$/.test(String(settings.guest_components_rest_api)))
      yield evidenceOpen(path)
    return
  }
  if (root.has('/usr/bin/cloud-init') && !root.has('/etc/cloud/cloud-init.disabled'))
    yield refusal('HOST_WRITES_FILES', 'cloud-init', 'cloud-init lets the host write any file.')
  const getty = 'serial-getty@ttyS0.service'
  if (commandOf(getty).includes('--autologin'))
    yield refusal('HOST_SHELL', getty, 'Autologin gives the host a shell on the serial console.')
  if (opensEvidenceRoute(`ExecStart=${commandOf(REST_UNIT)}`)) yield evidenceOpen(REST_UNIT)
}

function* checkAnchors(root: Rootfs, anchors: AnchorProblems, wanted?: Anchor): Generator<Finding> {
  // Another enforced anchor must not hide this: the image would be listed by its PCR values.
  if (anchors.nitro_tpm !== undefined && usesNitroTpm(root)) {
    yield refusal(
      'ANCHOR_NOT_ENFORCED',
      'nitro_tpm',
      'The NitroTPM setup is incomplete. Run "image add-helper --nitro-tpm-attest FILE" again.',
    )
    return
  }
  const problems = wanted === undefined ? Object.values(anchors) : [anchors[wanted]]
  if (problems.includes(undefined)) return
  const commands = readUnit(root, PROVISION_UNIT).values('Service.ExecStartPost')
  if ((wanted ?? 'pcr8') === 'pcr8' && commands.filter(extendsPcr8).some(ignoresFailure))
    yield refusal(
      'PCR_8_OPTIONAL',
      PROVISION_UNIT,
      'A failure to extend PCR 8 is ignored: remove the "-".',
    )
  else
    yield refusal(
      'ANCHOR_NOT_ENFORCED',
      wanted ?? 'initdata',
      'The guest can apply different initdata than its attestation evidence names.',
    )
}
