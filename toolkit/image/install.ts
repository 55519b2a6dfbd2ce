/**
 * Installs the helper into an unpacked guest image and hardens the image. Inputs are validated before
 * the first write, and a second run gives the same files.
 * @module
 */
import { posix } from 'node:path'
import { DENY_ALL, deniesEverything, readDefaultPolicy } from './agent-config.ts'
import { checkOutdated, checkRootfs, type ImageReport } from './check.ts'
import { installGuard } from './container-guard.ts'
import {
  type GuestNode,
  HELPER_PORT_UNIT,
  HELPER_PROGRAM,
  HELPER_UNIT,
  helperCommand,
  helperUnits,
  VOLUME_PATH_UNIT,
  VOLUME_RULES,
  VOLUME_RULES_FILE,
  VOLUME_UNIT,
  volumeUnits,
} from './helper-units.ts'
import {
  BOOT_TARGET,
  detectLayout,
  findAgent,
  findSystemd,
  hasProgram,
  type Layout,
  REST_UNIT,
} from './layout.ts'
import {
  NITRO_PROGRAM,
  NITRO_TOOLS,
  PCR_SCRIPT,
  PCR_SCRIPT_TEXT,
  PCR_UNIT,
  PCR_UNIT_TEXT,
  usesNitroTpm,
  validateNitroProgram,
} from './nitro-tpm.ts'
import { findNode, inspectNode, NODE_PATH, versionIn } from './node-runtime.ts'
import { closeLauncherInputs } from './podvm/own-build.ts'
import {
  type AnchorChoice,
  DROP_IN,
  defaultAnchor,
  podVmDropIns,
  RESOURCES_ONLY,
} from './podvm-drop-ins.ts'
import { invalidImage, type Rootfs } from './rootfs.ts'
import { UNIT_FOLDER } from './systemd.ts'

const NODE_HINT =
  'Pass a Linux binary of Node.js 20.19 or newer for the guest’s architecture and C library with --node.'
const ANCHOR_TOOLS: Record<AnchorChoice, readonly string[]> = {
  host_data: ['base64', 'gzip'],
  mr_config_id: ['base64', 'gzip'],
  pcr8: ['tpm2_pcrextend'],
  none: [],
}

export type InstallOptions = {
  /** The helper as a single-file bundle. */
  program: Uint8Array
  /** A Node.js binary. @default the image's own */
  node?: Buffer | undefined
  anchor?: AnchorChoice | undefined
  /** AWS's `nitro-tpm-attest`. @default the one of an earlier run, if any */
  nitroTpmAttest?: Buffer | undefined
}

export type Installed = {
  /** Paths in the image: the helper, Node.js and `nitro-tpm-attest`. */
  programs: readonly string[]
  changes: readonly string[]
  warnings: readonly string[]
  /** Absent for an image without kata-agent. */
  report: ImageReport | undefined
}

type InstallPlan = {
  /** `undefined` for an image that is neither Kata's nor a podVM's, as before its agents are added. */
  layout: Layout | undefined
  node: GuestNode
  /** The field of the evidence that must hold the digest of the initdata. */
  anchor: AnchorChoice
  hasNitroTpm: boolean
  /** The command that runs the helper in the guest. */
  helper: string
  /** The text of each drop-in, by unit. */
  dropIns: Readonly<Record<string, string>>
  warnings: readonly string[]
}

/** @throws EigenxError CONFIG_INVALID if the image cannot run the helper */
export function installHelper(root: Rootfs, options: InstallOptions): Installed {
  const plan = planInstall(root, options)
  const changes = applyPlan(root, plan, options)

  const report = findAgent(root) === undefined ? undefined : checkRootfs(root)
  // A report includes the warnings of `checkOutdated`.
  const imageWarnings = report?.warnings ?? checkOutdated(root)

  const programs = [HELPER_PROGRAM, plan.node.path]
  if (plan.hasNitroTpm) programs.push(NITRO_PROGRAM)
  return { programs, changes, warnings: [...plan.warnings, ...imageWarnings], report }
}

/** Validates the image and the options. Writes nothing. */
function planInstall(root: Rootfs, options: InstallOptions): InstallPlan {
  if (findSystemd(root) === undefined)
    throw invalidImage(
      'the image has no systemd',
      'If kata-agent is its init process, use `release prepare --with-helper` to run the helper as a container of the pod.',
    )
  const layout = detectLayout(root)
  if (layout !== 'podvm' && options.anchor === 'pcr8')
    throw invalidImage('only a podVM image can anchor initdata in PCR 8', 'Omit --anchor.')

  const node = chooseNode(root, options.node)
  const anchor = layout === 'podvm' ? (options.anchor ?? defaultAnchor(root)) : 'none'
  const hasNitroTpm = options.nitroTpmAttest !== undefined || usesNitroTpm(root)
  const warnings = hasNitroTpm
    ? validateNitroProgram(root, layout, options.nitroTpmAttest ?? root.bytes(NITRO_PROGRAM))
    : []

  const helper = helperCommand(node, HELPER_PROGRAM)
  const dropIns =
    layout === 'podvm'
      ? podVmDropIns(root, anchor, hasNitroTpm, helper)
      : { [REST_UNIT]: RESOURCES_ONLY }

  const neededTools = new Set(ANCHOR_TOOLS[anchor].concat(hasNitroTpm ? NITRO_TOOLS : []))
  for (const tool of neededTools)
    if (!hasProgram(root, tool))
      warnings.push(`Install ${tool} in the image: without it the guest powers off at boot.`)
  if (!node.isElf) warnings.push(`${node.path} is not an ELF binary and was not checked.`)
  if (layout === undefined)
    warnings.push(
      'This is neither a Kata nor a podVM image. Run this command again after adding the agents.',
    )

  return { layout, node, anchor, hasNitroTpm, helper, dropIns, warnings }
}

