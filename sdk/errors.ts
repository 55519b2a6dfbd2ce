/**
 * The one error class of the package: a closed union of codes, typed details per code.
 *
 * A code is public API. Add codes freely; never rename one or give one a second meaning.
 * "Bad" and "good but not allowed" never share a code. Messages, hints and details carry no
 * secrets, no RPC URLs and no raw peer bodies: they go on the wire and into logs as they are.
 * @module
 */

/**
 * Each code: where in the life of a request it usually arises, the status of an operator's answer
 * with it, and the fields of its details.
 */
export const ERRORS = {
  /** A configuration file, flag or eigenx.toml does not fit its schema. `path` names the field. */
  CONFIG_INVALID: ['config', 500, { path: 'string' }],
  /**
   * The request body or parameters do not fit the contract. `path` is a JSON pointer or a field
   * name.
   */
  REQUEST_INVALID: ['request', 400, { path: 'string' }],
  /** An input is larger than its limit; sizes in bytes. */
  INPUT_TOO_LARGE: ['request', 413, { field: 'string', limit: 'number' }],
  /** The client exceeded a rate limit. */
  RATE_LIMITED: ['request', 429, { retryAfterSeconds: 'number' }],
  /** The process is at its concurrency limit. */
  OVERLOADED: ['request', 503, { limit: 'number', retryAfterSeconds: 'number' }],
  /** An operation timed out; `afterMs` in milliseconds. */
  TIMEOUT: ['agent', 504, { what: 'string', afterMs: 'number' }],
  /** A route or attestation method exists but the operator or the release has disabled it. */
  METHOD_DISABLED: ['request', 403, { method: 'string' }],
  /** No such attestation method. */
  METHOD_UNKNOWN: ['request', 400, { method: 'string' }],
  /**
   * The method is enabled, but its trust material, such as an issuer's JWKS, is missing or expired.
   */
  METHOD_NOT_READY: ['evidence', 503, { method: 'string' }],

  /**
   * Bytes are not well-formed evidence. `offset` is in bytes from the start of the field, -1 where
   * there is none.
   */
  EVIDENCE_MALFORMED: ['evidence', 400, { field: 'string', offset: 'number' }],
  /**
   * Evidence is well formed, but a check of its authenticity failed. `check` is the check's stable
   * name.
   */
  EVIDENCE_INVALID: ['evidence', 401, { check: 'string' }],
  /** Evidence is authentic, but the operator's or the release's policy does not allow it. */
  EVIDENCE_NOT_ALLOWED: ['release', 403, { check: 'string' }],
  /** Authentic evidence whose TCB is below the required minimum. */
  TCB_TOO_OLD: ['evidence', 403, { component: 'string', required: 'number', reported: 'number' }],
  /** REPORT_DATA in the evidence does not bind this request. */
  REPORT_DATA_MISMATCH: ['evidence', 401, { version: 'number' }],
  /**
   * The freshness block is unknown, not canonical or too old; seconds behind the finalized view.
   */
  EVIDENCE_STALE: ['evidence', 401, { ageSeconds: 'number', limitSeconds: 'number' }],
  /** Single-use evidence was used before. */
  EVIDENCE_REPLAYED: ['evidence', 401, { method: 'string' }],
  /** The initdata is anchored less strongly than the operator or the release requires. */
  BINDING_TOO_WEAK: ['release', 403, { binding: 'string', required: 'string' }],

  /** The initdata is malformed. */
  INITDATA_INVALID: ['initdata', 400, { reason: 'string' }],
  /** The launch-anchored digest in the evidence is not that of the initdata. */
  INITDATA_MISMATCH: ['initdata', 401, { anchor: 'string' }],
  /** The agent policy allows more than the release. `findings` lists each excess. */
  POLICY_TOO_PERMISSIVE: ['policy', 403, { findings: 'findings' }],

  /** The app id is not a 0x-prefixed 20-byte address where one is needed. */
  APP_ID_INVALID: ['request', 400, { appId: 'string' }],
  /** app_id and stack_id differ, or the evidence speaks for another app. */
  APP_ID_MISMATCH: ['evidence', 403, { appId: 'string' }],
  /** The app does not exist on chain. */
  APP_UNKNOWN: ['chain', 404, { appId: 'string' }],
  /** The app exists but its state does not permit keys. */
  APP_NOT_RUNNING: ['release', 403, { appId: 'string', status: 'string' }],
  /** The app has no confirmed release, or, where `released`, its event cannot be found. */
  RELEASE_NOT_FOUND: ['release', 404, { appId: 'string', released: 'boolean' }],
  /** More than one release could be the confirmed one. */
  RELEASE_AMBIGUOUS: ['release', 409, { appId: 'string', block: 'string' }],
  /** The release on chain is malformed (artifacts, public env, pins). */
  RELEASE_INVALID: ['release', 409, { appId: 'string', reason: 'string' }],
  /** The pod does not run what the release says. */
  RELEASE_MISMATCH: ['policy', 403, { expected: 'string', actual: 'string' }],
  /**
   * A delegation is not signed by the gateway that the tenant's contract names, or the contract
   * names another key than the operators'.
   */
  DELEGATION_REFUSED: ['chain', 401, { reason: 'string' }],
  /** The signer is not a current admin of the app (ecdsa method, grants). */
  NOT_APP_CREATOR: ['chain', 403, { appId: 'string' }],

  /** Too few RPC providers responded, or their view of the chain is too old. */
  CHAIN_UNAVAILABLE: ['chain', 503, { needed: 'number', got: 'number' }],
  /** RPC providers contradict each other. */
  CHAIN_DISAGREES: ['chain', 503, { what: 'string' }],
  /**
   * The providers agree, but a contract does not answer as its ABI says: a wrong address, not
   * deployed, reverted.
   */
  CONTRACT_UNEXPECTED: ['chain', 503, { contract: 'string', call: 'string' }],
  /**
   * The registered operator set is unusable: it is empty, or has a duplicate or a member without a
   * key or URL.
   */
  OPERATOR_SET_INVALID: ['chain', 503, { reason: 'string' }],
  /** A transaction failed or was not mined in time. */
  CHAIN_WRITE_FAILED: ['chain', 503, { what: 'string' }],

  /**
   * DCAP collateral, a CRL or a VCEK is missing, expired or cannot be fetched. `files` names them.
   */
  COLLATERAL_UNAVAILABLE: ['evidence', 503, { files: 'string' }],

  /** This operator has no active key version yet. */
  KEY_NOT_READY: ['key', 503, {}],
  /** No key version was active at the requested time (Unix seconds). */
  KEY_VERSION_NOT_FOUND: ['key', 404, { attestationTime: 'number' }],
  /** This operator does not hold a share of the active key version. */
  KEY_SHARE_MISSING: ['key', 503, { version: 'number' }],

  /** Fewer valid partial keys than the threshold. */
  QUORUM_NOT_REACHED: ['quorum', 503, { needed: 'number', got: 'number', refusals: 'refusals' }],
  /** Operators do not agree on a value that must be equal. */
  OPERATORS_DISAGREE: ['quorum', 502, { what: 'string' }],
  /** The recombined key does not match the master public key. */
  KEY_MISMATCH: ['quorum', 500, {}],

  /** A curve point, such as a public key, is malformed, outside its group or at infinity. */
  POINT_INVALID: ['crypto', 400, { reason: 'string' }],
  /** A key share or another scalar is out of range, not canonical, zero or repeated. */
  SHARE_INVALID: ['crypto', 400, { reason: 'string' }],
  /** A ciphertext or sealed blob is malformed or does not open. */
  CIPHERTEXT_INVALID: ['crypto', 400, { reason: 'string' }],
  /** An RSA public key is malformed, too small or of another kind. */
  RSA_KEY_INVALID: ['request', 400, { reason: 'string' }],

  /** A message between operators is not signed by a member for this purpose. */
  PEER_UNAUTHENTICATED: ['protocol', 401, { reason: 'string' }],
  /** An operator's contribution to a DKG or reshare breaks the protocol. */
  DEALING_INVALID: ['protocol', 400, { dealer: 'string', reason: 'string' }],
  /** An operator's complaint does not prove that a dealer sent it a bad share. */
  COMPLAINT_INVALID: ['protocol', 400, { reason: 'string' }],
  /** The proposed output of a DKG or reshare is invalid. */
  CANDIDATE_INVALID: ['protocol', 400, { reason: 'string' }],
  /** The operators' signatures on an epoch's output are invalid or too few. */
  CERTIFICATE_INVALID: ['protocol', 400, { reason: 'string' }],
  /** No peer serves the message body with this hash. */
  BODY_UNAVAILABLE: ['protocol', 404, { hash: 'string' }],

  /** A stored record cannot be decrypted or parsed; the process must stop. */
  STORE_CORRUPT: ['store', 500, { record: 'string' }],
  /** Records of a stored audit log are missing, moved or changed. */
  AUDIT_LOG_BROKEN: ['store', 500, {}],
  /** A newer version wrote the store. It is left unchanged. */
  STORE_TOO_NEW: ['store', 500, { version: 'number', supported: 'number' }],
  /** The store cannot be read or written. */
  STORE_UNAVAILABLE: ['store', 503, { reason: 'string' }],

  /**
   * The remote signer is unreachable, or did not sign with the expected key.
   */
  SIGNER_FAILED: ['crypto', 503, { reason: 'string' }],

  /** The helper's socket or the Attestation Agent cannot be reached. */
  AGENT_UNREACHABLE: ['agent', 502, { endpoint: 'string' }],
  /** There is no attestation agent or device here. */
  NOT_IN_TEE: ['agent', 500, {}],
  /** The helper or the Attestation Agent sent an unexpected response. */
  AGENT_PROTOCOL: ['agent', 502, { reason: 'string' }],
  /** The peer speaks an older or newer version. */
  VERSION_UNSUPPORTED: ['agent', 400, { needed: 'string', got: 'string' }],
  /** The ACME CA issued no certificate; the message has its reason. */
  TLS_CERTIFICATE_UNAVAILABLE: ['agent', 502, { domain: 'string' }],
  /** An environment value is still sealed. */
  SEALED_VALUE: ['agent', 500, { name: 'string' }],
  /** No secret of that name. */
  SECRET_NOT_FOUND: ['release', 404, { name: 'string' }],
  /** Anything else: a bug. The message is a constant; the cause stays in the process. */
  INTERNAL: ['request', 500, {}],
} as const satisfies Record<string, readonly [string, number, Record<string, keyof FieldKinds>]>

