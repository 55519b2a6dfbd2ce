/** `image extension --kata-version`. test/cluster/production.long.test.ts runs the preflight. */
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parse } from 'smol-toml'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import {
  composeCmdline,
  readBootSettings,
} from '../../../toolkit/image/extension/compose-cmdline.ts'
import { buildExtension } from '../../../toolkit/image/extension/run.ts'
import type { Io } from '../../../toolkit/io.ts'
import { checkVcpus } from '../../../toolkit/release/folder/vcpus.ts'
import { makeFirmware, makeKernel } from '../../certs/launch/kit.ts'
import { runCli } from '../../kit/cli.ts'
import { BASE_HASH, COCO, kataRelease, SNP_CONFIG, SNP_CONFIG_PATH } from './extension-kit.ts'
import { makeElf, writeFiles } from './kit.ts'

const CLASS = 'kata-qemu-snp-runtime-rs'
let folder: string
const at = (name: string): string => join(folder, name)
const read = (name: string): string => fs.readFileSync(at(name), 'utf8')
const configure = (from: string | RegExp, to: string) =>
  fs.writeFileSync(at(SNP_CONFIG_PATH), SNP_CONFIG.replace(from, to))

beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'eigenx-measurements-test-'))
  writeFiles(at('coco'), COCO)
  writeFiles(folder, { ...kataRelease(), '/node': makeElf() })
})
afterEach(() => fs.rmSync(folder, { recursive: true }))

async function build(options: Partial<Parameters<typeof buildExtension>[1]>) {
  const lines: string[] = []
  const print = (line: string) => void lines.push(line)
  const readImage: Io['readImage'] = async () => ({
    digest: `sha256:${'ee'.repeat(32)}`,
    config: {},
  })
  const paths = {
    coco: at('coco'),
    node: at('node'),
    kataConfig: at(SNP_CONFIG_PATH),
    out: at('out'),
  }
  const io = { out: print, err: print, readImage } as Io
  const code = await buildExtension(io, { ...paths, ...options }, async () => Buffer.from('helper'))
  return { code, text: lines.join('\n') }
}

test.each([
  ['4.1.0', '/dev/vda1 /dev/vda2', ''],
  [
    '4.4',
    'PARTUUID=0abbccdd-01 PARTUUID=0abbccdd-02',
    ' dm-mod.waitfor=PARTUUID=0abbccdd-01,PARTUUID=0abbccdd-02',
  ],
])(
  'the command line of Kata %s has its parameters in the runtime’s order',
  async (kataVersion, devices, wait) => {
    await build({ kataVersion })
    const extension = JSON.parse(read('out/recipe.json')).kernel_params[2]
    expect(read('out/cmdline')).toBe(
      `reboot=k panic=1 systemd.unit=kata-containers.target systemd.mask=systemd-networkd.service
    systemd.mask=systemd-networkd.socket dm-mod.create="dm-verity,,,ro,0 8000 verity 1 ${devices} 4096 4096
    1000 0 sha256 ${BASE_HASH} ${'cd'.repeat(32)} 2 panic_on_corruption panic_on_error" root=/dev/dm-0
    rootflags=ro rootfstype=erofs${wait} agent.cdh_api_timeout=50 agent.launch_process_timeout=6
    cgroup_no_v1=all systemd.unified_cgroup_hierarchy=1
    systemd.setenv=KATA_AGENT_POLICY_FILE=/run/kata-extensions/coco/eigenx/deny.rego
    agent.visible_cdi_devices=true systemd.import_credentials=no eigenx.disk_errors=panic
    initcall_blacklist=acpi_init,erst_init pci=lastbus=1 quiet selinux=0 ${extension} console=hvc0`
        .replace(/\s+/g, ' ')
        .concat('\n'),
    )
  },
)

test('the settings of the agent, the root file system and SELinux reach the command line', async () => {
  fs.writeFileSync(
    at(SNP_CONFIG_PATH),
    SNP_CONFIG.replace('"erofs"', '"ext4"')
      .replace('enable_debug', 'disable_guest_selinux')
      .replace(
        /launch_process_timeout.*\n.*/,
        'container_pipe_size = 4096\nvisible_cdi_devices = true',
      ),
  )
  await build({ kataVersion: '4.3.1' })
  expect(read('out/cmdline')).toMatch(
    / rootflags=data=ordered,errors=remount-ro ro rootfstype=ext4 agent.cdh_api_timeout=50 agent.container_pipe_size=4096 agent.visible_cdi_devices=true cgroup_no_v1=all .* selinux=1 /,
  )
})

test.each([
  [{}, ['--vcpus', '1', '2', '3', '5', '9']],
  [{ vcpus: ['4', '4'], features: '0x21' }, ['--features', '0x21', '--vcpus', '4']],
])('the measurements with %j are those of "measure snp"', async (options, flags) => {
  const { code, text } = await build({ kataVersion: '4.4.0', ...options })
  const { out } = await runCli(
    [
      'measure',
      'snp',
      '--firmware',
      'f',
      '--kernel',
      'k',
      '--cmdline',
      read('out/cmdline'),
      ...flags,
    ],
    { f: makeFirmware(), k: makeKernel() },
  )
  const values = out.at(-1)?.match(/[0-9a-f]{96}/g) ?? []
  const counts = flags.slice(flags.indexOf('--vcpus') + 1).map(Number)
  expect(code).toBe(0)
  expect(text.match(/[0-9a-f]{96}/g)).toEqual(values)
  // Kata's own firmware is not ours.
  expect(text).toContain('the firmware is not a known build')
  expect(parse(read('out/measurements.toml'))).toEqual({
    network: {
      runtime_class: CLASS,
      vcpus: Object.fromEntries(values.map((v, i) => [v, counts[i]])),
    },
    attestation: { measurements: values.map((value) => ({ value, enforces_initdata: true })) },
  })
})

