/**
 * Checks one operator's response to a key request, in three steps:
 * 1. `decryptResponse`: it decrypts with the pod's RSA key, and was not modified in transit.
 * 2. `assignKeyVersion`: it names a certified key version.
 * 3. `verifyGrant`: its partial key matches the operator's public share. The round skips this step
 *    when t partial keys verify as a batch.
 * @module
 */
import { equalBytes, lowerHex, tryJson } from '../../sdk/bytes.ts'
import { DEFAULT_GENERATIONS } from '../../sdk/crypto/generation.ts'
import { verifyPartial } from '../../sdk/crypto/recombine.ts'
import type { OperatorRefusal } from '../../sdk/errors.ts'
import { AuditRecord, readReceipt } from '../../sdk/node/receipt.ts'
import {
  hashResponse,
  parseSecretsResponse,
  type SecretsResponse,
  type WrappedPartial,
} from '../../sdk/wire/secrets.ts'
import { protocolRefusal } from './refusals.ts'
import type {
  DecryptedResponse,
  Grant,
  KeyTable,
  OperatorEndpoint,
  Outcome,
  QuorumDeps,
  QuorumRequest,
} from './types.ts'

type App = Pick<QuorumRequest, 'appId' | 'generations'>
type Partials = Pick<Grant, 'operator' | 'partial' | 'otherPartials'>

/** Keeps a Byzantine operator from flooding the pod's log with marks (warning flags on a grant). */
const MAX_MARKS = 16

/**
 * Decrypts the partial keys, and checks the response against the hash that is encrypted with them.
 * The partial keys are not verified yet.
 */
export function decryptResponse(
  deps: QuorumDeps,
  request: QuorumRequest,
  endpoint: OperatorEndpoint,
  body: Uint8Array,
): DecryptedResponse | { refusal: OperatorRefusal } {
  const operator = endpoint.address
  const refuse = (message: string) => ({ refusal: protocolRefusal(operator, message) })

  const response = parseSecretsResponse(body)
  if (response.operator !== undefined && lowerHex(response.operator) !== lowerHex(operator))
    return refuse('responded in the name of another operator')

  // One partial key (on the wire, a "partial sig") per key generation. For generations [2, 0],
  // `encryptedPartialSig` is for 2, the active one, and `otherPartialSigs` has the one for 0.
  const { otherPartialSigs = [] } = response
  const sentCount = 1 + otherPartialSigs.length
  const expectedCount = (request.generations ?? DEFAULT_GENERATIONS).length
  if (sentCount !== expectedCount)
    return refuse(`sent partial keys for ${sentCount} key generations, not ${expectedCount}`)

  let activePartial: WrappedPartial
  let otherPartials: WrappedPartial[]
  try {
    activePartial = deps.unwrap(response.encryptedPartialSig)
    otherPartials = otherPartialSigs.map((ciphertext) => deps.unwrap(ciphertext))
  } catch {
    return refuse('sent a partial key that does not decrypt with the key of this request')
  }

  const hashProblem = findHashProblem(request, response, activePartial, otherPartials)
  if (hashProblem !== undefined) return refuse(hashProblem)

  // The hash authenticates the response. Go operators send no hash, so their environment and marks
  // could be forged: the environment that the pod read from the chain is used, and no marks.
  const isAuthenticated = activePartial.responseHash !== undefined
  const environmentFromOperator = {
    encryptedEnv: response.encryptedEnv,
    publicEnv: response.publicEnv,
  }
  const environmentFromChain = request.environment
  const environment = isAuthenticated ? environmentFromOperator : environmentFromChain
  if (environment === undefined)
    return refuse(
      'does not authenticate the release’s environment: for Go operators eigenx.toml needs chain.rpc_urls and operators.app_controller, and no epoch_log',
    )

  return {
    operator,
    partial: activePartial.partial,
    otherPartials: otherPartials.map((other) => other.partial),
    version: response.version,
    environment,
    marks: isAuthenticated ? (response.marks ?? []).filter(isMark).slice(0, MAX_MARKS) : [],
    receipts: listReceipts(request, endpoint, response),
  }
}

/** The hash is optional, unless the pod lists key generations: then every partial key needs it. */
function findHashProblem(
  request: QuorumRequest,
  response: SecretsResponse,
  active: WrappedPartial,
  others: readonly WrappedPartial[],
): string | undefined {
  const hash = active.responseHash
  if (hash !== undefined && !equalBytes(hash, hashResponse(request.stackId, response)))
    return 'sent a response that was modified in transit'

  const hasSameHash = ({ responseHash }: WrappedPartial): boolean =>
    hash !== undefined && responseHash !== undefined && equalBytes(responseHash, hash)
  if (request.generations !== undefined && ![active, ...others].every(hasSameHash))
    return 'sent a partial key that is not bound to its response, as key generations require'
  return undefined
}

/** Returns the response's receipt if it names this request's RSA key, and otherwise none. */
function listReceipts(
  request: QuorumRequest,
  endpoint: OperatorEndpoint,
  response: SecretsResponse,
): string[] {
  // `readReceipt` verifies a signature. A bootstrap server supplies no signing keys to do that with.
  const record =
    request.bootstrapServer === undefined
      ? readReceipt(request.domain, endpoint, response.receipt)
      : AuditRecord.safeParse(tryJson(response.receipt?.record ?? '')).data
  return record?.recipient === request.recipient ? [`${endpoint.address}#${record.place}`] : []
}

/**
 * Selects the certified key version that a partial key belongs to. This does not verify the partial
 * key; {@link verifyGrant} does.
 */
export function assignKeyVersion(
  request: QuorumRequest,
  { version, ...grant }: DecryptedResponse,
): Outcome {
  const { tables } = request
  const { operator } = grant
  if (tables.length === 0) return { grant: { ...grant, table: undefined } }
  const candidates = tables.filter((table) => version === undefined || table.version === version)
  const [first, ...others] = candidates
  if (first === undefined)
    return {
      refusal: {
        operator,
        code: 'KEY_VERSION_NOT_FOUND',
        message: `responded with key version ${version}, which no certified output has`,
      },
    }
  const table = others.find((other) => matchesPublicShare(other, request, grant)) ?? first
  return { grant: { ...grant, table } }
}

/**
 * Verifies a partial key against the operator's public share, at the cost of a pairing check. A
 * refusal, or a grant of a set without public shares, is returned unchanged.
 */
export function verifyGrant(app: App, outcome: Outcome): Outcome {
  if ('refusal' in outcome) return outcome
  const { table, operator } = outcome.grant
  if (table === undefined || matchesPublicShare(table, app, outcome.grant)) return outcome
  return {
    refusal: protocolRefusal(operator, 'sent a partial key that does not match its public share'),
  }
}

function isMark(text: string): boolean {
  return /^[a-z][a-z0-9-]{0,63}$/.test(text)
}

/** An operator's partial key for the generation at this index of the pod's list. */
export function partialAt({ partial, otherPartials }: Partials, index: number): Uint8Array {
  return [partial, ...otherPartials][index] ?? new Uint8Array()
}

function matchesPublicShare(table: KeyTable, app: App, grant: Partials): boolean {
  const { appId, generations = DEFAULT_GENERATIONS } = app
  const publicShare = table.publicShares.get(lowerHex(grant.operator))
  if (publicShare === undefined) return false
  return generations.every((generation, index) =>
    verifyPartial({ appId, generation, partial: partialAt(grant, index), publicShare }),
  )
}
