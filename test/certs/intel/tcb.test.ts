import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { TdxTcbStatus } from '../../../certs/evidence/types.ts'
import type { PartLevel, PlatformLevel } from '../../../certs/intel/collateral-json.ts'
import { evaluateTcb, moduleIdOf, type TcbInput } from '../../../certs/intel/tcb.ts'
import type { Json } from '../../kit/evidence/tdx.ts'
import { testProperty } from '../../kit/property.ts'
import { claimsOf } from './kit.ts'

const zeros = () => new Array<number>(16).fill(0)
const svnOf = (...bytes: number[]) => Uint8Array.from([...bytes, ...zeros()].slice(0, 16))

/** A platform with one level of each kind, of the given statuses. */
function input(
  platform: PlatformLevel['status'],
  module: PartLevel['status'],
  qe: PartLevel['status'],
  rest: Partial<TcbInput> = {},
): TcbInput {
  const facts = <S>(status: S, id: string) => ({ status, date: 1000, advisories: [id] })
  return {
    tcbInfo: {
      evaluationNumber: 19,
      levels: [
        { ...facts(platform, 'P'), sgxComponents: zeros(), tdxComponents: zeros(), pceSvn: 11 },
      ],
      modules: [
        {
          id: 'TDX_01',
          mrSigner: new Uint8Array(48),
          attributes: new Uint8Array(8),
          levels: [{ ...facts(module, 'M'), isvSvn: 0 }],
        },
      ],
    },
    qeIdentity: { evaluationNumber: 18, levels: [{ ...facts(qe, 'Q'), isvSvn: 6 }] },
    sgxComponents: zeros(),
    pceSvn: 11,
    teeTcbSvn: svnOf(5, 1, 3),
    qeIsvSvn: 6,
    ...rest,
  }
}

describe("Intel's convergence of platform, module and quoting enclave", () => {
  const table: [PlatformLevel['status'], PartLevel['status'], PartLevel['status'], TdxTcbStatus][] =
    []
  const platforms: PlatformLevel['status'][] = [
    'UpToDate',
    'SWHardeningNeeded',
    'ConfigurationNeeded',
    'ConfigurationAndSWHardeningNeeded',
    'OutOfDate',
    'OutOfDateConfigurationNeeded',
    'Revoked',
  ]
  const outOfDate: Record<PlatformLevel['status'], TdxTcbStatus> = {
    UpToDate: 'OutOfDate',
    SWHardeningNeeded: 'OutOfDate',
    ConfigurationNeeded: 'OutOfDateConfigurationNeeded',
    ConfigurationAndSWHardeningNeeded: 'OutOfDateConfigurationNeeded',
    OutOfDate: 'OutOfDate',
    OutOfDateConfigurationNeeded: 'OutOfDateConfigurationNeeded',
    Revoked: 'Revoked',
  }
  for (const platform of platforms)
    table.push(
      [platform, 'UpToDate', 'UpToDate', platform],
      [platform, 'OutOfDate', 'UpToDate', outOfDate[platform]],
      [platform, 'UpToDate', 'OutOfDate', outOfDate[platform]],
      [platform, 'OutOfDate', 'OutOfDate', outOfDate[platform]],
      [platform, 'Revoked', 'UpToDate', 'Revoked'],
      [platform, 'UpToDate', 'Revoked', 'Revoked'],
      [platform, 'Revoked', 'OutOfDate', 'Revoked'],
    )

  it.each(table)('%s with module %s and enclave %s is %s', (platform, module, qe, status) => {
    const { tcb, advisories } = evaluateTcb(input(platform, module, qe))
    expect(tcb).toMatchObject({ status, platform, module, quotingEnclave: qe })
    expect(advisories).toEqual(['M', 'P', 'Q'])
  })

  it('does without a module level when the module has no major version', () => {
    const { tcb, advisories } = evaluateTcb(
      input('UpToDate', 'Revoked', 'UpToDate', { teeTcbSvn: svnOf(5, 0, 3) }),
    )
    expect(tcb.status).toBe('UpToDate')
    expect(tcb.module).toBeUndefined()
    expect(advisories).toEqual(['P', 'Q'])
  })
})

