/**
 * The `Attest` route: attestation evidence over data that the app chooses.
 *
 * REPORT_DATA binds the data, the app and the initdata under a separate domain, so the evidence is
 * never valid for a key request, even if the app attests data from untrusted users. The app key
 * then signs the evidence, because anybody can put an app's id into the initdata of their own pod.
 * @module
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { encodeEvidence } from '../../certs/agent/evidence.ts'
import type { EvidenceSource } from '../../certs/agent/rest.ts'
import { createEvidenceSource } from '../../certs/agent/source.ts'
import { reportDataV4 } from '../../certs/binding/report-data.ts'
import { carrierOf } from '../../certs/platforms.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import type { Attestation } from '../../sdk/client/types.ts'
import { environmentStatement } from '../../sdk/crypto/environment-claim.ts'
import { signKeyProof } from '../../sdk/crypto/key-proof.ts'
import { EigenxError } from '../../sdk/errors.ts'
import type { PodConfig } from '../config/initdata-file.ts'
import { anchoredEvidence, trustedSource } from '../identity/anchored.ts'
import { type AppIdentity, findPlatform } from '../identity/identity.ts'
import { mnemonicSourceOf, originOf } from './keyring.ts'

/** @throws EigenxError of the agent; OVERLOADED */
export type Attester = (identity: AppIdentity, data: Uint8Array) => Promise<Attestation>

/** The CPU produces reports one at a time, a few per second. */
const MAX_WAITING = 16

export function createAttester(
  { config, initdata }: PodConfig,
  source: EvidenceSource = createEvidenceSource(trustedSource(config)),
): Attester {
  const { algorithm, digest } = initdata
  const { method } = config.attestation
  let waiting = 0
  return async (identity, data) => {
    if (waiting >= MAX_WAITING)
      throw new EigenxError('OVERLOADED', 'too many concurrent attestation requests', {
        limit: MAX_WAITING,
        retryAfterSeconds: 1,
      })
    waiting++
    try {
      const { appId, appKey, generation } = identity
      const signer = { appKey, appId, generation }
      const platform = (await findPlatform(source, { method, reportData: 'v2' })) ?? 'snp'
      const evidence = encodeEvidence(
        await anchoredEvidence(source, initdata).collect(
          reportDataV4({ appId, initdata, data }),
          carrierOf(platform),
        ),
      )
      const signature = signKeyProof({ ...signer, kind: 'evidence', key: sha256(evidence) })
      const claim = { sha256: identity.environmentSha256, mnemonic: mnemonicSourceOf(identity) }
      const claimed = signKeyProof({ ...signer, ...environmentStatement(evidence, claim) })
      return {
        data: bytesToHex(data),
        evidence: new TextDecoder().decode(evidence),
        initdata: { algorithm, digest: bytesToHex(digest) },
        signature: bytesToHex(signature),
        environment: { ...claim, signature: bytesToHex(claimed) },
        origin: originOf(identity),
      }
    } finally {
      waiting--
    }
  }
}
