/**
 * Checks the kernel command line of a guest with our extension disk against an allowlist. The kernel,
 * systemd, kata-agent and Kata's mount script each parse the line in their own way, so values are
 * restricted to forms that they all read alike.
 *
 * Sources: Kata 4.1, `virtcontainers/{qemu,qemu_amd64,hypervisor,kata_agent}.go`, and runtime-rs
 * `kernel_param.rs` and `cmdline_generator.rs`; the release notes of 4.4 for PARTUUID.
 * @module
 */
import { quote, refusal } from '../../../policy/findings.ts'
import type { Finding } from '../../../policy/types.ts'
import type { Verity } from './disk.ts'
import { ACPI_PARAMETER, MAX_CMDLINE_LENGTH, VERITY_OPTIONS } from './hardening.ts'
import { requiredParameters } from './kata-config.ts'

const DEVICE = String.raw`(?:/dev/(?:vd[a-z]|pmem\dp)[12]|PARTUUID=[0-9a-fA-F-]{11,36})`
const FLAG = ''
const NUMBER = String.raw`=\d+`

/** By name, a pattern for the rest of the parameter. */
const ALLOWED = new Map(
  Object.entries({
    'agent.cdh_api_timeout': NUMBER,
    'agent.cdi_timeout': NUMBER,
    'agent.container_pipe_size': NUMBER,
    'agent.guest_components_procs': '=(?:confidential-data-hub|api-server-rest)',
    'agent.guest_components_rest_api': '=resource',
    'agent.hotplug_timeout': NUMBER,
    'agent.https_proxy': String.raw`=[\w.:/@%[\]-]+`,
    'agent.image_pull_timeout': NUMBER,
    // With 0, kata-agent does not wait for the Attestation Agent's comparison.
    'agent.launch_process_timeout': String.raw`=[1-9]\d{0,5}`,
    'agent.log': '=(?:info|warn|warning|error|critical)',
    'agent.no_proxy': String.raw`=[\w.,:/*[\]-]+`,
    'agent.secure_storage_integrity': '=true',
    'agent.visible_cdi_devices': '=(?:true|false)',
    cgroup_no_v1: '=all',
    console: '=hvc[01]',
    'cryptomgr.notests': FLAG,
    'dm-mod.waitfor': `=${DEVICE}(?:,${DEVICE})?`,
    'eigenx.disk_errors': '=panic',
    fips: '=1',
    'i8042.direct': '=1',
    'i8042.dumbkbd': '=1',
    'i8042.noaux': '=1',
    'i8042.nopnp': '=1',
    initcall_blacklist: ACPI_PARAMETER.slice(nameOf(ACPI_PARAMETER).length),
    intel_iommu: '=on',
    iommu: '=pt',
    'net.ifnames': '=0',
    no_timer_check: FLAG,
    'noreplace-smp': FLAG,
    nr_cpus: NUMBER,
    panic: '=1',
    pci: '=(?:lastbus=[01]|realloc|nocrs|assign-busses)',
    quiet: FLAG,
    'rcupdate.rcu_expedited': '=1',
    reboot: '=k',
    ro: FLAG,
    rootflags: '=(?:ro|data=ordered,errors=remount-ro)',
    rootfstype: '=(?:ext4|erofs|xfs)',
    rootwait: FLAG,
    'scsi_mod.scan': '=none',
    selinux: '=[01]',
    'systemd.mask': String.raw`=systemd-networkd\.(?:service|socket)`,
    'systemd.show_status': '=(?:true|false)',
    'systemd.unified_cgroup_hierarchy': '=(?:1|true)',
    tsc: '=reliable',
  }),
)
/** The runtimes repeat these names, with different values. */
const LISTS = ['console', 'pci', 'systemd.mask']

/**
 * @param base - From the caller's own copy of Kata's configuration.
 * @param extension - From the caller's own build of the disk.
 */
export function checkCmdline(line: string, base: Verity, extension: Verity): Finding[] {
  const unreadable = (message: string): Finding[] => [
    refusal('CMDLINE_UNREADABLE', 'command line', message),
  ]
  if (/[^ -~]/.test(line))
    return unreadable(
      'It must be one line of printable ASCII, without a byte order mark, tab or carriage return.',
    )
  if (line.length > MAX_CMDLINE_LENGTH)
    return unreadable(`It exceeds ${MAX_CMDLINE_LENGTH} bytes, so the kernel could ignore its end.`)

  const required = requiredPatterns(base, extension)
  const findings: Finding[] = []
  const seen = new Set<string>()
  for (const parameter of line.match(/(?:[^ "]|"[^"]*"?)+/g) ?? []) {
    const name = nameOf(parameter)
    const wanted = required.get(name)
    const pattern = wanted?.pattern ?? ALLOWED.get(name)
    const refuse = (code: string, message: string): void =>
      void findings.push(refusal(code, name, message))
    const key = LISTS.includes(name) ? parameter : name
    // The Go runtime and our drop-in both add `quiet`.
    if (seen.has(key) && key !== 'quiet') refuse('PARAMETER_REPEATED', 'It occurs more than once.')
    seen.add(key)
    if (pattern === undefined)
      refuse(
        'PARAMETER_UNKNOWN',
        name.startsWith('kata.extension.')
          ? 'It attaches a further extension disk.'
          : 'It is not among the parameters known to be safe. Remove it from Kata’s configuration.',
      )
    else if (!new RegExp(`^(?:${pattern})$`).test(parameter.slice(name.length)))
      refuse(
        'PARAMETER_VALUE',
        wanted ? `Expected ${wanted.text}.` : `${quote(parameter)} is not known to be safe.`,
      )
  }
  for (const [name, { text }] of required)
    if (!seen.has(name)) findings.push(refusal('PARAMETER_MISSING', name, `Expected ${text}.`))
  return findings
}

function nameOf(parameter: string): string {
  return parameter.split('=')[0] ?? ''
}

function requiredPatterns(
  base: Verity,
  extension: Verity,
): Map<string, { pattern: string; text: string }> {
  const exact = ['root=/dev/dm-0', 'systemd.unit=kata-containers.target']
  const patterns = new Map(
    [...exact, ...requiredParameters(extension)].map((text) => {
      const name = nameOf(text)
      return [name, { text, pattern: text.slice(name.length).replaceAll('.', '\\.') }]
    }),
  )
  // Any device will do, because the root hash fixes its contents. No other option may follow:
  // `ignore_corruption` is one.
  const { data_blocks, data_block_size, hash_block_size, root_hash, salt } = base
  const table = [
    `dm-verity,,,ro,0 ${(data_blocks * data_block_size) / 512} verity 1 ${DEVICE} ${DEVICE}`,
    `${data_block_size} ${hash_block_size} ${data_blocks} 0 sha256 ${root_hash} ${salt} ${VERITY_OPTIONS}`,
  ]
  return patterns.set('dm-mod.create', {
    pattern: `="${table.join(' ')}"`,
    text: `one dm-verity table with the kernel_verity_params of --kata-config (root hash ${root_hash}) that ends in "${VERITY_OPTIONS}", as the drop-in of "image extension" gives it`,
  })
}
