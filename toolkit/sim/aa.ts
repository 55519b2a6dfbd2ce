/**
 * A stand-in for the Attestation Agent's REST server, on the real one's routes
 * (guest-components, api-server-rest): what a pod finds at http://127.0.0.1:8006.
 *
 * It responds like the real one, errors included: 404 for an unknown path, 405 for another method,
 * 400 for a missing or bad parameter, and 500 if the attester fails. The caller supplies the
 * evidence, under a root that no production operator trusts.
 * @module
 */
import type { AddressInfo } from 'node:net'
import { createAdaptorServer } from '@hono/node-server'
import { base64urlnopad } from '@scure/base'
import { Hono } from 'hono'
import { utf8ToBytes } from '../../sdk/bytes.ts'

/** REPORT_DATA of SEV-SNP and TDX, in bytes. */
const RUNTIME_DATA_BYTES = 64

export type AttestationAgentOptions = {
  /** The evidence JSON for 64 bytes of runtime data. If it throws, the agent responds with 500. */
  getEvidence: (runtimeData: Uint8Array) => string | Promise<string>
  /** The TEE that `/info` reports. @default 'snp' */
  tee?: string
  /** @default a free port */
  port?: number
}

export type AttestationAgent = {
  /** Base URL without trailing slash. */
  url: string
  stop: () => Promise<void>
}

export async function startAttestationAgent({
  getEvidence,
  tee = 'snp',
  port = 0,
}: AttestationAgentOptions): Promise<AttestationAgent> {
  // The token route needs a KBS, which our pods do not have, so the feature is off.
  const app = new Hono()
  app.on(['POST', 'PUT', 'DELETE'], ['/info', '/aa/evidence'], (c) =>
    c.text('method not allowed', 405),
  )
  app.get('/info', (c) =>
    c.json({ version: '0.1.0', tee, additional_tees: [], feature: 'attestation' }),
  )
  app.get('/aa/evidence', async (c) => {
    const runtimeData = parseRuntimeData(c.req.query())
    if (runtimeData === undefined) return c.text('bad runtime_data or encoding', 400)
    if (runtimeData.length > RUNTIME_DATA_BYTES)
      return c.text(`report data is longer than ${RUNTIME_DATA_BYTES} bytes`, 500)
    const padded = new Uint8Array(RUNTIME_DATA_BYTES)
    padded.set(runtimeData)
    const evidence = await getEvidence(padded)
    return c.body(evidence, 200, { 'content-type': 'application/octet-stream' })
  })
  app.notFound((c) => c.text('not found', 404))
  app.onError((_error, c) => c.text('internal error', 500))
  const server = createAdaptorServer({ fetch: app.fetch, overrideGlobalObjects: false })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen(port, '127.0.0.1', resolve)
  })
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        if ('closeAllConnections' in server) server.closeAllConnections()
      }),
  }
}

/**
 * Without `encoding` the text's UTF-8 bytes are the data; `base64` means URL-safe without padding.
 */
function parseRuntimeData(query: Readonly<Record<string, string>>): Uint8Array | undefined {
  const { runtime_data: text, encoding } = query
  if (text === undefined) return undefined
  if (encoding === undefined) return utf8ToBytes(text)
  if (encoding !== 'base64') return undefined
  try {
    return base64urlnopad.decode(text)
  } catch {
    return undefined
  }
}
