/** A real request of a real pod, to be sent again and again. @module */

import { createEvidenceSource } from '../certs/agent/source.ts'
import { parseEigenxToml } from '../helper/config/eigenx-toml.ts'
import { obtainAppKey } from '../helper/identity/identity.ts'
import { createRequestKey } from '../helper/identity/request-key.ts'
import { createQuorumViewer } from '../helper/quorum/read-chain.ts'
import { type HttpExchange, requestBytes } from '../sdk/http/node-http.ts'
import type { Devnet } from '../toolkit/sim/devnet.ts'
import type { Operator } from '../toolkit/sim/operators.ts'

/** @throws Error when the operator refuses. */
export async function postSecrets(
  { url }: Pick<Operator, 'url'>,
  body: Uint8Array<ArrayBuffer>,
): Promise<void> {
  const response = await fetch(`${url}/secrets`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  })
  const text = await response.text()
  if (!response.ok)
    throw new Error(`the operator refused: ${response.status} ${text.slice(0, 200)}`)
}

/** Lets the helper's own code obtain the key, and keeps what it sent. */
export async function recordRequest({ app, machine }: Devnet): Promise<Uint8Array<ArrayBuffer>> {
  // Booting makes the machine's firmware vouch for the document.
  const pod = await machine.boot({ initdata: app.initdata })
  await pod.stop()
  const config = parseEigenxToml(app.initdata.data['eigenx.toml'] ?? '')
  let sent: Uint8Array | undefined
  const exchange: HttpExchange = async (request) => {
    if (request.url.endsWith('/secrets') && request.body !== undefined)
      sent =
        typeof request.body === 'string' ? new TextEncoder().encode(request.body) : request.body
    return requestBytes(request)
  }
  await obtainAppKey(
    {
      exchange,
      evidence: createEvidenceSource(config.attestation),
      viewQuorum: createQuorumViewer(config),
      createKey: createRequestKey,
    },
    { config, initdata: app.initdata },
  )
  if (sent === undefined) throw new Error('the helper sent no request')
  return Uint8Array.from(sent)
}
