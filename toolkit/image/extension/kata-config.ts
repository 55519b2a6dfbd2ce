/**
 * Reads Kata's runtime configuration, and writes the drop-in that attaches the extension disk.
 * Source: Kata 4.1, `src/libs/kata-types/src/config/{drop_in,hypervisor/mod}.rs`.
 * @module
 */

import { posix } from 'node:path'
import { parse, stringify } from 'smol-toml'
import { z } from 'zod'
import { quote } from '../../../policy/findings.ts'
import { CDI_KERNEL_PARAMETER } from '../../../policy/volume-device.ts'
import { tomlLineOf } from '../agent-config.ts'
import { CREATE_CONTAINER_SECONDS } from '../start-timeout.ts'
import { POLICY_FILE } from './contents.ts'
import { formatVerity, type Verity } from './disk.ts'
import { ACPI_PARAMETER, DISK_PARAMETER, VERITY_OPTIONS } from './hardening.ts'
import { invalidInput } from './tree.ts'

/** Replaces the base image's allow-all policy. Without the disk, kata-agent aborts. */
export const POLICY_PARAMETER = `systemd.setenv=KATA_AGENT_POLICY_FILE=${POLICY_FILE}`
/** Otherwise systemd takes units and passwords from the host's SMBIOS tables or fw_cfg. */
export const CREDENTIALS_PARAMETER = 'systemd.import_credentials=no'
/**
 * Without ACPI's description of the PCI root, Linux scans the buses only if the last one is above 0.
 * The Go runtime sets 0, and the later value wins.
 */
export const WITHOUT_ACPI = [ACPI_PARAMETER, 'pci=lastbus=1']
/** For the kernel, the agents, the helper and a small unpacked image. Kata's default is 128. */
const OVERHEAD_MEMORY_MIB = 512
export const DROP_IN_FILE = '50-eigenx.toml'
/** Kata 4.1 ignores `cpu_model` and always uses this model, so only this one fits every release. */
export const CPU_MODEL = 'EPYC-v4'
/** Inputs of an SEV-SNP measurement. `release prepare` counts a pod's vCPUs with these values. */
const CPU_SETTINGS = { cpu_model: CPU_MODEL, default_vcpus: 1, overhead_vcpus: 0.4 }

const timeout = { create_container_timeout: z.number().optional() }
const Config = z.object({
  hypervisor: z.object({
    qemu: z.looseObject({
      image: z.string().default(''),
      tdx_quote_generation_service_socket_port: z.number().optional(),
      block_device_driver: z.string().default('virtio-scsi'),
      kernel_params: z.string().default(''),
      kernel_verity_params: z.string().default(''),
      enable_annotations: z.array(z.string()).default([]),
      overhead_memory: z.number().optional(),
      guest_extension_images: z.array(z.looseObject({ name: z.string() })).default([]),
    }),
  }),
  agent: z
    .record(z.string(), z.object({ ...timeout, visible_cdi_devices: z.boolean().optional() }))
    .default({}),
  runtime: z
    .looseObject({ ...timeout, static_sandbox_resource_mgmt: z.boolean().optional() })
    .default({}),
})
const BaseVerity = z.object({
  root_hash: z.string().regex(/^[0-9a-f]{64}$/),
  salt: z
    .string()
    .transform((text) => text.replace(` ${VERITY_OPTIONS}`, ''))
    .pipe(z.string().regex(/^[0-9a-f]+$/)),
  data_blocks: z.coerce.number().int().positive(),
  data_block_size: z.coerce.number().int().positive(),
  hash_block_size: z.coerce.number().int().positive(),
})

export type KataConfig = z.infer<typeof Config> & { baseVerity: Verity }

/** @throws EigenxError CONFIG_INVALID */
export function parseKataConfig(text: string): KataConfig {
  const hint = 'Pass a configuration-qemu-snp or -tdx file of a release of Kata 4.'
  let toml: unknown
  try {
    toml = parse(text)
  } catch (error) {
    throw invalidInput(`--kata-config is not valid TOML${tomlLineOf(error)}`, hint)
  }
  const { data, error } = Config.safeParse(toml)
  if (data === undefined) {
    const path = quote(error.issues[0]?.path.join('.') ?? '')
    throw invalidInput(`--kata-config has no valid ${path}; only QEMU attaches extensions`, hint)
  }
  const pairs = data.hypervisor.qemu.kernel_verity_params.split(',')
  const fields = Object.fromEntries(pairs.map((pair) => pair.trim().split('=')))
  const baseVerity = BaseVerity.safeParse(fields).data
  if (baseVerity === undefined)
    throw invalidInput(
      '--kata-config has no complete kernel_verity_params, so the base image is not measured',
      hint,
    )
  return { ...data, baseVerity }
}

