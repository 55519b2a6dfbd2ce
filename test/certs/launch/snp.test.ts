import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, test } from 'vitest'
import { guidBytes, viewOf } from '../../../certs/launch/firmware.ts'
import {
  type DirectBoot,
  readSnpFirmware,
  type SnpLaunch,
  snpMeasurement,
} from '../../../certs/launch/snp.ts'
import { bytesToHex, parseHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { sharedVectors } from '../../kit/shared-vectors.ts'
import { makeFirmware, makeKernel } from './kit.ts'

const sha256 = (data: Uint8Array | string) => createHash('sha256').update(data).digest()
const bytes = (hex: string) => parseHex(hex) ?? new Uint8Array()
const measured = (launch: SnpLaunch) => bytesToHex(snpMeasurement(launch))

const firmware = readSnpFirmware(makeFirmware())
const boot: DirectBoot = {
  kernel: sha256(makeKernel()),
  initrd: sha256('initrd'),
  commandLine: 'console=ttyS0',
}
const launch: SnpLaunch = {
  ...{ firmware, boot, vcpus: 2, cpuSignature: 0xa00f11, features: 1 },
  hypervisor: 'qemu',
}

/** Computed by sev-snp-measure 0.0.13 from the same files. */
const ANSWERS: readonly [name: string, changes: Partial<SnpLaunch>, measurement: string][] = [
  [
    'QEMU',
    {},
    'b7d44c1f7484cc89e75e54b9428b6b0d3eb7e91e8ff8dc5d74306ff29371985a1d377eef034e60472052a7ea2490f242',
  ],
  [
    'EC2',
    { hypervisor: 'ec2' },
    '7cfba970710f21398361cd9040bc3f9dca430ab34c90c23906c604362efbcee22dfad019747cc3c38d45c119b3f35003',
  ],
  [
    'Google',
    { hypervisor: 'gce' },
    'b3620ba979bd3551132a770f811e9a1ca3090574de0ead2f817347f4b5be673319c92b675050ed08c26fb62adb905a6c',
  ],
]

test.each(ANSWERS)(
  'a launch by %s has the measurement that others compute',
  (_, changes, answer) => {
    expect(measured({ ...launch, ...changes })).toBe(answer)
  },
)

test('a launch without a kernel has the known measurement', () => {
  const { boot: _, ...alone } = launch
  expect(measured({ ...alone, vcpus: 1, cpuSignature: 0x800f12, features: 0x21 })).toBe(
    '3d7cddd5a718d6a017ad791b0a8f7a7426db395a0f22b746756781ef59b31f5aca3d5387387d7cbef91fca43b68c4065',
  )
})

test('a kernel needs a firmware that checks it, with room for its hashes', () => {
  const of = (hashesAddress: number | undefined) => () =>
    measured({ ...launch, firmware: { ...firmware, hashesAddress } })
  expect(of(0x805f58)).not.toThrow()
  expect(of(0x805f59)).toThrow('does not fit')
  expect(of(undefined)).toThrow('checks no kernel')
})

test('every input changes the measurement', () => {
  const changes: readonly Partial<SnpLaunch>[] = [
    {},
    { vcpus: 3 },
    { cpuSignature: 0x800f12 },
    { features: 0x21 },
    { boot: { ...boot, kernel: sha256('other') } },
    { boot: { ...boot, initrd: sha256('other') } },
    { boot: { ...boot, commandLine: 'console=ttyS0 init=/bin/sh' } },
  ]
  expect(new Set(changes.map((one) => measured({ ...launch, ...one }))).size).toBe(changes.length)
})

/**
 * What dstack recorded of a machine that ran (dstack-mr/src/sev.rs, REAL_MEASUREMENT_DOC): the chip
 * signed this very MEASUREMENT.
 */
test('a live machine reported the measurement that its inputs give', () => {
  const sections = [
    [8388608, 36864, 1],
    [8429568, 12288, 1],
    [8441856, 4096, 2],
    [8445952, 4096, 3],
    [8450048, 4096, 4],
    [8458240, 61440, 1],
    [8454144, 4096, 16],
  ].map(([address = 0, size = 0, type = 0]) => ({ address, size, type }))
  const live: SnpLaunch = {
    firmware: {
      digest: bytes(
        'ffb57e393469a497c0e3b07bd1c97d8611e555f464d14491837665893ac642b263a71f9507ff100a847897fe0c3f8c6f',
      ),
      sections,
      hashesAddress: 8457216,
      resetAddress: 8433668,
    },
    boot: {
      kernel: bytes('dd9ea274ce9a07090b22e8284b0c841b65c021c2d15ca57d0f16731089dd226c'),
      initrd: bytes('5f844c4a2ca5a3d0711b3db38293b21ba929bb8e0b3c5bc1a779a57f69221c19'),
      commandLine:
        'console=ttyS0 init=/init panic=1 net.ifnames=0 biosdevname=0 mce=off oops=panic pci=noearly pci=nommconf random.trust_cpu=y random.trust_bootloader=n tsc=reliable no-kvmclock dstack.rootfs_hash=ca5adaef0ac3a36108035925763b48a5818f634e700fbaab561d419fd30d7121 dstack.rootfs_size=490713088',
    },
    ...{ vcpus: 2, cpuSignature: 0x800f12, features: 1, hypervisor: 'qemu' },
  }
  expect(measured(live)).toBe(
    '7f51e17f72a04d5422cb2c00998166536019a217376f3aa45a630e59c805a599847ff250dbffcd07e1ba639771d6f05d',
  )
})

const genuine = sharedVectors('measure')

describe.skipIf(genuine === undefined)('genuine firmware', () => {
  const read = (name: string) => readSnpFirmware(readFileSync(join(genuine ?? '', name)))
  const empty = sha256('')
  const start = (name: string, commandLine?: string): SnpLaunch => ({
    ...{ firmware: read(name), vcpus: 1, cpuSignature: 0x800f12, features: 0x21 },
    ...(commandLine === undefined ? {} : { boot: { kernel: empty, initrd: empty, commandLine } }),
    hypervisor: 'qemu',
  })

  it('has the measurements that virtee publishes for it', () => {
    expect(measured(start('ovmf_AmdSev_suffix.bin', 'console=ttyS0 loglevel=7'))).toBe(
      '803f691094946e42068aaa3a8f9e26a5c89f36f7b73ecfb28c653360fe4b3aba7e534442e7e1e17895dfe778d0228977',
    )
    expect(measured({ ...start('ovmf_AmdSev_suffix.bin', ''), vcpus: 4, features: 1 })).toBe(
      '5061fffb019493a903613d56d54b94912a1a2f9e4502385f5c194616753720a92441310ba6c4933de877c36e23046ad5',
    )
    expect(
      measured({ ...start('ovmf_AmdSev_suffix.bin', ''), features: 1, hypervisor: 'ec2' }),
    ).toBe(
      '0883bd0eeb716e65b7b977a321c278d1e51b33b5c655fab985443bbcc65c086b9c15e8a0bd8811050dec7e24964e5056',
    )
    expect(
      measured({
        ...start('ovmf_AmdSev_suffix.bin', ''),
        ...{ vcpus: 4, features: 1, hypervisor: 'gce' },
      }),
    ).toBe(
      '5c5debf100fc339f90276e761ee1f1658d08922c3b20e2a2e6c7a6c3370b2452a15a00eae11886a93d6fd1e7ab81e29d',
    )
    expect(measured(start('ovmf_OvmfX64_suffix.bin'))).toBe(
      '28797ae0afaba4005a81e629acebfb59e6687949d6be44007cd5506823b0dd66f146aaae26ff291eed7b493d8a64c385',
    )
  })

  it('refuses a kernel if the firmware does not check kernel hashes', () => {
    expect(() => measured(start('ovmf_OvmfX64_suffix.bin', ''))).toThrow(/checks no kernel/)
  })
})

describe('a file that is no firmware for SEV-SNP', () => {
  const changed = (change: (file: Uint8Array, view: DataView) => void) => {
    const file = makeFirmware()
    change(file, viewOf(file))
    return file
  }
  /** Its table of sections begins so many bytes before the end. */
  const tail = (offset: number, sections: number) =>
    changed((file, view) => {
      const at = Buffer.from(file).lastIndexOf(guidBytes('dc886566-984a-4798-a75e-5585a7bf67cc'))
      view.setUint32(at - 6, offset, true)
      file.fill(0, file.length - 28)
      file.set(utf8ToBytes('ASEV'), file.length - offset)
      if (offset >= 16) view.setUint32(file.length - offset + 12, sections, true)
    })
  const CASES: readonly [name: string, file: Uint8Array, reason: RegExp][] = [
    ['empty', new Uint8Array(), /not OVMF firmware/],
    ['zeros', new Uint8Array(8192), /not OVMF firmware/],
    ['cut off in front', makeFirmware().subarray(4096 * 2), /damaged/],
    ['a page and a byte', makeFirmware().subarray(4095), /not OVMF firmware/],
    ['no section', changed((_, view) => view.setUint32(0x10c, 0, true)), /damaged/],
    ['a million sections', changed((_, view) => view.setUint32(0x10c, 1e6, true)), /damaged/],
    [
      'a section of 4 GiB',
      changed((_, view) => view.setUint32(0x114, 2 ** 32 - 4096, true)),
      /size/,
    ],
    ['half a page', changed((_, view) => view.setUint32(0x114, 2048, true)), /size/],
    [
      'an entry without a size',
      changed((file) => void file.fill(0, file.length - 32 - 18 - 18, file.length - 32 - 18 - 16)),
      /wrong size/,
    ],
    ['an entry without data', makeFirmware().with(3 * 4096 - 68, 18), /wrong size/],
    ['a table without an end', tail(28, 2), /damaged/],
    ['a table without a number', tail(8, 1), /damaged/],
    ['a table of something else', makeFirmware().with(0x100, 0), /damaged/],
  ]
  /** The same file with another name on one of its entries. */
  const without = (guid: string) =>
    changed((file) => {
      const at = Buffer.from(file).lastIndexOf(guidBytes(guid))
      file[at] = (file[at] ?? 0) ^ 1
    })
  it.each([
    ['SEV metadata', 'dc886566-984a-4798-a75e-5585a7bf67cc'],
    ['a reset address', '00f771de-1a7e-4fcb-890e-68c77e2fb44e'],
  ])('refuses firmware without %s', (_, guid) => {
    expect(() => readSnpFirmware(without(guid))).toThrow('not made for SEV-SNP')
  })

  it('takes sections of up to 256 MiB, and up to 64 of them', () => {
    const size = (bytes: number) => changed((_, view) => view.setUint32(0x114, bytes, true))
    expect(readSnpFirmware(size(2 ** 28)).sections[0]?.size).toBe(2 ** 28)
    expect(() => readSnpFirmware(size(2 ** 28 + 4096))).toThrow('size')
    const count = (sections: number) => changed((_, view) => view.setUint32(0x10c, sections, true))
    expect(() => readSnpFirmware(count(64))).toThrow('size')
    expect(() => readSnpFirmware(count(65))).toThrow('damaged')
    expect(readSnpFirmware(tail(28, 1)).sections).toEqual([{ address: 0, size: 0, type: 0 }])
  })

  it.each(CASES)('%s', (_, file, reason) => {
    expect(() => readSnpFirmware(file)).toThrow(reason)
  })
})
