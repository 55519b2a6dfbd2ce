/**
 * Finds the settings of Kata's Rust runtime whose effect on an SEV-SNP measurement is unknown. Pure.
 * Source: Kata 4.1, `configuration-qemu-snp-runtime-rs.toml`.
 * @module
 */
import { isDeepStrictEqual } from 'node:util'
import { parse } from 'smol-toml'
import { tomlLineOf } from '../agent-config.ts'
import { MEASURED_SETTINGS } from './compose-cmdline.ts'
import { DROP_IN_FILE, POLICY_PARAMETER } from './kata-config.ts'
import { invalidInput } from './tree.ts'

/** Our drop-in's name in `config.d`: when copied by hand, and when installed by Kata's chart. */
const INSTALLED_NAMES: readonly string[] = [DROP_IN_FILE, '50-user-overrides.toml']

const within = (table: string, names: string): string[] =>
  names.split(/\s+/).map((name) => `${table}.${name}`)

/** Settings of the host's side, of devices and of memory. The measurement covers none of those. */
const UNMEASURED: ReadonlySet<string> = new Set([
  ...within(
    'qemu',
    `block_device_aio block_device_cache_direct block_device_cache_noflush block_device_cache_set
    block_device_driver block_device_logical_sector_size block_device_physical_sector_size
    default_bridges default_maxmemory default_memory disable_block_device_use disable_image_nvdimm
    disable_nesting_checks disable_selinux disable_vhost_net enable_annotations enable_guest_swap
    enable_hugepages enable_iommu_platform enable_iothreads enable_mem_prealloc
    enable_vhost_user_store enable_virtio_mem entropy_source extra_monitor_socket
    factory.template_path guest_hook_path guest_memory_dump_paging guest_memory_dump_path
    indep_iothreads memory_offset memory_slots network_queues overhead_memory path pcie_root_port
    reclaim_guest_freed_memory rootless rx_rate_limiter_max_rate seccomp_sandbox shared_fs
    snp_guest_policy snp_id_auth snp_id_block tx_rate_limiter_max_rate valid_entropy_sources
    valid_hypervisor_paths valid_vhost_user_store_paths valid_virtio_fs_daemon_paths
    vhost_user_store_path virtio_fs_cache virtio_fs_cache_size virtio_fs_daemon
    virtio_fs_extra_args virtio_fs_queue_size`,
  ),
  ...within(
    'agent',
    'create_container_timeout dial_timeout_ms kernel_modules reconnect_timeout_ms',
  ),
  ...within(
    'runtime',
    `dan_conf disable_guest_seccomp disable_new_netns emptydir_mode enable_debug enable_pprof
    enable_tracing enable_vcpus_pinning experimental internetworking_model jaeger_endpoint
    jaeger_password jaeger_user sandbox_bind_mounts sandbox_cgroup_only vfio_mode`,
  ),
])

/** Settings whose effect is known only for the value that Kata ships. */
const SHIPPED: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ['qemu.confidential_guest', true],
  // `family`, `model` and `stepping` would change the CPU signature.
  ['qemu.cpu_features', 'pmu=off'],
  ['qemu.default_maxvcpus', 0],
  ['qemu.factory.enable_template', false],
  ['qemu.firmware_volume', ''],
  ['qemu.machine_accelerators', ''],
  ['qemu.machine_type', 'q35'],
  ['qemu.pflashes', []],
  ['runtime.agent_name', 'kata'],
  ['runtime.hypervisor_name', 'qemu'],
  ['runtime.static_sandbox_resource_mgmt', true],
])

/**
 * @param otherDropIns - The files of the configuration's `config.d`, by name. Kata applies them in
 * the order of their names.
 * @returns Names such as `qemu.igvm`, or `qemu.kernel in config.d/60-more.toml`.
 * @throws EigenxError CONFIG_INVALID
 */
export function findUnknownSettings(
  configText: string,
  dropIn: string,
  otherDropIns: Readonly<Record<string, string>> = {},
): string[] {
  const ours = readSettings(DROP_IN_FILE, dropIn)
  const assumed = new Map([...readSettings('--kata-config', configText), ...ours])
  const isHarmless = (name: string, value: unknown): boolean =>
    UNMEASURED.has(name) || isDeepStrictEqual(value, SHIPPED.get(name))
  const unknown = [...assumed].flatMap(([name, value]) =>
    ours.has(name) || MEASURED_SETTINGS.includes(name) || isHarmless(name, value) ? [] : name,
  )
  for (const [file, text] of Object.entries(otherDropIns)) {
    // The drop-in of an earlier build, which the new one replaces.
    if (INSTALLED_NAMES.includes(file) && text.includes(POLICY_PARAMETER)) continue
    for (const [name, value] of readSettings(`config.d/${file}`, text)) {
      const isOverridden = file < DROP_IN_FILE && ours.has(name)
      if (!isOverridden && !isHarmless(name, value) && !isDeepStrictEqual(value, assumed.get(name)))
        unknown.push(`${name} in config.d/${file}`)
    }
  }
  return unknown
}

function readSettings(file: string, text: string): Map<string, unknown> {
  try {
    const { hypervisor, agent, runtime } = Object(parse(text))
    return new Map(flatten({ qemu: hypervisor?.qemu, agent: agent?.kata, runtime }, ''))
  } catch (error) {
    throw invalidInput(`${file} is not valid TOML${tomlLineOf(error)}`)
  }
}

function flatten(table: object, prefix: string): [string, unknown][] {
  return Object.entries(table).flatMap(([key, value = {}]): [string, unknown][] =>
    typeof value === 'object' && !Array.isArray(value)
      ? flatten(value, `${prefix}${key}.`)
      : [[prefix + key, value]],
  )
}