/** Lists in details, with the texts that each entry has. */
export const LISTS = {
  refusals: ['operator', 'code', 'message'],
  findings: ['code', 'path', 'message'],
} as const

type FieldKinds = { string: string; number: number; boolean: boolean } & {
  [Name in keyof typeof LISTS]: { [Text in (typeof LISTS)[Name][number]]: string }[]
}
/** One refusal of one operator, as the quorum client keeps it. */
export type OperatorRefusal = FieldKinds['refusals'][number]

export type ErrorCode = keyof typeof ERRORS
export type Stage = (typeof ERRORS)[ErrorCode][0]

/** What each code carries besides its message. Plain JSON values only. */
export type ErrorDetails = {
  [C in ErrorCode]: {
    -readonly [Name in keyof (typeof ERRORS)[C][2]]: FieldKinds[(typeof ERRORS)[C][2][Name] &
      keyof FieldKinds]
  }
}

export function isStage(value: unknown): value is Stage {
  return Object.values(ERRORS).some(([stage]) => stage === value)
}

export type ErrorExtras = {
  /** What the reader can do about it, one sentence. @default none */
  hint?: string | undefined
  /** The caller's id of the request that failed. @default none */
  requestId?: string | undefined
  /** The underlying error, which `toJSON` leaves out. @default none */
  cause?: unknown
  /** Where the error arose. @default the usual stage of its code */
  stage?: Stage
}

