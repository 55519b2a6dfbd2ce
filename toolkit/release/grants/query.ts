/** Requests the operators' records of an app's grants and refusals. @module */
import { explainFailure, explainRefusal } from '../../../helper/quorum/refusals.ts'
import type { OperatorEndpoint } from '../../../helper/quorum/types.ts'
import { parseAnyBase64, toHex, tryJson } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import type { OperatorRefusal } from '../../../sdk/errors.ts'
import { requestBytes } from '../../../sdk/http/node-http.ts'
import { readReceipt } from '../../../sdk/node/receipt.ts'
import { grantsStatement } from '../../../sdk/protocol/audit.ts'
import type { Domain } from '../../../sdk/protocol/types.ts'
import { GrantsResponse } from '../../../sdk/wire/grants.ts'
import type { readKey } from '../../chain/app-chain.ts'
import type { OperatorHistory } from './history.ts'

const TIMEOUT_MS = 15_000
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024

/** Signs as an admin of the app, or says why this operator cannot be queried. */
export type SignRequest = (
  domain: Domain,
  message: { app: Address; operator: Address; askedAt: number },
) => Promise<{ askedAt: number; signature: string } | OperatorRefusal>

export const signWith =
  (key: Awaited<ReturnType<typeof readKey>>): SignRequest =>
  async (domain, message) => ({
    askedAt: message.askedAt,
    signature: toHex(await key.signStatement(grantsStatement(domain, message))),
  })

type GrantsQuery = {
  domain: Domain
  operators: readonly OperatorEndpoint[]
  app: Address
  sign: SignRequest
  now: Date
}

/** Keeps only the grants whose receipt the operator has signed. */
export async function queryGrants({
  domain,
  operators,
  app,
  sign,
  now,
}: GrantsQuery): Promise<{ histories: OperatorHistory[]; failures: OperatorRefusal[] }> {
  const askedAt = Math.floor(now.getTime() / 1000)
  const query = async (operator: OperatorEndpoint): Promise<OperatorHistory | OperatorRefusal> => {
    const { address, url } = operator
    const signed = await sign(domain, { app, operator: address, askedAt })
    if (!('signature' in signed)) return signed
    const response = await requestBytes({
      method: 'POST',
      url: `${url}/v2/grants?details=1`,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ app, ...signed }),
      timeoutMs: TIMEOUT_MS,
      maxBytes: MAX_RESPONSE_BYTES,
      peer: `operator ${address}`,
    })
    if (response.status !== 200) return explainRefusal(address, response)
    const { receipts, ...details } = GrantsResponse.parse(tryJson(response.body))
    const grants = receipts.flatMap(({ record, proof }) => {
      const receipt = { record, proof: parseAnyBase64(proof) ?? new Uint8Array() }
      const grant = readReceipt(domain, operator, receipt)
      return grant?.app === app ? [grant] : []
    })
    return { operator: address, grants, ...details }
  }
  const responses = await Promise.all(
    operators.map((operator) =>
      query(operator).catch((error) => explainFailure(operator.address, error)),
    ),
  )
  return {
    histories: responses.filter((response) => 'grants' in response),
    failures: responses.filter((response) => 'code' in response),
  }
}
