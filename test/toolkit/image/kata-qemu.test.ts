/** Replays the arguments that Kata's genuine Rust runtime gave QEMU. */
import { readdirSync, readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { parse, stringify } from 'smol-toml'
import { expect, test } from 'vitest'
import {
  composeCmdline,
  readBootSettings,
} from '../../../toolkit/image/extension/compose-cmdline.ts'
import {
  CPU_MODEL,
  makeDropIn,
  parseKataConfig,
} from '../../../toolkit/image/extension/kata-config.ts'
import { findUnknownSettings } from '../../../toolkit/image/extension/kata-settings.ts'
import { checkGuest } from '../../../toolkit/release/folder/vcpus.ts'

const vector = (name: string): Buffer =>
  readFileSync(new URL(`../../vectors/kata-qemu/${name}`, import.meta.url))
const CONFIG = stringify(JSON.parse(String(vector('settings.json'))))
const PODS = String(gunzipSync(vector('arguments.jsonl.gz')))
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line))

const dropInOf = (config: string): string =>
  makeDropIn(parseKataConfig(config), '/opt/eigenx/eigenx-coco.img', {
    root_hash: '569f8d324f792fd38a6499bbdacb69f1c7505f5b7c5da5fbf3574fe84bbae6ba',
    salt: '0'.repeat(64),
    data_blocks: 26_624,
    data_block_size: 4096,
    hash_block_size: 4096,
  })

/** By pod, the annotation or setting that a warning must name. */
const NAMED: Readonly<Record<string, string>> = {
  'annotation-iommu': 'enable_iommu',
  'annotation-kernel-params': 'kernel_params',
  'annotation-vcpus-2': 'default_vcpus',
  'annotation-vcpus-4': 'default_vcpus',
  'config-cpu-model': 'qemu.cpu_model in config.d/60-more.toml',
  'config-firmware-and-policy': 'qemu.firmware in config.d/60-more.toml',
}

test.each(PODS)(
  'the pod $name boots with the computed inputs, or a warning names the cause',
  ({ name, annotations, spec, dropIns, args }) => {
    const argument = (flag: string): string => args[args.indexOf(flag) + 1]
    const pod = { ...spec, runtimeClassName: 'kata-qemu-snp-runtime-rs' }
    const findings = checkGuest({ pod, annotations }, true, [Number(argument('-smp'))])
    const named = [
      ...findUnknownSettings(CONFIG, dropInOf(CONFIG), dropIns),
      ...findings.flatMap(({ severity, path }) => (severity === 'warn' ? path : [])),
    ]
    const cause = NAMED[name]
    expect(named).toEqual(cause ? [expect.stringContaining(cause)] : [])
    if (cause) return
    const settings = readBootSettings(CONFIG, dropInOf(CONFIG))
    expect(findings[0]?.message).toContain('Its measurement is pinned')
    expect(['-append', '-cpu', '-kernel', '-bios'].map(argument)).toEqual([
      composeCmdline(settings, '4.1.0', () => new Uint8Array()),
      `${CPU_MODEL},pmu=off`,
      settings.qemu.kernel,
      settings.qemu.firmware,
    ])
    expect(args).not.toContain('-initrd')
  },
)

test('the drop-in sets the CPU model and the vCPUs, whatever the configuration says', () => {
  const config = CONFIG.replace(
    'default_vcpus = 1',
    'default_vcpus = 4\ncpu_model = "host"',
  ).replace('overhead_vcpus = 0.4', '')
  expect(parse(dropInOf(config)).hypervisor).toMatchObject({
    qemu: { cpu_model: 'EPYC-v4', default_vcpus: 1, overhead_vcpus: 0.4 },
  })
  expect(findUnknownSettings(config, dropInOf(config))).toEqual([])
})

test.each([
  ['TDX', 'sev_snp_guest = true'],
  ['the Go runtime', 'name = "virt_container"'],
])('the drop-in for %s has no CPU settings', (_, line) => {
  expect(dropInOf(CONFIG.replace(line, ''))).not.toMatch(/cpu_model|_vcpus/)
})

test('the drop-in raises the time to create a container in each runtime’s table, and lowers none', () => {
  const tablesOf = (config: string): object => {
    const { hypervisor: _, ...others } = parse(dropInOf(config))
    return others
  }
  const raised = { create_container_timeout: 110 }
  expect(tablesOf(CONFIG)).toEqual({ agent: { kata: raised } })
  expect(tablesOf(CONFIG.replace('name = "virt_container"', ''))).toEqual({ runtime: raised })
  const kept = { create_container_timeout: 600 }
  expect(tablesOf(CONFIG.replace('container_timeout = 60', 'container_timeout = 600'))).toEqual({
    agent: { kata: kept },
  })
  expect(
    tablesOf(CONFIG.replace('name = "virt_container"', 'create_container_timeout = 600')),
  ).toEqual({ runtime: kept })
})

test.each([
  ['qemu.igvm', 'rootless = false', 'igvm = "/guest.igvm"'],
  ['qemu.cpu_features', 'pmu=off', 'pmu=off,family=25'],
  ['qemu.default_maxvcpus', 'default_maxvcpus = 0', 'default_maxvcpus = 2'],
  ['agent.log_level', 'dial_timeout_ms = 100', 'log_level = "warn"'],
  ['runtime.static_sandbox_resource_mgmt', 'mgmt = true', 'mgmt = false'],
])('the setting %s is named as unknown', (name, from, to) => {
  expect(findUnknownSettings(CONFIG.replace(from, to), dropInOf(CONFIG))).toEqual([name])
})

test('a later drop-in that repeats our kernel parameters and adds one is named', () => {
  const ours = dropInOf(CONFIG)
  const edited = ours.replace(' quiet', ' quiet agent.https_proxy=http://proxy.example')
  expect(
    findUnknownSettings(CONFIG, ours, { '50-eigenx.toml': edited, '60-proxy.toml': edited }),
  ).toEqual(['qemu.kernel_params in config.d/60-proxy.toml'])
})

test('the guides install Kata with the values of its own release, not those of the last one', () => {
  const folder = new URL('../../../docs/how-to/', import.meta.url)
  const commands = readdirSync(folder)
    .flatMap((name) => readFileSync(new URL(name, folder), 'utf8').split(/(?<!\\)\n/))
    .filter((line) => line.startsWith('helm upgrade') && line.includes(' kata-deploy '))
  expect(commands).not.toEqual([])
  for (const command of commands) {
    expect(command).toContain('/$KATA/')
    expect(command).not.toContain('--reuse-values')
  }
})
