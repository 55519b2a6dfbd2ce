/**
 * The minimum TCB that an operator requires from a given date.
 *
 * A firmware update needs a maintenance window and a new certificate. During the grace period the
 * operator serves guests below the floor and marks their grants; afterwards it refuses them. Floors
 * are cumulative: a newer one does not relax an older one.
 * @module
 */

import * as z from 'zod'
import { EigenxError } from '../../sdk/errors.ts'
import { DAY_SECONDS } from '../../sdk/time.ts'
import { count, date, listOf } from '../evidence/appraisal.ts'
import { type CheckLog, createCheckLog } from '../evidence/checks.ts'
import type { Check, SnpProduct, SnpTcb } from '../evidence/types.ts'
import { describeTime } from '../x509/certificate.ts'

const RULE = 'snp.policy.tcb-floor'

export const PRODUCTS = ['Milan', 'Genoa', 'Turin'] as const satisfies readonly SnpProduct[]
export const byProduct = <T extends z.ZodType>(type: T) =>
  z
    .strictObject({
      Milan: type.exactOptional(),
      Genoa: type.exactOptional(),
      Turin: type.exactOptional(),
    })
    .prefault({})

const component = count(0, 255)
export const tcbFields = {
  fmc: component.exactOptional(),
  bootloader: component.default(0),
  tee: component.default(0),
  snp: component.default(0),
  microcode: component.default(0),
}
export const SNP_TCB_COMPONENTS = ['fmc', 'bootloader', 'tee', 'snp', 'microcode'] as const

export const snpTcbFloors = listOf(
  z.strictObject({
    ...tcbFields,
    product: z.enum(PRODUCTS),
    since: date,
    graceDays: count(0, 365).default(0),
    reason: z.string().min(1).max(128),
  }),
  64,
)
export type SnpTcbFloor = z.output<typeof snpTcbFloors>[number]

export type FloorVerdict = { status: 'ok' } | ({ status: 'grace' | 'too-old' } & FloorShortfall)

export type FloorShortfall = {
  component: (typeof SNP_TCB_COMPONENTS)[number]
  required: number
  reported: number
  /** Unix seconds at which the grace ends or ended. */
  until: number
  reason: string
}

/**
 * @returns The worst verdict; of several shortfalls in grace, the one that ends first.
 */
export function compareTcbFloor(
  platform: { product: SnpProduct; tcb: SnpTcb },
  floors: readonly SnpTcbFloor[],
  nowSeconds: number,
): FloorVerdict {
  const shortfalls = floors
    .filter(({ product, since }) => product === platform.product && since <= nowSeconds)
    .flatMap((floor) => findShortfall(platform.tcb, floor) ?? [])
    .sort((a, b) => a.until - b.until)
  const [first] = shortfalls
  if (first === undefined) return { status: 'ok' }
  return { status: nowSeconds < first.until ? 'grace' : 'too-old', ...first }
}

/**
 * @returns The verdict, `ok` or `grace`, for the caller to mark.
 * @throws TCB_TOO_OLD once the grace has ended.
 */
export function appraiseTcbFloor(
  claims: { product: SnpProduct; tcb: { reported: SnpTcb; launch?: SnpTcb } },
  floors: readonly SnpTcbFloor[],
  nowSeconds: number,
  trace: Check[] = [],
): FloorVerdict {
  const log: CheckLog = createCheckLog(trace)
  const { product } = claims
  const verdict = compareTcbFloor({ product, tcb: effectiveTcb(claims.tcb) }, floors, nowSeconds)
  if (verdict.status !== 'ok') {
    const { status, component, required, reported, until } = verdict
    const refusal = () =>
      new EigenxError(
        'TCB_TOO_OLD',
        `the platform's ${component} level ${reported} is below ${required}`,
        { component, required, reported },
        { hint: TCB_HINT },
      )
    log.expect(RULE, status === 'grace', { ...verdict, until: describeTime(until) }, refusal)
  } else if (floors.some((floor) => floor.product === product)) log.enforce(RULE, true, verdict)
  else log.skip(RULE, { floor: 'none' })
  return verdict
}

export const TCB_HINT =
  'Update the host firmware, then restart the pod: its TCB at launch counts too.'

/**
 * The lower of REPORTED_TCB and LAUNCH_TCB in each component. A guest that ran on vulnerable
 * firmware may already be compromised, and a live update does not undo that.
 */
export function effectiveTcb({
  reported,
  launch = reported,
}: {
  reported: SnpTcb
  launch?: SnpTcb
}): SnpTcb {
  const lowest = { ...reported }
  for (const component of SNP_TCB_COMPONENTS) {
    const level = reported[component]
    if (level !== undefined) lowest[component] = Math.min(level, launch[component] ?? 0)
  }
  return lowest
}

function findShortfall(tcb: SnpTcb, floor: SnpTcbFloor): FloorShortfall | undefined {
  for (const component of SNP_TCB_COMPONENTS) {
    const required = floor[component] ?? 0
    const reported = tcb[component] ?? 0
    const until = floor.since + floor.graceDays * DAY_SECONDS
    if (reported < required) return { component, required, reported, until, reason: floor.reason }
  }
  return undefined
}