/** @returns A line for each change. */
function applyPlan(root: Rootfs, plan: InstallPlan, options: InstallOptions): string[] {
  const { layout, node, anchor, hasNitroTpm, helper, dropIns } = plan
  const changes = denyByDefault(root)

  if (options.node !== undefined) root.write(node.path, options.node, 0o755)
  root.write(HELPER_PROGRAM, options.program)
  changes.push(...enableHelper(root, layout ?? 'podvm', node))
  if (layout !== undefined) changes.push(enableVolume(root, layout, node))

  if (layout === 'podvm') changes.push(...closeLauncherInputs(root))
  const runsKataAgent = layout === 'kata' || findAgent(root) !== undefined
  if (runsKataAgent) changes.push(installGuard(root, helper))
  if (layout !== 'kata') changes.push(...addDropIns(root, dropIns))

  if (hasNitroTpm) changes.push(...installNitroTpm(root, options.nitroTpmAttest))
  else if (anchor === 'pcr8') changes.push('The guest now needs a vTPM to boot (see --anchor)')
  return changes
}

function addDropIns(root: Rootfs, dropIns: InstallPlan['dropIns']): string[] {
  return Object.entries(dropIns).map(([unit, text]) => {
    root.write(`${UNIT_FOLDER}/${unit}.d/${DROP_IN}`, text)
    return `Added a drop-in to ${unit}`
  })
}

function chooseNode(root: Rootfs, given?: Buffer): GuestNode & { isElf: boolean } {
  const path = given ? NODE_PATH : (findNode(root) ?? NODE_PATH)
  const binary = given ?? root.bytes(path)
  if (binary === undefined) throw invalidImage('the image has no Node.js', NODE_HINT)
  const problems = inspectNode(root, given ? path : root.resolve(path), binary)
  const isElf = problems !== undefined
  if (given && !isElf)
    throw invalidImage('--node is not a complete 64-bit Linux executable', NODE_HINT)
  if (problems?.length)
    throw invalidImage(
      problems.join('; '),
      'Install missing libraries in the image (Debian and Ubuntu: libatomic1, libstdc++6), or pass another build with --node.',
    )
  return { path, version: versionIn(binary), isElf }
}

function denyByDefault(root: Rootfs): string[] {
  const { path, text } = readDefaultPolicy(root)
  if (text === undefined || deniesEverything(text)) return []
  root.write(`${path}.orig`, text)
  root.write(path, `# Denies every request until initdata provides a policy.\n${DENY_ALL}\n`)
  return [`Replaced ${path} with a deny-all policy (original: ${posix.basename(path)}.orig)`]
}

function enableHelper(root: Rootfs, layout: Layout, node: GuestNode): string[] {
  // Earlier versions installed the podVM units into every image.
  for (const name of [HELPER_UNIT, HELPER_PORT_UNIT]) {
    root.remove(`${UNIT_FOLDER}/${name}`)
    root.remove(`${UNIT_FOLDER}/${BOOT_TARGET.podvm}.wants/${name}`)
  }
  return Object.entries(helperUnits(layout, node)).map(([name, text]) =>
    enableUnit(root, layout, name, text),
  )
}

function enableVolume(root: Rootfs, layout: Layout, node: GuestNode): string {
  const { path, service } = volumeUnits(layout, helperCommand(node, HELPER_PROGRAM))
  root.write(`${UNIT_FOLDER}/${VOLUME_UNIT}`, service)
  if (layout === 'podvm') root.write(`/etc/${VOLUME_RULES_FILE}`, VOLUME_RULES)
  return enableUnit(root, layout, VOLUME_PATH_UNIT, path)
}

function installNitroTpm(root: Rootfs, program: Buffer | undefined): string[] {
  if (program !== undefined) root.write(NITRO_PROGRAM, program, 0o755)
  root.write(PCR_SCRIPT, PCR_SCRIPT_TEXT)
  return [
    enableUnit(root, 'podvm', PCR_UNIT, PCR_UNIT_TEXT),
    'The guest now needs a TPM with a SHA-384 bank to boot',
  ]
}

function enableUnit(root: Rootfs, layout: Layout, name: string, text: string): string {
  root.write(`${UNIT_FOLDER}/${name}`, text)
  root.link(`${UNIT_FOLDER}/${BOOT_TARGET[layout]}.wants/${name}`, `../${name}`)
  return `Enabled ${name} in ${BOOT_TARGET[layout]}`
}
