/**
 * The launcher's inputs in a podVM that its user builds: what `add-helper` closes, and what `image check`
 * requires. The builder's own units stay enabled, and the check names them.
 * @module
 */
import { basename } from 'node:path'
import { quote, refusal } from '../../../policy/findings.ts'
import type { Finding } from '../../../policy/types.ts'
import { MAX_CMDLINE_LENGTH } from '../extension/hardening.ts'
import { AGENT_UNIT, BOOT_TARGET, findAgent, PROVISION_UNIT } from '../layout.ts'
import type { Rootfs } from '../rootfs.ts'
import { parseUnit, readUnit, startedBy, UNIT_FOLDER } from '../systemd.ts'
import {
  AGENT_WITHOUT_DISKS,
  ALLOWED_GENERATORS,
  ALLOWED_UNITS,
  EARLY_FORWARDER_SANDBOX,
  FORWARDER_SANDBOX,
  FORWARDER_UNIT,
  isKnownParameter,
  REQUIRED_PARAMETERS,
  SYSCTL_FILE,
  SYSCTL_TEXT,
  splitParameters,
  UNIT_TYPES,
} from './launcher.ts'

/** Highest precedence first. */
const PREFIXES = ['/etc', '/usr/local/lib', '/usr/lib', '/lib']
const GENERATORS = 'systemd/system-generators'
/** Units of a stock image that put guest data on the launcher's disks, or repartition them. */
const DISK_UNITS = ['scratch-storage.path', 'scratch-storage.service', 'systemd-repart.service']
const LOGIN_UNIT =
  /^(?:sshd?|dropbear|debug-shell|wa(?:linux)?agent|amazon-ssm-agent|google-guest-agent)\./
/** The types of file system that need no disk. */
const DISKLESS_TYPE =
  /^(?:(?:tmp|ram|devtmp|sys|config|debug|trace|security|hugetlb)fs|proc|devpts|mqueue|cgroup2?|bpf|fusectl|binfmt_misc|overlay|nfsd|rpc_pipefs)$/
/** systemd reaches these targets at every boot. */
const BOOT_TARGETS = ['default', 'local-fs', 'swap', 'sockets'].map((name) => `${name}.target`)
const USES_DISK =
  'It uses swap or mounts a disk, which the launcher can read and write. Remove that.'
const RUN_AGAIN = 'Run "image add-helper" of this version.'

export const mountsConfigDisk = (command: string): boolean => /\bcidata\b/.test(command)

/** @returns The changes. */
export function closeLauncherInputs(root: Rootfs): string[] {
  root.write(`/etc/${SYSCTL_FILE}`, SYSCTL_TEXT)
  // A generator in /etc is the builder's own, and its mask would replace it.
  const generators = findUnknownGenerators(root).filter(
    (name) => !root.has(`/etc/${GENERATORS}/${name}`),
  )
  for (const name of generators) root.link(`/etc/${GENERATORS}/${name}`, '/dev/null')
  const units = findDiskUnits(root)
  for (const name of units) {
    const path = `${UNIT_FOLDER}/${name}`
    if (root.has(path)) root.write(`${path}.orig`, root.text(path) ?? '')
    root.link(path, '/dev/null')
  }
  return [...generators, ...units].map((name) => `Masked ${name}`)
}

/** @param isOnCloud - The initdata is anchored in a cloud's vTPM, so user data needs no disk. */
export function* checkLauncherInputs(root: Rootfs, isOnCloud: boolean): Generator<Finding> {
  for (const name of findUnknownGenerators(root))
    yield refusal(
      'HOST_INPUT',
      name,
      `This generator may act on the launcher's disks, such as a swap partition, or on its firmware tables. Remove it. ${RUN_AGAIN}`,
    )
  for (const name of findDiskUnits(root))
    yield refusal('HOST_DISK', name, `This unit uses the launcher's disks. ${RUN_AGAIN}`)
  if (fstabUsesDisk(root)) yield refusal('HOST_DISK', '/etc/fstab', USES_DISK)
  for (const name of startedUnits(root))
    if (unitUsesDisk(root, name)) yield refusal('HOST_DISK', name, USES_DISK)
    else if (LOGIN_UNIT.test(name))
      yield refusal(
        'HOST_SHELL',
        name,
        'This unit runs commands from outside the guest. Remove it.',
      )
  if (
    isOnCloud &&
    readUnit(root, PROVISION_UNIT).values('Service.ExecStartPre').some(mountsConfigDisk)
  )
    yield refusal('HOST_DISK', PROVISION_UNIT, `It mounts a disk of the launcher. ${RUN_AGAIN}`)
  const knowsInitdata = root.bytes(findAgent(root) ?? '')?.includes('initdata')
  if (knowsInitdata && !hasSettings(root, AGENT_UNIT, AGENT_WITHOUT_DISKS))
    yield refusal('HOST_DISK', AGENT_UNIT, `It can open the launcher's disks. ${RUN_AGAIN}`)
  if (
    readUnit(root, FORWARDER_UNIT).exists &&
    ![FORWARDER_SANDBOX, EARLY_FORWARDER_SANDBOX].some((one) =>
      hasSettings(root, FORWARDER_UNIT, one),
    )
  )
    yield refusal('HOST_DISK', FORWARDER_UNIT, `Its sandbox is missing or changed. ${RUN_AGAIN}`)
  const sysRq = findSysRqSetting(root)
  if (sysRq !== undefined)
    yield refusal('HOST_INPUT', sysRq, `This file enables SysRq on the console. ${RUN_AGAIN}`)
}

