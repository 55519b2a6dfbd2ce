/**
 * Turns the helper's problem JSON back into the error that it was, with code, stage, hint, request
 * id and details.
 *
 * Where this version of the SDK does not know a code, or the details do not fit it, the error
 * becomes AGENT_PROTOCOL with that code in its message.
 * @module
 */
import { isRecord, tryJson } from '../bytes.ts'
import {
  EigenxError,
  ERRORS,
  type ErrorCode,
  type ErrorDetails,
  isStage,
  LISTS,
} from '../errors.ts'

/** @param body - What came with a status other than 200. */
export function parseProblem(status: number, body: string): EigenxError {
  const value = tryJson(body)
  if (!isRecord(value)) return unexpected(`status ${status} without an explanation`)
  const { code, message, details, stage } = value
  if (!isCode(code) || !hasDetails(code, details) || typeof message !== 'string' || !isStage(stage))
    return unexpected(
      typeof code === 'string' ? `status ${status}, code ${code.slice(0, 64)}` : `status ${status}`,
    )
  return new EigenxError(code, message.slice(0, 2000), details, {
    stage,
    hint: typeof value.hint === 'string' ? value.hint.slice(0, 2000) : undefined,
    requestId: typeof value.requestId === 'string' ? value.requestId.slice(0, 128) : undefined,
  })
}

export function unexpected(reason: string): EigenxError<'AGENT_PROTOCOL'> {
  return new EigenxError(
    'AGENT_PROTOCOL',
    `the helper answered something unexpected: ${reason}`,
    { reason },
    { hint: 'SDK and helper may be of different versions.' },
  )
}

function isCode(code: unknown): code is ErrorCode {
  return typeof code === 'string' && Object.hasOwn(ERRORS, code)
}

function hasDetails(code: ErrorCode, value: unknown): value is ErrorDetails[ErrorCode] {
  if (!isRecord(value)) return false
  return Object.entries(ERRORS[code][2]).every(([field, kind]) => {
    const found = value[field]
    if (kind !== 'refusals' && kind !== 'findings') return typeof found === kind
    const isEntry = (entry: unknown) =>
      isRecord(entry) && LISTS[kind].every((text) => typeof entry[text] === 'string')
    return Array.isArray(found) && found.every(isEntry)
  })
}
