/**
 * Creates findings, so that their codes and paths have the same format everywhere.
 * @module
 */

import { FINDING_TEXTS } from './finding-texts.ts'
import type { Finding, Severity } from './types.ts'

/** Quotes from the initdata are truncated to this length. */
const MAX_QUOTE = 120

export function makeFinding(
  severity: Severity,
  code: string,
  path: string,
  message: string,
): Finding {
  return { code, severity, path, message }
}

export const refusal = (code: string, path: string, message: string): Finding =>
  makeFinding('refuse', code, path, message)

type Texts = typeof FINDING_TEXTS
/** The fields from which a message was made. */
type Origin = { kind: keyof Texts; values: readonly unknown[] }

/** Beside the findings, whose form is public. */
const origins = new WeakMap<Finding, Origin>()
/** A hostile policy has 100,000 of these, whose origins would cost an operator more than the analysis. */
const WITHOUT_ORIGIN: readonly string[] = ['POLICY_DATA_MALFORMED', 'POLICY_KEY_UNKNOWN']

/** A finding of `finding-texts.ts`, with the values that its text takes. */
export function finding<Kind extends keyof Texts>(
  kind: Kind,
  path: string,
  ...values: Parameters<Texts[Kind]['message']>
): Finding {
  const { severity, message } = FINDING_TEXTS[kind]
  const code = kind.includes(':') ? kind.slice(0, kind.indexOf(':')) : kind
  const found = makeFinding(severity, code, path, Reflect.apply(message, undefined, values))
  if (!WITHOUT_ORIGIN.includes(kind)) origins.set(found, { kind, values })
  return found
}

export const originOf = (found: Finding): Origin | undefined => origins.get(found)

export function withSeverity(found: Finding, severity: Severity): Finding {
  const [copy, origin] = [{ ...found, severity }, origins.get(found)]
  if (origin !== undefined) origins.set(copy, origin)
  return copy
}

/** The maximum number of listed findings with the same code and severity. */
const MAX_ALIKE = 32

/** Collects the parsers' findings: a plain list, or a bounded one. */
export type FindingSink = { push(finding: Finding): unknown }

/**
 * A bounded list. For each code and severity it keeps the first findings, and one more that counts
 * the rest, so decisions by code and severity are unaffected.
 */
export function createFindings(): FindingSink & { list(): readonly Finding[] } {
  const kept: Finding[] = []
  const alike = new Map<string, { count: number; firstLeftOut?: Finding }>()
  let last: Finding | undefined
  let kind = ''
  return {
    push: (finding) => {
      // A hostile policy repeats one finding 100,000 times, and each new key would be hashed.
      if (finding.code !== last?.code || finding.severity !== last.severity)
        kind = `${finding.severity} ${finding.code}`
      last = finding
      const seen = alike.get(kind) ?? { count: 0 }
      alike.set(kind, seen)
      seen.count++
      if (seen.count <= MAX_ALIKE) kept.push(finding)
      else seen.firstLeftOut ??= finding
    },
    list: () => [
      ...kept,
      ...[...alike.values()].flatMap(({ count, firstLeftOut }) =>
        firstLeftOut === undefined
          ? []
          : [{ ...firstLeftOut, message: `${count - MAX_ALIKE} more of this kind, from here on.` }],
      ),
    ],
  }
}

/** Quotes untrusted text, truncated and without control characters. */
export function quote(text: string): string {
  return clean(JSON.stringify(shorten(text)))
}

/** A command as a JSON list, shortened and free of control characters. */
export function quoteList(items: readonly string[]): string {
  return clean(shorten(JSON.stringify(items.map(shorten))))
}

/** A text without quotes, shortened and free of control characters. */
export function excerpt(text: string): string {
  return clean(shorten(text).replace(/\p{Cc}/gu, '\ufffd'))
}

function shorten(text: string): string {
  return text.length > MAX_QUOTE ? `${text.slice(0, MAX_QUOTE)}…` : text
}

/**
 * JSON.stringify escapes C0 controls. This also handles C1, zero-width and bidirectional
 * characters.
 */
function clean(text: string): string {
  return text.replace(/[\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g, '\ufffd')
}
