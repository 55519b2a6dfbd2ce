import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { checkNetwork } from '../../../kms/network/file.ts'
import { ACPI_PARAMETER, VERITY_OPTIONS } from '../../../toolkit/image/extension/hardening.ts'
import * as extension from '../../../toolkit/image/extension/run.ts'
import * as firmwares from '../../../toolkit/image/firmware/known.ts'
import type { Io } from '../../../toolkit/io.ts'
import { applySettings } from '../../../toolkit/network/settings.ts'
import { makeFirmware, makeKernel } from '../../certs/launch/kit.ts'
import { runCli } from '../../kit/cli.ts'

// The real firmware and a recipe take minutes to build, and have tests of their own.
const known = { firmware: true }
beforeAll(() => {
  vi.spyOn(firmwares, 'isHardenedFirmware').mockImplementation(() => known.firmware)
  vi.spyOn(extension, 'findCmdlineProblems').mockReturnValue([] as never)
})
afterAll(() => void vi.restoreAllMocks())

const files = { 'OVMF.fd': makeFirmware(), vmlinuz: makeKernel(), initrd: 'initrd' }
const ROOT = `root=/dev/dm-0 dm-mod.create="dm-verity,,,ro,0 8000 verity 1 /dev/vda1 /dev/vda2 4096 4096 1000 0 sha256 ${'ab'.repeat(32)} cd ${VERITY_OPTIONS}"`
const RECIPE = ['--recipe', 'recipe.json', '--kata-config', 'kata.toml']
const RTMR0 = '7d'.repeat(48)
const HARDENED = { firmware: true, cmdline: `${ROOT} ${ACPI_PARAMETER}`, more: RECIPE }

async function measure(tee: string, changes: Partial<typeof HARDENED>) {
  const { firmware, cmdline, more } = { ...HARDENED, ...changes }
  known.firmware = firmware
  const boot = ['--firmware', 'OVMF.fd', '--kernel', 'vmlinuz', '--cmdline', cmdline, ...more]
  const vcpus = tee === 'snp' ? ['--vcpus', '1', '2'] : []
  const { code, out, err } = await runCli(['measure', tee, ...boot, ...vcpus], files)
  expect(code).toBe(0)
  const address = `0x${'ab'.repeat(20)}`
  const names = ['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs']
  const contracts = {
    ...Object.fromEntries(names.map((name) => [name, address])),
    operator_set_id: 0,
  }
  const empty = { network: { version: 1 }, chain: { chain_id: 31337 }, contracts }
  const io = { readFile: async () => Buffer.from(out.join('\n')) } as unknown as Io
  const document = await applySettings(io, empty, { measurements: ['guest.txt'] })
  const { measurements, tdx } = checkNetwork(document, 'network.toml').config.attestation
  return { listed: [...measurements, ...tdx.measurements], warning: err.join('\n') }
}

test('a network lists a SEV-SNP guest that meets all three conditions as hardened', async () => {
  expect(await measure('snp', {})).toMatchObject({
    listed: [{ hardenedBoot: true }, { hardenedBoot: true }],
    warning: '',
  })
})

test('--rtmr0 is copied into the entry', async () => {
  const { listed } = await measure('tdx', { more: ['--rtmr0', RTMR0] })
  expect(listed).toMatchObject([{ rtmr0: new Uint8Array(48).fill(0x7d) }])
})

const lenient = HARDENED.cmdline.replace(` ${VERITY_OPTIONS}`, '')
const WITH_RTMR0 = [...RECIPE, '--rtmr0', RTMR0]
test.each([
  ['snp', ['firmware'], { firmware: false }],
  ['snp', ['ACPI'], { cmdline: ROOT }],
  ['snp', ['disk read'], { cmdline: lenient }],
  ['snp', ['--recipe'], { more: [] }],
  ['snp', ['--hypervisor'], { more: [...RECIPE, '--hypervisor', 'gce'] }],
  ['snp', ['--hypervisor'], { more: [...RECIPE, '--hypervisor', 'ec2'] }],
  ['tdx', ['firmware'], {}],
  ['tdx', ['firmware'], { cmdline: ROOT, more: WITH_RTMR0 }],
  ['tdx', ['firmware', '--rtmr0'], { cmdline: ROOT }],
  ['tdx', ['firmware', 'disk read'], { cmdline: lenient, more: WITH_RTMR0 }],
  ['tdx', ['firmware', 'initrd'], { more: ['--initrd', 'initrd'] }],
])('a guest of %s is not hardened, and the warning names %j', async (tee, gaps, changes) => {
  const { listed, warning } = await measure(tee, changes)
  expect(new Set(listed.map(({ hardenedBoot }) => hardenedBoot))).toEqual(new Set([undefined]))
  expect(warning.split('\n').filter((line) => line.startsWith('  - '))).toEqual(
    gaps.map((gap) => expect.stringContaining(gap)),
  )
})

test('a malformed --rtmr0 is a usage error', async () => {
  const { code, out } = await runCli(
    ['measure', 'tdx', '--firmware', 'OVMF.fd', '--rtmr0', '7d'],
    files,
  )
  expect([code, out]).toEqual([2, []])
})
