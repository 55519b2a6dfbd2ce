/**
 * Evidence that this pod says something of the app's choice.
 *
 * The processor signs what was said, together with the app and the initdata, in a domain of its own:
 * so an app that attests whatever its visitors send never asks for its key by that. The app's key
 * signs the evidence: anybody can write the name of an app into the initdata of a pod of theirs.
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
import { mnemonicSourceOf, originOf } from '../keys/keyring.ts'
import { anchoredEvidence, trustedSource } from './anchored.ts'
import { type AppIdentity, findPlatform } from './identity.ts'

/** @throws EigenxError of the agent; OVERLOADED */
export type Attester = (identity: AppIdentity, data: Uint8Array) => Promise<Attestation>

/** The processor makes one report after the other, some a second. */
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
      throw new EigenxError('OVERLOADED', 'too much is being attested', {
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
