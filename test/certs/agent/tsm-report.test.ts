/**
 * The kernel's reports: a source over a kernel of this process, and the folder over files on disk.
 */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeAll, describe, expect, test } from 'vitest'
import { readSignedFields } from '../../../certs/agent/evidence.ts'
import { createTsmFolder, type TsmReports } from '../../../certs/agent/tsm-folder.ts'
import { createTsmSource } from '../../../certs/agent/tsm-report.ts'
import { verifySnp } from '../../../certs/amd/verify.ts'
import { diagnoseEvidence } from '../../../helper/doctor/evidence.ts'
import { anchoredEvidence } from '../../../helper/identity/anchored.ts'
import type { Initdata } from '../../../policy/types.ts'
import { equalBytes, parseUtf8, utf8ToBytes } from '../../../sdk/bytes.ts'
import { encodeCertTable, VCEK, VLEK } from '../../certs/amd/cert-table-kit.ts'
import { issueTdx } from '../../certs/intel/kit.ts'
import type { SnpAuthority } from '../../kit/evidence/snp.ts'
import { authorityOf, NOW } from '../../kit/snp-authority.ts'

const RAW = Uint8Array.from({ length: 64 }, (_, i) => 255 - i)

let amd: SnpAuthority
let cloud: SnpAuthority
beforeAll(async () => {
  amd = await authorityOf()
  cloud = await authorityOf('Genoa', 'VLEK')
})

const failing = (code: string) => Object.assign(new Error(`${code}: the kernel`), { code })

type Fields = Record<string, Uint8Array | undefined>
type Kernel = {
  /** The fields of a request beside `generation`, from what is in `inblob` when it is read. */
  answer: (inblob: Uint8Array, level: number) => Promise<Fields>
  floor?: string
  /** Somebody else writes to the first so many requests, after we did. */
  intrusions?: number
  fail?: { on: string; code: string; times?: number }
  /** Last say over what is read. */
  edit?: (field: string, value: Uint8Array | undefined) => Uint8Array | undefined
}

/**
 * As Linux keeps its requests: a write counts, and a report is made for what is written when it is
 * read.
 */
function kernelOf({ answer, floor, intrusions = 0, fail, edit }: Kernel) {
  const open = new Set<object>()
  let failures = fail?.times ?? Number.POSITIVE_INFINITY
  let made = 0
  const check = (on: string) => {
    if (fail?.on === on && failures-- > 0) throw failing(fail.code)
  }
  const reports: TsmReports = {
    create: async () => {
      check('create')
      const entry = {}
      open.add(entry)
      const intruded = made++ < intrusions
      let inblob = new Uint8Array()
      let level = 0
      let generation = 0
      return {
        write: async (field, value) => {
          check(field)
          if (field === 'privlevel') level = Number(parseUtf8(value))
          else if (field === 'inblob') inblob = Uint8Array.from(value)
          else throw failing('ENOENT')
          generation++
          if (!intruded || field !== 'inblob') return
          inblob = inblob.map(() => 0x66)
          generation++
        },
        read: async (field) => {
          check(field)
          const fields: Fields =
            field === 'generation'
              ? { generation: utf8ToBytes(`${generation}\n`) }
              : field === 'privlevel_floor'
                ? { privlevel_floor: floor === undefined ? undefined : utf8ToBytes(floor) }
                : await answer(inblob, level)
          return edit === undefined ? fields[field] : edit(field, fields[field])
        },
        remove: async () => {
          open.delete(entry)
          check('remove')
        },
      }
    },
  }
  return { reports, left: () => open.size, made: () => made }
}

const snp =
  (authority: () => SnpAuthority, guid: string) =>
  async (inblob: Uint8Array, vmpl: number): Promise<Fields> => {
    const { report, certificates } = await authority().issue({ reportData: inblob, vmpl })
    const [data = new Uint8Array()] = certificates
    return {
      provider: utf8ToBytes('sev_guest\n'),
      outblob: report,
      auxblob: encodeCertTable([{ guid, data }]),
    }
  }
const milan = snp(() => amd, VCEK)
const tdx = async (reportData: Uint8Array): Promise<Fields> => ({
  provider: utf8ToBytes('tdx_guest\n'),
  outblob: (await issueTdx({ report: { reportData } })).quote,
})

const collect = (kernel: Kernel) =>
  createTsmSource(kernelOf(kernel).reports, { pauseMs: 0 }).collect(RAW)

