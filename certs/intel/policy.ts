/**
 * The appraisal policy for TDs: its rules and their options.
 *
 * The evidence is already verified, so a refusal is EVIDENCE_NOT_ALLOWED or TCB_TOO_OLD, never
 * EVIDENCE_INVALID.
 *
 * Sources: Intel TDX Module ABI, table TDREPORT_STRUCT; Intel SGX and TDX PCS API version 4, TCB
 * statuses.
 * @module
 */

import * as z from 'zod'
import { equalBytes } from '../../sdk/bytes.ts'
import { DAY_SECONDS } from '../../sdk/time.ts'
import {
  appraise,
  count,
  type Finding,
  hexBytes,
  listOf,
  onList,
  optionsOf,
  type PolicyOf,
  rulesFrom,
} from '../evidence/appraisal.ts'
import { imageFields, isWindow, strongest, WINDOW_ORDER } from '../evidence/images.ts'
import type { Check, TdxClaims, TdxTcbStatus } from '../evidence/types.ts'
import { describeTime } from '../x509/certificate.ts'
import { PLATFORM_STATUSES } from './collateral-json.ts'
import { TD_RULES } from './td.ts'

/**
 * The statuses that an operator may allow. Revoked and unsupported platforms are always refused.
 */
const STATUSES = [
  ...PLATFORM_STATUSES,
  'TDRelaunchAdvised',
  'TDRelaunchAdvisedConfigurationNeeded',
] as const satisfies readonly TdxTcbStatus[]
type AllowedStatuses = readonly (typeof STATUSES)[number][]

export const fmspcText = z.string().regex(/^[0-9a-f]{12}$/, 'expected 12 lower-case hex digits')
const REGISTERS = ['rtmr0', 'rtmr1', 'rtmr2', 'rtmr3'] as const

const advisories = z
  .array(z.string().regex(/^[A-Za-z0-9-]{1,64}$/))
  .max(256)
  .readonly()
const register = hexBytes(48).optional()
const digests = listOf(hexBytes(48), 64)

const launch = z
  .strictObject({
    mrtd: hexBytes(48),
    rtmr0: register,
    rtmr1: register,
    rtmr2: register,
    rtmr3: register,
    ...imageFields,
  })
  .refine(isWindow, WINDOW_ORDER)
  // MRTD covers only the firmware. The kernel and initrd are measured into these RTMRs.
  .refine(
    ({ enforcesInitdata, rtmr1, rtmr2 }) =>
      !enforcesInitdata || (rtmr1 !== undefined && rtmr2 !== undefined),
    { message: 'enforces_initdata needs rtmr1 and rtmr2', path: ['enforcesInitdata'] },
  )
export type AllowedTdxMeasurement = z.output<typeof launch>

type Subject = TdxClaims & { nowSeconds: number }
const rule = rulesFrom<Subject>()

export const TDX_RULES = [
  rule('tdx.policy.fmspc', {
    fmspcs: listOf(fmspcText, 256),
  }).evaluate(({ fmspcs }, { fmspc }) =>
    fmspcs.length === 0
      ? { inputs: { fmspc } }
      : {
          passed: fmspcs.includes(fmspc),
          inputs: { fmspc, allowed: fmspcs },
          message: 'the platform is of a kind that this operator does not serve',
        },
  ),
  rule('tdx.policy.ppid', {
    ppids: listOf(hexBytes(16), 4096),
  }).evaluate(({ ppids }, { leaf }) => onList('ppid', leaf.ppid, ppids)),
  rulesFrom<Subject>('Intel SGX and TDX PCS API version 4')('tdx.policy.tcb-status', {
    statuses: z
      .array(z.enum(STATUSES))
      .min(1)
      .max(STATUSES.length)
      .readonly()
      .default(['UpToDate']),
    graceDays: count(0, 365).default(0),
  }).evaluate(({ statuses, graceDays }, { tcb, nowSeconds }) => {
    const { status, supersededAt } = tcb
    const graceUntil = graceEnd(tcb, statuses, graceDays)
    return {
      passed:
        statuses.some((entry) => entry === status) ||
        (graceUntil !== undefined && nowSeconds <= graceUntil),
      inputs: {
        status,
        allowed: statuses,
        ...(supersededAt === undefined ? {} : { supersededAt: describeTime(supersededAt) }),
        ...(graceUntil === undefined ? {} : { graceUntil: describeTime(graceUntil) }),
        now: describeTime(nowSeconds),
      },
      message: `the TCB status of the platform is ${status}`,
      hint: 'The host needs a firmware, microcode or TDX module update; a status can also be allowed by policy.',
    }
  }),
  rule('tdx.policy.advisories', {
    allowedAdvisories: advisories.optional(),
    deniedAdvisories: advisories.default([]),
  }).evaluate(({ allowedAdvisories: allowed, deniedAdvisories: denied }, claims) => {
    const ids = claims.advisories.map(({ id }) => id)
    const refused = ids.filter(
      (id) => denied.includes(id) || (allowed !== undefined && !allowed.includes(id)),
    )
    return {
      ...(allowed === undefined && denied.length === 0 ? {} : { passed: refused.length === 0 }),
      inputs: { advisories: ids.join(' '), refused: refused.join(' ') },
      message: `the TCB level of the platform is subject to ${refused.join(', ')}`,
    }
  }),
  rule('tdx.policy.evaluation-number', {
    minimumEvaluationNumber: count(0, 1_000_000).default(0),
  }).evaluate(({ minimumEvaluationNumber: least }, { tcb: { evaluationNumbers } }) =>
    least === 0
      ? { inputs: { minimum: 'none' } }
      : (['tcbInfo', 'qeIdentity'] as const).map((document) =>
          atLeast(`${document} evaluation number`, evaluationNumbers[document], least),
        ),
  ),
  rule('tdx.policy.minimum-tee-tcb-svn', {
    minimumTeeTcbSvn: listOf(count(0, 255), 16),
  }).evaluate(({ minimumTeeTcbSvn: floors }, { teeTcbSvn }) =>
    floors.length === 0
      ? { inputs: { minimum: 'none' } }
      : floors.map((floor, index) =>
          atLeast(`tee_tcb_svn[${index}]`, teeTcbSvn[index] ?? 0, floor),
        ),
  ),
  ...TD_RULES,
  rule('tdx.policy.mrseam', {
    mrSeams: digests,
  }).evaluate(({ mrSeams }, { mrSeam }) => onList('mrseam', mrSeam, mrSeams)),
  rule('tdx.policy.measurement', {
    measurements: listOf(launch, 1024),
  }).evaluate(({ measurements }, claims) => {
    const { mrTd, rtmrs } = claims
    const [rtmr0, rtmr1, rtmr2, rtmr3] = rtmrs
    return {
      ...(measurements.length === 0
        ? {}
        : { passed: findMeasurement(claims, measurements) !== undefined }),
      inputs: { mrTd, rtmr0, rtmr1, rtmr2, rtmr3, allowed: measurements.length },
      message: 'the launch is not one that this operator knows',
    }
  }),
  rule('tdx.policy.rtmr', {
    rtmr0: digests,
    rtmr1: digests,
    rtmr2: digests,
    rtmr3: digests,
  }).evaluate((policy, { rtmrs }) =>
    rtmrs.map((value, index) => {
      const allowed = policy[REGISTERS[index as 0 | 1 | 2 | 3]]
      return {
        ...onList(`RTMR${index}`, value, allowed),
        inputs: { register: index, value, allowed: allowed.length },
      }
    }),
  ),
  rule('tdx.policy.mrowner', {
    mrOwners: digests,
  }).evaluate(({ mrOwners }, { mrOwner }) => onList('mrowner', mrOwner, mrOwners)),
  rule('tdx.policy.mrownerconfig', {
    mrOwnerConfigs: digests,
  }).evaluate(({ mrOwnerConfigs }, { mrOwnerConfig }) =>
    onList('mrownerconfig', mrOwnerConfig, mrOwnerConfigs),
  ),
] as const

