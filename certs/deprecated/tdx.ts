/** The old shape of TDX policies. @module */
import { equalBytes } from '../../sdk/bytes.ts'
import {
  type BoundInitdata,
  bindTdxInitdata as bind,
  type NamedInitdata,
} from '../binding/launch.ts'
import { appraise } from '../evidence/appraisal.ts'
import type { Check, TdxClaims } from '../evidence/types.ts'
import {
  DEFAULT_TDX_POLICY as DEFAULTS,
  type TdxPolicy as Policy,
  TDX_RULES,
} from '../intel/policy.ts'
import { type ImageTrust, overrideRules, trustOf, withOldName } from './adapt.ts'

type PerRtmr<T> = readonly [T, T, T, T]
type Renamed = `rtmr${number}` | `${string}Advisories` | 'xfam' | 'measurements'

export type AllowedTdxMeasurement = ImageTrust & {
  mrTd: Uint8Array
  rtmrs: PerRtmr<Uint8Array | undefined>
}

export type TdxPolicy = Omit<Policy, Renamed> & {
  advisories: { allowed?: readonly string[]; denied: readonly string[] }
  allowDebug: boolean
  allowMigration: boolean
  requireSeptVeDisable: boolean
  allowPerfmon: boolean
  xfamMask: bigint
  serviceTds: readonly Uint8Array[]
  measurements: readonly AllowedTdxMeasurement[]
  rtmrs: PerRtmr<readonly Uint8Array[]>
}

export const DEFAULT_TDX_POLICY: TdxPolicy = {
  ...DEFAULTS,
  advisories: { denied: [] },
  allowDebug: false,
  allowMigration: false,
  requireSeptVeDisable: true,
  allowPerfmon: false,
  xfamMask: DEFAULTS.xfam,
  serviceTds: [],
  measurements: [],
  rtmrs: [[], [], [], []],
}

function byName<T>([rtmr0, rtmr1, rtmr2, rtmr3]: PerRtmr<T>): Record<`rtmr${0 | 1 | 2 | 3}`, T> {
  return { rtmr0, rtmr1, rtmr2, rtmr3 }
}

const toMeasurements = (entries: readonly AllowedTdxMeasurement[]): Policy['measurements'] =>
  entries.map((entry) => ({ mrtd: entry.mrTd, ...byName(entry.rtmrs), ...trustOf(entry) }))

/** @throws EVIDENCE_NOT_ALLOWED, TCB_TOO_OLD */
export function appraiseTdx(
  claims: TdxClaims,
  policy: TdxPolicy,
  nowSeconds: number,
  trace: Check[] = [],
): readonly Check[] {
  const { mrServiceTd } = claims
  const rules = overrideRules<Policy, TdxClaims & { nowSeconds: number }>(TDX_RULES, {
    'tdx.policy.debug': policy.allowDebug === true,
    'tdx.policy.migratable': policy.allowMigration === true,
    'tdx.policy.sept-ve-disable': policy.requireSeptVeDisable === false,
    'tdx.policy.perfmon': policy.allowPerfmon === true,
    'tdx.policy.service-td': policy.serviceTds.some(
      (one) => mrServiceTd && equalBytes(one, mrServiceTd),
    ),
  })
  const converted: Policy = {
    ...DEFAULTS,
    ...policy,
    ...byName(policy.rtmrs),
    allowedAdvisories: policy.advisories.allowed,
    deniedAdvisories: policy.advisories.denied,
    xfam: policy.xfamMask,
    measurements: toMeasurements(policy.measurements),
  }
  return appraise(rules, converted, { ...claims, nowSeconds }, trace)
}

/** @throws INITDATA_MISMATCH */
export function bindTdxInitdata(
  claims: Pick<TdxClaims, 'mrConfigId' | 'mrTd' | 'rtmrs'>,
  initdata: NamedInitdata,
  measurements: readonly AllowedTdxMeasurement[],
  trace: Check[] = [],
): BoundInitdata & { measurementCoversImage: boolean } {
  return withOldName(bind(claims, initdata, toMeasurements(measurements), trace))
}