describe('the configfs-tsm evidence source', () => {
  test('gives verifiable evidence of SEV-SNP with the leaf from the host, under VCEK and VLEK', async () => {
    for (const [authority, guid] of [
      [amd, VCEK],
      [cloud, VLEK],
    ] as const) {
      const kernel = kernelOf({ answer: snp(() => authority, guid) })
      const evidence = await createTsmSource(kernel.reports).collect(RAW)
      if (evidence.tee !== 'snp') throw new Error('no SNP evidence')
      const { claims } = verifySnp(evidence, authority.anchors, NOW)
      expect(claims.reportData).toEqual(RAW)
      expect([kernel.left(), kernel.made()]).toEqual([0, 1])
    }
  })

  test('collects a TDX quote with the requested report data', async () => {
    const evidence = await collect({ answer: tdx })
    expect(evidence.tee).toBe('tdx')
    expect(readSignedFields(evidence).reportData).toEqual(RAW)
  })

  test.each([
    ['sev_guest', 'snp'],
    ['tdx_guest', 'tdx'],
  ])(
    'derives the TEE name from the provider %s without reading a report',
    async (provider, name) => {
      const answer = async () => ({ provider: utf8ToBytes(`${provider}\n`) })
      const kernel = kernelOf({ answer, fail: { on: 'outblob', code: 'EIO' } })
      expect(await createTsmSource(kernel.reports).teeName()).toBe(name)
      expect(kernel.left()).toBe(0)
    },
  )

  test('requests the report at the kernel’s privilege level floor', async () => {
    const levels: number[] = []
    const answer = (inblob: Uint8Array, level: number) => {
      levels.push(level)
      return milan(inblob, level)
    }
    await collect({ answer, floor: '2\n' })
    await collect({ answer, floor: '0\n' })
    expect(new Set(levels)).toEqual(new Set([2, 0]))
  })

  test('retries after a concurrent write, EBUSY, EAGAIN or EINTR', async () => {
    for (const kernel of [
      kernelOf({ answer: milan, intrusions: 2 }),
      kernelOf({ answer: milan, fail: { on: 'outblob', code: 'EBUSY', times: 2 } }),
      kernelOf({ answer: milan, fail: { on: 'auxblob', code: 'EAGAIN', times: 2 } }),
      kernelOf({ answer: tdx, fail: { on: 'outblob', code: 'EINTR', times: 2 } }),
    ]) {
      const evidence = await createTsmSource(kernel.reports, { pauseMs: 0 }).collect(RAW)
      expect(readSignedFields(evidence).reportData).toEqual(RAW)
      expect([kernel.left(), kernel.made()]).toEqual([0, 3])
    }
  })

  test.each<[string, Partial<Kernel>, RegExp]>([
    [
      'a quote that stays with the host',
      { fail: { on: 'outblob', code: 'EBUSY' } },
      /earlier quote/,
    ],
    ['a disabled VMPCK', { fail: { on: 'outblob', code: 'ENOTTY' } }, /Restart the guest/],
    ['evidence too large for the kernel', { fail: { on: 'outblob', code: 'EFBIG' } }, /larger/],
    [
      'an empty quote',
      { edit: (at, value) => (at === 'outblob' ? new Uint8Array() : value) },
      /QGS/,
    ],
  ])('names the cause of %s', async (_, kernel, hint) => {
    await expect(collect({ answer: tdx, ...kernel })).rejects.toMatchObject({
      code: 'AGENT_PROTOCOL',
      hint: expect.stringMatching(hint),
    })
  })

  test('does not call an unknown provider SEV-SNP', async () => {
    const { reports } = kernelOf({
      answer: async () => ({ provider: utf8ToBytes('arm_cca_guest\n') }),
    })
    await expect(createTsmSource(reports).teeName()).rejects.toMatchObject({
      code: 'AGENT_PROTOCOL',
    })
  })

  test('sends one request to the kernel at a time', async () => {
    const kernel = kernelOf({ answer: () => new Promise(() => {}) })
    const source = createTsmSource(kernel.reports, { timeoutMs: 20 })
    await Promise.allSettled([source.collect(RAW), source.collect(RAW), source.collect(RAW)])
    expect(kernel.made()).toBe(1)
  })

  test('notices a write that the kernel did not take', async () => {
    const kernel = {
      answer: milan,
      edit: (field: string, value: Uint8Array | undefined) =>
        field === 'generation' ? utf8ToBytes('7\n') : value,
    }
    await expect(collect(kernel)).rejects.toMatchObject({ code: 'AGENT_PROTOCOL' })
  })

  const edited =
    (
      changed: string,
      change: (value: Uint8Array) => Uint8Array | undefined,
    ): NonNullable<Kernel['edit']> =>
    (field, value) =>
      field === changed ? change(value ?? new Uint8Array()) : value
  test.each<[string, Partial<Kernel>, string]>([
    ['somebody who never stops writing', { intrusions: 3 }, 'AGENT_PROTOCOL'],
    ['no provider', { fail: { on: 'create', code: 'ENXIO' } }, 'NOT_IN_TEE'],
    ['no such folder', { fail: { on: 'create', code: 'ENOENT' } }, 'AGENT_UNREACHABLE'],
    ['no right to it', { fail: { on: 'create', code: 'EACCES' } }, 'AGENT_UNREACHABLE'],
    ['another owner', { fail: { on: 'create', code: 'EPERM' } }, 'AGENT_UNREACHABLE'],
    ['a container’s mount', { fail: { on: 'create', code: 'EROFS' } }, 'AGENT_UNREACHABLE'],
    ['firmware that fails', { fail: { on: 'outblob', code: 'EIO' } }, 'AGENT_PROTOCOL'],
    ['a host that stays silent', { fail: { on: 'outblob', code: 'ETIMEDOUT' } }, 'AGENT_PROTOCOL'],
    ['no report', { edit: edited('outblob', () => undefined) }, 'AGENT_PROTOCOL'],
    ['a table cut short', { edit: edited('auxblob', (v) => v.subarray(0, 50)) }, 'AGENT_PROTOCOL'],
    ['a report cut short', { edit: edited('outblob', (v) => v.subarray(1)) }, 'AGENT_PROTOCOL'],
    ['garbage', { edit: edited('outblob', () => RAW) }, 'AGENT_PROTOCOL'],
    [
      'the report of another request',
      { answer: (inblob, level) => milan(inblob.with(0, 1), level) },
      'AGENT_PROTOCOL',
    ],
    [
      'a provider that nobody knows',
      { edit: edited('provider', () => utf8ToBytes('arm_cca_guest\n')) },
      'AGENT_PROTOCOL',
    ],
    [
      'a quote under the name of AMD',
      { answer: async (data) => ({ ...(await tdx(data)), provider: utf8ToBytes('sev_guest\n') }) },
      'AGENT_PROTOCOL',
    ],
    [
      'garbage for a quote',
      { answer: async () => ({ provider: utf8ToBytes('tdx_guest\n'), outblob: RAW }) },
      'AGENT_PROTOCOL',
    ],
    [
      'a generation that is no number',
      { edit: edited('generation', () => utf8ToBytes('-1')) },
      'AGENT_PROTOCOL',
    ],
    [
      'a generation of more digits than 64 bits have',
      { edit: edited('generation', (v) => utf8ToBytes(`${'0'.repeat(20)}${parseUtf8(v)}`)) },
      'AGENT_PROTOCOL',
    ],
    ['a level that is no number', { floor: 'two' }, 'AGENT_PROTOCOL'],
  ])('refuses %s, and leaves nothing behind', async (_, kernel, code) => {
    const { reports, left } = kernelOf({ answer: milan, ...kernel })
    await expect(createTsmSource(reports).collect(RAW)).rejects.toMatchObject({ code })
    expect(left()).toBe(0)
  })

  test('gives the evidence though its request cannot be removed', async () => {
    const evidence = await collect({ answer: milan, fail: { on: 'remove', code: 'EBUSY' } })
    expect(readSignedFields(evidence).reportData).toEqual(RAW)
  })

  test('teeName reports ENXIO as NOT_IN_TEE', async () => {
    const { reports } = kernelOf({ answer: milan, fail: { on: 'create', code: 'ENXIO' } })
    await expect(createTsmSource(reports).teeName()).rejects.toMatchObject({ code: 'NOT_IN_TEE' })
  })

  test('times out if the kernel does not respond', async () => {
    const { reports } = kernelOf({ answer: () => new Promise(() => {}) })
    const source = createTsmSource(reports, { timeoutMs: 30 })
    await expect(source.collect(RAW)).rejects.toMatchObject({ code: 'TIMEOUT' })
  })

  test('refuses vTPM requests, and report data shorter than 64 bytes', async () => {
    const source = createTsmSource(kernelOf({ answer: milan }).reports)
    await expect(source.collect(RAW, 'vtpm')).rejects.toMatchObject({ code: 'AGENT_PROTOCOL' })
    await expect(source.collect(RAW.subarray(1))).rejects.toThrow(RangeError)
  })
})

