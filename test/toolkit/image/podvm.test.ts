import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parse } from 'smol-toml'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { parse as parseYaml } from 'yaml'
import { buildPodVm } from '../../../toolkit/image/podvm/build.ts'
import { diskInMemory, MIB } from '../../../toolkit/image/podvm/disk.ts'
import type { Programs } from '../../../toolkit/image/podvm/programs.ts'
import { openDisk } from '../../../toolkit/image/podvm/qcow2.ts'
import { type PodVmOptions, runImagePodVm } from '../../../toolkit/image/podvm/run.ts'
import type { Io } from '../../../toolkit/io.ts'
import { makeElf, writeFiles } from './kit.ts'
import {
  makeDisk,
  makeEsp,
  makeQcow2,
  makeUki,
  OFFSET,
  ROOT_HASH,
  type Sections,
} from './podvm-kit.ts'

const PROGRAMS: Programs = {
  helper: Buffer.from('helper'),
  node: makeElf(),
  libraries: new Map(),
  attestationAgent: makeElf(),
  nitroTpmAttest: undefined,
}
const baseWith = (sections: Sections = {}): Buffer => makeDisk(makeEsp(makeUki(sections)))
const BASE = baseWith()
const build = (base: Buffer, programs: Partial<Programs> = {}) =>
  buildPodVm(openDisk(diskInMemory('the file', base)), 'sha256', { ...PROGRAMS, ...programs })
const withParameters = (more: string): Sections => ({ '.cmdline': `roothash=${ROOT_HASH} ${more}` })
function flipped(bytes: Buffer, at: number, bit = 1): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeUInt8(copy.readUInt8(at) ^ bit, at)
  return copy
}

describe('a base image is refused', () => {
  test.each<[RegExp, () => Buffer]>([
    [/damaged: the file ends too early/, () => Buffer.alloc(0)],
    [/damaged: the file ends too early/, () => BASE.subarray(0, -1)],
    [/xz archive/, () => Buffer.alloc(2048, '\xfd7zXZ', 'latin1')],
    [/no GUID partition table/, () => Buffer.alloc(2048, '<html>')],
    [/header of a partition table has a wrong checksum/, () => flipped(BASE, 550)],
    [/: a partition table has a wrong checksum/, () => flipped(BASE, OFFSET.table)],
    [/no EFI partition/, () => makeDisk()],
    [/4 partitions instead of 3/, () => makeDisk(Buffer.alloc(512), Buffer.alloc(512))],
    [/does not match its dm-verity root hash/, () => flipped(BASE, OFFSET.root + 1000)],
    [/does not match its dm-verity root hash/, () => flipped(BASE, OFFSET.hashes + 520)],
    [/does not match its dm-verity root hash/, () => flipped(BASE, OFFSET.hashes + 72, 3)],
    [/not of format 1 with SHA-256/, () => flipped(BASE, OFFSET.hashes + 32)],
    [/no FAT file system/, () => flipped(BASE, OFFSET.esp + 510)],
    [/broken cluster chain/, () => flipped(BASE, OFFSET.esp + 32 * 512 + 4 * 6)],
    [/no EFI\/BOOT\/BOOTX64.EFI/, () => flipped(BASE, BASE.indexOf('BOOTX64'))],
    [/not for x86-64/, () => flipped(BASE, BASE.indexOf('PE\0\0d') + 4)],
    [/self-contained qcow2/, () => flipped(makeQcow2(), 15)],
    [/qcow2 file is compressed/, () => flipped(makeQcow2(), 1032, 0x40)],
  ])('an invalid base image is refused with %s', (message, base) => {
    expect(() => build(base())).toThrow(message)
  })

  test.each<[RegExp, Sections]>([
    [/lacks \.linux/, { '.linux': undefined }],
    [/section ".profile"/, { '.profile': 'ID=debug' }],
    [/\.reloc in an unusual place/, { '.reloc': 'x' }],
    [/systemd-stub 254/, { '.sdmagic': 'systemd-stub 252' }],
    [/variant "debug"/, { '.osrel': 'VARIANT_ID="debug"' }],
    [/has "systemd.debug_shell"/, withParameters('systemd.debug_shell')],
    [/has "--"/, withParameters('--')],
    [/too long/, withParameters('quiet '.repeat(300))],
    [/exactly one roothash/, { '.cmdline': 'quiet' }],
    [/exactly one roothash/, withParameters(`roothash=${'0'.repeat(64)}`)],
    [/does not name its partitions/, { '.cmdline': `roothash=${'0'.repeat(64)}` }],
  ])('a base image with invalid UKI sections is refused with %s', (message, sections) => {
    expect(() => build(baseWith(sections))).toThrow(message)
  })
})

