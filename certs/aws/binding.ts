/**
 * The binding of a NitroTPM document to an SNP report and to the initdata:
 *
 *   user_data = "eigenx-tee/nitrotpm/v1" || SHA-384(the 1184-byte report)
 *   PCR 8     = SHA-384(48 zero bytes || the initdata digest, cut or zero-padded to 48 bytes)
 * @module
 */

import { createHash } from 'node:crypto'
import { concatBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import { extendedPcr } from '../cloud-tpm/pcr.ts'

const USER_DATA_DOMAIN = utf8ToBytes('eigenx-tee/nitrotpm/v1')

export function awsUserData(report: Uint8Array): Uint8Array {
  return concatBytes(USER_DATA_DOMAIN, createHash('sha384').update(report).digest())
}

/** A PCR of the SHA-384 bank after exactly one extension with this digest. */
export function awsInitdataRegister(digest: Uint8Array): Uint8Array {
  return extendedPcr('sha384', digest)
}
