/**
 * Fields of status reports. Readers print a report to a terminal, so it holds only addresses and
 * lines without control characters.
 * @module
 */
import * as z from 'zod'
import { printable } from '../../sdk/node/printable.ts'

const MAX_LINE = 500

export const operator = z.string().regex(/^0x[0-9a-f]{40}$/)
export const line = z.string().regex(/^[^\p{Cc}\p{Cf}\p{Zl}\p{Zp}]{0,500}$/u)

/** Makes any text a valid `line`, so that no peer can make our own report unreadable. */
export function toLine(text: string, length = MAX_LINE): string {
  return printable(text.length > length ? `${text.slice(0, length - 1)}…` : text)
}

/** `unknown`: not measured yet. */
export const Severity = z.enum(['ok', 'warning', 'critical', 'unknown'])
export type Severity = z.output<typeof Severity>

/** The state of one thing that an operator depends on: see `dependencies.ts`. */
export const Dependency = z.object({
  /** Such as `chain`, `rpc` or `backup`: a key of `NAMES` there. */
  kind: line,
  /** Of an RPC provider in `rpc_urls`, from 1. */
  position: z.number().optional(),
  /** The delegation tenant that it belongs to, as `<chain>/<contract>`. */
  platform: line.optional(),
  name: line,
  state: Severity,
  summary: line,
  /** What to do; empty if nothing. */
  action: line,
})
export type Dependency = z.output<typeof Dependency>

/** How metrics and reports name a delegation key. */
export const tenantName = (key: { chainId: number; contract: string }): string =>
  `${key.chainId}/${key.contract}`

export function describeSeconds(seconds: number): string {
  if (seconds < 120) return `${Math.round(seconds)} s`
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`
  if (seconds < 172_800) return `${Number((seconds / 3600).toFixed(1))} h`
  return `${Math.round(seconds / 86_400)} days`
}
