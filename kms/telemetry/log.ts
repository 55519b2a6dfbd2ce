/**
 * Structured logs of an operator.
 *
 * A log line must never carry a secret, an RPC URL or a peer's body. Errors are logged by code,
 * stage and our own message, never by their cause. As defence in depth, fields with secret-looking
 * names are redacted.
 * @module
 */
import { type DestinationStream, type Logger, pino } from 'pino'
import { isEigenxError } from '../../sdk/errors.ts'
import { createStandardOutput } from './output.ts'

export type Log = Logger

const SECRET_FIELDS = [
  'share',
  'privateKey',
  'signingKey',
  'appKey',
  'partial',
  'partialSig',
  'encryptedPartialSig',
  'plaintext',
  'secret',
  'seed',
  'body',
  'rpcUrl',
  'rpcUrls',
  'authorization',
]

export type LogOptions = {
  /** The lowest level that is logged. `silent` is for tests: operator.toml has no such level. */
  level: 'debug' | 'info' | 'warn' | 'error' | 'silent'
  /** Operator address, on every line. @default none */
  operator?: string
  /** Where the lines go. @default standard output, without blocking */
  destination?: DestinationStream
}

export function createLog(options: LogOptions): Log {
  const settings = {
    level: options.level,
    base: options.operator === undefined ? null : { operator: options.operator },
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }) },
    redact: { paths: SECRET_FIELDS.flatMap((field) => [field, `*.${field}`]), remove: true },
  }
  return pino(settings, options.destination ?? createStandardOutput())
}

/** The fields of an error that are safe to log: never its cause, its stack or a foreign message. */
export function errorFields(thrown: unknown): Record<string, unknown> {
  if (isEigenxError(thrown))
    return {
      code: thrown.code,
      stage: thrown.stage,
      reason: thrown.shortMessage,
      details: thrown.details,
    }
  const name = thrown instanceof Error ? thrown.name : typeof thrown
  return { code: 'INTERNAL', reason: name, at: firstOwnFrame(thrown) }
}

/** `file:line` of the first stack frame: finds the bug without quoting the message. */
function firstOwnFrame(thrown: unknown): string | undefined {
  if (!(thrown instanceof Error)) return undefined
  return /(?<![\w.-])([\w.-]+\.[tj]s:\d+)/.exec(thrown.stack ?? '')?.[1]
}
