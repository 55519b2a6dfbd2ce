/**
 * Whether one operator's answer is what it must be: made for this request, unchanged on its way, and
 * with a partial key that fits the operator's share.
 * @module
 */
import { equalBytes, lowerHex, tryJson } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { verifyPartial } from '../../sdk/crypto/recombine.ts'
import type { OperatorRefusal } from '../../sdk/errors.ts'
import { AuditRecord, readReceipt } from '../../sdk/node/receipt.ts'
import { hashAnswer, parseSecretsResponse, type WrappedPartial } from '../../sdk/wire/secrets.ts'
import { protocolRefusal } from './refusals.ts'
import type {
  AskedOperator,
  KeyTable,
  Outcome,
  Proven,
  QuorumDeps,
  QuorumRequest,
} from './types.ts'

/** One lying operator among the used ones must not fill logs with what it likes. */
const MAX_MARKS = 16
/** What an operator proved to have said to this request. */
export function judgeAnswer(
  deps: QuorumDeps,
  request: QuorumRequest,
  asked: AskedOperator,
  body: Uint8Array,
): Proven | { refusal: OperatorRefusal } {
  const operator = asked.address
  const refuse = (message: string) => ({ refusal: protocolRefusal(operator, message) })
  const answer = parseSecretsResponse(body)
  if (answer.operator !== undefined && lowerHex(answer.operator) !== lowerHex(operator))
    return refuse('answered in the name of another operator')
  let wrapped: WrappedPartial
  try {
    wrapped = deps.unwrap(answer.encryptedPartialSig)
  } catch {
    return refuse('sent a partial key that does not open with the key of this request')
  }
  const { partial, answerHash } = wrapped
  if (answerHash !== undefined && !equalBytes(answerHash, hashAnswer(request.stackId, answer)))
    return refuse('sent an answer that was changed on its way')
  // What an operator proves wins over the RPC providers' word, and is of this pod's own release.
  const { encryptedEnv, publicEnv } = answer
  const environment = answerHash === undefined ? request.environment : { encryptedEnv, publicEnv }
  if (environment === undefined)
    return refuse(
      'does not prove what it says of the release: for Go operators eigenx.toml needs chain.rpc_urls and operators.app_controller, and no epoch_log',
    )
  const record =
    request.bootstrapServer === undefined
      ? readReceipt(request.domain, asked, answer.receipt)
      : AuditRecord.safeParse(tryJson(answer.receipt?.record ?? '')).data
  return {
    operator,
    partial,
    version: answer.version,
    environment,
    marks: answerHash === undefined ? [] : (answer.marks ?? []).filter(isMark).slice(0, MAX_MARKS),
    // A receipt of another grant is none.
    receipts: record?.recipient === request.recipient ? [`${operator}#${record.place}`] : [],
  }
}

/** Which version of the key that stands today is the partial key for? {@link checkAlone} makes sure. */
export function judgePartial(request: QuorumRequest, { version, ...grant }: Proven): Outcome {
  const { appId, tables } = request
  const { operator, partial } = grant
  if (tables.length === 0) return { grant: { ...grant, table: undefined } }
  const named = tables.filter((table) => version === undefined || table.version === version)
  const [first, ...others] = named
  if (first === undefined)
    return {
      refusal: {
        operator,
        code: 'KEY_VERSION_NOT_FOUND',
        message: `answered with key version ${version}, which no certified output has`,
      },
    }
  const table = others.find((other) => fits(other, appId, operator, partial)) ?? first
  return { grant: { ...grant, table } }
}

/** Refuses a partial key that does not fit the operator's public share. Costs a pairing check. */
export function checkAlone(appId: string, outcome: Outcome): Outcome {
  if ('refusal' in outcome) return outcome
  const { table, operator, partial } = outcome.grant
  if (table === undefined || fits(table, appId, operator, partial)) return outcome
  return {
    refusal: protocolRefusal(operator, 'sent a partial key that does not fit its public share'),
  }
}

function isMark(text: string): boolean {
  return /^[a-z][a-z0-9-]{0,63}$/.test(text)
}

function fits(table: KeyTable, appId: string, operator: Address, partial: Uint8Array): boolean {
  const publicShare = table.publicShares.get(lowerHex(operator))
  return publicShare !== undefined && verifyPartial({ appId, partial, publicShare })
}
