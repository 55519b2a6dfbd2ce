/**
 * Requests one operator's partial results for a batch, and verifies its response. Whatever that
 * response causes counts as this operator's refusal, and never reaches the other operators' results.
 * @module
 */
import { gcm } from '@noble/ciphers/aes.js'
import { sha256 } from '@noble/hashes/sha2.js'
import * as z from 'zod'
import { explainFailure, explainRefusal, protocolRefusal } from '../../helper/quorum/refusals.ts'
import type { KeyTable, OperatorEndpoint } from '../../helper/quorum/types.ts'
import { type Hex, parseHex, tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import {
  type DelegatedPartial,
  POINT_BYTES,
  PROOF_BYTES,
  verifyDelegated,
} from '../../sdk/crypto/delegation.ts'
import {
  type ErrorCode,
  isEigenxError,
  type OperatorRefusal,
  unlessRefused,
} from '../../sdk/errors.ts'
import type { HttpExchange, HttpResponse } from '../../sdk/http/node-http.ts'
import {
  DELEGATE_PATH,
  type DelegateRequest,
  type DelegateResponse,
  publicShareOf,
  SEALED_PREFIX,
  type SignedDelegation,
} from '../../sdk/wire/delegation.ts'
import { parseRsaPublicKeyDer } from '../../sdk/wire/rsa-oaep.ts'
import type { Session, Sessions } from './sessions.ts'

export const OPERATOR_TIMEOUT_MS = 5_000
const MAX_RESPONSE_BYTES = 256 * 1024
const NONCE_BYTES = 12

const hex = z.templateLiteral(['0x', z.string()])
const code = z.custom<ErrorCode>(
  (text) => typeof text === 'string' && /^[A-Z][A-Z0-9_]{1,63}$/.test(text),
)
const ResponseSchema = z.object({
  operator: hex,
  version: z.int(),
  answers: z.array(z.object({ sealed: hex.optional(), error: code.optional() })),
  batch: hex.optional(),
}) satisfies z.ZodType<DelegateResponse>

export type PartialsDeps = {
  exchange: HttpExchange
  chainId: number
  contract: Address
  sessions: Sessions
  /** Called if a response that a read still needs is invalid, or names another key version. */
  onFaultyOperator: (refusal: OperatorRefusal) => void
}

/** `isDone`: the responses of other operators have already completed the request. */
type Batch = readonly { request: SignedDelegation; isDone: boolean }[]

/** The key version of a sealed result is only the operator's claim. */
export type VersionedPartial = DelegatedPartial & { version: number }

/** An operator's partial result for one request, or its refusal. */
type Outcome = VersionedPartial | OperatorRefusal

/** `body` is the request's, to which the operator binds its encrypted results. */
type Exchanged = { session: Session | undefined; body: Uint8Array; response: HttpResponse }

/** A request with the operator's entry for it. */
type Item = { request: SignedDelegation } & DelegateResponse['answers'][number]

/** A sealed request's results are encrypted to its reader. The manager decrypts all others. */
export const isSealed = ({ targetPubKey }: SignedDelegation): boolean =>
  targetPubKey.startsWith(SEALED_PREFIX)

/** Around a reshare, an honest operator can be at another key version than the manager. */
export const otherVersionRefusal = (operator: Address): OperatorRefusal => ({
  operator,
  code: 'KEY_NOT_READY',
  message: 'names another key version, which is expected only just after a reshare',
})

/** Returns one operator's partial result, or its refusal, for each request of the batch. Never rejects. */
export async function requestPartials(
  deps: PartialsDeps,
  operator: OperatorEndpoint,
  batch: Batch,
  table: KeyTable,
  isRetry = false,
): Promise<readonly Outcome[]> {
  const { address } = operator
  try {
    const exchanged = await sendBatch(deps, operator, batch, table.version)
    if (exchanged.response.status === 200)
      return verifyResponse(deps, address, batch, table, exchanged)

    const refusal = explainRefusal(address, exchanged.response)
    if (refusal.code !== 'PEER_UNAUTHENTICATED') return refuseAll(batch, refusal)

    // The operator may have restarted and lost the session.
    deps.sessions.forget(address)
    return isRetry ? refuseAll(batch, refusal) : requestPartials(deps, operator, batch, table, true)
  } catch (error) {
    return refuseAll(batch, explainAndReportError(deps, address, error))
  }
}

async function sendBatch(
  deps: PartialsDeps,
  operator: OperatorEndpoint,
  batch: Batch,
  version: number,
): Promise<Exchanged> {
  const session = await deps.sessions.of(operator)
  const request: DelegateRequest = {
    contract: deps.contract,
    chainId: deps.chainId,
    version,
    session: session?.id,
    requests: batch.map(({ request }) => request),
  }
  const body = utf8ToBytes(JSON.stringify(request))

  const response = await deps.exchange({
    method: 'POST',
    url: `${operator.url}${DELEGATE_PATH}`,
    headers: { 'content-type': 'application/json' },
    body,
    timeoutMs: OPERATOR_TIMEOUT_MS,
    maxBytes: MAX_RESPONSE_BYTES,
    peer: `operator ${operator.address}`,
    keepAlive: true,
  })
  return { session, body, response }
}

function verifyResponse(
  deps: PartialsDeps,
  operator: Address,
  batch: Batch,
  table: KeyTable,
  { session, body, response }: Exchanged,
): Outcome[] {
  const refuseAsFaulty = (message: string) => refuseAll(batch, reportFault(deps, operator, message))

  const parsed = ResponseSchema.safeParse(tryJson(response.body)).data
  if (parsed?.answers.length !== batch.length) return refuseAsFaulty('sent a malformed response')

  // Other operators have already completed every request, so no outcome is needed.
  if (batch.every(({ isDone }) => isDone)) return []

  // The results for the manager arrive in one ciphertext, `parsed.batch`, with one proof for all.
  const items = batch.map(({ request }, i): Item => ({ request, ...parsed.answers[i] }))
  const isEncryptedToManager = ({ request, error }: Item): boolean =>
    session !== undefined && error === undefined && !isSealed(request)
  const points = items
    .filter(isEncryptedToManager)
    .map(({ request }) => bytesOf(request.ephemeralPubKey))
  const decrypted = decryptBatch(session?.key, sha256(body), parsed.batch, points.length)
  if (decrypted === undefined) return refuseAsFaulty('sent a batch that does not decrypt')

  const publicShare = publicShareOf(table.publicShares, operator)
  const isProven = points.length === 0 || verifyDelegated(publicShare, points, decrypted)
  if (parsed.version !== table.version) {
    const refusal = otherVersionRefusal(operator)
    deps.onFaultyOperator(refusal)
    if (!isProven) return refuseAll(batch, refusal)
  }
  if (!isProven)
    return refuseAsFaulty('sent a partial decryption that does not match its public share')

  // A proof shows the key version. A batch of sealed results has none.
  const version = points.length > 0 ? table.version : parsed.version
  return assignOutcomes(deps, operator, items, decrypted.partials).map((outcome) =>
    outcome instanceof Uint8Array ? { operator, version, partial: outcome } : outcome,
  )
}

/** @param partials - Verified, in the order of the items that are neither refused nor sealed. */
function assignOutcomes(
  deps: PartialsDeps,
  operator: Address,
  items: readonly Item[],
  partials: readonly Uint8Array[],
): (Uint8Array | OperatorRefusal)[] {
  const unassigned = [...partials]
  const noSession = { operator, code: 'METHOD_DISABLED', message: 'does not know this manager' }

  return items.map(({ request, error, sealed }) => {
    if (error !== undefined) return { operator, code: error, message: 'refused' }
    // Without a session, `partials` is empty.
    if (!isSealed(request)) return unassigned.shift() ?? noSession

    // With a wrong length, the reader could not split the concatenated ciphertexts.
    const ciphertext = bytesOf(sealed ?? '')
    if (ciphertext.length === rsaCiphertextLength(request)) return ciphertext
    return reportFault(deps, operator, 'sent no valid ciphertext for the reader')
  })
}

function explainAndReportError(
  deps: PartialsDeps,
  operator: Address,
  error: unknown,
): OperatorRefusal {
  if (isEigenxError(error, 'PEER_UNAUTHENTICATED'))
    return { operator, code: error.code, message: error.shortMessage }

  const failure = explainFailure(operator, error)
  const isFault = failure.code === 'OPERATOR_PROTOCOL'
  return isFault ? reportFault(deps, operator, failure.message) : failure
}

function reportFault(deps: PartialsDeps, operator: Address, message: string): OperatorRefusal {
  const refusal = protocolRefusal(operator, message)
  deps.onFaultyOperator(refusal)
  return refusal
}

const refuseAll = (batch: Batch, refusal: OperatorRefusal): Outcome[] => batch.map(() => refusal)

function rsaCiphertextLength({ targetPubKey }: SignedDelegation): number | undefined {
  const spki = bytesOf(targetPubKey.slice(SEALED_PREFIX.length))
  return unlessRefused(() => parseRsaPublicKeyDer(spki).bits / 8)
}

/** The plaintext is `count` points, then their proof. @returns `undefined` if the batch is invalid. */
function decryptBatch(
  key: Uint8Array | undefined,
  requestHash: Uint8Array,
  batch: Hex | undefined,
  count: number,
) {
  if (key === undefined || count === 0) return { partials: [], proof: new Uint8Array() }

  const bytes = bytesOf(batch ?? '')
  let plain: Uint8Array
  try {
    plain = gcm(key, bytes.subarray(0, NONCE_BYTES), requestHash).decrypt(
      bytes.subarray(NONCE_BYTES),
    )
  } catch {
    return undefined
  }

  const proofOffset = count * POINT_BYTES
  if (plain.length !== proofOffset + PROOF_BYTES) return undefined
  const partials = Array.from({ length: count }, (_, i) =>
    plain.subarray(i * POINT_BYTES, (i + 1) * POINT_BYTES),
  )
  return { partials, proof: plain.subarray(proofOffset) }
}

const bytesOf = (text: string) => parseHex(text) ?? new Uint8Array()