test('each preflight pod gets the vCPUs that its measurement is for', async () => {
  await build({
    kataVersion: '4.4.0',
    preflight: 'registry.example.com/busybox:1',
    runtimeClass: `${CLASS}-b`,
  })
  const text = read('out/preflight/templates/pods.yaml')
  expect(text).not.toContain('{{')
  const found = parseAllDocuments(text).map((document) => {
    const { spec } = document.toJSON()
    expect(spec.runtimeClassName).toBe(`${CLASS}-b`)
    const { value } = spec.containers[0].env.find(
      ({ name }: { name: string }) => name === 'MEASUREMENT',
    )
    return [
      value,
      Number.parseInt(checkVcpus(spec, CLASS, false)[0]?.message.replace(/^\D+/, '') ?? '', 10),
    ]
  })
  expect(Object.fromEntries(found)).toEqual(
    Object(parse(read('out/measurements.toml')).network).vcpus,
  )
})

test('a command line that the review refuses is not measured, and earlier measurements are removed', async () => {
  await build({ kataVersion: '4.4.0', preflight: 'registry.example.com/busybox:1' })
  configure('cgroup_no_v1=all', 'agent.debug_console')
  const { code, text } = await build({ kataVersion: '4.4.0' })
  expect([code, text]).toEqual([
    1,
    expect.stringContaining('PARAMETER_UNKNOWN  agent.debug_console'),
  ])
  for (const name of ['measurements.toml', 'cmdline', 'preflight/templates/pods.yaml'])
    expect(fs.existsSync(at(`out/${name}`))).toBe(false)
})

test.each([
  ['enable_debug = false', 'enable_debug = true', 'qemu.enable_debug'],
  ['sev_snp_guest = true', '', 'qemu.sev_snp_guest'],
  ['virtio-blk-pci', 'virtio-pmem', 'qemu.vm_rootfs_driver'],
  ['[agent.kata]', '[agent.kata]\nenable_tracing = true', 'agent.enable_tracing'],
  ['name = "virt_container"', '', 'runtime.name'],
  ['vmlinuz.container', 'absent', 'cannot read the kernel'],
  ['kata-containers.img"\nfirm', 'vmlinuz-6.18"\nfirm', 'no MBR with a disk signature'],
])('a configuration with %j as %j is refused', async (from, to, message) => {
  configure(from, to)
  await expect(build({ kataVersion: '4.4.0' })).rejects.toThrow(message)
  expect(fs.existsSync(at('out/measurements.toml'))).toBe(false)
})

test.each([
  [{ preflight: 'busybox' }, 'need --kata-version'],
  [{ kataVersion: '3.32.0' }, 'expected Kata 4 or later'],
  [{ kataVersion: '4.4.0', runtimeClass: 'Kata QEMU' }, 'name of a RuntimeClass'],
])('the options %j are refused before a disk is written', async (options, message) => {
  await expect(build(options)).rejects.toThrow(message)
  expect(fs.existsSync(at('out'))).toBe(false)
})

test('a release of Kata that is newer than the known one gets a warning', async () => {
  expect((await build({ kataVersion: '4.10.0' })).text).toContain('that of Kata 4.4')
  expect((await build({ kataVersion: '4.4.9' })).text).not.toContain('that of Kata 4.4')
})

test('no PARTUUID is taken from a disk without an MBR, in any later major version', () => {
  const settings = readBootSettings(SNP_CONFIG, '')
  const mbr = Buffer.alloc(512).fill(1, 440, 444).fill('55aa', 510, 512, 'hex')
  const compose = (sector: Buffer) => () => composeCmdline(settings, '5.0', () => sector)
  expect(compose(mbr)()).toContain('PARTUUID=01010101-01')
  const [gpt, unsigned] = [Buffer.from(mbr).fill(0xee, 450, 451), Buffer.from(mbr).fill(0, 510)]
  for (const sector of [gpt, unsigned, mbr.subarray(1)]) expect(compose(sector)).toThrow('no MBR')
})

test('another CPU model in the configuration is overridden, and keeps the measurements', async () => {
  await build({ kataVersion: '4.4.0' })
  const before = read('out/measurements.toml')
  configure('enable_debug = false', 'cpu_model = "EPYC-Milan-v2"')
  expect((await build({ kataVersion: '4.4.0' })).text).toContain('with cpu_model = "EPYC-v4"')
  expect(read('out/50-eigenx.toml')).toContain('cpu_model = "EPYC-v4"')
  expect(read('out/measurements.toml')).toBe(before)
})

test('unknown settings are named, also in config.d, and no measurement is tied to a pod size', async () => {
  await build({ installPath: '/earlier.img' })
  configure('enable_debug = false', 'igvm = "/guest.igvm"')
  writeFiles(join(at(SNP_CONFIG_PATH), '../config.d'), {
    '/20-debug.toml': '[agent.kata]\nenable_debug = true\n',
    '/50-user-overrides.toml': read('out/50-eigenx.toml'),
  })
  const { text } = await build({ kataVersion: '4.4.0' })
  expect(text).toContain('Kata: qemu.igvm, agent.enable_debug in config.d/20-debug.toml. Remove')
  expect(parse(read('out/measurements.toml')).network).toEqual({ runtime_class: CLASS })
})