type ErrorArguments<C extends ErrorCode> = [C, string, ErrorDetails[C], (ErrorExtras | undefined)?]

/** @deprecated The single argument of the old constructor. */
export type EigenxErrorInput<C extends ErrorCode> = ErrorExtras & {
  code: C
  message: string
  details: ErrorDetails[C]
}

/** The JSON form: what goes on the wire, into the audit log and out of `--json`. */
export type EigenxErrorJson = {
  code: ErrorCode
  message: string
  stage: Stage
  details: ErrorDetails[ErrorCode]
  hint?: string
  requestId?: string
}

/**
 * @example
 * ```ts
 * try { await client.getMnemonic() } catch (error) {
 *   if (isEigenxError(error, 'QUORUM_NOT_REACHED')) console.error(error.details.refusals)
 *   else throw error
 * }
 * ```
 */
export class EigenxError<C extends ErrorCode = ErrorCode> extends Error {
  override readonly name = 'EigenxError'
  declare readonly code: C
  declare readonly shortMessage: string
  declare readonly stage: Stage
  declare readonly details: ErrorDetails[C]
  declare readonly hint: string | undefined
  declare readonly requestId: string | undefined

  /** @param message - What happened, one sentence, no secrets. */
  constructor(code: C, message: string, details: ErrorDetails[C], extras?: ErrorExtras)
  /** @deprecated Pass the code, message and details as arguments. */
  constructor(input: EigenxErrorInput<C>)
  constructor(...given: ErrorArguments<C> | [EigenxErrorInput<C>]) {
    const [code, message, details, extras = {}]: ErrorArguments<C> =
      given.length === 1 ? [given[0].code, given[0].message, given[0].details, given[0]] : given
    super(message, extras.cause === undefined ? undefined : { cause: extras.cause })
    this.code = code
    this.shortMessage = message
    this.stage = extras.stage ?? ERRORS[code][0]
    this.details = details
    this.hint = extras.hint
    this.requestId = extras.requestId
  }