describe('the configfs-tsm folder', () => {
  const folders: string[] = []
  afterEach(async () => {
    await Promise.all(folders.splice(0).map((path) => rm(path, { recursive: true, force: true })))
  })

  /** On disk a new folder is empty, and one with files in it is not removed by `rmdir`. */
  async function folderWith(fields: Record<string, string | Uint8Array>) {
    const base = await mkdtemp(join(tmpdir(), 'eigenx-tsm-'))
    folders.push(base)
    return {
      base,
      reports: createTsmFolder(base, {
        mkdir: async (path) => {
          await mkdir(path)
          for (const [name, value] of Object.entries(fields))
            await writeFile(join(path.toString(), name), value)
          return undefined
        },
        rmdir: (path) => rm(path, { recursive: true }),
      }),
    }
  }

  test('makes one folder for each request, writes and reads its files, and removes it', async () => {
    const { base, reports } = await folderWith({ inblob: '', outblob: RAW })
    const [first, second] = await Promise.all([reports.create(), reports.create()])
    const names = await readdir(base)
    expect(new Set(names).size).toBe(2)
    await first.write('inblob', RAW)
    const contents = await Promise.all(names.map((name) => readFile(join(base, name, 'inblob'))))
    expect(contents.filter((content) => equalBytes(content, RAW))).toHaveLength(1)
    expect(await second.read('outblob', 64)).toEqual(RAW)
    await Promise.all([first.remove(), second.remove()])
    expect(await readdir(base)).toEqual([])
  })

  test('never creates an attribute, and reads a missing one as undefined', async () => {
    const { base, reports } = await folderWith({})
    const entry = await reports.create()
    await expect(entry.write('inblob', RAW)).rejects.toMatchObject({ code: 'ENOENT' })
    expect(await entry.read('auxblob', 64)).toBeUndefined()
    const [name = ''] = await readdir(base)
    expect(await readdir(join(base, name))).toEqual([])
  })

  test('refuses an outblob above the size limit', async () => {
    const { reports } = await folderWith({ outblob: new Uint8Array(65) })
    const entry = await reports.create()
    await expect(entry.read('outblob', 64)).rejects.toMatchObject({ code: 'INPUT_TOO_LARGE' })
    // On disk the generation stands still, as if the kernel had not taken what was written.
    for (const [size, problem] of [
      [32 * 1024, 'another process wrote'],
      [32 * 1024 + 1, 'outblob is larger'],
    ] as const) {
      const fields = { generation: '0', provider: 'tdx_guest', inblob: '' }
      const large = await folderWith({ ...fields, outblob: new Uint8Array(size) })
      await expect(createTsmSource(large.reports).collect(RAW)).rejects.toMatchObject({
        code: 'AGENT_PROTOCOL',
        message: expect.stringContaining(problem),
      })
      expect(await readdir(large.base)).toEqual([])
    }
  })

  test('a missing folder, or a file in its place, gives AGENT_UNREACHABLE', async () => {
    const { base } = await folderWith({})
    await writeFile(join(base, 'file'), '')
    for (const path of [join(base, 'absent'), join(base, 'file')])
      await expect(createTsmSource(createTsmFolder(path)).collect(RAW)).rejects.toMatchObject({
        code: 'AGENT_UNREACHABLE',
      })
  })
})