describe('a TCB level', () => {
  const base = input('UpToDate', 'UpToDate', 'UpToDate')
  const [level] = base.tcbInfo.levels
  const withLevel = (change: object, rest: Partial<TcbInput> = {}): TcbInput => ({
    ...base,
    tcbInfo: { ...base.tcbInfo, levels: level === undefined ? [] : [{ ...level, ...change }] },
    ...rest,
  })

  it.each([...zeros().keys()])('needs SGX component %i', (index) => {
    const needed = zeros().with(index, 3)
    const at = (svn: number) =>
      evaluateTcb(withLevel({ sgxComponents: needed }, { sgxComponents: zeros().with(index, svn) }))
        .tcb.status
    expect([at(2), at(3), at(4)]).toEqual(['NotSupported', 'UpToDate', 'UpToDate'])
  })

  // Component 1 is the module's major version, which selects its identity.
  const levelled = [...zeros().keys()].filter((index) => index !== 1)
  it.each(levelled)('needs TDX component %i, the module itself aside', (index) => {
    const needed = zeros().with(index, 3)
    const at = (svn: number, major: number) =>
      evaluateTcb(
        withLevel({ tdxComponents: needed }, { teeTcbSvn: svnOf(0, major).with(index, svn) }),
      ).tcb.status
    if (index >= 2) {
      expect([at(2, 1), at(3, 1)]).toEqual(['NotSupported', 'UpToDate'])
      expect([at(2, 0), at(3, 0)]).toEqual(['NotSupported', 'UpToDate'])
    }
    // Component 0 of a module with a major version is left to its identity.
    if (index === 0) {
      expect([at(2, 1), at(3, 1)]).toEqual(['UpToDate', 'UpToDate'])
      expect([at(2, 0), at(3, 0)]).toEqual(['NotSupported', 'UpToDate'])
    }
  })

  it('needs the PCE SVN', () => {
    const at = (pceSvn: number) => evaluateTcb(withLevel({}, { pceSvn })).tcb.status
    expect([at(10), at(11), at(12)]).toEqual(['NotSupported', 'UpToDate', 'UpToDate'])
  })

  it('a quoting enclave below the required SVN is NotSupported', () => {
    const at = (qeIsvSvn: number) => evaluateTcb(withLevel({}, { qeIsvSvn })).tcb.status
    expect([at(5), at(6)]).toEqual(['NotSupported', 'UpToDate'])
  })

  it('a TDX module that the collateral does not list is NotSupported', () => {
    const status = evaluateTcb(withLevel({}, { teeTcbSvn: svnOf(5, 2) })).tcb.status
    expect(status).toBe('NotSupported')
  })

  it('uses the first matching TCB level, and reports when it was superseded', () => {
    const best = { ...level, sgxComponents: zeros().with(0, 9), date: 5000, status: 'UpToDate' }
    const next = { ...level, sgxComponents: zeros().with(0, 8), date: 4000, status: 'UpToDate' }
    const other = { ...next, sgxComponents: zeros().with(0, 7), status: 'ConfigurationNeeded' }
    const old = { ...level, date: 2000, status: 'OutOfDate', advisories: ['A', 'A', 'B'] }
    const levels = [best, next, other, old] as TcbInput['tcbInfo']['levels']
    const at = (svn: number) =>
      evaluateTcb({
        ...base,
        tcbInfo: { ...base.tcbInfo, levels },
        sgxComponents: zeros().with(0, svn),
      })
    expect(at(9).tcb).toMatchObject({ status: 'UpToDate' })
    expect(at(9).tcb.supersededAt).toBeUndefined()
    expect(at(7).tcb.supersededAt).toBeUndefined()
    expect(at(0)).toMatchObject({
      tcb: { status: 'OutOfDate', supersededAt: 4000, date: 1000 },
      advisories: ['A', 'B', 'M', 'Q'],
    })
  })
})

it.each([
  ['OutOfDate', 3000, 3000],
  ['OutOfDateConfigurationNeeded', 3000, 3000],
  ['OutOfDateConfigurationNeeded', 2000, 4000],
] as const)('%s, below a level of %i, counts from the first missed fix', (status, next, since) => {
  const levelOf = (svn: number, date: number) => ({
    sgxComponents: zeros().with(0, svn),
    tdxComponents: zeros(),
    pceSvn: 0,
    status: 'OutOfDate' as const,
    date,
    advisories: [],
  })
  const levels = [
    { ...levelOf(3, 5000), status: 'UpToDate' as const },
    levelOf(2, 4000),
    levelOf(1, next),
    { ...levelOf(0, 2000), status },
  ]
  const base = input('UpToDate', 'UpToDate', 'UpToDate')
  const host = { ...base, tcbInfo: { ...base.tcbInfo, levels }, sgxComponents: zeros() }
  expect(evaluateTcb(host).tcb.supersededAt).toBe(since)
})

