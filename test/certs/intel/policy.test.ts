import { describe, expect, it } from 'vitest'
import * as z from 'zod'
import type { Check, TdxClaims, TdxTcb, TdxTcbStatus } from '../../../certs/evidence/types.ts'
import {
  type AllowedTdxMeasurement,
  appraiseTdx,
  DEFAULT_TDX_POLICY,
  findMeasurement,
  type TdxPolicy,
  tdxOptions,
} from '../../../certs/intel/policy.ts'
import { appraiseTd } from '../../../certs/intel/td.ts'
import { refusalOf } from '../../kit/errors.ts'
import { claimsOf, DAY, NOW, notAllowed } from './kit.ts'

const filled = (length: number, value: number) => new Uint8Array(length).fill(value)
const SEPT = 1n << 28n

type Case = {
  name: string
  claims?: (honest: TdxClaims) => Partial<TdxClaims>
  policy?: Partial<TdxPolicy>
  now?: number
  expect?: unknown
}

const attribute = (bits: bigint) => () => ({ tdAttributes: SEPT | bits })
const status =
  (value: TdxTcbStatus, rest: Partial<TdxTcb> = {}) =>
  (honest: TdxClaims) => ({
    tcb: { ...honest.tcb, status: value, ...rest },
  })
const advised = () => ({ advisories: [{ id: 'INTEL-SA-00001', message: '' }] })
const measurement = (rest: Partial<AllowedTdxMeasurement> = {}): AllowedTdxMeasurement => ({
  mrtd: filled(48, 0x7d),
  enforcesInitdata: false,
  bindsInitdata: false,
  ...rest,
})
const tooOld = (component: string, required: number, reported: number) => ({
  code: 'TCB_TOO_OLD',
  details: { component, required, reported },
})
const superseded = { supersededAt: NOW - 10 * DAY }

