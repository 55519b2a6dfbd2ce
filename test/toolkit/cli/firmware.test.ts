/** `image firmware` without its build, which `.ci/install-firmware` runs. */
import { createHash } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { buildFirmware, saveFirmware } from '../../../toolkit/cli/firmware.ts'
import { inspectToolchain, type Run } from '../../../toolkit/image/firmware/build.ts'
import { changeSource } from '../../../toolkit/image/firmware/changes.ts'
import type { Io } from '../../../toolkit/io.ts'

function setUp() {
  const out = mkdtempSync(join(tmpdir(), 'eigenx-firmware-cli-'))
  onTestFinished(() => rmSync(out, { recursive: true }))
  const lines: string[] = []
  const io = {
    out: (line: string) => void lines.push(line),
    readFile: async () => Buffer.from('another source'),
    interrupted: () => new Promise(() => {}),
  } as unknown as Io
  return { out, io, lines }
}

describe('image firmware', () => {
  const firmware = Buffer.from('firmware')

  it('refuses a source with another hash', async () => {
    const { io, out } = setUp()
    await expect(buildFirmware(io, { out, source: 'edk2.tar.xz' })).rejects.toThrow(
      /^edk2.tar.xz is not http.*whose SHA-256 is b63b/,
    )
  })

  it('saves the expected build under the name of the drop-in', () => {
    const { io, out, lines } = setUp()
    const hash = createHash('sha256').update(firmware).digest('hex')
    expect(saveFirmware(io, firmware, out, hash)).toBe(0)
    expect(readFileSync(join(out, 'eigenx-snp.fd'))).toEqual(firmware)
    expect(lines.at(-1)).toBe('Reproduced the released firmware.')
  })

  it('fails for any other build, and saves it under another name', () => {
    const { io, out, lines } = setUp()
    expect(saveFirmware(io, firmware, out)).toBe(1)
    expect(readdirSync(out)).toEqual(['not-reproduced.fd'])
    expect(lines.at(-1)).toMatch(/^Not reproduced: .* SHA-256 [0-9a-f]{64}\./)
  })

  it('names missing programs, and compilers of other versions', async () => {
    const versions: Record<string, string> = {
      gcc: 'gcc (Debian 14.2.0-19) 14.2.0\nCopyright',
      ld: 'GNU ld (GNU Binutils for Debian) 2.40\nCopyright',
    }
    const run: Run = async ([program]) => ({
      isOk: program !== 'nasm',
      output: versions[program] ?? '',
    })
    expect(await inspectToolchain(run)).toEqual({
      missing: ['nasm'],
      differences: ['"gcc (Debian 14.2.0-19) 14.2.0" instead of gcc 12.2.0-14'],
    })
  })

  it('fails if the text to patch is missing from the source', () => {
    expect(() => changeSource(() => '')).toThrow('0 times')
  })
})
