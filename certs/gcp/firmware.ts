/**
 * PCR 0 on Compute Engine, which measures a version string and the VM's confidential technology.
 * Google certifies the vTPMs of ordinary VMs too, and only this PCR tells the VMs apart.
 * @module
 */
import { equalBytes } from '../../sdk/bytes.ts'
import { measuredPcr, SEPARATOR } from '../cloud-tpm/pcr.ts'

/** The refused technologies, by their byte in the event "GCE NonHostInfo". */
const REFUSED = [
  'a Shielded VM that is not confidential',
  'a VM with plain SEV',
  'a VM with SEV-ES',
  'a VM with Intel TDX',
]
const SEV_SNP = 4

export function firmwarePcr(technology: number): Uint8Array {
  const info = Buffer.alloc(32)
  info.write('GCE NonHostInfo')
  info[16] = technology
  return measuredPcr('sha256', Buffer.from('GCE Virtual Firmware v2\0', 'utf16le'), info, SEPARATOR)
}

export const SEV_SNP_PCR0: Uint8Array = firmwarePcr(SEV_SNP)
const REFUSED_PCRS = REFUSED.map((_, technology) => firmwarePcr(technology))

/** Names the VM, if PCR 0 is known to show another technology than SEV-SNP. */
export const findOtherTechnology = (pcr0: Uint8Array): string | undefined =>
  REFUSED[REFUSED_PCRS.findIndex((known) => equalBytes(known, pcr0))]