/** @param cmdline - The measured one, if the user has passed it. */
export function* checkPodVmCmdline(cmdline: string | undefined): Generator<Finding> {
  const parameters = splitParameters(cmdline ?? '')
  const missing = REQUIRED_PARAMETERS.filter((one) => !parameters.includes(one))
  if (missing.length > 0)
    yield refusal(
      'PARAMETER_MISSING',
      'kernel command line',
      `To keep out the launcher's UEFI variables, SMBIOS strings and console, add these parameters, and pass the whole line to "image check --cmdline FILE": ${missing.join(' ')}`,
    )
  if ((cmdline?.length ?? 0) > MAX_CMDLINE_LENGTH)
    yield refusal('PARAMETER_VALUE', 'kernel command line', 'The kernel would cut off its end.')
  for (const parameter of parameters.filter((one) => !isKnownParameter(one)))
    yield refusal(
      'PARAMETER_UNKNOWN',
      quote(parameter),
      'This parameter is not known to be safe in a podVM.',
    )
}

/** @returns A warning that names the enabled units which `image podvm` would mask. */
export function describeUnknownUnits(root: Rootfs): string[] {
  const isAllowed = (name: string): boolean =>
    ALLOWED_UNITS.some((one) =>
      one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one,
    )
  const unknown = startedUnits(root).filter((name) => !isAllowed(name))
  if (unknown.length === 0) return []
  return [
    `Check that these units take nothing from the launcher, or use "image podvm", which masks them: ${unknown.join(' ')}`,
  ]
}

function startedUnits(root: Rootfs): string[] {
  const link = PREFIXES.map((prefix) => `${prefix}/systemd/system/default.target`).find((path) =>
    root.has(path),
  )
  const targets = [
    BOOT_TARGET.podvm,
    ...BOOT_TARGETS,
    ...(link ? [basename(root.resolve(link))] : []),
  ]
  const started = new Set(targets.flatMap((target) => [...startedBy(root, target, () => true)]))
  // A mount unit needs no enabling: many settings of other units request a path in it.
  for (const [name] of effectiveFiles(root, 'systemd/system'))
    if (name.endsWith('.mount') && name !== '-.mount' && unitUsesDisk(root, name)) started.add(name)
  return [...started].filter(
    (name) => UNIT_TYPES.some((type) => name.endsWith(`.${type}`)) && readUnit(root, name).exists,
  )
}

const isDiskless = (type = '', options = ''): boolean =>
  DISKLESS_TYPE.test(type) || /(?:^|,)r?bind(?:,|$)/.test(options)

function fstabUsesDisk(root: Rootfs): boolean {
  return (root.text('/etc/fstab') ?? '').split('\n').some((line) => {
    const [source, target, type, options] = line.trim().split(/\s+/)
    if (!source || source.startsWith('#')) return false
    return type === 'swap' || (target !== '/' && !isDiskless(type, options))
  })
}

function unitUsesDisk(root: Rootfs, name: string): boolean {
  if (!/\.(?:auto)?mount$/.test(name)) return name.endsWith('.swap')
  const { exists, values } = readUnit(root, name.replace(/automount$/, 'mount'))
  return exists && !isDiskless(values('Mount.Type').at(-1), values('Mount.Options').at(-1))
}

const findDiskUnits = (root: Rootfs): string[] =>
  DISK_UNITS.filter((name) => readUnit(root, name).exists)

/** @returns The paths of the files that apply, by name and in the order of their names. */
function effectiveFiles(root: Rootfs, folder: string): [name: string, path: string][] {
  const paths = new Map<string, string>()
  for (const prefix of PREFIXES)
    for (const name of root.list(`${prefix}/${folder}`))
      if (!paths.has(name)) paths.set(name, `${prefix}/${folder}/${name}`)
  return [...paths].filter(([, path]) => root.size(path)).sort(([a], [b]) => (a < b ? -1 : 1))
}

function findUnknownGenerators(root: Rootfs): string[] {
  return effectiveFiles(root, GENERATORS).flatMap(([name]) =>
    ALLOWED_GENERATORS.includes(name) ? [] : name,
  )
}

/** @returns The file whose setting leaves SysRq on, if any. */
function findSysRqSetting(root: Rootfs): string | undefined {
  const last = effectiveFiles(root, 'sysctl.d')
    .filter(([name]) => name.endsWith('.conf'))
    .flatMap(([, path]) =>
      parseUnit(root.text(path) ?? '').map((setting) => ({ ...setting, path })),
    )
    .findLast(({ key }) => /kernel[./]sysrq$/.test(key))
  return last?.value === '0' ? undefined : last?.path
}

/** Whether the unit has exactly the drop-in's restrictions. It may have further commands and variables. */
function hasSettings(root: Rootfs, name: string, dropIn: string): boolean {
  const [wanted, { values }] = [parseUnit(dropIn), readUnit(root, name)]
  return wanted.every(({ key, value }) => {
    if (/Exec|Environment/.test(key)) return values(key).includes(value)
    return (
      values(key).join('\n') ===
      wanted.flatMap((one) => (one.key === key ? one.value : [])).join('\n')
    )
  })
}
