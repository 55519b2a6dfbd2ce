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
import { POINT_BYTES, PROOF_BYTES, verifyDelegated } from '../../sdk/crypto/delegation.ts'
import {
  type ErrorCode,
  isEigenxError,
  type OperatorRefusal,
  unlessRefused,
} from '../../sdk/errors.ts'
import type { HttpExchange } from '../../sdk/http/node-http.ts'
import {
  DELEGATE_PATH,
  type DelegateRequest,
  type DelegateResponse,
  publicShareOf,
  SEALED_PREFIX,
  type SignedDelegation,
} from '../../sdk/wire/delegation.ts'
import { parseRsaPublicKeyDer } from '../../sdk/wire/rsa-oaep.ts'
import type { Sessions } from './sessions.ts'

export const OPERATOR_TIMEOUT_MS = 5_000
const MAX_RESPONSE_BYTES = 256 * 1024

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
  /** Called for each invalid response. */
  onFaultyOperator: (refusal: OperatorRefusal) => void
}

/** `isDone`: the responses of other operators have already completed the request. */
type Batch = readonly { request: SignedDelegation; isDone: boolean }[]

export const isSealed = ({ targetPubKey }: SignedDelegation): boolean =>
  targetPubKey.startsWith(SEALED_PREFIX)

/** Returns one operator's partial result, or its refusal, for each request of the batch. Never rejects. */
export async function requestPartials(
  deps: PartialsDeps,
  operator: OperatorEndpoint,
  batch: Batch,
  table: KeyTable,
  isRetry = false,
): Promise<readonly (Uint8Array | OperatorRefusal)[]> {
  const { address, url } = operator
  const refusalOf = (code: string, message = 'refused') => ({ operator: address, code, message })
  const refuseAll = (refusal: OperatorRefusal) => batch.map(() => refusal)
  const reportFault = (message: string) => {
    const refusal = protocolRefusal(address, message)
    deps.onFaultyOperator(refusal)
    return refusal
  }
  try {
    const session = await deps.sessions.of(operator)
    const request: DelegateRequest = {
      contract: deps.contract,
      chainId: deps.chainId,
      version: table.version,
      session: session?.id,
      requests: batch.map(({ request }) => request),
    }
    const body = utf8ToBytes(JSON.stringify(request))
    const { status, ...rest } = await deps.exchange({
      method: 'POST',
      url: `${url}${DELEGATE_PATH}`,
      headers: { 'content-type': 'application/json' },
      body,
      timeoutMs: OPERATOR_TIMEOUT_MS,
      maxBytes: MAX_RESPONSE_BYTES,
      peer: `operator ${address}`,
      keepAlive: true,
    })
    if (status !== 200) {
      const refusal = explainRefusal(address, { status, ...rest })
      if (refusal.code !== 'PEER_UNAUTHENTICATED') return refuseAll(refusal)
      // The operator may have restarted and lost the session.
      deps.sessions.forget(address)
      return isRetry ? refuseAll(refusal) : requestPartials(deps, operator, batch, table, true)
    }
    const response = ResponseSchema.safeParse(tryJson(rest.body)).data
    if (response?.answers.length !== batch.length)
      return refuseAll(reportFault('sent a malformed response'))
    // Other operators have already completed every request.
    if (batch.every(({ isDone }) => isDone)) return []
    const items = batch.map(({ request }, i) => ({ request, ...response.answers[i] }))
    const points = items
      .filter(({ request, error }) => session && error === undefined && !isSealed(request))
      .map(({ request }) => bytesOf(request.ephemeralPubKey))
    const parts = decryptBatch(session?.key, sha256(body), response.batch, points.length)
    if (parts === undefined) return refuseAll(reportFault('sent a batch that does not decrypt'))
    const publicShare = publicShareOf(table.publicShares, address)
    if (points.length > 0 && !verifyDelegated(publicShare, points, parts))
      return refuseAll(
        reportFault('sent a partial decryption that does not match its public share'),
      )
    const unassigned = [...parts.partials]
    return items.map(({ request, error, sealed }) => {
      if (error !== undefined) return refusalOf(error)
      if (!isSealed(request))
        return unassigned.shift() ?? refusalOf('METHOD_DISABLED', 'does not know this manager')
      const block = bytesOf(sealed ?? '')
      // With a wrong length, the reader could not split the concatenated ciphertexts.
      return block.length === blockBytesFor(request)
        ? block
        : reportFault('sent no valid ciphertext for the reader')
    })
  } catch (error) {
    if (isEigenxError(error, 'PEER_UNAUTHENTICATED'))
      return refuseAll(refusalOf(error.code, error.shortMessage))
    const failure = explainFailure(address, error)
    return refuseAll(failure.code === 'OPERATOR_PROTOCOL' ? reportFault(failure.message) : failure)
  }
}

function blockBytesFor({ targetPubKey }: SignedDelegation): number | undefined {
  const spki = bytesOf(targetPubKey.slice(SEALED_PREFIX.length))
  return unlessRefused(() => parseRsaPublicKeyDer(spki).bits / 8)
}

function decryptBatch(
  key: Uint8Array | undefined,
  request: Uint8Array,
  batch: Hex | undefined,
  count: number,
) {
  if (key === undefined || count === 0) return { partials: [], proof: new Uint8Array() }
  const bytes = bytesOf(batch ?? '')
  let plain: Uint8Array
  try {
    plain = gcm(key, bytes.subarray(0, 12), request).decrypt(bytes.subarray(12))
  } catch {
    return undefined
  }
  const end = count * POINT_BYTES
  if (plain.length !== end + PROOF_BYTES) return undefined
  const partials = Array.from({ length: count }, (_, i) =>
    plain.subarray(i * POINT_BYTES, (i + 1) * POINT_BYTES),
  )
  return { partials, proof: plain.subarray(end) }
}

const bytesOf = (text: string) => parseHex(text) ?? new Uint8Array()
