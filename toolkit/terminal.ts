/**
 * Colours and layout for terminal output. With colours off, the text is the same.
 * @module
 */
import type { Finding } from '../policy/types.ts'
import { printable } from '../sdk/node/printable.ts'

const CODES = { bold: 1, dim: 2, red: 31, green: 32, yellow: 33, cyan: 36 } as const

export type Style = keyof typeof CODES

export type Paint = (style: Style, text: string) => string

/** ANSI SGR sequences (ECMA-48), or none. */
export function createPaint(color: boolean): Paint {
  return (style, text) => (color ? `\u001b[${CODES[style]}m${text}\u001b[0m` : text)
}

/** Whether brief output shows the finding: a refusal, a warning, or a note that asks for an action. */
export function needsAttention({ severity, code, failsInspection }: Finding): boolean {
  if (severity !== 'info' || failsInspection) return true
  return [
    'SECRET_UNUSED',
    'OPTIONS_NOT_SAVED',
    'OPEN_PORTS',
    'PORT_CLOSED',
    'SHORT_INITDATA',
  ].includes(code)
}

/** Two lines for each. */
export function describeFindings(findings: readonly Finding[], paint: Paint): string[] {
  return findings.flatMap(({ severity, code, path, message }) => {
    const style = severity === 'refuse' ? 'red' : severity === 'warn' ? 'yellow' : 'dim'
    const what = `${paint(style, severity.padEnd(6))} ${code}  ${printable(path)}`
    return [what, `       ${printable(message)}`]
  })
}

/** Keeps both ends of a long hex string, which is what people compare. */
export function shorten(text: string, keep = 10): string {
  return text.length <= 2 * keep + 1 ? text : `${text.slice(0, keep)}…${text.slice(-keep)}`
}