/** @throws EigenxError CONFIG_INVALID if no pod of this RuntimeClass would get its key. */
export function checkRuntimeClass({ hypervisor }: KataConfig): void {
  const { image, kernel_params, guest_extension_images, enable_annotations } = hypervisor.qemu
  const hasGpuDisk = guest_extension_images.some(({ name }) => name === 'gpu')
  if (hasGpuDisk || posix.basename(image).includes('nvidia') || /(?:^| )nvrc\./.test(kernel_params))
    throw invalidInput(
      '--kata-config is for a GPU class (kata-qemu-nvidia-…), whose guest has no systemd to start the helper',
      'Use the configuration of kata-qemu-snp-runtime-rs or kata-qemu-tdx-runtime-rs.',
    )
  if (!enable_annotations.some((name) => ['cc_init_data', '.*'].includes(name)))
    throw invalidInput(
      '--kata-config lacks cc_init_data in enable_annotations, so no pod would get its initdata',
      'Use the configuration of a confidential RuntimeClass.',
    )
}

export function isForTdx({ hypervisor }: KataConfig): boolean {
  return hypervisor.qemu.tdx_quote_generation_service_socket_port !== undefined
}

/** @returns The settings with which the runtime relies on ACPI hot plug. */
export function findHotPlugSettings({ hypervisor, runtime }: KataConfig): string[] {
  return [
    ...(hypervisor.qemu.block_device_driver === 'virtio-scsi' ? [] : ['block_device_driver']),
    ...(runtime.static_sandbox_resource_mgmt === false ? ['static_sandbox_resource_mgmt'] : []),
  ]
}

const isRustRuntime = ({ runtime }: KataConfig): boolean => runtime.name === 'virt_container'

/** Each runtime has the setting in another table. A longer time is the administrator's, and stays. */
function raiseTimeout(config: KataConfig): object {
  const current = isRustRuntime(config) ? config.agent.kata : config.runtime
  const seconds = Math.max(current?.create_container_timeout ?? 0, CREATE_CONTAINER_SECONDS)
  const setting = { create_container_timeout: seconds }
  return isRustRuntime(config) ? { agent: { kata: setting } } : { runtime: setting }
}

/** Only SEV-SNP guests of the Rust runtime have computed measurements. */
function cpuSettingsFor(config: KataConfig): Partial<typeof CPU_SETTINGS> {
  return config.hypervisor.qemu.sev_snp_guest === true && isRustRuntime(config) ? CPU_SETTINGS : {}
}

/** @returns The drop-in's CPU settings that replace another value, such as `default_vcpus = 1`. */
export function findReplacedSettings(config: KataConfig): string[] {
  return Object.entries(cpuSettingsFor(config))
    .filter(([name, value]) => (config.hypervisor.qemu[name] ?? value) !== value)
    .map(([name, value]) => `${name} = ${JSON.stringify(value)}`)
}

export function requiredParameters(verity: Verity): string[] {
  return [
    POLICY_PARAMETER,
    CREDENTIALS_PARAMETER,
    `kata.extension.coco.verity_params=${formatVerity(verity)}`,
  ]
}

export type BootOptions = {
  /** The path of our firmware on the nodes. */
  firmware?: string | undefined
  allowAcpi?: boolean | undefined
}

/** A drop-in replaces strings and arrays whole, so it repeats the existing entries. */
export function makeDropIn(
  config: KataConfig,
  path: string,
  verity: Verity,
  { firmware, allowAcpi }: BootOptions = {},
): string {
  const { kernel_params, overhead_memory, guest_extension_images } = config.hypervisor.qemu
  const existing = (kernel_params.match(/(?:[^\s"]|"[^"]*")+/g) ?? []).filter(
    (one) => !/^(?:systemd\.setenv=KATA_AGENT_POLICY_FILE|agent\.visible_cdi_devices)=/.test(one),
  )
  // With this setting, the runtime adds the parameter itself.
  const hasCdi = Object.values(config.agent).some((agent) => agent.visible_cdi_devices)
  const ours = [
    POLICY_PARAMETER,
    ...(hasCdi ? [] : [CDI_KERNEL_PARAMETER]),
    CREDENTIALS_PARAMETER,
    DISK_PARAMETER,
    ...(allowAcpi ? [] : WITHOUT_ACPI),
    // Keeps the addresses of crashed processes off the host's console.
    'quiet',
  ]
  const { baseVerity } = config
  const qemu = {
    ...(firmware === undefined ? {} : { firmware }),
    kernel_params: [...existing.filter((one) => !ours.includes(one)), ...ours].join(' '),
    // Both runtimes copy the salt as text to the end of the dm-verity table.
    kernel_verity_params: formatVerity({
      ...baseVerity,
      salt: `${baseVerity.salt} ${VERITY_OPTIONS}`,
    }),
    ...cpuSettingsFor(config),
    // Only the Rust runtime has this setting.
    ...(overhead_memory === undefined
      ? {}
      : { overhead_memory: Math.max(overhead_memory, OVERHEAD_MEMORY_MIB) }),
    guest_extension_images: [
      { name: 'coco', path, verity_params: formatVerity(verity) },
      ...guest_extension_images.filter(({ name }) => name !== 'coco'),
    ],
  }
  return `# Written by "eigenx-tee image extension".\n${stringify({ hypervisor: { qemu }, ...raiseTimeout(config) })}`
}
