/** HTTP statuses of the helper's errors; any other code is 500. Programs should read the code. @module */
import type { ContentfulStatusCode } from 'hono/utils/http-status'
import type { ErrorCode } from '../../sdk/errors.ts'

export const STATUSES: Readonly<Partial<Record<ErrorCode, ContentfulStatusCode>>> = {
  REQUEST_INVALID: 400,
  METHOD_DISABLED: 403,
  SECRET_NOT_FOUND: 404,
  INPUT_TOO_LARGE: 413,
  RELEASE_INVALID: 422,
  CIPHERTEXT_INVALID: 422,
  AGENT_UNREACHABLE: 502,
  AGENT_PROTOCOL: 502,
  OPERATORS_DISAGREE: 502,
  CHAIN_DISAGREES: 502,
  CONTRACT_UNEXPECTED: 502,
  OPERATOR_SET_INVALID: 502,
  APP_UNKNOWN: 503,
  APP_NOT_RUNNING: 503,
  RELEASE_NOT_FOUND: 503,
  RELEASE_AMBIGUOUS: 503,
  KEY_NOT_READY: 503,
  OVERLOADED: 503,
  QUORUM_NOT_REACHED: 503,
  CHAIN_UNAVAILABLE: 503,
  TIMEOUT: 504,
}