const cases: Case[] = [
  { name: 'an honest TD' },
  ...(
    [
      'SWHardeningNeeded',
      'ConfigurationNeeded',
      'ConfigurationAndSWHardeningNeeded',
      'OutOfDate',
      'OutOfDateConfigurationNeeded',
      'TDRelaunchAdvised',
      'TDRelaunchAdvisedConfigurationNeeded',
    ] as const
  ).flatMap((value): Case[] => [
    {
      name: `a platform ${value} by default`,
      claims: status(value),
      expect: notAllowed('tdx.policy.tcb-status'),
    },
    {
      name: `a platform ${value} when allowed`,
      claims: status(value),
      policy: { statuses: [value] },
    },
  ]),
  ...(['Revoked', 'NotSupported'] as const).map(
    (value): Case => ({
      name: `a platform ${value}, whatever the policy`,
      claims: status(value, superseded),
      policy: {
        statuses: [...DEFAULT_TDX_POLICY.statuses, 'OutOfDate', 'ConfigurationNeeded'],
        graceDays: 10_000,
      },
      expect: notAllowed('tdx.policy.tcb-status'),
    }),
  ),
  {
    name: 'a platform out of date within its grace',
    claims: status('OutOfDate', superseded),
    policy: { graceDays: 10 },
  },
  {
    name: 'a platform out of date a second after its grace',
    claims: status('OutOfDate', superseded),
    policy: { graceDays: 10 },
    now: NOW + 1,
    expect: notAllowed('tdx.policy.tcb-status'),
  },
  {
    name: 'a platform whose own level is over three years old, although the next level is new',
    claims: status('OutOfDate', { ...superseded, date: NOW - 1096 * DAY }),
    policy: { graceDays: 365 },
    expect: notAllowed('tdx.policy.tcb-status'),
  },
  {
    name: 'a platform out of date without grace, a day before it is',
    claims: status('OutOfDate', { supersededAt: NOW + DAY }),
    expect: notAllowed('tdx.policy.tcb-status'),
  },
  {
    name: 'a TD to be launched again within its grace',
    claims: status('TDRelaunchAdvised', superseded),
    policy: { graceDays: 10 },
  },
  {
    name: 'a TD to be launched again and configured within its grace',
    claims: status('TDRelaunchAdvisedConfigurationNeeded', superseded),
    policy: { graceDays: 10, statuses: ['ConfigurationNeeded'] },
  },
  {
    name: 'a platform out of date since nobody knows when',
    claims: status('OutOfDate'),
    policy: { graceDays: 10_000 },
    expect: notAllowed('tdx.policy.tcb-status'),
  },
  {
    name: 'a platform to be configured too: grace does not forgive that',
    claims: status('OutOfDateConfigurationNeeded', superseded),
    policy: { graceDays: 10 },
    expect: notAllowed('tdx.policy.tcb-status'),
  },
  {
    name: 'a platform to be configured too, where configuration is allowed',
    claims: status('OutOfDateConfigurationNeeded', superseded),
    policy: { graceDays: 10, statuses: ['UpToDate', 'ConfigurationNeeded'] },
  },
  ...(
    [
      ['OutOfDate', 'platform', 'SWHardeningNeeded'],
      ['OutOfDateConfigurationNeeded', 'platform', 'ConfigurationAndSWHardeningNeeded'],
      ['TDRelaunchAdvised', 'current', 'SWHardeningNeeded'],
      ['TDRelaunchAdvisedConfigurationNeeded', 'current', 'ConfigurationAndSWHardeningNeeded'],
    ] as const
  ).flatMap(([overall, part, hidden]): Case[] => {
    const claims = status(overall, { ...superseded, [part]: hidden })
    return [
      {
        name: `${overall} within its grace, which hides the ${part} status ${hidden}`,
        claims,
        policy: { graceDays: 10, statuses: ['UpToDate', 'ConfigurationNeeded'] },
        expect: notAllowed('tdx.policy.tcb-status'),
      },
      {
        name: `${overall} within its grace, where the ${part} status ${hidden} is allowed`,
        claims,
        policy: { graceDays: 10, statuses: ['ConfigurationNeeded', hidden] },
      },
    ]
  }),
  { name: 'an advisory that nobody denied', claims: advised },
  {
    name: 'an advisory that is denied',
    claims: advised,
    policy: { deniedAdvisories: ['INTEL-SA-00001'] },
    expect: notAllowed('tdx.policy.advisories'),
  },
  {
    name: 'an advisory outside the allowed ones',
    claims: advised,
    policy: { allowedAdvisories: ['INTEL-SA-00002'] },
    expect: notAllowed('tdx.policy.advisories'),
  },
  {
    name: 'an advisory among the allowed ones',
    claims: advised,
    policy: { allowedAdvisories: ['INTEL-SA-00001'] },
  },
  {
    name: 'TCB info of an older recovery event',
    policy: { minimumEvaluationNumber: 20 },
    expect: tooOld('tcbInfo evaluation number', 20, 19),
  },
  {
    name: 'a QE identity of an older recovery event',
    claims: ({ tcb }) => ({ tcb: { ...tcb, evaluationNumbers: { tcbInfo: 19, qeIdentity: 18 } } }),
    policy: { minimumEvaluationNumber: 19 },
    expect: tooOld('qeIdentity evaluation number', 19, 18),
  },
  { name: 'both of the demanded recovery event', policy: { minimumEvaluationNumber: 19 } },
  {
    name: 'an old module',
    policy: { minimumTeeTcbSvn: [5, 1, 4] },
    expect: tooOld('tee_tcb_svn[2]', 4, 3),
  },
  { name: 'a module at the floor', policy: { minimumTeeTcbSvn: [5, 1, 3] } },
  ...Array.from(
    { length: 8 },
    (_, bit): Case => ({
      name: `a TD under debug, bit ${bit}`,
      claims: attribute(1n << BigInt(bit)),
      expect: notAllowed('tdx.policy.debug'),
    }),
  ),
  ...[8, 15, 18, 26, 32, 61].map(
    (bit): Case => ({
      name: `reserved attribute ${bit}`,
      claims: attribute(1n << BigInt(bit)),
      expect: notAllowed('tdx.policy.reserved-bits'),
    }),
  ),
  {
    name: 'a TD that can be migrated',
    claims: attribute(1n << 29n),
    expect: notAllowed('tdx.policy.migratable'),
  },
  {
    name: 'a TD with an extended service TD',
    claims: attribute(1n << 17n),
    expect: notAllowed('tdx.policy.migratable'),
  },
  {
    name: 'a TD without SEPT_VE_DISABLE',
    claims: () => ({ tdAttributes: 0n }),
    expect: notAllowed('tdx.policy.sept-ve-disable'),
  },
  {
    name: 'performance counters',
    claims: attribute(1n << 63n),
    expect: notAllowed('tdx.policy.perfmon'),
  },
  { name: 'protection keys', claims: attribute(1n << 30n) },
  {
    name: 'protection keys when forbidden',
    claims: attribute(1n << 30n),
    policy: { allowPks: false },
    expect: notAllowed('tdx.policy.pks'),
  },
  { name: 'Key Locker', claims: attribute(1n << 31n) },
  {
    name: 'Key Locker when forbidden',
    claims: attribute(1n << 31n),
    policy: { allowKeyLocker: false },
    expect: notAllowed('tdx.policy.key-locker'),
  },
  {
    name: 'an unknown processor feature',
    claims: () => ({ xfam: 0x3n | (1n << 40n) }),
    expect: notAllowed('tdx.policy.xfam'),
  },
  {
    name: 'no SSE: no such TD exists',
    claims: () => ({ xfam: 0x1n }),
    expect: notAllowed('tdx.policy.xfam'),
  },
  {
    name: 'a bound service TD',
    claims: () => ({ mrServiceTd: filled(48, 1) }),
    expect: notAllowed('tdx.policy.service-td'),
  },
  {
    name: 'another module',
    policy: { mrSeams: [filled(48, 2)] },
    expect: notAllowed('tdx.policy.mrseam'),
  },
  { name: 'a listed module', policy: { mrSeams: [filled(48, 2), filled(48, 0x5e)] } },
  {
    name: 'another launch',
    policy: { measurements: [measurement({ mrtd: filled(48, 1) })] },
    expect: notAllowed('tdx.policy.measurement'),
  },
  { name: 'a listed launch', policy: { measurements: [measurement()] } },
  {
    name: 'a listed launch with its registers',
    policy: { measurements: [measurement({ rtmr1: filled(48, 0xa1), rtmr2: filled(48, 0xa2) })] },
  },
  {
    name: 'a listed launch with another kernel',
    policy: {
      measurements: [measurement({ rtmr1: filled(48, 1) })],
    },
    expect: notAllowed('tdx.policy.measurement'),
  },
  ...(['rtmr0', 'rtmr1', 'rtmr2', 'rtmr3'] as const).flatMap((register, index): Case[] => [
    {
      name: `another ${register}`,
      policy: { [register]: [filled(48, 1)] },
      expect: notAllowed('tdx.policy.rtmr'),
    },
    {
      name: `a listed ${register}`,
      policy: { [register]: [filled(48, [0xa0, 0xa1, 0xa2, 0][index] ?? 1)] },
    },
    {
      name: `a listed launch with another ${register}`,
      policy: { measurements: [measurement({ [register]: filled(48, 1) })] },
      expect: notAllowed('tdx.policy.measurement'),
    },
  ]),
  {
    name: 'another owner',
    policy: { mrOwners: [filled(48, 1)] },
    expect: notAllowed('tdx.policy.mrowner'),
  },
  { name: 'a set owner where any will do', claims: () => ({ mrOwner: filled(48, 9) }) },
  {
    name: 'another owner configuration',
    policy: { mrOwnerConfigs: [filled(48, 1)] },
    expect: notAllowed('tdx.policy.mrownerconfig'),
  },
  {
    name: 'another kind of platform',
    policy: { fmspcs: ['000000000000'] },
    expect: notAllowed('tdx.policy.fmspc'),
  },
  { name: 'a listed kind of platform', policy: { fmspcs: ['51806f000000'] } },
  {
    name: 'another machine',
    policy: { ppids: [filled(16, 1)] },
    expect: notAllowed('tdx.policy.ppid'),
  },
]

