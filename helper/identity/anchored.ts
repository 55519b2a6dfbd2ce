/**
 * Verifies the pod's initdata against the digest in its own attestation report (the anchor), before
 * any evidence is sent to operators.
 *
 * The host can give the guest an initdata document other than the one whose digest it set at
 * launch, for example one that names other operators. So the helper stops if HOST_DATA (MRCONFIGID
 * on TDX, PCR 8 in the clouds) holds another digest. With `eigenx-snp` on AWS the
 * field is zero, and the document is only as trustworthy as the guest image.
 * @module
 */

import { existsSync } from 'node:fs'
import { readSignedFields, type SignedFields } from '../../certs/agent/evidence.ts'
import type { EvidenceSource } from '../../certs/agent/rest.ts'
import { AGENT_SOCKET } from '../../certs/agent/socket.ts'
import { SOURCE_VARIABLE } from '../../certs/agent/source.ts'
import { azureInitdataRegister } from '../../certs/azure/binding.ts'
import { fitDigest } from '../../certs/binding/anchor.ts'
import { extendedPcr } from '../../certs/cloud-tpm/pcr.ts'
import type { Platform } from '../../certs/platforms.ts'
import type { Initdata } from '../../policy/types.ts'
import { equalBytes, isZero } from '../../sdk/bytes.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { PLATFORMS } from '../../sdk/wire/platforms.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'

const ANCHOR_NAMES = {
  HOST_DATA: 'host_data',
  MRCONFIGID: 'mr_config_id',
  'PCR 8': 'pcr8',
} as const

/**
 * An unverified initdata must not choose the agent that verifies it: wherever the guest's own
 * Attestation Agent has its socket, `aa_url` is ignored. The guest image can also select the kernel.
 */
export function trustedSource(
  { attestation }: Pick<EigenxConfig, 'attestation'>,
  exists: (path: string) => boolean = existsSync,
): EigenxConfig['attestation'] {
  if (readEnvironment(SOURCE_VARIABLE) === 'configfs-tsm')
    return { ...attestation, source: 'configfs-tsm', aaUrl: undefined }
  return exists(AGENT_SOCKET) ? { ...attestation, aaUrl: undefined } : attestation
}

/**
 * @returns The same source; `collect` also throws INITDATA_MISMATCH when the evidence names another
 *   document than `initdata`.
 */
export function anchoredEvidence(
  source: EvidenceSource,
  initdata: Pick<Initdata, 'digest'>,
): EvidenceSource {
  return {
    ...source,
    collect: async (reportData, carrier) => {
      const evidence = await source.collect(reportData, carrier)
      const { anchor } = readSignedFields(evidence)
      const isAnchored = !isZero(anchor.value)
      const { cloudTpm } = PLATFORMS[evidence.tee]
      if (!isAnchored && cloudTpm !== undefined)
        throw new EigenxError(
          'INITDATA_MISMATCH',
          `PCR 8 of the ${cloudTpm.name} is zero: this guest did not measure its initdata`,
          { anchor: 'pcr8' },
          {
            hint: 'Build the guest image with `eigenx-tee image podvm`.',
          },
        )
      if (
        isAnchored &&
        !equalBytes(anchor.value, expectedAnchor(evidence.tee, anchor, initdata.digest))
      )
        throw new EigenxError(
          'INITDATA_MISMATCH',
          'this machine was launched with other initdata than the helper has',
          { anchor: ANCHOR_NAMES[anchor.field] },
          { hint: 'Give the helper the initdata that the pod was started with, unchanged.' },
        )
      return evidence
    },
  }
}

function expectedAnchor(
  platform: Platform,
  { field, value }: SignedFields['anchor'],
  digest: Uint8Array,
): Uint8Array {
  const { cloudTpm } = PLATFORMS[platform]
  if (cloudTpm !== undefined) return extendedPcr(cloudTpm.hash, digest)
  return field === 'PCR 8' ? azureInitdataRegister(digest) : fitDigest(digest, value.length)
}