export const tdxOptions = optionsOf(TDX_RULES)
/** The options of `[attestation.tdx]` in docs/reference/operator-toml.md. */
export type TdxPolicy = PolicyOf<typeof tdxOptions>
export const DEFAULT_TDX_POLICY: TdxPolicy = z.strictObject(tdxOptions).parse({})

/**
 * @param claims - From `verifyTdx`.
 * @param nowSeconds - Unix seconds, for the grace period.
 * @returns The checks in order; an unconfigured rule is not applicable.
 * @throws EVIDENCE_NOT_ALLOWED naming the first check that fails, TCB_TOO_OLD naming the component.
 */
export function appraiseTdx(
  claims: TdxClaims,
  policy: TdxPolicy,
  nowSeconds: number,
  trace: Check[] = [],
): readonly Check[] {
  return appraise(TDX_RULES, policy, { ...claims, nowSeconds }, trace)
}

/** Of the entries that match this launch, the one with the strongest guarantees. */
export function findMeasurement(
  claims: Pick<TdxClaims, 'mrTd' | 'rtmrs'>,
  measurements: readonly AllowedTdxMeasurement[],
): AllowedTdxMeasurement | undefined {
  return strongest(
    measurements.filter(
      (entry) =>
        equalBytes(entry.mrtd, claims.mrTd) &&
        claims.rtmrs.every((value, index) => {
          const wanted = entry[REGISTERS[index as 0 | 1 | 2 | 3]]
          return wanted === undefined || equalBytes(wanted, value)
        }),
    ),
  )
}

/**
 * Intel gives the best TCB level a new date at each TCB recovery, even without a new fix. Without this
 * limit, the grace period of the second best level could begin again for ever.
 */
const MAX_LEVEL_AGE_SECONDS = 3 * 365 * DAY_SECONDS

/** What remains of an out-of-date status once the host is updated. */
const AFTER_UPDATE: Partial<Record<TdxTcbStatus, TdxTcbStatus>> = {
  OutOfDate: 'UpToDate',
  TDRelaunchAdvised: 'UpToDate',
  OutOfDateConfigurationNeeded: 'ConfigurationNeeded',
  TDRelaunchAdvisedConfigurationNeeded: 'ConfigurationNeeded',
}

/**
 * The grace period covers only an out-of-date TCB. A need for configuration or software hardening must
 * be allowed separately, also where an old TDX module or quoting enclave hides it in the overall status.
 */
function graceEnd(
  { status, platform, current = status, date, supersededAt }: TdxClaims['tcb'],
  statuses: AllowedStatuses,
  graceDays: number,
): number | undefined {
  if (supersededAt === undefined || graceDays <= 0 || !(status in AFTER_UPDATE)) return undefined
  const allowed: readonly TdxTcbStatus[] = ['UpToDate', ...statuses]
  if (![status, platform, current].every((one) => allowed.includes(AFTER_UPDATE[one] ?? one)))
    return undefined
  return Math.min(supersededAt + graceDays * DAY_SECONDS, date + MAX_LEVEL_AGE_SECONDS)
}

function atLeast(component: string, reported: number, required: number): Finding {
  return {
    passed: reported >= required,
    inputs: { component, reported, required },
    level: { component, required, reported },
    message: `the platform's ${component} ${reported} is below ${required}`,
    hint: 'The host needs an update, or its collateral is of an older recovery event.',
  }
}
