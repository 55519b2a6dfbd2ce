/** A simulated Compute Engine instance. @module */
import { parseAaSnpEvidence } from '../../../certs/amd/agent-json.ts'
import { GCP_METHOD, type GcpEvidence, gcpExtraData } from '../../../certs/gcp/wire.ts'
import { type EvidenceTrust, trustVendors } from '../../../certs/verify.ts'
import { createAmd } from '../../../toolkit/sim/amd.ts'
import { createGoogle, gcpPcrs } from '../../../toolkit/sim/gcp.ts'
import { NOW } from '../../kit/snp-authority.ts'

export const [amd, google] = await Promise.all([createAmd(NOW), createGoogle(NOW)])
export const TRUST: EvidenceTrust = { ...trustVendors(), anchors: amd.anchors, gcp: google.anchors }
export const PCRS = gcpPcrs({ digest: new Uint8Array(48).fill(1) })

export function issueGcp(
  reportData: Uint8Array = new Uint8Array(64),
  pcrs = PCRS,
  { chip = amd, debug = false } = {},
): GcpEvidence {
  const snp = parseAaSnpEvidence(chip.attest({ debug, digest: new Uint8Array() }, reportData))
  return { ...snp, tee: GCP_METHOD, gcpTpm: google.quote(pcrs, gcpExtraData(snp.report)) }
}