test.each<[string, Partial<Kernel>]>([
  ['no table', { edit: (field, value) => (field === 'auxblob' ? undefined : value) }],
  [
    'an empty table',
    { edit: (field, value) => (field === 'auxblob' ? new Uint8Array(48) : value) },
  ],
  ['only a VLEK', { answer: snp(() => amd, VLEK) }],
])('a VCEK-signed report with %s is passed on without a certificate', async (_, host) => {
  const { reports } = kernelOf({ answer: milan, ...host })
  expect(await createTsmSource(reports).collect(RAW)).toMatchObject({ certificates: [] })
})

describe.each([
  ['a later version', 0x000, 'version 32 is newer than this verifier'],
  ['a new bit beside the signing key', 0x048, 'reserved at byte 72'],
  ['a reserved field in use', 0x290, 'reserved at byte 656'],
])('an SNP report with %s', (_, offset, refusal) => {
  const initdata = { digest: new Uint8Array(32).fill(9) } as Initdata
  const forward = (change = (report: Uint8Array) => report) => {
    const edit: Kernel['edit'] = (field, value) =>
      field === 'outblob' && value ? change(value.with(offset, 32).fill(9, 0x0c0, 0x0e0)) : value
    const source = createTsmSource(kernelOf({ answer: milan, edit }).reports)
    return anchoredEvidence(source, initdata).collect(RAW)
  }

  test('is forwarded, and only the verifier refuses it', async () => {
    const evidence = await forward()
    if (evidence.tee !== 'snp') throw new Error('no SNP evidence')
    expect(evidence.certificates).toHaveLength(1)
    expect(() => verifySnp(evidence, amd.anchors, NOW)).toThrow(refusal)
    expect(diagnoseEvidence(evidence, initdata, NOW)).toMatchObject([{ state: 'warn' }])
  })

  test.each<[string, (report: Uint8Array) => Uint8Array]>([
    ['1184 bytes', (report) => Uint8Array.of(...report, 0)],
    ['no certificate of the VLEK', (report) => report.with(0x048, 1 << 2)],
    ['the requested report data', (report) => report.with(0x08f, 0)],
    ['other initdata', (report) => report.with(0x0df, 0)],
  ])('still fails the helper’s own check: %s', async (message, change) => {
    await expect(forward(change)).rejects.toThrow(message)
  })
})