const honestTd = claimsOf({ version: 5 })

describe('the TDX policy evaluates', () => {
  it.each(cases)('$name', async ({ claims, policy, now = NOW, expect: wanted = 'accepted' }) => {
    const honest = await honestTd
    const trace: Check[] = []
    const refusal = refusalOf(() =>
      appraiseTdx(
        { ...honest, ...claims?.(honest) },
        { ...DEFAULT_TDX_POLICY, ...policy },
        now,
        trace,
      ),
    )
    expect(refusal).toEqual(wanted)
    const failed = trace.filter(({ result }) => result === 'failed')
    expect(failed).toHaveLength(wanted === 'accepted' ? 0 : 1)
  })
})

describe('the options of the TDX policy', () => {
  const schema = z.strictObject(tdxOptions)
  const hex = (byte: string) => byte.repeat(48)
  const enforces = (registers: object) => ({
    measurements: [{ mrtd: hex('01'), enforcesInitdata: true, ...registers }],
  })

  it('are strict by default', () => {
    expect(DEFAULT_TDX_POLICY).toEqual({
      fmspcs: [],
      ppids: [],
      statuses: ['UpToDate'],
      graceDays: 0,
      deniedAdvisories: [],
      minimumEvaluationNumber: 0,
      minimumTeeTcbSvn: [],
      allowPks: true,
      allowKeyLocker: true,
      xfam: 0x6dbe7n,
      mrSeams: [],
      measurements: [],
      rtmr0: [],
      rtmr1: [],
      rtmr2: [],
      rtmr3: [],
      mrOwners: [],
      mrOwnerConfigs: [],
    })
  })

  it.each<[string, object[], object[]]>([
    [
      'statuses',
      [
        {
          statuses: [
            ...['UpToDate', 'SWHardeningNeeded', 'ConfigurationNeeded', 'OutOfDate'],
            ...['ConfigurationAndSWHardeningNeeded', 'OutOfDateConfigurationNeeded'],
            ...['TDRelaunchAdvised', 'TDRelaunchAdvisedConfigurationNeeded'],
          ],
        },
      ],
      [
        { statuses: [] },
        { statuses: ['Revoked'] },
        { statuses: ['NotSupported'] },
        { statuses: Array(9).fill('UpToDate') },
      ],
    ],
    [
      'images that enforce their initdata',
      [enforces({ rtmr1: hex('02'), rtmr2: hex('03') }), { measurements: [{ mrtd: hex('01') }] }],
      [enforces({}), enforces({ rtmr1: hex('02') }), enforces({ rtmr2: hex('03') })],
    ],
    [
      'processor features',
      [{ xfam: '0x3' }, { xfam: '0x6dbe7' }],
      [{ xfam: '0x1' }, { xfam: '0x2' }, { xfam: '0xb' }, { xfam: '0x100003' }],
    ],
    [
      'advisories',
      [{ deniedAdvisories: Array(256).fill('INTEL-SA-01036') }],
      [{ deniedAdvisories: Array(257).fill('A') }, { allowedAdvisories: ['A B'] }],
    ],
  ])('the policy schema validates %s', (_, good, bad) => {
    for (const policy of good) expect(schema.safeParse(policy).error).toBeUndefined()
    for (const policy of bad) expect(schema.safeParse(policy).success).toBe(false)
  })

  it('say which one is wrong', () => {
    const { error } = schema.safeParse(enforces({}))
    expect(error?.issues.map(({ path }) => path)).toEqual([['measurements', 0, 'enforcesInitdata']])
  })
})

it('appraiseTd accepts a production TD and refuses a debug TD', async () => {
  const td = await honestTd
  const judge = (tdAttributes: bigint) =>
    refusalOf(() => appraiseTd({ ...td, tdAttributes }, DEFAULT_TDX_POLICY))
  expect([judge(SEPT), judge(SEPT | 1n)]).toEqual(['accepted', notAllowed('tdx.policy.debug')])
})

it('picks the matching measurement with the strongest initdata guarantees', async () => {
  const claims = await claimsOf()
  const most = measurement({ enforcesInitdata: true, bindsInitdata: true })
  const entries = [measurement(), most, measurement({ enforcesInitdata: true })]
  expect(findMeasurement(claims, entries)).toBe(most)
})