const NEEDY = makeElf({ needs: 'libstdc++.so.6', version: 'V_2' })
test.each<[RegExp, Partial<Programs>]>([
  [/--node needs "libstdc/, { node: NEEDY }],
  [/--node needs a newer/, { node: NEEDY, libraries: new Map([['libstdc++.so.6', makeElf()]]) }],
  [/older than 20.19/, { node: makeElf({ text: '/download/release/v18.0.0/' }) }],
  [/--node is not/, { node: makeElf({ machine: 183 }) }],
  [/--attestation-agent is not/, { attestationAgent: Buffer.from('\xfd7zXZ') }],
  [/not a library that a podVM lacks/, { libraries: new Map([["lib'.so", makeElf()]]) }],
  [/33 MiB is too small/, { helper: Buffer.alloc(33 * MIB) }],
])('programs are refused with %s', (message, programs) => {
  expect(() => build(BASE, programs)).toThrow(message)
})

describe('image podvm', () => {
  let folder: string
  beforeEach(() => {
    folder = fs.mkdtempSync(join(tmpdir(), 'eigenx-podvm-'))
    writeFiles(folder, { 'podvm.raw': BASE, program: makeElf(), other: makeElf({ text: 'other' }) })
  })
  afterEach(() => fs.rmSync(folder, { recursive: true }))
  const at = (name: string): string => join(folder, name)
  const hashOf = (name: string): string =>
    createHash('sha256')
      .update(fs.readFileSync(at(name)))
      .digest('hex')

  async function run(options: Partial<PodVmOptions> = {}, base = 'podvm.raw') {
    const lines: string[] = []
    const print = (line: string): void => void lines.push(line)
    const code = await runImagePodVm(
      { out: print, err: print } as Io,
      at(base),
      {
        cloud: 'azure',
        node: at('program'),
        attestationAgent: at('program'),
        out: at('a'),
        ...options,
      },
      async () => PROGRAMS.helper,
    )
    return { code, said: lines.join('\n') }
  }

  test('reproduces a recipe, which names the unchanged base, and names an input that differs', async () => {
    await run()
    const expected = { expect: at('a/recipe.json') }
    expect(await run({ ...expected, out: at('b') })).toMatchObject({ code: 0 })
    expect(hashOf('b/podvm.raw')).toBe(hashOf('a/podvm.raw'))
    expect(fs.readFileSync(at('podvm.raw')).equals(BASE)).toBe(true)
    expect(JSON.parse(fs.readFileSync(expected.expect, 'utf8')).inputs.base).toBe(
      hashOf('podvm.raw'),
    )
    expect(await run({ ...expected, out: at('c'), node: at('other') })).toEqual({
      code: 1,
      said: expect.stringContaining('the input "node" differs'),
    })
    await expect(run({ out: at('c') }, 'a/podvm.raw')).rejects.toThrow('already an output')
    expect(fs.existsSync(at('c'))).toBe(false)
  })

  test.each([
    ['6.8.0-100-generic', undefined],
    ['6.12.0', true],
  ])('with Linux %s, hardened_boot is %s', async (release, isHardened) => {
    writeFiles(folder, { 'podvm.raw': baseWith({ '.uname': release }) })
    const { said } = await run()
    const { attestation } = parse(fs.readFileSync(at('a/measurements.toml'), 'utf8'))
    expect(Object(attestation).azure.images[0].hardened_boot).toBe(isHardened)
    expect(said.includes('lacks hardened_boot')).toBe(!isHardened)
  })

  test('keeps Azure’s Milan size with a warning, and gives Genoa its sizes and another label', async () => {
    const values = () => parseYaml(fs.readFileSync(at('a/values.yaml'), 'utf8'))
    expect((await run()).said).toMatch(/Warning: .*Milan.*--processor Genoa/)
    expect(values().providerConfigs.azure.AZURE_INSTANCE_SIZE).toBe('Standard_DC2as_v5')
    expect((await run({ processor: 'Genoa' })).said).not.toContain('Milan')
    const { pcr4 } = JSON.parse(fs.readFileSync(at('a/recipe.json'), 'utf8')).pcrs
    expect(values()).toMatchObject({
      providerConfigs: {
        azure: {
          AZURE_INSTANCE_SIZE: 'Standard_DC2as_v6',
          AZURE_INSTANCE_SIZES: expect.stringContaining(',Standard_DC16as_v6'),
        },
      },
      daemonset: { podLabels: { 'eigenx-podvm': `Genoa-${pcr4.slice(0, 16)}` } },
      'kata-deploy': {
        shims: {
          remote: {
            containerd: { snapshotter: '', forceGuestPull: true },
            dropIn: '[runtime]\ncreate_container_timeout = 110\n',
          },
        },
      },
    })
  })

  test('refuses to replace its input, and names a missing option or file', async () => {
    await expect(run({ out: folder })).rejects.toThrow('would replace the base image')
    await expect(run({ cloud: 'aws' })).rejects.toThrow('needs --nitro-tpm-attest')
    await expect(run({ attestationAgent: undefined })).rejects.toThrow('needs --attestation-agent')
    await expect(run({ cloud: 'gcp', processor: 'Genoa' })).rejects.toThrow(
      'only with --processor Milan',
    )
    await expect(run({}, 'absent')).rejects.toThrow('absent: ENOENT')
    writeFiles(folder, { 'cut.tar.xz': 'not an archive' })
    await expect(run({}, 'cut.tar.xz')).rejects.toThrow('cannot unpack')
  })
})