  /** @deprecated Pass `requestId` to the constructor. */
  withRequestId(requestId: string): EigenxError<C> {
    // A bundler renames a class that refers to itself, and stack traces show that name.
    const Class = this.constructor as typeof EigenxError
    return new Class({ ...this, message: this.shortMessage, cause: this.cause, requestId })
  }

  /** The cause is left out on purpose: it may quote an RPC URL or a peer's body. */
  toJSON(): EigenxErrorJson {
    return {
      code: this.code,
      message: this.shortMessage,
      stage: this.stage,
      details: this.details,
      ...(this.hint === undefined ? {} : { hint: this.hint }),
      ...(this.requestId === undefined ? {} : { requestId: this.requestId }),
    }
  }
}

/** @param path - The field of a configuration, the flag or the option that does not fit. */
export function configInvalid(path: string, message: string, extras?: ErrorExtras) {
  return new EigenxError('CONFIG_INVALID', message, { path }, extras)
}

/** @param path - The field of the request that does not fit. */
export function requestInvalid(path: string, message: string, extras?: ErrorExtras) {
  return new EigenxError('REQUEST_INVALID', message, { path }, extras)
}

/** @param record - What of the store does not open or parse. */
export function storeCorrupt(record: string, message: string, extras?: ErrorExtras) {
  return new EigenxError('STORE_CORRUPT', message, { record }, extras)
}

/** @param field - The input; `limit` is in the unit that the message names. */
export function inputTooLarge(
  stage: Stage,
  field: string,
  limit: number,
  message = `${field} is larger than ${limit} bytes`,
) {
  return new EigenxError('INPUT_TOO_LARGE', message, { field, limit }, { stage })
}

/** Narrows by code; works across duplicated copies of the package, where `instanceof` does not. */
export function isEigenxError(error: unknown): error is EigenxError
export function isEigenxError<C extends ErrorCode>(error: unknown, code: C): error is EigenxError<C>
export function isEigenxError(error: unknown, code?: ErrorCode): boolean {
  if (!(error instanceof Error) || error.name !== 'EigenxError') return false
  const found = (error as { code?: unknown }).code
  return typeof found === 'string' && (code === undefined || found === code)
}

/**
 * For `catch` of a promise: an EigenxError (of that code) becomes `undefined`, any other error goes
 * on.
 */
export const refusalAsNothing =
  (code?: ErrorCode) =>
  (error: unknown): undefined => {
    if (!isEigenxError(error) || (code !== undefined && error.code !== code)) throw error
  }

/** What the work gives, or `undefined` where it throws an EigenxError (of that code). */
export function unlessRefused<T>(work: () => T, code?: ErrorCode): T | undefined {
  try {
    return work()
  } catch (error) {
    return refusalAsNothing(code)(error)
  }
}