describe('several parts that are out of date', () => {
  const at = (date: number) => ({ status: 'UpToDate' as const, date, advisories: [] })
  const old = { status: 'OutOfDate' as const, date: 10, advisories: [] }
  const level = { sgxComponents: zeros(), tdxComponents: zeros(), pceSvn: 11 }
  it.each([
    [2000, 3000],
    [3000, 2000],
  ])(
    'supersededAt is the earlier of the platform’s date %i and the QE’s date %i',
    (platform, qe) => {
      const honest = input('UpToDate', 'UpToDate', 'UpToDate')
      const { tcb } = evaluateTcb({
        ...honest,
        tcbInfo: {
          ...honest.tcbInfo,
          levels: [
            { ...level, ...at(platform), pceSvn: 12 },
            { ...level, ...old },
          ],
        },
        qeIdentity: {
          evaluationNumber: 18,
          levels: [
            { ...at(qe), isvSvn: 7 },
            { ...old, isvSvn: 6 },
          ],
        },
      })
      expect(tcb).toMatchObject({ status: 'OutOfDate', supersededAt: 2000 })
    },
  )
})

describe('a TD whose module was updated under it', () => {
  /** Launched with minor 1, now running minor 5. */
  const updated = (
    platform: PlatformLevel['status'],
    launch: PartLevel['status'],
    now: PartLevel['status'],
  ): TcbInput => {
    const base = input(platform, 'UpToDate', 'UpToDate')
    const [module] = base.tcbInfo.modules
    const facts = { date: 1000, advisories: [] }
    const levels = [
      { ...facts, status: now, isvSvn: 5 },
      { ...facts, status: launch, isvSvn: 1 },
    ]
    const modules = module === undefined ? [] : [{ ...module, levels }]
    return {
      ...base,
      tcbInfo: { ...base.tcbInfo, modules },
      teeTcbSvn: svnOf(1, 1),
      teeTcbSvn2: svnOf(5, 1),
    }
  }

  it.each([
    ['UpToDate', 'OutOfDate', 'UpToDate', 'TDRelaunchAdvised'],
    ['SWHardeningNeeded', 'OutOfDate', 'UpToDate', 'TDRelaunchAdvised'],
    ['ConfigurationNeeded', 'OutOfDate', 'UpToDate', 'TDRelaunchAdvisedConfigurationNeeded'],
    [
      'ConfigurationAndSWHardeningNeeded',
      'OutOfDate',
      'UpToDate',
      'TDRelaunchAdvisedConfigurationNeeded',
    ],
    ['UpToDate', 'UpToDate', 'UpToDate', 'UpToDate'],
    ['UpToDate', 'OutOfDate', 'OutOfDate', 'OutOfDate'],
    ['OutOfDate', 'OutOfDate', 'UpToDate', 'OutOfDate'],
    ['OutOfDateConfigurationNeeded', 'OutOfDate', 'UpToDate', 'OutOfDateConfigurationNeeded'],
    ['UpToDate', 'UpToDate', 'OutOfDate', 'OutOfDate'],
    ['UpToDate', 'OutOfDate', 'Revoked', 'Revoked'],
    ['UpToDate', 'Revoked', 'UpToDate', 'Revoked'],
    ['Revoked', 'UpToDate', 'UpToDate', 'Revoked'],
  ] as [PlatformLevel['status'], PartLevel['status'], PartLevel['status'], TdxTcbStatus][])(
    'on a platform that is %s, a module update from %s to %s gives %s',
    (platform, launch, now, status) => {
      expect(evaluateTcb(updated(platform, launch, now)).tcb.status).toBe(status)
    },
  )

  // The TCB level of the platform itself can differ, too: some components are the module's.
  it.each([
    ['OutOfDate', 'UpToDate', 'TDRelaunchAdvised'],
    ['OutOfDate', 'ConfigurationNeeded', 'TDRelaunchAdvisedConfigurationNeeded'],
    ['OutOfDate', 'ConfigurationAndSWHardeningNeeded', 'TDRelaunchAdvisedConfigurationNeeded'],
    ['OutOfDateConfigurationNeeded', 'UpToDate', 'TDRelaunchAdvisedConfigurationNeeded'],
    ['OutOfDateConfigurationNeeded', 'OutOfDate', 'OutOfDateConfigurationNeeded'],
    ['ConfigurationNeeded', 'UpToDate', 'ConfigurationNeeded'],
    ['UpToDate', 'OutOfDate', 'OutOfDate'],
    ['Revoked', 'OutOfDate', 'Revoked'],
    ['OutOfDate', 'Revoked', 'Revoked'],
    [undefined, 'OutOfDate', 'NotSupported'],
    [undefined, 'Revoked', 'NotSupported'],
  ] as [PlatformLevel['status'] | undefined, PlatformLevel['status'], TdxTcbStatus][])(
    'an update from TCB level %s to %s gives %s',
    (launch, now, status) => {
      const base = input('UpToDate', 'UpToDate', 'UpToDate')
      const level = (at: PlatformLevel['status'], svn: number) =>
        base.tcbInfo.levels.map((facts) => ({
          ...facts,
          status: at,
          advisories: [`P${svn}`],
          tdxComponents: zeros().with(2, svn),
        }))
      const levels = [...level(now, 9), ...(launch === undefined ? [] : level(launch, 3))]
      const { tcb, advisories } = evaluateTcb({
        ...base,
        tcbInfo: { ...base.tcbInfo, levels },
        teeTcbSvn: svnOf(5, 1, 3),
        teeTcbSvn2: svnOf(5, 1, 9),
      })
      expect(tcb.status).toBe(status)
      expect(advisories).toEqual(['M', ...(launch === undefined ? [] : ['P3']), 'P9', 'Q'])
    },
  )

  it('is not supported when the module that runs now is unknown', () => {
    const { tcb } = evaluateTcb({
      ...updated('UpToDate', 'UpToDate', 'UpToDate'),
      teeTcbSvn2: svnOf(5, 2),
    })
    expect(tcb.status).toBe('NotSupported')
  })
})

