/**
 * The kernel command line that Kata's Rust runtime gives QEMU for a configuration. Pure.
 *
 * Sources: Kata 4.1, runtime-rs `kernel_param.rs`, `qemu/cmdline_generator.rs` and `manager.rs`, and
 * kata-types `get_agent_kernel_params`; the release notes of 4.4 for PARTUUID.
 * @module
 */
import { parse } from 'smol-toml'
import { z } from 'zod'
import { invalidInput } from './tree.ts'

/** The newest release whose composition is known, and the first that finds its root by PARTUUID. */
export const NEWEST_KATA = '4.4'
const PARTUUID_SINCE = '4.4'
const SECTOR_BYTES = 512
const ROOT_FLAGS = { ext4: 'data=ordered,errors=remount-ro ro', erofs: 'ro', xfs: 'ro' } as const

const isOff = z.literal(false).optional()
const count = z.int().nonnegative()

/** A setting with `isOff` adds a parameter that is unsafe, or whose form we do not know. */
const Settings = z.object({
  qemu: z.object({
    kernel: z.string().min(1),
    image: z.string().min(1),
    firmware: z.string().min(1),
    initrd: z.literal('').optional(),
    sev_snp_guest: z.literal(true),
    rootfs_type: z.enum(['ext4', 'erofs', 'xfs']),
    vm_rootfs_driver: z.literal('virtio-blk-pci'),
    kernel_params: z.string(),
    kernel_verity_params: z.string(),
    guest_extension_images: z.array(
      z.object({ name: z.string(), verity_params: z.string().default('') }),
    ),
    disable_guest_selinux: z.boolean().default(true),
    enable_debug: isOff,
    enable_iommu: isOff,
    use_legacy_serial: isOff,
  }),
  agent: z.object({
    cdh_api_timeout_ms: count.default(50_000),
    container_pipe_size: count.default(0),
    launch_process_timeout: count.default(0),
    visible_cdi_devices: z.boolean().default(false),
    enable_debug: isOff,
    enable_tracing: isOff,
    debug_console_enabled: isOff,
    mem_agent: z.object({ enable: isOff, mem_agent_enable: isOff }).optional(),
    image_registry_auth_file: z.literal('').optional(),
  }),
  runtime: z.object({ name: z.literal('virt_container') }),
})
export type BootSettings = z.infer<typeof Settings>
/** The settings that the measurements follow, such as `qemu.kernel`. */
export const MEASURED_SETTINGS: readonly string[] = Object.entries(Settings.shape)
  .flatMap(([table, { shape }]) => Object.keys(shape).map((name) => `${table}.${name}`))
  .concat('agent.mem_agent.enable', 'agent.mem_agent.mem_agent_enable')

/** @throws EigenxError CONFIG_INVALID if the line of this configuration cannot be computed */
export function readBootSettings(configText: string, dropInText: string): BootSettings {
  const [config, dropIn] = [Object(parse(configText)), Object(parse(dropInText))]
  const { data, error } = Settings.safeParse({
    qemu: { ...config.hypervisor?.qemu, ...dropIn.hypervisor?.qemu },
    agent: config.agent?.[config.runtime?.agent_name] ?? {},
    runtime: config.runtime ?? {},
  })
  if (data !== undefined) return data
  const settings = error.issues.map(({ path }) => path.join('.')).join(', ')
  throw invalidInput(
    `cannot compute measurements with these settings of --kata-config: ${settings}`,
    'Use the configuration of kata-qemu-snp-runtime-rs as Kata ships it. For any other, omit --kata-version and run "eigenx-tee measure".',
  )
}

/** @returns Negative, zero or positive, by the first two components. */
export function compareKata(one: string, other: string): number {
  const [[major = 0, minor = 0], [otherMajor = 0, otherMinor = 0]] = [one, other].map((version) =>
    version.split('.').map(Number),
  ) as [number[], number[]]
  return major - otherMajor || minor - otherMinor
}

/** @param readMbr - The first sector of the base image. Only newer releases need it. */
export function composeCmdline(
  { qemu, agent }: BootSettings,
  version: string,
  readMbr: () => Uint8Array,
): string {
  const byId = compareKata(version, PARTUUID_SINCE) >= 0
  const devices = byId ? partitionIds(readMbr()) : ['/dev/vda1', '/dev/vda2']
  const verity = Object.fromEntries(qemu.kernel_verity_params.split(',').map((f) => f.split('=')))
  const table = [
    `dm-verity,,,ro,0 ${(verity.data_blocks * verity.data_block_size) / SECTOR_BYTES} verity 1`,
    ...devices,
    `${verity.data_block_size} ${verity.hash_block_size} ${verity.data_blocks} 0 sha256`,
    `${verity.root_hash} ${verity.salt}`,
  ]
  return [
    'reboot=k panic=1 systemd.unit=kata-containers.target',
    'systemd.mask=systemd-networkd.service systemd.mask=systemd-networkd.socket',
    `dm-mod.create="${table.join(' ')}" root=/dev/dm-0`,
    `rootflags=${ROOT_FLAGS[qemu.rootfs_type]} rootfstype=${qemu.rootfs_type}`,
    byId && `dm-mod.waitfor=${devices.join()}`,
    // The runtime sorts the agent's parameters by name.
    agent.cdh_api_timeout_ms > 0 &&
      `agent.cdh_api_timeout=${Math.floor(agent.cdh_api_timeout_ms / 1000)}`,
    agent.container_pipe_size > 0 && `agent.container_pipe_size=${agent.container_pipe_size}`,
    agent.launch_process_timeout > 0 &&
      `agent.launch_process_timeout=${agent.launch_process_timeout}`,
    agent.visible_cdi_devices && 'agent.visible_cdi_devices=true',
    qemu.kernel_params,
    `selinux=${qemu.disable_guest_selinux ? 0 : 1}`,
    ...qemu.guest_extension_images.map(
      ({ name, verity_params }) => `kata.extension.${name}.verity_params=${verity_params}`,
    ),
    'console=hvc0',
  ]
    .filter(Boolean)
    .join(' ')
}

/** Linux names a partition of an MBR disk by the disk's signature and its number. */
function partitionIds(mbr: Uint8Array): string[] {
  const view = new DataView(mbr.buffer, mbr.byteOffset, mbr.length)
  const isMbr = mbr.length >= SECTOR_BYTES && view.getUint16(510) === 0x55aa && mbr[450] !== 0xee
  const signature = isMbr ? view.getUint32(440, true) : 0
  if (signature === 0)
    throw invalidInput(
      'the base image of --kata-config has no MBR with a disk signature',
      'Check --kata-version, and that the image is the one of that release.',
    )
  return ['01', '02'].map((n) => `PARTUUID=${signature.toString(16).padStart(8, '0')}-${n}`)
}
