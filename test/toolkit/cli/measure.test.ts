import { createHash } from 'node:crypto'
import { describe, expect, test, vi } from 'vitest'
import type { Table } from '../../../kms/network/file.ts'
import type { Io } from '../../../toolkit/io.ts'
import { applySettings } from '../../../toolkit/network/settings.ts'
import { makeFirmware, makeKernel } from '../../certs/launch/kit.ts'
import { runCli } from '../../kit/cli.ts'

const files = { 'OVMF.fd': makeFirmware(), vmlinuz: makeKernel(), initrd: 'initrd' }
const BOOT = ['--firmware', 'OVMF.fd', '--kernel', 'vmlinuz', '--initrd', 'initrd']

test('prints an entry for each number of vCPUs, and one pin for the release', async () => {
  const { code, out } = await runCli(
    [
      'measure',
      'snp',
      ...BOOT,
      '--cmdline',
      'console=ttyS0',
      '--vcpus',
      '1',
      '2',
      '--cpu',
      'EPYC-Milan',
    ],
    files,
  )
  const text = out.join('\n')
  const values = [...text.matchAll(/value = "([0-9a-f]{96})"/g)].map(([, value]) => value)
  expect(code).toBe(0)
  expect(values).toHaveLength(2)
  expect(values[1]).toMatch(/^b7d44c1f/)
  expect(text).toContain(`EIGENX_TEE_MEASUREMENTS=${values.join(',')}`)
})

test('prints MRTD and the registers of a TDX guest with older firmware', async () => {
  const { code, out } = await runCli(
    ['measure', 'tdx', ...BOOT, '--cmdline', 'console=ttyS0', '--initrd-last'],
    files,
  )
  expect(code).toBe(0)
  const values = [...out.join('\n').matchAll(/(\w+) = "(.{8})/g)].map(([, name, value]) => [
    name,
    value,
  ])
  expect(values).toEqual([
    ['mrtd', '5a1372f5'],
    ['rtmr1', '1417ee38'],
    ['rtmr2', '8df12e88'],
  ])
})

describe('--cmdline', () => {
  const LINE = 'console=hvc0 quiet'
  const measure = (tee: string, line: string, boot = BOOT) =>
    runCli(['measure', ...tee.split(' '), ...boot, '--cmdline', line], { ...files, line: LINE })
  const warningsOf = ({ err }: { err: string[] }) => err.filter((one) => one.includes('--cmdline'))

  test.each([
    [LINE, `initrd=initrd ${LINE}`],
    [`initrd=initrd ${LINE}`, `initrd=initrd ${LINE}`],
    [`${LINE} initrd=initrd`, `${LINE} initrd=initrd`],
  ])('%j gives the RTMR 2 of %j', async (given, measured) => {
    const sha384 = (...parts: Buffer[]) =>
      createHash('sha384').update(Buffer.concat(parts)).digest()
    const events = [Buffer.from(`${measured}\0`, 'utf16le'), Buffer.from(files.initrd)]
    const rtmr2 = events.reduce((value, event) => sha384(value, sha384(event)), Buffer.alloc(48))
    expect((await measure('tdx', given)).out).toContain(`rtmr2 = "${rtmr2.toString('hex')}"`)
  })

  test.each([`${LINE}\r`, `\ufeff${LINE}\r\n`, `initrd=initrd ${LINE}\n`, `${LINE} initrd=initrd`])(
    '%j gives the measurement of the hypervisor’s line, and a warning',
    async (given) => {
      const [real, found] = [
        await measure('snp --vcpus 1', LINE),
        await measure('snp --vcpus 1', given),
      ]
      expect(found.out).toEqual(real.out)
      expect([warningsOf(real).length, warningsOf(found).length > 0]).toEqual([0, true])
    },
  )

  test.each([
    ['', 'empty'],
    ['a=1\nb=2', 'line break'],
    [`${LINE} `, 'space'],
    [`"${LINE}"`, 'quotation mark'],
    ['$(cat line)', 'did not expand'],
    [`BOOT_IMAGE=/vmlinuz ${LINE}`, 'boot loader'],
    [`initrd=initrd ${LINE}`, 'when it gets an initrd'],
    ['missing.txt', 'not a file'],
  ])('%j gets a warning', async (given, cause) => {
    const result = await measure('tdx', given, BOOT.slice(0, 4))
    expect([result.code, warningsOf(result).join()]).toEqual([0, expect.stringContaining(cause)])
  })

  test.each(['tdx', 'snp --vcpus 1'])(
    'measure %s refuses a file name as --cmdline',
    async (tee) => {
      expect(await measure(tee, 'line')).toMatchObject({
        code: 2,
        out: [],
        err: [expect.stringContaining('"$(cat line)"')],
      })
    },
  )
})

test('says that firmware alone admits any disk', async () => {
  const { err } = await runCli(['measure', 'tdx', '--firmware', 'OVMF.fd'], files)
  expect(err.join('\n')).toContain('any disk')
})

const WRONG: readonly [args: readonly string[], reason: string][] = [
  [['snp', ...BOOT, '--vcpus', '0'], '--vcpus'],
  [['snp', ...BOOT, '--vcpus', '1e3'], '--vcpus'],
  [['snp', ...BOOT, '--vcpus', '1', '--cpu', 'EPYC-Naples'], '--cpu'],
  [['snp', ...BOOT, '--vcpus', '1', '--features', '-1'], '--features'],
  [['tdx', '--firmware', 'OVMF.fd', '--cmdline', 'x'], '--kernel'],
]

test.each(WRONG)('a wrong command line is named: %j', async (args, reason) => {
  const { code, err } = await runCli(['measure', ...args], files)
  expect(code).toBe(2)
  expect(err.join('\n')).toContain(reason)
})

test('a network lists firmware alone as not enforcing initdata, also if it was listed before', async () => {
  const list = async (document: Table, boot: readonly string[]) => {
    const { out } = await runCli(['measure', 'snp', ...boot, '--vcpus', '1'], files)
    const err = vi.fn()
    const io = { readFile: async () => Buffer.from(out.join('\n')), err } as unknown as Io
    const { attestation } = await applySettings(io, document, { measurements: ['guest.txt'] })
    return { entries: Object(attestation).measurements, warnings: err.mock.calls.flat() }
  }
  expect(await list({}, BOOT)).toMatchObject({
    entries: [{ enforces_initdata: true }],
    warnings: [],
  })
  const alone = await list({}, ['--firmware', 'OVMF.fd'])
  expect(alone).toMatchObject({
    entries: [{ enforces_initdata: false }],
    warnings: [expect.stringContaining('firmware alone')],
  })
  const measurements = [{ ...alone.entries[0], enforces_initdata: true }]
  expect(await list({ attestation: { measurements } }, ['--firmware', 'OVMF.fd'])).toEqual(alone)
})