describe('every status can be reached by a whole quote and its collateral', () => {
  const level = (json: Json, tcbStatus: string): Json => ({
    ...json,
    tcbLevels: (json.tcbLevels as Json[]).map((entry, index) =>
      index === 0 ? { ...entry, tcbStatus } : entry,
    ),
  })
  const oldModule = svnOf(2, 1, 3)
  const older = { report: { teeTcbSvn: oldModule }, version: 5 } as const

  it.each([
    ['UpToDate', {}],
    ['SWHardeningNeeded', { tcbInfo: (json: Json) => level(json, 'SWHardeningNeeded') }],
    ['ConfigurationNeeded', { tcbInfo: (json: Json) => level(json, 'ConfigurationNeeded') }],
    [
      'ConfigurationAndSWHardeningNeeded',
      { tcbInfo: (json: Json) => level(json, 'ConfigurationAndSWHardeningNeeded') },
    ],
    ['OutOfDate', { sgx: { components: [6, 6, 1, 1, 2, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0] } }],
    [
      'OutOfDateConfigurationNeeded',
      { tcbInfo: (json: Json) => level(json, 'OutOfDateConfigurationNeeded') },
    ],
    ['Revoked', { tcbInfo: (json: Json) => level(json, 'Revoked') }],
    ['NotSupported', { sgx: { components: zeros() } }],
    ['TDRelaunchAdvised', older],
    [
      'TDRelaunchAdvisedConfigurationNeeded',
      { ...older, tcbInfo: (json: Json) => level(json, 'ConfigurationNeeded') },
    ],
  ] as const)('%s', async (status, options) => {
    expect((await claimsOf(options)).tcb.status).toBe(status)
  })

  it('reports the advisories of the matched TCB levels', async () => {
    const { advisories, tcb } = await claimsOf(older)
    expect(advisories.map(({ id }) => id)).toEqual(['INTEL-SA-01036'])
    expect(tcb).toMatchObject({ module: 'OutOfDate', current: 'UpToDate' })
    expect(tcb.supersededAt).toBe(Date.UTC(2025, 4, 14) / 1000)
  })
})

it('names modules as the collateral does', () => {
  expect(moduleIdOf(svnOf(1, 0))).toBeUndefined()
  expect(moduleIdOf(svnOf(1, 3))).toBe('TDX_03')
  expect(moduleIdOf(svnOf(1, 0x1a))).toBe('TDX_1A')
})

const svns = fc.array(fc.integer({ min: 0, max: 4 }), { minLength: 16, maxLength: 16 })
testProperty([svns, svns, fc.nat({ max: 15 })])(
  'a higher SVN never makes a status worse when levels are sorted',
  (have, needed, index) => {
    const base = input('UpToDate', 'UpToDate', 'UpToDate')
    const [level] = base.tcbInfo.levels
    const levels = [
      { ...level, sgxComponents: needed },
      { ...level, status: 'OutOfDate' },
    ] as TcbInput['tcbInfo']['levels']
    const at = (sgxComponents: number[]) =>
      evaluateTcb({ ...base, tcbInfo: { ...base.tcbInfo, levels }, sgxComponents }).tcb.status
    const raised = have.with(index, (have[index] ?? 0) + 1)
    expect(at(have) === 'UpToDate' && at(raised) !== 'UpToDate').toBe(false)
  },
)
