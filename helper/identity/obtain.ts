/**
 * Connects `identity.ts` to the real Attestation Agent, chain and network. Used by both `helper
 * serve` and `helper unseal`.
 * @module
 */

import { createEvidenceSource } from '../../certs/agent/source.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { startMcl } from '../../sdk/crypto/mcl.ts'
import { type HttpExchange, requestBytes } from '../../sdk/http/node-http.ts'
import { SESSION_LABEL } from '../../sdk/wire/limits.ts'
import { parseRsaPublicKeyPem } from '../../sdk/wire/rsa-oaep.ts'
import type { PodConfig } from '../config/initdata-file.ts'
import { withBootstrapViews } from '../quorum/bootstrap.ts'
import { createQuorumViewer, type LogMemory } from '../quorum/read-chain.ts'
import type { QuorumCache, QuorumView } from '../quorum/types.ts'
import { anchoredEvidence, trustedSource } from './anchored.ts'
import { type AppIdentity, buildAttestedRequest, findPlatform, obtainAppKey } from './identity.ts'
import { createRequestKey, type RequestKey } from './request-key.ts'

export type ObtainOptions = {
  signal?: AbortSignal
  /** An RSA key whose generation has already started. @default a new one */
  key?: Promise<RequestKey>
  /** Carried between attempts: progress on the EpochLog, partial keys and queue tickets. */
  memory?: LogMemory & QuorumCache
}

/**
 * @throws EigenxError of the agent, the chain or the quorum; INITDATA_MISMATCH if the guest was
 *   launched with other initdata
 */
export async function obtainIdentity(
  pod: PodConfig,
  { signal, key, memory }: ObtainOptions = {},
): Promise<AppIdentity> {
  const { config, initdata } = pod
  let requestKey = key
  const round = (viewQuorum: () => Promise<QuorumView>): Promise<AppIdentity> =>
    obtainAppKey(
      {
        exchange: requestBytes,
        evidence: anchoredEvidence(createEvidenceSource(trustedSource(config)), initdata),
        viewQuorum,
        createKey: () => (requestKey ??= createRequestKey()),
      },
      {
        config,
        initdata,
        ...(signal === undefined ? {} : { signal }),
        ...(memory === undefined ? {} : { memory }),
      },
    )
  if (config.operators.bootstrapUrls === undefined) {
    await startMcl()
    return await round(createQuorumViewer(config, { signal, memory }))
  }
  // mcl starts while the views are under way.
  const exchange: HttpExchange = async (request) =>
    (await Promise.all([requestBytes(request), startMcl()]))[0]
  return await withBootstrapViews({ exchange, signal }, config, (view) => round(async () => view))
}

/**
 * Builds the attested request that opens delegated-decryption sessions with operators. Operators do
 * not accept it as a key request.
 * @param publicPem - The RSA key to which operators encrypt the session keys.
 * @throws EigenxError of the agent or the chain; RSA_KEY_INVALID, INITDATA_MISMATCH
 */
export async function requestSession(
  { config, initdata }: PodConfig,
  publicPem: Uint8Array,
  memory?: ObtainOptions['memory'],
): Promise<string> {
  const { spkiDer: publicSpki } = parseRsaPublicKeyPem(publicPem)
  const evidence = anchoredEvidence(createEvidenceSource(trustedSource(config)), initdata)
  const [view, platform] = await Promise.all([
    createQuorumViewer(config, { memory })(),
    findPlatform(evidence, config.attestation),
  ])
  const key = { publicPem, publicSpki }
  const extraData = utf8ToBytes(SESSION_LABEL)
  return (
    await buildAttestedRequest({ evidence }, { config, initdata, key, view, platform, extraData })
  ).body
}
